"""The face landmarks of the raw data."""

from pathlib import Path

import numpy as np

from pipeline.maps.keypoints import eyes
from pipeline.preprocessing.backends import _source_maps
from pipeline.preprocessing.backends.edges import Frames, LandmarkDetector
from pipeline.runtime.progress import notice


def build(clips: Path, irises: bool = False) -> LandmarkDetector:
    """Reads the landmarks of the raw data. With `irises`, sketches get irises, centred if the data has none."""
    file = _source_maps.read(clips, "edges")

    def locate(frames: Frames) -> np.ndarray:
        landmarks = file["landmarks"][:]
        if not irises:
            return landmarks
        given = file["irises"][:] if "irises" in file else np.float32(np.nan)
        if "irises" not in file:
            notice("The landmarks come without irises, so the eyes look straight ahead: see docs/reference/inputs.md")
        return np.concatenate([landmarks, np.where(np.isnan(given), eyes.centred_irises(landmarks), given)], axis=1)

    return LandmarkDetector(locate)
