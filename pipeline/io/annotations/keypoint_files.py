"""Reads and writes poses and face landmarks: OpenPose's JSON, DensePose's images, and text files of 68 points."""

import json
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.errors import InputError, as_input_error
from pipeline.io import tables
from pipeline.io.images import read_exact, read_size
from pipeline.io.keypoints import BODY, FACE, LEFT_HAND, PARTS, POINTS, RIGHT_HAND
from pipeline.runtime.text import read_text

OPENPOSE = {
    "pose_keypoints_2d": BODY,
    "face_keypoints_2d": FACE,
    "hand_left_keypoints_2d": LEFT_HAND,
    "hand_right_keypoints_2d": RIGHT_HAND,
}
"""Key in OpenPose's JSON -> place in our array of 137 keypoints."""

NO_FRACTION = 2
"""If a coordinate is larger, coordinates are in pixels. No person is smaller than this in all frames."""


def read_openpose(path: Path) -> Float32[np.ndarray, "person 137 3"]:
    """Reads OpenPose's JSON (version 1.3, body model BODY_25).

    Returns x, y and score, all 0 for points that were not found.
    """
    with as_input_error(f"{path}: is not a file of OpenPose"):
        people = [_parse_person(person, path) for person in json.loads(path.read_bytes())["people"]]
    return np.stack(people) if people else np.zeros((0, POINTS, 3), np.float32)


def _parse_person(person: dict[str, Any], path: Path) -> Float32[np.ndarray, "137 3"]:
    keypoints = np.zeros((POINTS, 3), np.float32)
    for name, where in OPENPOSE.items():
        numbers = np.array(person[name] if where == BODY else person.get(name, []), np.float32)
        if numbers.size not in (0, keypoints[where].size):
            raise InputError(
                f"{path}: {name} has {numbers.size} numbers instead of {keypoints[where].size} (x, y, score; BODY_25)"
            )
        if not np.isfinite(numbers).all():
            raise InputError(f"{path}: {name} has values that are not numbers")
        if numbers.size:
            keypoints[where] = numbers.reshape(-1, 3)
    keypoints[(keypoints[:, 2] <= 0) | ~keypoints[:, :2].any(axis=1)] = 0
    return keypoints


@dataclass(frozen=True)
class OpenPoseFiles:
    """The poses of a sequence.

    They may be in pixels, or in fractions of the frame (OpenPose's `--keypoint_scale` 3 and 4).
    """

    files: Sequence[Path]
    frame: Path
    """Any frame of the sequence, for its size."""

    def read(self, path: Path) -> Float32[np.ndarray, "person 137 3"]:
        """Returns x and y in pixels and the score, as `read_openpose` does."""
        people = read_openpose(path)
        if self.top_left is not None:
            last_pixel = np.array(read_size(self.frame)) - 1
            fraction = (people[..., :2] - self.top_left) / (1 - self.top_left)
            people[..., :2] = np.where(people[..., 2:] > 0, fraction * last_pixel, 0)
        return people

    @cached_property
    def top_left(self) -> int | None:
        """The coordinate of the left and upper border: 0 or -1, if the right and lower border is 1.

        None: coordinates are in pixels.
        """
        lowest = None
        for people in map(read_openpose, self.files):
            if np.abs(people[..., :2]).max(initial=0) > NO_FRACTION:
                return None
            if people.any():
                # points of hands and faces can lie outside the frame
                lowest = min(lowest or 0, people[:, BODY, :2].min())
        if lowest is None:
            return None
        return -1 if lowest < 0 else 0


@dataclass(frozen=True)
class DensePoseImages:
    """The DensePose images of a sequence.

    Their channels are part (0..24), U and V, coordinates on the surface of the body part.
    """

    files: Sequence[Path]

    def read(self, path: Path) -> UInt8[np.ndarray, "h w 3"]:
        """Returns the channels part, U, V."""
        rgb = _read_rgb(path)
        iuv = np.ascontiguousarray(rgb if self._part_is_red else rgb[..., ::-1])
        if iuv[..., 0].max() > PARTS:
            channel = "red" if self._part_is_red else "blue"
            raise InputError(
                f"{path}: its {channel} channel has {iuv[..., 0].max()}, but DensePose's parts are 0..{PARTS}"
            )
        return iuv

    @cached_property
    def _part_is_red(self) -> bool:
        """Whether the body part is in the red channel. OpenCV saves the first channel as blue, other libraries as red.

        In small or missing people, both may be 0..24.
        """
        for path in self.files:
            red, _, blue = _read_rgb(path).max(axis=(0, 1)) <= PARTS
            if red != blue:
                return bool(red)
        return False


def _read_rgb(path: Path) -> UInt8[np.ndarray, "h w 3"]:
    return np.asarray(read_exact(path, ("RGB",), "a DensePose image has three channels of 8 bits"))


def read_landmarks(path: Path, count: int = 68) -> Float32[np.ndarray, "n 2"]:
    """Reads a text file with one line `x,y` for each landmark.

    NaN means not found: `nan,nan`, or `0,0` or `-1,-1` in many lines.
    """
    with as_input_error(f"{path}: must have lines `x,y`"):
        text = "\n".join(line.strip(" ,;\t") for line in read_text(path).split("\n"))
        delimiter = next((mark for mark in ";\t" if mark in text), ",")  # beside the others, a comma is decimal
        if not (lines := [" ".join(row).replace(",", ".") for row in tables.readings(text)[delimiter]]):
            raise ValueError("it is empty")
        points = np.loadtxt(lines, np.float32, ndmin=2)
    if points.shape != (count, 2):
        raise InputError(
            f"{path}: has {points.shape[0]} lines of {points.shape[1]} numbers; a face has {count} lines `x,y`"
        )
    for nowhere in (0, -1):
        places = (points == nowhere).all(axis=1)
        if places.sum() > 1:
            points[places] = np.nan
    known = points[np.isfinite(points)]
    if known.size and np.abs(known).max() <= 1:
        raise InputError(
            f"{path}: landmarks are in pixels, but these are fractions of the frame: "
            "multiply them by its width and height"
        )
    return points


def write_landmarks(path: Path, points: Float32[np.ndarray, "n 2"]) -> None:
    np.savetxt(path, points, fmt="%.9g", delimiter=",")  # nine digits keep a float32


def write_openpose(path: Path, keypoints: Float32[np.ndarray, "person 137 3"]) -> None:
    """Writes OpenPose's JSON. Leaves out people without any point."""
    people = [
        {name: person[where].ravel().tolist() for name, where in OPENPOSE.items()}
        for person in keypoints
        if person.any()
    ]
    path.write_text(json.dumps({"version": 1.3, "people": people}))
