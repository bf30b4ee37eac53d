"""Reads image files as a viewer shows them, and scales and encodes images in memory. Begin with reading.py."""

from pipeline.io.images.headers import (
    has_profile,
    is_deep,
    is_lossy,
    page_durations,
    page_numbers,
    read_mode,
    read_size,
)
from pipeline.io.images.pixels import composite_on_black
from pipeline.io.images.reading import ImageSequence, read_exact, read_frames, read_layer

__all__ = [
    "ImageSequence",
    "composite_on_black",
    "has_profile",
    "is_deep",
    "is_lossy",
    "page_durations",
    "page_numbers",
    "read_exact",
    "read_frames",
    "read_layer",
    "read_mode",
    "read_size",
]
