"""Finds the faces in a video with MediaPipe's face detector and tracks each person from frame to frame."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from itertools import islice
from math import atan2

import numpy as np
from jaxtyping import Float, Float32, UInt8

from pipeline.errors import InputError
from pipeline.vision import tracking
from pipeline.vision.boxes import Box
from pipeline.vision.frame_gaps import fill_gaps, has_all_points, smooth_over_time
from pipeline.weights.networks.mediapipe import Detector

DETECTOR = Detector("face_detector", layers=((48, 1),), min_score=0.6)
"""Finds faces that are at least a fortieth as wide as the frame."""
STEADY = 0.85
"""How much of its last place and size the square around a face keeps in each picture of a camera."""


@dataclass(frozen=True)
class FaceBox:
    """The box around a face, in pixels."""

    left: float
    top: float
    right: float
    bottom: float
    roll: float = 0.0
    """Rotation in the image plane: radians, clockwise."""

    @property
    def points(self) -> Float[np.ndarray, "2 2"]:
        """The upper left and the lower right corner."""
        return np.array([(self.left, self.top), (self.right, self.bottom)])


Faces = dict[int, list[FaceBox]]
"""Frame number -> all faces in this frame. Has only the frames in which the detector searched."""

Track = dict[int, FaceBox]
"""Frame number -> face of one person. Has only the frames in which the face was found."""


def detect_faces(frames: Iterable[UInt8[np.ndarray, "h w 3"]], every: int) -> Faces:
    """Runs the detector on frames 0, every, 2 * every, ..."""
    return {
        t: [_face_box(points) for points in DETECTOR.detect(rgb)]
        for t, rgb in islice(enumerate(frames), 0, None, every)
    }


def _face_box(points: Float32[np.ndarray, "n 2"]) -> FaceBox:
    """Converts the points of the detector to a box.

    The detector's box is a square from the brows to the chin. This one is narrower, and includes the forehead.
    """
    low, high, left_eye, right_eye = points[:4]
    (left, top), (right, bottom) = low.tolist(), high.tolist()
    side = float(high[0] - low[0])
    x, y = (right_eye - left_eye).tolist()
    return FaceBox(left + 0.1 * side, top - 0.15 * side, right - 0.1 * side, bottom, atan2(y, x))


def track_in_clip(faces: Faces, clip: range, max_missing: int) -> Track:
    """Returns the main face of a clip.

    Raises InputError if it is missing in more than `max_missing` of the searched frames.
    """
    searched = {t: in_frame for t, in_frame in faces.items() if t in clip}
    track = main_track(searched)
    if len(track) < max(1, len(searched) - max_missing):
        raise InputError(
            f"a face was found in {len(track)} of {len(searched)} searched frames, "
            f"but source.face_lost is {max_missing}"
        )
    return track


def main_track(faces: Faces) -> Track:
    """Returns the face with the largest total area over all frames, or an empty track if there are no faces."""
    return next(iter(tracking.track(faces)), {})


def smooth_track(track: Track, frames: range, max_gap: int, deviation: float) -> Track:
    """Interpolates gaps of up to `max_gap` frames and smooths the boxes with a Gaussian of `deviation` frames.

    `frames` are all frames of the clip. Those in longer gaps stay missing.
    """
    boxes = np.full((len(frames), 1, 5), np.nan, np.float32)  # one point with five coordinates, as `fill_gaps` expects
    rolls = np.unwrap([face.roll for face in track.values()])
    for (t, face), roll in zip(track.items(), rolls, strict=True):
        boxes[t - frames.start, 0] = face.left, face.top, face.right, face.bottom, roll
    boxes = smooth_over_time(fill_gaps(boxes, max_gap), deviation)
    return {frames[n]: FaceBox(*boxes[n, 0].tolist()) for n in np.flatnonzero(has_all_points(boxes)).tolist()}


def make_face_follower(enlarge: float) -> Callable[[UInt8[np.ndarray, "h w 3"]], tuple[Float[np.ndarray, "2 2"], Box]]:
    """Returns a function that follows the largest face through the pictures of a camera.

    The function returns the corners of the face, and a steady square around it that is `enlarge` times as wide.
    """
    smooth: np.ndarray | None = None  # x and y of the centre of the square, and its side

    def follow(rgb: UInt8[np.ndarray, "h w 3"]) -> tuple[Float[np.ndarray, "2 2"], Box]:
        nonlocal smooth
        faces = detect_faces([rgb], every=1)[0]
        if not faces:
            raise InputError("There is no face in the image.")
        corners = max(faces, key=lambda face: face.right - face.left).points
        square = np.array([*corners.mean(axis=0), enlarge * (corners[1] - corners[0])[0]])
        smooth = square if smooth is None else STEADY * smooth + (1 - STEADY) * square
        x, y, side = smooth
        side = min(round(side), *rgb.shape[:2])
        farthest = rgb.shape[1] - side, rgb.shape[0] - side
        left, top = np.clip((x - side / 2, y - side / 2), 0, farthest).astype(int).tolist()
        return corners, Box(left, top, side, side)

    return follow
