"""The real frames that a portrait is made of, and which of them suit given landmarks. They are stored beside the weights."""

from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Float, Float32, Int, UInt8

from models.portrait_network import SIDE
from pipeline.errors import unreadable
from pipeline.extraction import face_shape
from pipeline.extraction.face_shape import BROWS, EYES, STEADY, Points
from pipeline.io import arrays
from pipeline.io.images.pixels import resized
from pipeline.trained.folder import REFERENCES
from pipeline.trained.portrait.footage import Footage

COUNT = 80
HEAD, MOUTH, EYE = range(3)
"""The regions. Each takes the references in which it looks most alike."""


@dataclass(frozen=True)
class References:
    rgb: UInt8[np.ndarray, "n side side 3"]
    numbers: Int[np.ndarray, " n"]
    """Which of the `filmed` frames they are."""
    filmed: Float[np.ndarray, "t 68 2"]
    """The landmarks of all clear frames of the training, from -1 to 1."""
    still: UInt8[np.ndarray, "side side 3"]
    """The median of the frames, which is the background where that stands still."""
    varies: Float32[np.ndarray, "small small"]
    """0 where it does, up to 1."""
    whole: UInt8[np.ndarray, "h w 3"]
    """A frame before it was cropped."""
    box: Int[np.ndarray, " 4"]
    """The crop: left, top, width and height."""
    bars: Int[np.ndarray, " 4"] | None = None
    """The black bars that were cut off `whole`: top, bottom, left and right."""

    @classmethod
    def of(cls, footage: Footage) -> "References":
        """Begins with the most usual frame, and then always adds the one that is least like all before, in one of the regions."""
        described = describe(footage.points)
        unusual = sum(np.linalg.norm(region - np.median(region, axis=0), axis=1) for region in described)
        chosen, nearest = [int(np.argmin(unusual))], np.full((len(described), len(footage)), np.inf)
        for region in ([HEAD, MOUTH, HEAD, MOUTH, EYE] * COUNT)[: COUNT - 1]:
            nearest = np.minimum(nearest, [np.linalg.norm(values - values[chosen[-1]], axis=1) for values in described])
            chosen.append(int(nearest[region].argmax()))
        some = np.stack([footage.rgb(n) for n in range(0, len(footage), 1 + len(footage) // 40)])
        still = np.median(some, axis=0).astype(np.uint8)
        varies = np.stack([resized(cv2.absdiff(rgb, still), (SIDE, SIDE)) for rgb in some]).mean(axis=(0, 3)).astype(np.float32)
        firsts = [n for n, (_, t) in enumerate(footage.frames) if t == 0] or [0]  # only they are stored whole
        whole = arrays.reading(footage.frames[min(firsts, key=lambda n: np.asarray(unusual)[n])][0] / "whole.zip")
        numbers = np.unique(chosen)
        rgb, varies = np.stack([footage.rgb(n) for n in numbers.tolist()]), np.minimum(cv2.GaussianBlur(varies, (0, 0), 0.8) / 20, 1)
        bars = np.array(whole.attributes["bars"]) if "bars" in whole.attributes else None
        return cls(rgb, numbers, footage.points, still, varies, whole["rgb"][0], np.array(whole.attributes["box"]), bars)

    def save(self, folder: Path) -> None:
        values = {field: getattr(self, field) for field in self.__dataclass_fields__}
        np.savez_compressed(folder / REFERENCES, **{field: value for field, value in values.items() if value is not None})

    @classmethod
    def load(cls, folder: Path) -> "References":
        with unreadable(f"{folder / REFERENCES} is missing or damaged: export the model again"), np.load(folder / REFERENCES) as file:
            return cls(**file)

    @cached_property
    def points(self) -> Float[np.ndarray, "n 68 2"]:
        return self.filmed[self.numbers]

    @cached_property
    def _described(self) -> list[np.ndarray]:
        return describe(self.points)

    def distances(self, points: Float[np.ndarray, "68 2"]) -> Float[np.ndarray, "3 n"]:
        """For each region, how much each reference differs from these landmarks."""
        return np.stack([np.linalg.norm(known - own, axis=1) for known, own in zip(self._described, describe(points[None]), strict=True)])

    def scaled(self, side: int) -> UInt8[np.ndarray, "more s s 3"]:
        """Returns the references, then the background."""
        return np.stack([resized(rgb, (side, side)) for rgb in (*self.rgb, self.still)])


def describe(points: Points) -> list[Float[np.ndarray, "faces _"]]:
    """Returns numbers for each region that are near each other if it looks alike. A little of the head counts in all."""

    def flat(some: np.ndarray) -> np.ndarray:
        return some.reshape(len(some), -1) / np.sqrt(some.shape[1])

    (shape, placement), centre = face_shape.upright(points), points[:, STEADY].mean(axis=1, keepdims=True)
    size = np.exp(placement[:, 2, None, None])
    head = np.concatenate([2 * flat((points[:, STEADY] - centre) / size), 0.7 * flat(centre / size)], axis=1)
    lips, eyes = (shape[:, part] - shape[:, part].mean(axis=1, keepdims=True) for part in (slice(48, 68), EYES))
    gap = shape[:, 65:68, 1:] - shape[:, 63:60:-1, 1:]
    mouth = np.concatenate([4 * flat(lips), 2 * flat(gap)], axis=1)
    opening = shape[:, [41, 40, 47, 46], 1:] - shape[:, [37, 38, 43, 44], 1:]
    around_eyes = np.concatenate([4 * flat(eyes), 8 * flat(opening), 2 * flat(shape[:, BROWS])], axis=1)
    return [np.concatenate(parts, axis=1) for parts in ((head, mouth / 8), (mouth, head / 3), (around_eyes, head / 2))]
