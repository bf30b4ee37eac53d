"""Accounts for every raw file of a dataset: `new` and `check` print a line for each form of path, with its role."""

import re
import shlex
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from fractions import Fraction
from itertools import chain, combinations
from pathlib import Path, PurePosixPath

from pipeline import params, paths
from pipeline.engine import extra_maps
from pipeline.errors import InputError, format_names
from pipeline.io import path_forms, patterns, tables, video, video_tables
from pipeline.io.images.files import IMAGES, subfolder
from pipeline.io.palettes import class_lists
from pipeline.io.path_forms import without_ending
from pipeline.params.extra_maps import INPUT
from pipeline.params.own_files import ALL_FILES
from pipeline.preprocessing.clips import published_splits, raw_files
from pipeline.preprocessing.clips.given_maps.files import find_all_maps
from pipeline.preprocessing.clips.published_splits.lists import LISTS
from pipeline.preprocessing.clips.published_splits.names import WORD
from pipeline.preprocessing.clips.sources import VIDEOS, SourceSequence, frames
from pipeline.preprocessing.clips.sources.videos import footage_files
from pipeline.runtime import log
from pipeline.runtime.progress import notice_all
from pipeline.runtime.text import aligned

FOOTAGE = "footage"
LEFT_OUT = "footage that is left out"
UNUSED = "not used"
MOST_LINES = {FOOTAGE: 5, UNUSED: 6}
"""Other roles have up to three lines."""

TABLES = (*LISTS, ".parquet", ".list", ".seqmap")
PROSE = re.compile(r"readme|licen[cs]e|copying|changelog", re.IGNORECASE)
SPLIT = re.compile(r"(?<![a-z])(split|fold|subset|partition)s?(?![a-z])", re.IGNORECASE)
OPENED = 100
"""At most this number of files are searched for the words of a split. There may be one for each frame."""
COMPARED_NAMES = 3
SAME_LENGTH = 0.9
"""Of two videos of one shot, the shorter has at least this share of the duration of the other."""

Source = params.Frames | params.Videos | params.FaceForensics
Roles = dict[str, list[str]]
"""Role -> its files."""


def show(
    entry: params.Entry, sequences: Sequence[SourceSequence], files: Sequence[str], *, with_options: bool = False
) -> None:
    """Prints the table and its warnings, unless the source is a single file or has a fixed layout.

    `with_options`: also print the options of `new` that choose one of several groups of videos with the same names.
    """
    source = entry.source
    if not isinstance(source, Source) or not paths.raw(source.path).is_dir():
        return
    files = [file for file in files if not file.startswith("/")]
    roles = assign_roles(entry, source, sequences, files)
    names = _names(source, [*roles.get(FOOTAGE, ()), *roles.get(LEFT_OUT, ())])
    words = {FOOTAGE: "targets", LEFT_OUT: "targets that are left out"} if INPUT in entry.extra_maps else {}
    rows = []
    for role, role_files in roles.items():
        groups = path_forms.limit_groups(path_forms.group_by_pattern(role_files, names), MOST_LINES.get(role, 3))
        for pattern, group in groups.items():
            shown = path_forms.as_pattern(group[0]) if len(group) == 1 and role in (LEFT_OUT, UNUSED) else pattern
            rows.append((f"  {shown}", f"{len(group):,}", words.get(role, role)))
    log.say("\n".join([f"The files in {source.path}:", *aligned(rows, ("left", "right"))]))
    if with_options:
        _show_twins(source, roles)
    notice_all(_unread_splits(source, roles.get(UNUSED, []), files, sequences[0].listed_as if sequences else ""))


def _show_twins(source: Source, roles: Roles) -> None:
    left_out = roles.get(LEFT_OUT, []) if source.sequences else []  # --quick uses only a few of each group
    footage = [file for file in (*roles.get(FOOTAGE, ()), *left_out) if file.lower().endswith(VIDEOS)]
    unused = [file for file in roles.get(UNUSED, ()) if file.lower().endswith(VIDEOS)]
    if options := _twin_options(source, footage):
        log.say("warning: these groups of videos have the same names, and all of them are footage now.")
    elif footage and (options := _twin_options(source, footage + unused)):
        log.say("These groups of videos have the same names, and only one of them is footage.")
    if options:
        log.say("To choose one, run `new` with another --name and one of these lines, or edit source.footage:")
        log.say("\n".join(f"  {option}" for option in options.values()))


