"""Landmarks of the largest face, by MediaPipe's face detector and face mesh."""

from functools import partial

import numpy as np
from jaxtyping import Float32

from pipeline.preprocessing.backends.edges import Frames, LandmarkDetector
from pipeline.runtime.prefetch import read_ahead
from pipeline.vision import face_mesh, face_tracking

WEIGHTS = ("mediapipe-*",)

BOX_SMOOTHING = 2.0
"""Standard deviation in frames. Without smoothing, the landmarks jitter with the bounding box."""

MAX_GAP = 10
"""Number of frames in a row that the detector can miss. Their bounding boxes are interpolated."""


def build(iris_weights: str | None = None) -> LandmarkDetector:
    """Builds the landmark detector. `iris_weights: iris-landmarks` adds irises, and eyelids that close in a blink."""
    return LandmarkDetector(partial(_locate, iris_weights=iris_weights))


def _locate(frames: Frames, iris_weights: str | None = None) -> Float32[np.ndarray, "t n 2"]:
    faces = face_tracking.detect_faces(read_ahead(frames), every=1)
    boxes = face_tracking.smooth_track(face_tracking.main_track(faces), range(len(faces)), MAX_GAP, BOX_SMOOTHING)
    points = np.full((len(faces), 70 if iris_weights else 68, 2), np.nan, np.float32)
    for t, rgb in enumerate(read_ahead(frames)):
        if t in boxes and (landmarks := face_mesh.landmarks(rgb, boxes[t], iris_weights)) is not None:
            points[t] = landmarks
    return points
