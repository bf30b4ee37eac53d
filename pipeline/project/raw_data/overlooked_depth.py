"""Looks for files that seem to be depth, but would lie unused or be taken for footage."""

import shlex
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from itertools import chain, product
from pathlib import Path

import numpy as np

from pipeline import params
from pipeline.errors import InputError, format_names
from pipeline.io import folders, images, path_forms, patterns
from pipeline.io.path_forms import place_of, without_ending
from pipeline.io.video_tables import TABLE_ENDING
from pipeline.preprocessing.clips.given_maps.array_files import CAMERA_SIDE, NoMap
from pipeline.preprocessing.clips.given_maps.files import CONTROL, EXACT_FILES, MAP_FILES, find_all_maps
from pipeline.preprocessing.clips.given_maps.reading import MapFiles
from pipeline.preprocessing.clips.sources import VIDEOS, find_sequences
from pipeline.project.choices import Choices
from pipeline.project.raw_data.file_patterns import MOST_PATTERNS, patterns_of_footage
from pipeline.project.raw_data.folder_layout import FLAT
from pipeline.tasks import Task

Forms = dict[str, list[str]]
"""A pattern -> its files."""


def check(source: params.Videos | params.Frames, files: list[str], task: Task, choices: Choices) -> None:
    """Raises InputError if files that look like depth would be footage, or a model would compute it in their place."""
    guesses_among_images = isinstance(source, params.Frames) and not choices.footage
    if choices.estimate_depth or not (task.estimates_depth or guesses_among_images):
        return
    root, sequences = folders.root(Path(source.path)), find_sequences(source, files)
    maps = find_all_maps(source, sequences, root, files)
    used = [file for sequence in sequences for file in sequence.files]
    if not used or any(name.startswith("depth") for name in maps):
        return
    other_maps = [name for name in (CONTROL, *choices.maps) if not _count_depth_words(name)]
    named = {file for name in other_maps for file in chain(*maps.get(name, {}).values())}
    candidates = files if task.estimates_depth else used
    suspects = _suspects(root, [file for file in candidates if file not in named], set(used))
    suspects = _without_true_footage(root, suspects, set(used))
    footage = sorted(set(used) - set(suspects))
    name_of = _names(footage, suspects, choices)
    if not footage or not (depth := _depth_forms(root, suspects, name_of)):
        return
    lines = [f"{root}: these files look like depth: {format_names([*depth], 3)}. To use them, add to the command:"]
    lines += list(_options_to_use(depth, name_of, files, choices)) or [
        "  --footage PATTERN --map depth=PATTERN, for files and patterns as in docs/reference/inputs.md"
    ]
    if not task.estimates_depth:
        raise InputError("\n".join([*lines, "If they are footage, name all footage with --footage."]))
    keeps_footage = choices.footage or len(footage) == len(used)
    chosen = [] if keeps_footage else patterns_of_footage(footage, used, set(name_of.values()), {})
    lines += ["To let a model compute the depth instead, add:", _as_options(chosen, "--estimate-depth")]
    raise InputError("\n".join(lines))


def _suspects(root: Path, files: list[str], footage: set[str]) -> list[str]:
    """Returns arrays, grey images of 16 bits or more, videos that are no footage, and what is named like depth."""
    in_every_path = min(map(_count_depth_words, footage))  # as in a folder called depth_dataset
    first_of_series: dict[str, str] = {}

    @cache
    def is_deep_grey(image: str) -> bool:
        with suppress(InputError):
            return images.read_mode(root / image)[0] in "IF"
        return False

    def is_suspect(file: str) -> bool:
        if file.lower().endswith(EXACT_FILES) or _count_depth_words(file) > in_every_path:
            return not TABLE_ENDING.search(file)
        if file.lower().endswith(VIDEOS):
            return file not in footage
        first = first_of_series.setdefault(path_forms.NUMBER.sub("0", file), file)
        return file.lower().endswith(MAP_FILES) and is_deep_grey(first)

    return [file for file in files if is_suspect(file)]


