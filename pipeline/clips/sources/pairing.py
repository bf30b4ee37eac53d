"""Finds the frame that a label image, or another file with ground truth, belongs to."""

from collections.abc import Sequence

from pipeline.io import tables
from pipeline.io.file_order import gaps, same_numbers
from pipeline.progress import notice

TURN_ON = "set source.use_numbers to true"


def stem(file: str) -> str:
    return tables.comparable(file.rpartition("/")[2].rsplit(".", 1)[0])


def partners(frames: list[str], others: list[str], *, use_numbers: bool = True) -> dict[str, str]:
    """Returns frame -> the other file with its name. If no names agree, the one with its number."""
    other_of = {stem(other): other for other in others}
    by_name = {frame: other_of[name] for frame in frames if (name := stem(frame)) in other_of}
    return by_name or (same_numbers(frames, others) if use_numbers else {})


def shift_problem(frames: list[str], others: list[str], found: dict[str, str]) -> str:
    """Returns a problem if the other files may only be counted from another number, such as 0 in place of 1.

    Both lists are in order.
    """
    if len(frames) != len(others) or not 0 < len(found) < len(frames):
        return ""
    late, early = (
        dict(zip(frames[-len(found) :], others, strict=False)),
        dict(zip(frames, others[-len(found) :], strict=False)),
    )
    if found not in (late, early):
        return ""
    alone = others[-1] if found == late else others[0]
    return (
        f"{others[0]} and {frames[0]} begin equally many files, but with different numbers: "
        f"if they belong together, number both alike; if files with the same number do, remove {alone}"
    )


def say_unpaired(files: Sequence[str]) -> None:
    if files:
        notice(
            f"{len(files)} files are left out, because another folder has no file with their number; "
            f"the first is {files[0]}"
        )


def say_gaps(sequences: Sequence[Sequence[str]], *, use_numbers: bool) -> None:
    """`sequences`: the frames of each, in order."""
    found = [frames[t] for frames in sequences for t in gaps([*frames])]
    if found:
        effect = "no clip crosses them" if use_numbers else f"clips cross them, unless you {TURN_ON}"
        notice(
            f"The numbers of the frames have {len(found)} {'gap' if len(found) == 1 else 'gaps'}, "
            f"the first before {found[0]}: {effect}"
        )