def warnings(source: params.Source, sequences: Sequence[SourceSequence], files: Iterable[str]) -> Iterator[str]:
    """Yields warnings for a run about videos that the patterns may not have foreseen."""
    if not isinstance(source, params.VideoFiles) or not source.footage:
        return
    footage = [sequence.files[0] for sequence in sequences]
    if source.footage == ALL_FILES and (twins := _twin_options(source, footage)):
        yield (
            f"warning: {' and '.join(twins)} have the same names, and all are footage: "
            "list the right ones in source.footage, and maps in source.maps"
        )
    videos = [file for file in files if file.lower().endswith(VIDEOS) and not file.startswith("/")]
    known = [pattern.removeprefix("!") for pattern in chain(source.footage, *source.maps.values())]
    others = sorted(set(videos) - patterns.match_maps(videos, known).keys())
    if others:  # the twins of the footage were there when it was chosen
        groups = path_forms.find_parallel_groups({without_ending(file) for file in (*footage, *others)})
        others = [file for file in others if not any(without_ending(file) in group for group in groups.values())]
    if others:
        yield f"These videos are not used, because no pattern in source.footage has them: {format_names(others, 3)}"


def assign_roles(entry: params.Entry, source: Source, sequences: Sequence[SourceSequence], files: list[str]) -> Roles:
    """Gives each file its first role."""
    remaining, roles = dict.fromkeys(files), Roles()
    for role, role_files in chain(_files_by_role(entry, source, sequences, files), [(UNUSED, files)]):
        for file in role_files:
            if file in remaining:
                del remaining[file]
                roles.setdefault(role, []).append(file)
    return roles


def _files_by_role(
    entry: params.Entry, source: Source, sequences: Sequence[SourceSequence], files: list[str]
) -> Iterator[tuple[str, Iterable[str]]]:
    root = raw_files.root(paths.raw(source.path))
    yield FOOTAGE, (file for sequence in sequences for file in sequence.files)
    for (name, _), given in extra_maps.find_given_maps(entry, files).items():
        yield "inputs" if name == INPUT else f"the map {name}", given.files
    yield "labels", (file for sequence in sequences for file in sequence.all_files)
    if isinstance(source, params.Frames) and source.labels:
        yield "labels", (file for file in files if _has_classes(file, source))
    yield LEFT_OUT, _all_footage(source, files)
    if isinstance(source, params.VideoFiles):
        stems = [without_ending(sequence.files[0]) for sequence in sequences]
        yield "captions", (stem + ending for stem in stems for ending in (".txt", ".TXT"))
        yield "captions", sorted(video_tables.read(root, files).tables)
    yield "the split", [source.splits or ""]
    if source.sequences:
        media = [file for file in files if file.lower().endswith((*VIDEOS, *IMAGES))]
        yield "the split", sorted(published_splits.used_lists(root, source.without_ignored_splits(files), media))
    for word, map_files in find_all_maps(source, sequences, root, files).items():
        yield f"{word} maps, which are not used", chain.from_iterable(map_files.values())


def _all_footage(source: Source, files: list[str]) -> Iterator[str]:
    """Yields the footage, with copies and with the sequences whose split is `none`."""
    if isinstance(source, params.Frames):
        return chain.from_iterable(frames.group_by_sequence(source, files)[0].values())
    return iter(footage_files(source, files))


def _names(source: Source, footage: list[str]) -> set[str]:
    """Returns what {name} stands for."""
    videos = {without_ending(file) for file in footage if file.lower().endswith(VIDEOS)}
    if source.footage in ([], ALL_FILES) and (groups := path_forms.find_parallel_groups(videos)):
        return set(patterns.match_footage(videos, list(groups)).values())
    if source.footage:
        return set(patterns.match_footage(footage, source.footage).values())
    if isinstance(source, params.VideoFiles):
        return videos
    return {subfolder(folder, source.frames) or "" for folder in {file.rpartition("/")[0] for file in footage}}


