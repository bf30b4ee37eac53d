"""Groups the numbers of frames, and formats them for messages."""

from collections.abc import Iterable


def consecutive_ranges(frames: Iterable[int]) -> list[range]:
    """Groups consecutive numbers of an ascending list: 3, 4, 5, 9 become range(3, 6) and range(9, 10)."""
    ranges: list[range] = []
    for t in frames:
        if ranges and t == ranges[-1].stop:
            ranges[-1] = range(ranges[-1].start, t + 1)
        else:
            ranges.append(range(t, t + 1))
    return ranges


def format_frames(frames: Iterable[int], most: int | None = None) -> str:
    """Formats frame numbers as `3-7, 12 ...`, with at most `most` groups."""
    ranges = consecutive_ranges(frames)
    groups = [str(run[0]) if len(run) == 1 else f"{run[0]}-{run[-1]}" for run in ranges[:most]]
    return ", ".join(groups) + (" ..." if len(groups) < len(ranges) else "")
