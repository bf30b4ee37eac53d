"""The face landmarks of the raw data."""

from pathlib import Path

from pipeline.preprocessing.backends import _source_maps
from pipeline.preprocessing.backends.edges import LandmarkDetector


def build(clips: Path) -> LandmarkDetector:
    landmarks = _source_maps.read(clips, "edges")["landmarks"]
    return LandmarkDetector(lambda frames: landmarks[:])
