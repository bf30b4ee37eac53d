"""Reads image files with Pillow.

files.py      which files are images
headers.py    the size, depth and pages of an image
reading.py    its pixels, as a viewer shows them: with colour_profiles.py, and deep.py for 16 bits and DPX
stored.py     an image with all its bits, for edits
pixels.py     scaling, rounding and encoding of pictures in memory
"""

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
