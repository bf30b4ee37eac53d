"""Detects 3:2 pulldown, which spreads four frames of film over the fields of five video frames."""

from contextlib import suppress
from itertools import islice, pairwise
from pathlib import Path

import av
import cv2
import numpy as np

from pipeline.errors import BadFootage
from pipeline.io import ffmpeg_commands
from pipeline.io.video import decoding
from pipeline.io.video.reformatting import reformat
from pipeline.runtime.progress import notice

CYCLE = 5
"""Each field repeats once in this many frames."""
FEWEST_CYCLES, MOST_CYCLES = 4, 8
REPEAT_RATIO = 0.6
"""A repeated field changes by less than this share of the change of the other field."""
NOISE = 0.05
"""In grey levels. It is added to all changes, so that a still image has the ratio 1."""
LONG_SECONDS = 20
"""A longer video is sampled in its middle, because films begin with black frames and titles."""


def warn_of_pulldown(root: Path, file: str) -> bool:
    """Returns whether the video has pulldown, and so got a warning."""
    if order := field_order(root / file):
        command = ffmpeg_commands.convert(root, [file], f"fieldmatch=order={order},decimate,setfield=prog")
        notice(
            f"warning: {file} has 3:2 pulldown (telecine), so its clips repeat or mix frames: "
            f"restore the film's frames, and use the result in its place:{ffmpeg_commands.as_lines([command])}"
        )
    return bool(order)


def field_order(path: Path) -> str | None:
    """Returns FFmpeg's name for the field order of the pulldown, or None if there is no pulldown."""
    changes = _field_changes(path)
    cycles = len(changes) // CYCLE
    if cycles < FEWEST_CYCLES:
        return None
    top, bottom = np.transpose(changes[: cycles * CYCLE]) + NOISE
    ratios = np.median((top / bottom).reshape(cycles, CYCLE), axis=0)
    if max(ratios.min(), 1 / ratios.max()) > REPEAT_RATIO:
        return None
    # The second field repeats two frames after the first.
    return {2: "tff", 3: "bff"}.get(int(ratios.argmax() - ratios.argmin()) % CYCLE)


def _field_changes(path: Path) -> list[tuple[float, float]]:
    """Returns the mean change of the even and of the odd lines between some successive frames of an NTSC video."""
    with suppress(BadFootage), decoding.open_video(path) as (container, stream):  # some files cannot seek
        if all(round(float(rate or 0)) != 30 for rate in (stream.average_rate, stream.guessed_rate)):
            return []
        if (container.duration or 0) > LONG_SECONDS * av.time_base:
            container.seek((container.start_time or 0) + container.duration // 2)
        frames = islice(decoding.decode(container, stream), MOST_CYCLES * CYCLE + 1)
        greys = (reformat(frame, "gray").to_ndarray() for frame in frames)
        changes = (cv2.absdiff(before, after) for before, after in pairwise(greys) if before.shape == after.shape)
        return [(cv2.mean(change[::2])[0], cv2.mean(change[1::2])[0]) for change in changes]
    return []
