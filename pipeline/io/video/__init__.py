"""Reads and writes video files with PyAV. Damaged or truncated videos raise InputError.

The frame rate of a video is decided in frame_rate.py, by `select`, from the file's timestamps and the setting
`source.frames_per_second`. `vid2vid new` chooses that setting with `rate_to_use` in pipeline/clips/sources/videos.py.

files.py        which files are videos
probing.py      the size, length and frame rate of a video
reading.py      its frames, as a player shows them: with display.py, hdr.py and interlaced.py
timestamps.py   when each frame is shown
frame_rate.py   the frame rate, and which frames are repeated or left out for it
decoding.py     opening and decoding, and what their errors mean
encoding.py     writes H.264 and ProRes; lossless.py writes maps
writing.py      writes a result with the format, rate and sound of its footage: with planes.py and sound.py
stored.py       the frames of a clip, kept as a video
"""

from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Any

import av

from pipeline.errors import BadFootage
from pipeline.io.video import decoding
from pipeline.io.video.display import BT709, DisplayProperties, opacity
from pipeline.io.video.encoding import write_mp4
from pipeline.io.video.files import find_videos
from pipeline.io.video.probing import VideoProperties, from_header, properties
from pipeline.io.video.reading import Video, frames, frames_at, numbers_in_file

__all__ = [
    "Video",
    "VideoProperties",
    "find_videos",
    "frames",
    "frames_at",
    "from_header",
    "numbers_in_file",
    "properties",
    "write_mp4",
]

FRAMES_FOR_TRANSPARENCY = 8
"""The number of frames in which transparent pixels are looked for, when the key of a result is computed."""


def read_conversion(path: Path) -> dict[str, Any]:
    """Returns how the frames are converted that an earlier release read wrongly.

    Returns nothing for other videos, and if the file is missing or damaged.
    """
    if not path.is_file():
        return {}
    with suppress(BadFootage), decoding.open_video(path) as (container, stream):
        first = decoding.first_frame(path, decoding.decode(container, stream))
        display = DisplayProperties.of(first, stream)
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
