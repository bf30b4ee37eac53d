"""The real frames that a portrait is made of, and which of them suit given landmarks.

They are stored beside the weights.
"""

from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Float, Float32, Int, UInt8

from pipeline.errors import as_input_error
from pipeline.inference.folder import REFERENCES
from pipeline.io import arrays
from pipeline.io.images.pixels import resized
from pipeline.maps.keypoints import face_shape
from pipeline.maps.keypoints.face_shape import ALL_LIPS, BROWS, EYES, STEADY, Points
from vid2vid_apps.portrait.network import SIDE
from vid2vid_apps.portrait.training_frames import TrainingFrames

MOST_REFERENCES = 80
"""The largest number of references."""
BACKGROUND_FRAMES = 40
"""At most this many frames give the background."""
MOVING = 20
"""A pixel counts as fully moving if it differs from the background by this many levels on average."""
HEAD, MOUTH, EYE = range(3)
"""The regions. Each takes the references in which it looks most alike."""


@dataclass(frozen=True)
class PortraitReferences:
    rgb: UInt8[np.ndarray, "n side side 3"]
    numbers: Int[np.ndarray, " n"]
    """Which of the `filmed` frames they are."""
    filmed: Float[np.ndarray, "t 68 2"]
    """The landmarks of all clear frames of the training, from -1 to 1."""
    still: UInt8[np.ndarray, "side side 3"]
    """The median of the frames, which is the background where that stands still."""
    varies: Float32[np.ndarray, "small small"]
    """0 where the background stands still, up to 1 where it moves."""
    whole: UInt8[np.ndarray, "h w 3"]
    """A frame before it was cropped."""
    box: Int[np.ndarray, " 4"]
    """The crop: left, top, width and height."""
    bars: Int[np.ndarray, " 4"] | None = None
    """The black bars that were cut off `whole`: top, bottom, left and right."""

    @classmethod
    def from_frames(cls, frames: TrainingFrames) -> PortraitReferences:
        described = region_features(frames.points)
        from_median = np.asarray(
            sum(np.linalg.norm(region - np.median(region, axis=0), axis=1) for region in described)
        )
        numbers = _farthest_points(described, first=int(from_median.argmin()))
        rgb = np.stack([frames.rgb(n) for n in numbers.tolist()])
        still, varies = _background(frames)

        clip_starts = [n for n, (_, t) in enumerate(frames.frames) if t == 0] or [0]  # only they are stored whole
        clip, _ = frames.frames[min(clip_starts, key=lambda n: from_median[n])]
        whole = arrays.reading(clip / "whole.zip")
        bars = np.array(whole.attributes["bars"]) if "bars" in whole.attributes else None
        return cls(rgb, numbers, frames.points, still, varies, whole["rgb"][0], np.array(whole.attributes["box"]), bars)

    def save(self, folder: Path) -> None:
        values = {field: getattr(self, field) for field in self.__dataclass_fields__}
        np.savez_compressed(
            folder / REFERENCES, **{field: value for field, value in values.items() if value is not None}
        )

    @classmethod
    def load(cls, folder: Path) -> PortraitReferences:
        with (
            as_input_error(f"{folder / REFERENCES} is missing or damaged: export the model again"),
            np.load(folder / REFERENCES) as file,
        ):
            return cls(**file)

    @cached_property
    def points(self) -> Float[np.ndarray, "n 68 2"]:
        return self.filmed[self.numbers]

    @cached_property
    def _described(self) -> list[np.ndarray]:
        return region_features(self.points)

    def distances(self, points: Float[np.ndarray, "68 2"]) -> Float[np.ndarray, "3 n"]:
        """Returns for each region, how much each reference differs from these landmarks."""
        regions = zip(self._described, region_features(points[None]), strict=True)
        return np.stack([np.linalg.norm(known - own, axis=1) for known, own in regions])

    def scaled(self, side: int) -> UInt8[np.ndarray, "more s s 3"]:
        """Returns the references, then the background."""
        return np.stack([resized(rgb, (side, side)) for rgb in (*self.rgb, self.still)])


def _farthest_points(described: list[np.ndarray], first: int) -> Int[np.ndarray, " n"]:
    """Chooses frames by farthest point sampling: it always adds the one that is least like all before.

    The regions take turns.
    """
    chosen = [first]
    to_nearest = np.full((len(described), len(described[HEAD])), np.inf)
    for region in ([HEAD, MOUTH, HEAD, MOUTH, EYE] * MOST_REFERENCES)[: MOST_REFERENCES - 1]:
        to_last = [np.linalg.norm(values - values[chosen[-1]], axis=1) for values in described]
        to_nearest = np.minimum(to_nearest, to_last)
        chosen.append(int(to_nearest[region].argmax()))
    return np.unique(chosen)


def _background(frames: TrainingFrames) -> tuple[np.ndarray, np.ndarray]:
    """Returns `still` and `varies` of `PortraitReferences`."""
    samples = np.stack([frames.rgb(n) for n in range(0, len(frames), 1 + len(frames) // BACKGROUND_FRAMES)])
    still = np.median(samples, axis=0).astype(np.uint8)
    differences = np.stack([resized(cv2.absdiff(rgb, still), (SIDE, SIDE)) for rgb in samples])
    mean_difference = differences.mean(axis=(0, 3)).astype(np.float32)
    return still, np.minimum(cv2.GaussianBlur(mean_difference, (0, 0), sigmaX=0.8) / MOVING, 1)


def region_features(points: Points) -> list[Float[np.ndarray, "faces _"]]:
    """Returns a feature vector for each region: HEAD, MOUTH and EYE.
    Vectors are near each other if the region looks alike.

    The factors weigh the features. The head counts a little in all regions, because it changes the view of them.
    """
    shape, placement = face_shape.upright(points)
    size = np.exp(placement[:, 2, None, None])
    centre = points[:, STEADY].mean(axis=1, keepdims=True)
    head_pose = (points[:, STEADY] - centre) / size
    # The factors say how much each group of features counts.
    head = _concatenate_features(2 * _flat(head_pose), 0.7 * _flat(centre / size))

    y = shape[..., 1:]
    lip_gap = y[:, face_shape.INNER_LOWER_LIP] - y[:, face_shape.INNER_UPPER_LIP[::-1]]
    mouth = _concatenate_features(4 * _flat(_subtract_mean(shape[:, ALL_LIPS])), 2 * _flat(lip_gap))

    eye_opening = y[:, face_shape.BELOW_UPPER_EYELIDS] - y[:, face_shape.UPPER_EYELIDS]
    eye_shape = _subtract_mean(shape[:, EYES])
    eyes = _concatenate_features(4 * _flat(eye_shape), 8 * _flat(eye_opening), 2 * _flat(shape[:, BROWS]))
    return [
        _concatenate_features(head, mouth / 8),
        _concatenate_features(mouth, head / 3),
        _concatenate_features(eyes, head / 2),
    ]


def _flat(points: Float[np.ndarray, "faces n axes"]) -> Float[np.ndarray, "faces _"]:
    """Divides by sqrt(n), so that the distance of two vectors is the root mean square distance of their points."""
    return points.reshape(len(points), -1) / np.sqrt(points.shape[1])


def _subtract_mean(points: Points) -> Points:
    return points - points.mean(axis=1, keepdims=True)


def _concatenate_features(*features: np.ndarray) -> np.ndarray:
    return np.concatenate(features, axis=1)
