"""Chooses the groups of sequences that a new dataset is tested on."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from itertools import islice
from statistics import median

from pipeline.errors import InputError, format_names
from pipeline.preprocessing.clips import groups
from pipeline.project.clip_length import CLIP_FRAMES
from pipeline.project.scored_footage import MAX_SHARE

FEWEST_GROUPS = 4
"""From this many on, a group is held out. With fewer, it is too large a loss for training."""
MANY_GROUPS = 10
"""One in this many groups is held out. Single videos count as groups only if there are this many."""
MAX_GROUPS = 100
"""At most this many are held out."""


@dataclass(frozen=True)
class GroupChoice:
    pattern: str = ""
    """The value of --group-by. Empty = the first folder that tells the sequences apart, or else the file."""
    max_tested: int | None = None
    """The most sequences that the budget has test frames for. None = no limit."""
    least_groups: int | None = FEWEST_GROUPS
    """With fewer groups, none is held out. None = the dataset needs no test split."""
    prefers_small: bool = False
    """For other trainers, which use all footage, and whose splits do not change between releases."""

    def within(self, test_frames: int) -> GroupChoice:
        """Returns the choice with as many test sequences as have a whole clip in this many frames, but at least 3."""
        return replace(self, max_tested=max(3, test_frames // CLIP_FRAMES[0][0]))


@dataclass(frozen=True)
class GroupSplit:
    pattern: str
    members: dict[str, list[str]]
    test_groups: list[str]
    tested: list[str]
    """The sequences of the test groups that fit the budget."""

    def settings(self) -> dict[str, object]:
        """Returns the settings of the source. A pattern that groups nothing is left out."""
        has_effect = self.test_groups or any(len(own) > 1 for own in self.members.values())
        return {"group_by": self.pattern if has_effect else None, "test_groups": self.test_groups}


def choose(sizes: Mapping[str, int], choice: GroupChoice, is_usable: Callable[[str], bool]) -> GroupSplit:
    """Takes the bytes or frames of each sequence by its path. `is_usable` is asked about only a few of them."""
    pattern = choice.pattern or groups.default_pattern(sizes)
    members = groups.by_group(sizes, pattern)
    if choice.pattern:
        _check_pattern(pattern, members)
    least = choice.least_groups
    if least == FEWEST_GROUPS and not groups.are_folders(sizes, pattern):
        least = MANY_GROUPS
    if least is None or len(members) < least:
        return GroupSplit(pattern, members, [], [])
    most = choice.max_tested or len(sizes)
    count = min(most, max(1, len(members) // MANY_GROUPS))
    totals = {group: sum(sizes[path] for path in own) for group, own in sorted(members.items())}
    pick = _pick_small_groups if choice.prefers_small else _pick_groups
    test_groups = pick(totals, count, lambda group: any(map(is_usable, members[group])))
    candidates = groups.take_turns({group: members[group] for group in test_groups})
    if len(candidates) > most:
        candidates = [*islice(filter(is_usable, candidates), most)] or candidates[:most]
    return GroupSplit(pattern, members, test_groups, candidates)


def _check_pattern(pattern: str, members: Mapping[str, list[str]]) -> None:
    paths = [path for own in members.values() for path in own]
    others = [path for path in paths if not groups.follows(path, pattern)]
    if others == paths:
        raise InputError(f"--group-by {pattern} matches none of {format_names(paths, 3)}: it must match their start")
    if others:
        raise InputError(
            f"--group-by {pattern} does not match {format_names(others)}: rename or move each, or change the pattern"
        )
    if len(members) < 2:
        raise InputError(f"--group-by {pattern} gives only the group {next(iter(members))}, but a split needs two")


def _pick_groups(totals: Mapping[str, int], count: int, is_usable: Callable[[str], bool]) -> list[str]:
    """Picks groups by the hashes of their names. It skips those that would take too much of the footage from training.

    If all would, it picks the smallest. `totals`: the size of each group.
    """
    room = MAX_SHARE * sum(totals.values())
    picked: list[str] = []
    for group in groups.take_turns({group: [group] for group in totals}):
        if len(picked) < min(count, MAX_GROUPS) and totals[group] <= room and is_usable(group):
            picked.append(group)
            room -= totals[group]
    by_size = sorted(totals, key=totals.__getitem__)
    return sorted(picked) or [next(filter(is_usable, by_size), by_size[0])]


def _pick_small_groups(totals: Mapping[str, int], count: int, is_usable: Callable[[str], bool]) -> list[str]:
    """Picks evenly among the smaller half of the groups, so that training loses little."""
    usual = median(totals.values())
    smaller = [group for group in totals if totals[group] <= usual]
    spread = [smaller[(2 * n + 1) * len(smaller) // (2 * count)] for n in range(count)]
    usable = filter(is_usable, dict.fromkeys([*spread, *smaller, *totals]))
    return sorted([*islice(usable, count)] or spread)
