"""Finds raw files that release 0.1.0 read wrongly. The findings enter the keys of their clips, and no others."""

from collections.abc import Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Any

import av
import numpy as np

from pipeline.errors import BadFootage, InputError
from pipeline.io.annotations.keypoint_files import OpenPoseFiles
from pipeline.io.annotations.label_files import LabelImages, sample_files
from pipeline.io.images import is_lossy
from pipeline.io.images.colour_profiles import is_other_than_srgb
from pipeline.io.images.headers import exif_orientation, open_image, page_numbers
from pipeline.io.images.reading import read_frames
from pipeline.io.palettes import Palette
from pipeline.io.video import decoding
from pipeline.io.video.display import BT709, DisplayProperties, opacity

FRAMES_FOR_TRANSPARENCY = 8
"""The number of frames in which transparent pixels are looked for, when the key of a result is computed."""


def video_conversion(path: Path) -> dict[str, Any]:
    """Returns how the frames are converted that an earlier release read wrongly.

    Returns nothing for other videos, and if the file is missing or damaged.
    """
    if not path.is_file():
        return {}
    with suppress(BadFootage), decoding.open_video(path) as (container, stream):
        first = decoding.first_frame(path, decoding.decode(container, stream))
        display = DisplayProperties.from_stream(first, stream)
        is_transparent = display.has_alpha and _is_partly_transparent(container, stream)
        traits = {"interlaced": first.interlaced_frame, "transparent": is_transparent}
        return {**_display_conversion(display), **{name: True for name, value in traits.items() if value}}
    return {}


def _display_conversion(display: DisplayProperties) -> dict[str, Any]:
    """Returns what the first release did not do to show the frames as a player does."""
    a, b, c, d = display.matrix
    steps = {
        "colours": "BT.709" if display.colours == BT709 else None,
        "width": display.stretched,
        "mirrored": a * d < b * c,
    }
    return {name: value for name, value in steps.items() if value}


def _is_partly_transparent(container: Any, stream: Any) -> bool:
    """Returns whether the video has transparent and visible pixels. Looks only at a few frames, evenly spread."""
    any_transparent = any_visible = False
    for n in range(FRAMES_FOR_TRANSPARENCY):
        time = (container.start_time or 0) + (container.duration or 0) * n // FRAMES_FOR_TRANSPARENCY
        container.seek(time)
        later = (
            frame
            for frame in decoding.decode(container, stream)
            if frame.pts is None or frame.pts * stream.time_base * av.time_base >= time
        )
        for frame in islice(later, 1):
            any_transparent |= bool(opacity(frame).min() < 255)
            any_visible |= bool(opacity(frame).any())
        if any_transparent and any_visible:
            return True
    return False


def image_conversion(path: Path) -> dict[str, Any]:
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


def label_conversion(files: Sequence[Path], palette: Palette) -> dict[str, str]:
    """Returns how labels are read that version 1 of the stage `clips` took for other classes, or nothing for others."""
    with suppress(InputError):  # the file may be missing or damaged
        coding = "refused" if is_lossy(files[0]) else LabelImages(sample_files(files), palette).coding
        return {} if coding == "index" else {"label": coding}
    return {}


def keypoint_conversion(files: Sequence[Path], frame: Path) -> dict[str, int]:
    """Returns a field of the key if the poses are fractions of the frame.

    Version 1 of the stage `clips` took these for pixels.
    """
    with suppress(InputError):
        if (top_left := OpenPoseFiles(files, frame).top_left) is not None:
            return {"keypoints": top_left}
    return {}
