"""Groups the numbers of frames, and formats them for messages."""

from collections.abc import Iterable


def runs(frames: Iterable[int]) -> list[range]:
    """Groups consecutive numbers of an ascending list: 3, 4, 5, 9 become range(3, 6) and range(9, 10)."""
    found: list[range] = []
    for t in frames:
        if found and t == found[-1].stop:
            found[-1] = range(found[-1].start, t + 1)
        else:
            found.append(range(t, t + 1))
    return found


def format_frames(frames: Iterable[int], most: int | None = None) -> str:
    """Formats frame numbers as `3-7, 12 ...`, with at most `most` groups."""
    found = runs(frames)
    groups = [str(run[0]) if len(run) == 1 else f"{run[0]}-{run[-1]}" for run in found[:most]]
    return ", ".join(groups) + (" ..." if len(groups) < len(found) else "")
