"""Gives the movements of another face to a portrait, within what was filmed.

Only a few measures are carried over, such as the turn of the head and the opening of the mouth. A linear model of the
footage turns them back into landmarks, so the face keeps its own shape, and its jaw fits its mouth.
"""

from collections import Counter

import numpy as np
from jaxtyping import Float

from pipeline.maps.keypoints import face_shape
from pipeline.maps.keypoints.face_shape import Points

Measures = Float[np.ndarray, "*faces 12"]
ADVICE = (
    "moving from side to side",
    "moving up and down",
    "coming nearer and going back",
    "tilting the head",
    "turning the head",
    "nodding",
    "opening the mouth wide",
    "smiling",
    "smiling",
    "raising the upper lip",
    "blinking",
    "raising the brows",
)
"""For each measure, what to film to get more of it."""
PLACE = slice(0, 2)
"""The indices of x and y among the measures."""
SIZE = 2
"""The index of the logarithm of the size."""
GAP = 6
"""The index of the gap between the lips."""
EYES = 10
"""The index of the opening of the eyes."""
PLACEMENT = slice(0, 4)
"""The measures of `face_shape.upright`: position, size and roll."""
SHAPE = slice(4, None)
"""All other measures."""
HEAD = slice(0, 6)
"""The placement, the turn and the nod."""
CLOSED_QUANTILE = 0.1
"""This quantile of the gaps between the lips in a video stands for closed lips."""
OPEN_QUANTILE = 0.6
"""This quantile of the openings of the eyes in a video stands for open eyes."""
REACH_QUANTILE = 0.99
"""The head may move as far as in this share of the filmed frames."""
FEW_FRAMES = 0.02
"""If a driver goes further than the footage in at most this share of the frames, there is no advice."""
CLOSED = 0.04
"""Closed lips are at most this far apart, in the units of `face_shape.upright`."""
BLINK = 0.25, 0.5
"""A blink begins when the landmarks of the eyes have closed by the first share, and is complete at the second: they
never close fully."""
FURTHER = 0.25
"""A driver has gone further than the footage if a measure is outside by this share of its filmed range."""


def measure_face(points: Points) -> Measures:
    """Returns the placement of a face, and eight distances in the upright face. They have the order of ADVICE."""
    shape, placement = face_shape.upright(points)
    x, y = shape[..., 0], shape[..., 1]

    def between(axis: np.ndarray, points_a: list[int], points_b: list[int]) -> np.ndarray | float:
        return axis[..., points_a].mean(axis=-1) - axis[..., points_b].mean(axis=-1)

    turn = between(x, face_shape.NOSE_TIP, face_shape.BESIDE_EARS)
    nod = between(y, face_shape.NOSE_TIP, face_shape.BESIDE_EARS)
    lip_gap = between(y, face_shape.INNER_LOWER_LIP, face_shape.INNER_UPPER_LIP)
    mouth_width = between(x, face_shape.RIGHT_MOUTH_CORNER, face_shape.LEFT_MOUTH_CORNER)
    corner_drop = between(y, face_shape.LEFT_MOUTH_CORNER + face_shape.RIGHT_MOUTH_CORNER, face_shape.MIDDLE_OF_MOUTH)
    nose_to_lip = between(y, face_shape.TOP_OF_UPPER_LIP, face_shape.BELOW_NOSE)
    eye_opening = between(y, face_shape.LOWER_EYELIDS, face_shape.UPPER_EYELIDS)
    brow_height = between(y, face_shape.EYE_CORNERS, face_shape.MIDDLE_OF_BROWS)
    distances = [turn, nod, lip_gap, mouth_width, corner_drop, nose_to_lip, eye_opening, brow_height]
    return np.concatenate([placement, np.stack(distances, axis=-1)], axis=-1)


