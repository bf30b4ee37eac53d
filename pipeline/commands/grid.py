"""`vid2vid grid`: show videos side by side in one video or animation, as in the figures of the paper."""

from collections.abc import Iterator, Sequence
from fractions import Fraction
from itertools import islice, pairwise
from math import ceil
from pathlib import Path
from typing import Any

import numpy as np
from PIL import Image

from pipeline.errors import InputError
from pipeline.io import outputs, video
from pipeline.io.video.destination import ANIMATION_TAGS, ANIMATIONS, require_writable

CRF = 18
"""H.264 quality of an mp4."""


@outputs.clean_up_on_signals()
def run(*, videos: list[Path], columns: int, out: Path) -> None:
    """Fills the grid row by row. It ends with the shortest video.

    The ending of `out` selects the format: .mp4, .gif or .webp.
    """
    require_writable("--out", out, (".mp4", *ANIMATIONS), videos)
    if columns < 1 or len(videos) % columns:
        raise InputError(f"--columns is {columns}, but must divide the number of videos, {len(videos)}")
    expected = video.properties(videos[0])
    for path in videos[1:]:
        other = video.properties(path)
        if (other.height, other.width) != (expected.height, expected.width) or not other.is_as_fast_as(expected):
            raise InputError(
                f"{path}: has {other}, but {videos[0]} has {expected}: "
                "all videos must have the same size and frame rate"
            )
    # zip ends with the shortest video.
    grids = (_tile(frames, columns) for frames in zip(*map(video.frames, videos), strict=False))
    if out.suffix.lower() == ".mp4":
        video.write_mp4(out, grids, expected.frames_per_second, CRF, edited=True)
    else:
        _write_animation(out, grids, Fraction(expected.frames_per_second))


def _tile(frames: Sequence[np.ndarray], columns: int) -> np.ndarray:
    rows = [np.concatenate(frames[first : first + columns], axis=1) for first in range(0, len(frames), columns)]
    return np.concatenate(rows)


def _write_animation(out: Path, grids: Iterator[np.ndarray], rate: Fraction) -> None:
    every = ceil(rate / 50)  # GIF counts time in 1/100 s, and browsers show frames of 1/100 s for 1/10 s
    images = list(map(Image.fromarray, islice(grids, 0, None, every)))
    ends = [10 * round(100 * every * t / rate) for t in range(len(images) + 1)]
    duration = [end - start for start, end in pairwise(ends)]
    options: dict[str, Any] = {"duration": duration, "loop": 0, "quality": 80, "method": 6, **ANIMATION_TAGS}
    with outputs.replacing(out) as unfinished:
        images[0].save(unfinished, save_all=True, append_images=images[1:], **options)
