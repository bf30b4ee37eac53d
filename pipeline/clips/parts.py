"""Divides a long video into parts, so that all workers can share it, and a kill loses little."""

from collections.abc import Callable, Sequence
from itertools import pairwise
from pathlib import Path

from pipeline.clips.trimming import EXCERPT

PART_FRAMES = 1200
"""A part has about this many frames."""

InParts = Callable[[str, Sequence[Callable[[Path], None]]], list[Path]]
"""Takes a title and calls, each of which writes to a folder. Returns these folders.

The engine computes the calls on all workers, and starts the stage's function again: see engine/workers/subjobs.py.
"""


def divide(frames: range) -> list[range]:
    """Returns parts of nearly equal length. They depend only on the frames, never on the machine."""
    count = max(1, round(len(frames) / PART_FRAMES))
    starts = [len(frames) * number // count // EXCERPT * EXCERPT for number in range(count)]
    return [frames[start:stop] for start, stop in pairwise([*starts, len(frames)])]
