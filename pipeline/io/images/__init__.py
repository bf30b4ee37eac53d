"""Reads image files with Pillow.

files.py      which files are images
headers.py    the size, depth and pages of an image
reading.py    its pixels, as a viewer shows them: with colour_profiles.py, and deep.py for 16 bits and DPX
stored.py     an image with all its bits, for edits
pixels.py     scaling, rounding and encoding of pictures in memory
"""

from contextlib import suppress
from pathlib import Path
from typing import Any

import numpy as np

from pipeline.errors import InputError
from pipeline.io.images.colour_profiles import is_other_than_srgb
from pipeline.io.images.headers import (
    exif_orientation,
    has_profile,
    is_deep,
    is_lossy,
    open_image,
    page_durations,
    page_numbers,
    read_mode,
    read_size,
)
from pipeline.io.images.pixels import on_black
from pipeline.io.images.reading import ImageSequence, read_exact, read_frames, read_layer

__all__ = [
    "ImageSequence",
    "has_profile",
    "is_deep",
    "is_lossy",
    "on_black",
    "page_durations",
    "page_numbers",
    "read_exact",
    "read_frames",
    "read_layer",
    "read_mode",
    "read_size",
]


def read_conversion(path: Path) -> dict[str, Any]:
    """Returns what an earlier release did wrongly with a frame, or nothing for other frames.

    That is the number of pages, a colour profile, or EXIF orientation and mode of an image that was stored in another
    way.
    """
    if (count := len(page_numbers(path))) > 1:
        return {"pages": count}
    with suppress(InputError), open_image(path) as image:  # the file may be missing or damaged
        conversion: dict[str, Any] = {"profile": True} if is_other_than_srgb(image) else {}
        orientation = exif_orientation(image) if "exif" in image.info else 1
        if orientation > 1 or image.mode[0] in "IF" or image.has_transparency_data:
            stored = np.asarray(image.convert("RGB"))
            if not np.array_equal(stored, next(read_frames([path]))):
                conversion |= {"orientation": orientation, "mode": image.mode}
        return conversion
    return {}
