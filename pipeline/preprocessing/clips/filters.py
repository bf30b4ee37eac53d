"""Applies `clips.filters` to the rows of the manifest, and warns of clips that a filter could drop.

Dropped clips keep their frames, so that trying another limit decodes no footage.
"""

from collections.abc import Iterator, Sequence

from pipeline import params
from pipeline.errors import InputError, format_names, with_unit
from pipeline.io.manifest import Row
from pipeline.params.clips import MOST_ENLARGED
from pipeline.runtime.progress import notice

SPLITS = ("train", "test")
"""The single images of the segmentation model are never dropped."""
STILL = 0.1
MOVING = 1.0
"""Values of `motion`. A car at a red light is below the first, and one on an empty highway above the second."""


def apply(rows: Sequence[Row], filters: params.Filters) -> list[Row]:
    """Returns the clips that pass. Raises InputError if a split loses all of its clips."""
    kept = [row for row in rows if not why_dropped(row, filters)]
    for split in SPLITS:
        own = [row for row in rows if row["split"] == split]
        if own and not any(row["split"] == split for row in kept):
            raise InputError(
                f"clips.filters drops every {split} clip ({_describe_values(own, filters)}): "
                "loosen the limit, or change the split, such as with source.test_groups or source.test_frames"
            )
    if 2 * len(kept) < len(rows):
        dropped = f"{len(rows) - len(kept)} of {len(rows)} clips"
        notice(f"warning: clips.filters drops {dropped} ({_describe_values(rows, filters)})")
    return kept


def why_dropped(row: Row, filters: params.Filters) -> str:
    """Returns the limits that a clip violates, or an empty string. The placeholders of a dry run pass."""
    if row["split"] not in SPLITS:
        return ""
    reasons = []
    for name, limits in filters.limits().items():
        if name in row and (side := limits.violated_by(float(row[name]))):
            relation = "below" if side == "min" else "above"
            reasons.append(f"{name} is {float(row[name]):g}, {relation} clips.filters.{name}.{side}")
    return "; ".join(reasons)


def _describe_values(rows: Sequence[Row], filters: params.Filters) -> str:
    parts = []
    for name, limits in filters.limits().items():
        values = sorted(float(row[name]) for row in rows if name in row)
        if any(map(limits.violated_by, values)):
            found = f"{values[0]:g}" if values[0] == values[-1] else f"{values[0]:g} to {values[-1]:g}"
            parts.append(f"{name} must be {limits}, and is {found}")
    return "; ".join(parts)


def standing_still(rows: Sequence[Row]) -> list[Row]:
    """Returns the clips without motion, if any other clip clearly moves."""
    measured = [row for row in rows if "motion" in row and row["split"] in SPLITS]
    if all(float(row["motion"]) < MOVING for row in measured):
        return []
    return [row for row in measured if float(row["motion"]) < STILL]


def still_tests(rows: Sequence[Row]) -> str:
    """Returns the problem if all test clips stand still at the end of training footage, or else an empty string."""
    tests = [row for row in standing_still(rows) if row["split"] == "test"]
    if not tests or len(tests) < sum(row["split"] == "test" for row in rows):
        return ""
    sequence = tests[0]["sequence"]
    if not (training := [row for row in rows if row["split"] == "train" and row["sequence"] == sequence]):
        return ""  # the model has not seen this footage, and the scores say that it has hardly any motion
    moving = [row["first_frame"] + row["num_frames"] - 1 for row in training if float(row["motion"]) >= STILL]
    remedy = f"set source.last_frames to {{{sequence}: {max(moving)}}}" if moving else "test on other footage"
    return (
        f"the test clips of {format_names(sorted({row['sequence'] for row in tests}))} stand still, "
        f"and may repeat the last training frames, so scores would be too good: {remedy}"
    )


def warn_of_upscaling(rows: Sequence[Row]) -> None:
    if names := [*name_upscaled(rows, MOST_ENLARGED)]:
        notice(
            f"clips of {with_unit(len(names), 'sequence')} are upscaled: {format_names(names)}; "
            "lower clips.width and clips.height, or drop them with clips.filters: {upscaling: {max: FACTOR}}"
        )


def name_upscaled(rows: Sequence[Row], limit: float) -> Iterator[str]:
    """Yields the sequences that are upscaled by more than `limit`, with their largest factor, the worst first."""
    factors: dict[str, float] = {}
    for row in sorted((row for row in rows if "upscaling" in row), key=lambda row: -float(row["upscaling"])):
        factors.setdefault(row["sequence"], float(row["upscaling"]))
    return (f"{name} ({factor:.1f} times)" for name, factor in factors.items() if factor > limit)