def _twin_options(source: Source, videos: Iterable[str]) -> dict[str, str]:
    """Finds groups of videos with the same names. Returns the pattern of each, and the options that choose it."""
    file_of = {without_ending(file): file for file in videos}
    groups = path_forms.find_parallel_groups(file_of)
    if any(map(WORD.search, groups)):  # train/ and test/ may be numbered alike
        return {}
    by_name = ({name: file_of[path] for path, name in group.items()} for group in groups.values())
    if _are_other_shots(raw_files.root(paths.raw(source.path)), [*by_name]):
        return {}
    example = {kind: file_of[next(iter(group))] for kind, group in groups.items()}
    file_like = {
        path_forms.as_pattern(kind + PurePosixPath(file).suffix.lower()): file for kind, file in example.items()
    }
    options = {}
    for pattern in file_like:
        matched = [other for other, file in file_like.items() if patterns.match_maps([file], [pattern])]
        chosen = [pattern, *(f"!{other}" for other in matched if other != pattern)]
        options[pattern] = " ".join(f"--footage {shlex.quote(choice)}" for choice in chosen)
    return options


def _are_other_shots(root: Path, groups: list[dict[str, str]]) -> bool:
    """Returns whether the groups are different footage. Takes the file of each name in each group.

    The maps of a video, and its other cameras, are about as long as it is.
    """
    names = sorted(set.intersection(*map(set, groups)))[:COMPARED_NAMES] if groups else []
    with suppress(InputError, OSError):
        pairs = (pair for name in names for pair in combinations((root / group[name] for group in groups), 2))
        return bool(names) and not any(_may_show_same_shot(*pair) for pair in pairs)
    return False


def _may_show_same_shot(first: Path, second: Path) -> bool:
    lengths = [
        one.num_frames / Fraction(one.frames_per_second) for one in map(video.estimate_properties, (first, second))
    ]
    return min(lengths) >= SAME_LENGTH * max(lengths)


def _has_classes(file: str, source: params.Frames) -> bool:
    """Returns whether classes or outlines are read from this kind of file."""
    name = file.rpartition("/")[2].lower()
    if source.shapes == "yolo":
        return name.endswith((".yaml", ".yml")) or subfolder(file, str(source.labels)) is not None
    return name in ("palette.yaml", *class_lists.LISTS) or (source.masks and name.endswith(".json"))


def _unread_splits(source: Source, unused: list[str], files: list[str], example: str) -> Iterator[str]:
    root = raw_files.root(paths.raw(source.path))
    unused, files = source.without_ignored_splits(unused), source.without_ignored_splits(files)
    candidates = [file for file in unused if file.lower().endswith(TABLES) and not PROSE.match(file.rpartition("/")[2])]
    candidates.sort(key=lambda file: (file.count("/"), file))
    splits = [file for file in candidates[:OPENED] if _looks_like_split(root, file)]
    if isinstance(source, params.VideoFiles):
        listed = video_tables.read(root, files)
        read = published_splits.used_lists(root, files, files) if source.sequences and listed.with_splits else set()
        splits += [f"a column of {file}" for file in sorted(listed.tables & listed.with_splits - read)]
    if splits:
        advice = (
            f"check the split in {source.sequences}" if source.sequences else _how_to_keep(root / splits[0], example)
        )
        yield f"warning: this looks like a split, but is not used: {format_names(splits, 10)}; {advice}"


def _how_to_keep(table: Path, example: str) -> str:
    """Returns the advice for a table with a split. `example`: how `source.splits` has to name a sequence."""
    with suppress(InputError, OSError):
        tables.read(table, ("sequence", "split"))
        return "set source.splits to keep it"
    return (
        f"to keep it, write a CSV file with the columns sequence (such as {example}) and split (train, test or none), "
        "and set source.splits to its name. Ranges of frames and boxes are not read: cut the videos to them first"
    )


def _looks_like_split(root: Path, file: str) -> bool:
    if SPLIT.search(file) or WORD.search(PurePosixPath(file).name):
        return True
    with (root / file).open("rb") as opened:
        start = opened.read(2**16).replace(b"\0", b"").decode(errors="ignore")  # UTF-16 has zero bytes
    header = [cell.strip('" \r') for cell in re.split(r"[,;\t]", start.partition("\n")[0])]
    words = {word.lastgroup for word in WORD.finditer(start)}
    return any(map(SPLIT.fullmatch, header)) or ("train" in words and len(words) > 1)
