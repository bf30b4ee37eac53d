"""Landmarks of the largest face, by the face detector and a shape predictor of dlib."""

from typing import Literal

import dlib
import numpy as np
from jaxtyping import Float32

from pipeline.errors import InputError, as_input_error
from pipeline.preprocessing.backends.edges import Frames, LandmarkDetector
from pipeline.runtime.prefetch import read_ahead
from pipeline.vision import face_tracking
from pipeline.weights import path_of


def build(predictor_weights: str, enlarge: Literal[0, 1, 2, 3] = 0) -> LandmarkDetector:
    """Loads dlib's predictor, and returns a detector that uses it.

    `predictor_weights`: a shape predictor for 68 landmarks (.dat).

    `enlarge`: how many times frames are doubled in size, to find faces smaller than 80 pixels.
    """
    path = path_of(predictor_weights)
    with as_input_error(f"{path} is not a dlib shape predictor (.dat)"):
        predictor = dlib.shape_predictor(str(path))
    detector = dlib.get_frontal_face_detector()

    def locate(frames: Frames) -> Float32[np.ndarray, "t 68 2"]:
        seen = {t: [_face(box) for box in detector(rgb, enlarge)] for t, rgb in enumerate(read_ahead(frames))}
        track = face_tracking.main_track(seen)
        points = np.full((len(seen), 68, 2), np.nan, np.float32)
        for t, rgb in enumerate(read_ahead(frames)):
            if t in track:
                shape = predictor(rgb, dlib.rectangle(*map(round, track[t].points.ravel().tolist())))
                if shape.num_parts != 68:
                    raise InputError(f"{path} predicts {shape.num_parts} points; 68 are needed")
                points[t] = [(point.x, point.y) for point in shape.parts()]
        return points

    return LandmarkDetector(locate)


def _face(box: dlib.rectangle) -> face_tracking.FaceBox:
    return face_tracking.FaceBox(*map(float, (box.left(), box.top(), box.right(), box.bottom())))
