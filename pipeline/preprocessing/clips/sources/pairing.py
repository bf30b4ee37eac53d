"""Finds the frame that a label image, or another file with ground truth, belongs to."""

from collections.abc import Sequence

from pipeline.io import tables
from pipeline.io.file_order import frames_after_gaps, pair_by_number
from pipeline.runtime.progress import notice

TURN_ON = "set source.use_numbers to true"


def stem(file: str) -> str:
    return tables.normalize_name(file.rpartition("/")[2].rsplit(".", 1)[0])


def partners(frames: list[str], others: list[str], *, use_numbers: bool = True, suffix: str = "") -> dict[str, str]:
    """Returns frame -> the other file with its name and `suffix`. If no names agree, the one with its number."""
    other_of = {stem(other).removesuffix(suffix): other for other in others}
    by_name = {frame: other_of[name] for frame in frames if (name := stem(frame)) in other_of}
    return by_name or (pair_by_number(frames, others) if use_numbers else {})


def shift_problem(frames: list[str], others: list[str], pairs: dict[str, str]) -> str:
    """Returns a problem if the other files may only be counted from another number, such as 0 in place of 1.

    Both lists are in order.
    """
    if len(frames) != len(others) or not 0 < len(pairs) < len(frames):
        return ""
    late = dict(zip(frames[-len(pairs) :], others, strict=False))
    early = dict(zip(frames, others[-len(pairs) :], strict=False))
    if pairs not in (late, early):
        return ""
    alone = others[-1] if pairs == late else others[0]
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
    """Prints a notice if the numbers of frames have gaps. `sequences` has the frames of each, in order."""
    after_gaps = [frames[t] for frames in sequences for t in frames_after_gaps([*frames])]
    if after_gaps:
        effect = "no clip crosses them" if use_numbers else f"clips cross them, unless you {TURN_ON}"
        notice(
            f"The numbers of the frames have {len(after_gaps)} {'gap' if len(after_gaps) == 1 else 'gaps'}, "
            f"the first before {after_gaps[0]}: {effect}"
        )