def _without_true_footage(root: Path, suspects: list[str], used: set[str]) -> list[str]:
    """Leaves out footage such as in_depth_review.mp4, which is in colours, and is not named after other footage."""
    doubtful = [file for file in suspects if file in used and _count_depth_words(file)]
    if not doubtful:
        return suspects
    shared = path_forms.shared_names(set(map(place_of, used.difference(doubtful))), map(place_of, doubtful))
    names = [name for name, count in Counter(shared.values()).items() if count == 1]  # a name has only one sequence
    forms = path_forms.group_by_pattern(doubtful, names)
    footage = {file for form, own in forms.items() if not _has_depth(root, form, own) for file in own}
    return [file for file in suspects if file not in footage]


def _count_depth_words(path: str) -> int:
    return sum(map(path.lower().count, params.DEPTH_MAPS))


def _names(footage: list[str], suspects: list[str], choices: Choices) -> dict[str, str]:
    """Returns what {name} stands for in each file of the footage."""
    if choices.footage:
        return patterns.match_footage(footage, choices.footage)
    shared = path_forms.shared_names(set(map(place_of, footage)), map(without_ending, suspects))
    return {file: shared[place_of(file)] for file in footage}


def _depth_forms(root: Path, suspects: list[str], name_of: dict[str, str]) -> Forms:
    """Returns the suspects that are depth: named after the footage, or at least one for every two sequences."""
    forms = path_forms.group_by_pattern(suspects, set(name_of.values()))
    are_many = 2 * len(suspects) >= len(set(map(place_of, name_of)))
    largest = sorted(forms, key=lambda form: -len(forms[form]))[:MOST_PATTERNS]
    related = [form for form in largest if patterns.NAME in form or are_many]
    return {form: forms[form] for form in related if _has_depth(root, form, forms[form])}


def _has_depth(root: Path, form: str, files: list[str]) -> bool:
    """Returns whether these files have one channel, and either the name of depth, or its many values in 16 bits."""
    has_its_name = _count_depth_words(form) > 0
    if has_its_name and patterns.NAME in form:
        return True
    try:
        maps = MapFiles([root / file for file in (files if patterns.FRAME in form else files[:1])])
        values = next(maps.read([len(maps) // 2], grey=True))
    except InputError as problem:
        return has_its_name or not isinstance(problem, NoMap)  # if it is chosen, the user is told what is wrong
    if values.shape[2] > 1 or min(values.shape[:2]) <= CAMERA_SIDE:
        return False
    return has_its_name or (values.dtype != np.uint8 and not _are_labels(np.nan_to_num(values)))


def _are_labels(values: np.ndarray) -> bool:
    """Returns whether this is a mask, or has flat areas. Depth has such areas only where it is unknown or farthest."""
    inner = values[:-1, :-1]
    is_flat = (inner == values[:-1, 1:]) & (inner == values[1:, :-1])
    is_between = (inner > values.min()) & (inner < values.max())
    return bool(is_flat[is_between].mean() > FLAT if is_between.any() else values.max() <= 1)


def _options_to_use(depth: Forms, name_of: dict[str, str], files: list[str], choices: Choices) -> Iterator[str]:
    """Yields a line for each form of depth, and for each group of videos such as X_input.mp4 and X_vis.mp4."""
    is_video = next(iter(name_of)).lower().endswith(VIDEOS)
    allowed = [file for file in files if file.lower().endswith(VIDEOS) == is_video and file.lower().endswith(MAP_FILES)]
    allowed = [file for file in allowed if not file.lower().endswith(EXACT_FILES)]
    for form in (form for form in depth if form.endswith(MAP_FILES)):
        with_map = set(patterns.match_maps(depth[form], [form]).values())
        wanted = [file for file in name_of if name_of[file] in with_map]
        is_ambiguous = len(set(map(place_of, wanted))) > len(with_map)
        for own in path_forms.group_by_pattern(wanted, with_map).values() if is_ambiguous else [wanted]:
            has_one_for_each = 0 < len(set(map(place_of, own))) <= len(with_map)
            if has_one_for_each and (patterns.NAME in form or len(own) == len(name_of)):
                chosen = [] if choices.footage else patterns_of_footage(own, allowed, with_map, {"depth": [form]})
                yield _as_options(chosen, "--map", f"depth={form}")


def _as_options(footage: list[str], *others: str) -> str:
    return "  " + shlex.join([*chain.from_iterable(product(["--footage"], footage)), *others])
