"""Divides a long video into parts, so that all workers can share it, and a kill loses little.

Parts are subjobs, not sequences: bars, shots and test frames belong to the whole video. Cache keys and clip names
therefore do not depend on the parts.
"""

from itertools import pairwise

from pipeline.preprocessing.clips.trimming import EXCERPT

PART_FRAMES = 1200
"""A part has about this many frames."""


def divide(frames: range) -> list[range]:
    """Returns parts of nearly equal length. They depend only on the frames, never on the machine."""
    count = max(1, round(len(frames) / PART_FRAMES))
    starts = [len(frames) * number // count // EXCERPT * EXCERPT for number in range(count)]
    return [frames[start:stop] for start, stop in pairwise([*starts, len(frames)])]
