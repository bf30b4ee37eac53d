"""Gives the movements of another face to a portrait, within what was filmed.

Only a few measures are carried over, such as the turn of the head and the opening of the mouth. A linear model of the footage turns them
back into landmarks, so the face keeps its own shape, and its jaw fits its mouth.
"""

from collections import Counter

import numpy as np
from jaxtyping import Float

from pipeline.extraction import face_shape
from pipeline.extraction.face_shape import Points

Measures = Float[np.ndarray, "*faces 12"]
ADVICE = (
    *("moving from side to side", "moving up and down", "coming nearer and going back", "tilting the head", "turning the head", "nodding"),
    *("opening the mouth wide", "smiling", "smiling", "raising the upper lip", "blinking", "raising the brows"),
)
"""For each measure, what to film to get more of it."""
PLACE, SIZE, HEAD, GAP, EYES = slice(0, 2), 2, slice(0, 6), 6, 10
CLOSED = 0.04
"""Closed lips are at most this far apart, in the units of `face_shape.upright`."""
BLINK = 0.25, 0.5
"""A blink begins when the landmarks of the eyes have closed by the first share, and is complete at the second: they never close fully."""
FURTHER = 0.25
"""A driver has gone further than the footage if a measure is outside by this share of its filmed range."""


def measures(points: Points) -> Measures:
    shape, placement = face_shape.upright(points)
    x, y = shape[..., 0], shape[..., 1]

    def between(axis: np.ndarray, one: list[int], other: list[int]) -> np.ndarray | float:
        return axis[..., one].mean(axis=-1) - axis[..., other].mean(axis=-1)

    turn, nod = between(x, [29, 30], [0, 1, 15, 16]), between(y, [29, 30], [0, 1, 15, 16])
    mouth = between(y, [65, 66, 67], [61, 62, 63]), between(x, [54], [48]), between(y, [48, 54], [62, 66]), between(y, [51], [33])
    eyes = between(y, [40, 41, 46, 47], [37, 38, 43, 44]), between(y, [36, 39, 42, 45], [18, 19, 20, 23, 24, 25])
    return np.concatenate([placement, np.stack([turn, nod, *mouth, *eyes], axis=-1)], axis=-1)


class Driving:
    def __init__(self, filmed: Float[np.ndarray, "t 68 2"]) -> None:
        own, shapes = measures(filmed), face_shape.upright(filmed)[0].reshape(len(filmed), -1)
        self.usual, self.lowest, self.highest = np.median(own, axis=0), own.min(axis=0), own.max(axis=0)
        self.lowest[GAP] = self.closed = min(float(np.quantile(own[:, GAP], 0.1)), CLOSED / 4)
        terms = self._terms(own)
        self.to_shape = np.linalg.solve(terms.T @ terms + 1e-6 * len(own) * np.eye(terms.shape[1]), terms.T @ shapes)
        self.spread = np.linalg.inv(np.cov(own[:, HEAD].T, bias=True) + 1e-4 * np.eye(HEAD.stop))
        self.reach = max(float(np.quantile(self._distance(own), 0.99)), 1e-6)
        self.further, self.frames = Counter[str](), 0
        """How often drivers went further than the footage, by ADVICE; with the key "", in any way."""

    def landmarks(self, driver: Float[np.ndarray, "t 12"], known: Float[np.ndarray, "n 12"]) -> Float[np.ndarray, "t 68 2"]:
        """`driver`: the measures of the frames to make. `known`: those that show what is usual for this driver."""
        usual = np.median(known, axis=0)
        change = driver - usual
        change[:, PLACE] *= np.exp(self.usual[SIZE] - usual[SIZE])
        wanted = self.usual + change
        wanted[:, GAP] = self.closed + np.maximum(driver[:, GAP] - min(np.quantile(known[:, GAP], 0.1), CLOSED), 0)
        opening = driver[:, EYES] / max(np.quantile(known[:, EYES], 0.6), 1e-6)
        shut = np.interp(1 - opening, BLINK, (0, 1))
        wanted[:, EYES] = (1 - shut) * np.maximum(self.usual[EYES] * opening, self.lowest[EYES]) + shut * self.lowest[EYES]

        within = wanted.clip(self.lowest, self.highest)
        self._count(np.abs(wanted - within) / (self.highest - self.lowest + 0.02))
        # Each measure of the head may be within its range, but not all of them at once. Far movements slow down gradually.
        distance = self._distance(wanted)[:, None] / self.reach + 1e-9
        head = self.usual[HEAD] + (wanted - self.usual)[:, HEAD] / (1 + distance**4) ** 0.25
        within[:, HEAD] = head.clip(self.lowest[HEAD], self.highest[HEAD])
        return face_shape.placed((self._terms(within) @ self.to_shape).reshape(-1, 68, 2), within[:, :4])

    def advice(self) -> str | None:
        """Returns a sentence if the drivers went further than the footage in more than a few frames."""
        if self.further[""] <= 0.02 * self.frames:
            return None
        most = " and ".join([what for what, _ in self.further.most_common() if what][:2])
        often = f"in {self.further['']} of {self.frames} frames"
        return f"{often}, the face goes further than the portrait was filmed, and is held back: next time, also film the person {most}"

    def _count(self, outside: Float[np.ndarray, "t 12"]) -> None:
        self.frames += len(outside)
        for row in outside > FURTHER:
            self.further.update(dict.fromkeys(["", *(ADVICE[n] for n in np.flatnonzero(row))], 1) if row.any() else {})

    def _terms(self, values: Float[np.ndarray, "t 12"]) -> Float[np.ndarray, "t 9"]:
        """The placement does not change the shape."""
        return np.concatenate([np.ones((len(values), 1)), (values - self.usual)[:, 4:]], axis=1)

    def _distance(self, values: Float[np.ndarray, "t 12"]) -> Float[np.ndarray, " t"]:
        """How unusual the head is held (Mahalanobis)."""
        change = (values - self.usual)[:, HEAD]
        return np.sqrt(np.einsum("ti,ij,tj->t", change, self.spread, change))
