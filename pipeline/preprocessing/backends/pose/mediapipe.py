"""Keypoints of body, hands and face by MediaPipe's networks."""

from collections.abc import Iterable, Iterator

import numpy as np
from jaxtyping import UInt8

from pipeline.preprocessing.backends.pose import Person, Poses
from pipeline.vision.body_tracking import People

WEIGHTS = ("mediapipe-*",)


def build() -> Poses:
    people = People()

    def find(rgb: UInt8[np.ndarray, "b h w 3"]) -> list[list[Person]]:
        return [[Person(points, None, score) for points, score in people.find(frame)] for frame in rgb]

    return Poses(find, keypoints=True, surface=False)


def in_shot(frames: Iterable[UInt8[np.ndarray, "h w 3"]]) -> Iterator[list[Person]]:
    """Yields the people in each frame of a shot."""
    poses = build()
    for rgb in frames:
        yield from poses.find(rgb[None])
