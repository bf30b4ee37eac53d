"""Looks for files that seem to be depth, but would lie unused or be taken for footage."""

import shlex
from collections.abc import Iterable
from contextlib import suppress
from functools import cache
from itertools import chain
from pathlib import Path

import numpy as np

from pipeline import params
from pipeline.clips import raw_files
from pipeline.clips.given_maps.array_files import CAMERA_SIDE, NoMap
from pipeline.clips.given_maps.files import CONTROL, EXACT_FILES, MAP_FILES, find_all_maps
from pipeline.clips.given_maps.reading import MapFiles
from pipeline.clips.sources import VIDEOS, find_sequences
from pipeline.errors import InputError
from pipeline.io import images, path_forms, patterns
from pipeline.progress import notice
from pipeline.project.choices import Choices
from pipeline.project.raw_data.file_patterns import MOST_PATTERNS, patterns_of_footage
from pipeline.project.raw_data.map_meaning import MOST_MASK_VALUES


def check(source: params.Videos | params.Frames, files: list[str], task: str, choices: Choices) -> None:
    """Raises InputError if a model would compute the depth although such files exist. Other tasks get a warning."""
    if choices.estimate_depth or (task != "depth" and (choices.footage or isinstance(source, params.Videos))):
        return
    root, sequences = raw_files.root(Path(source.path)), find_sequences(source, files)
    maps = find_all_maps(source, sequences, root, files)
    if any(name.startswith("depth") for name in maps):
        return
    used = dict.fromkeys(file for sequence in sequences for file in sequence.files)
    known = {file for name in (CONTROL, *choices.maps) for file in chain(*maps.get(name, {}).values())}
    suspects = _suspects(root, [file for file in (files if task == "depth" else used) if file not in known], used)
    footage = [file for file in used if file not in suspects]
    name_of = patterns.match_footage(footage, choices.footage)
    if not choices.footage:
        shared = path_forms.shared_names({*map(path_forms.place_of, footage)}, map(path_forms.without_ending, suspects))
        name_of = {file: shared[path_forms.place_of(file)] for file in footage}
    names, is_single = set(name_of.values()), len({*map(path_forms.place_of, footage)}) == 1
    forms = path_forms.group_by_pattern(suspects, names)
    largest = sorted(forms, key=lambda form: -len(forms[form]))[:MOST_PATTERNS]
    found = [form for form in largest if (patterns.NAME in form or is_single) and _is_depth(root, form, forms[form])]
    if not (footage and found):
        return

    def footage_options(wanted: list[str], own_maps: dict[str, list[str]]) -> list[str]:
        is_as_now = choices.footage or len(wanted) == len(used)
        chosen = [] if is_as_now else patterns_of_footage(wanted, [*used], names, own_maps)
        return [word for pattern in chosen for word in ("--footage", pattern)]

    lines = [f"{root}: these files look like depth: {', '.join(found)}. To use them, add to the command:"]
    for form in found:
        with_map = set(patterns.match_maps(forms[form], [form]).values())
        options = footage_options([file for file in footage if name_of[file] in with_map], {"depth": [form]})
        lines.append(f"  {shlex.join([*options, '--map', f'depth={form}'])}")
    if task != "depth":
        return notice("\n".join([f"warning: {lines[0]}", *lines[1:], "Now they are footage."]))
    estimate = shlex.join([*footage_options(footage, {}), "--estimate-depth"])
    raise InputError("\n".join([*lines, "To let a model compute the depth instead, add:", f"  {estimate}"]))


def _suspects(root: Path, files: Iterable[str], footage: dict[str, None]) -> dict[str, None]:
    """Returns arrays, grey images of 16 bits or more, videos that are no footage, and what is named like depth."""
    first_of_series: dict[str, str] = {}

    @cache
    def is_deep_grey(image: str) -> bool:
        with suppress(InputError):
            return images.read_mode(root / image)[0] in "IF"
        return False

    def is_suspect(file: str) -> bool:
        if file.lower().endswith(EXACT_FILES) or _names_depth(file):
            return True
        if file.lower().endswith(VIDEOS):
            return file not in footage
        return is_deep_grey(first_of_series.setdefault(path_forms.NUMBER.sub("0", file), file))

    return dict.fromkeys(file for file in files if file.lower().endswith(MAP_FILES) and is_suspect(file))


def _names_depth(path: str) -> bool:
    return any(word in path.lower() for word in params.DEPTH_MAPS)


def _is_depth(root: Path, form: str, files: list[str]) -> bool:
    """Returns whether the files of one pattern say so, or have one channel with many values of more than 8 bits."""
    if patterns.NAME in form and _names_depth(form):
        return True
    try:
        maps = MapFiles([root / file for file in (files if patterns.FRAME in form else files[:1])])
        values = next(maps.read([len(maps) // 2], grey=True))
    except InputError as problem:
        return not isinstance(problem, NoMap)  # if the map is chosen, the user is told what is wrong with it
    is_one_channel = values.shape[2] == 1 and min(values.shape[:2]) > CAMERA_SIDE
    return is_one_channel and values.dtype != np.uint8 and len(np.unique(values)) > MOST_MASK_VALUES