class Driving:
    """A linear model of a portrait's face, and the limits of the movements that were filmed."""

    def __init__(self, filmed: Float[np.ndarray, "t 68 2"]) -> None:
        own = measure_face(filmed)
        shapes = face_shape.upright(filmed)[0].reshape(len(filmed), -1)
        self.median = np.median(own, axis=0)
        self.lowest, self.highest = own.min(axis=0), own.max(axis=0)
        self.lowest[GAP] = self.closed = min(float(np.quantile(own[:, GAP], CLOSED_QUANTILE)), CLOSED / 4)
        terms = self._regression_terms(own)
        # Ridge regression from the measures to the upright landmarks.
        self.to_shape = np.linalg.solve(terms.T @ terms + 1e-6 * len(own) * np.eye(terms.shape[1]), terms.T @ shapes)
        self.inverse_covariance = np.linalg.inv(np.cov(own[:, HEAD].T, bias=True) + 1e-4 * np.eye(HEAD.stop))
        self.reach = max(float(np.quantile(self._head_distance(own), REACH_QUANTILE)), 1e-6)
        self.frames = 0
        self.frames_further = 0
        """In how many of these frames a driver went further than the footage."""
        self.further = Counter[str]()
        """The same for each ADVICE."""

    def landmarks(
        self, driver: Float[np.ndarray, "t 12"], known: Float[np.ndarray, "n 12"]
    ) -> Float[np.ndarray, "t 68 2"]:
        """Returns the portrait's landmarks for the movements of another face, the driver.

        `driver`: the measures of the frames to make. `known`: those that show this driver at rest.
        """
        driver_median = np.median(known, axis=0)
        change = driver - driver_median
        change[:, PLACE] *= np.exp(self.median[SIZE] - driver_median[SIZE])
        wanted = self.median + change
        driver_closed = min(np.quantile(known[:, GAP], CLOSED_QUANTILE), CLOSED)
        wanted[:, GAP] = self.closed + np.maximum(driver[:, GAP] - driver_closed, 0)
        opening = driver[:, EYES] / max(np.quantile(known[:, EYES], OPEN_QUANTILE), 1e-6)
        shut = np.interp(1 - opening, BLINK, (0, 1))
        without_blink = np.maximum(self.median[EYES] * opening, self.lowest[EYES])
        wanted[:, EYES] = (1 - shut) * without_blink + shut * self.lowest[EYES]
        within = wanted.clip(self.lowest, self.highest)
        self._count_excess(np.abs(wanted - within) / (self.highest - self.lowest + 0.02))
        # Each measure of the head may be within its range, but not all of them at once.
        # Far movements slow down gradually.
        distance = self._head_distance(wanted)[:, None] / self.reach + 1e-9
        head = self.median[HEAD] + (wanted - self.median)[:, HEAD] / (1 + distance**4) ** 0.25
        within[:, HEAD] = head.clip(self.lowest[HEAD], self.highest[HEAD])
        return face_shape.apply_placement(
            (self._regression_terms(within) @ self.to_shape).reshape(-1, 68, 2), within[:, PLACEMENT]
        )

    def advice(self) -> str | None:
        """Returns a sentence if the drivers went further than the footage in more than a few frames."""
        if self.frames_further <= FEW_FRAMES * self.frames:
            return None
        most = " and ".join(what for what, _ in self.further.most_common(2))
        often = f"in {self.frames_further} of {self.frames} frames"
        return (
            f"{often}, the face goes further than the portrait was filmed, and is held back: "
            f"next time, also film the person {most}"
        )

    def _count_excess(self, outside: Float[np.ndarray, "t 12"]) -> None:
        self.frames += len(outside)
        for is_outside in outside > FURTHER:
            if is_outside.any():
                self.frames_further += 1
            advice = (ADVICE[n] for n in np.flatnonzero(is_outside))
            self.further.update(dict.fromkeys(advice, 1))  # two measures with the same advice count once

    def _regression_terms(self, values: Float[np.ndarray, "t 12"]) -> Float[np.ndarray, "t 9"]:
        """Returns the inputs of the regression. The placement is none of them: it does not change the shape."""
        return np.concatenate([np.ones((len(values), 1)), (values - self.median)[:, SHAPE]], axis=1)

    def _head_distance(self, values: Float[np.ndarray, "t 12"]) -> Float[np.ndarray, " t"]:
        """Returns how unusual the head is held (Mahalanobis)."""
        change = (values - self.median)[:, HEAD]
        return np.sqrt(np.einsum("ti,ij,tj->t", change, self.inverse_covariance, change))
