"""The face landmarks of the raw data."""

from pathlib import Path

from pipeline.extraction.backends import _source_maps
from pipeline.extraction.backends.edges import LandmarkDetector


def build(clips: Path) -> LandmarkDetector:
    landmarks = _source_maps.read(clips, "edges")["landmarks"]
    return LandmarkDetector(lambda frames: landmarks[:])
