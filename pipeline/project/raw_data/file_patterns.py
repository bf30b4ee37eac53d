"""Chooses `source.footage` and `source.maps`: the patterns of --footage and --map, and a guess of those not given."""

import re
import shlex
from collections.abc import Iterable, Sequence
from itertools import chain, takewhile
from pathlib import Path
from typing import Any

from pipeline.errors import InputError
from pipeline.io import path_forms, patterns, video_tables
from pipeline.io.images.files import DPX, subfolder
from pipeline.io.path_forms import place_of, without_ending
from pipeline.io.patterns import NAME, normalize
from pipeline.io.video.files import VIDEOS
from pipeline.preprocessing.clips import control_videos
from pipeline.preprocessing.clips.given_maps import finding
from pipeline.preprocessing.clips.given_maps.files import EXACT_FILES, MAP_FILES
from pipeline.preprocessing.clips.published_splits.names import WORD as SPLIT
from pipeline.preprocessing.clips.sources.faceforensics import originals
from pipeline.project.choices import Choices
from pipeline.runtime.progress import notice

MOST_PATTERNS = 8
MOST_STARS = 4
"""With more in `source.frames`, matching would be slow."""

Sequences = dict[str, list[str]]
"""The first file of each sequence -> its files, or those of one of its maps."""


def allowed_files(root: Path, files: list[str], choices: Choices) -> list[str]:
    """Returns the files that the patterns of the user allow as footage. Raises InputError if one has no match."""
    if not choices.has_patterns:
        return files
    readable = [file for file in files if file.lower().endswith((*MAP_FILES, DPX))]
    pictures = [file for file in readable if not file.lower().endswith(EXACT_FILES)]
    for pattern in choices.footage:
        if not patterns.match_maps(pictures, [pattern.removeprefix("!")]):
            raise _no_match_error(root, f"--footage {shlex.quote(pattern)}", "video or image", pictures)
    footage = patterns.match_footage(pictures, choices.footage, choices.maps)
    for word, own in choices.maps.items():
        for pattern in own:
            names = set(patterns.match_maps(readable, [pattern], choices.footage).values())
            if not names or (footage and names.isdisjoint(footage.values())):
                option = f"--map {shlex.quote(f'{word}={pattern}')}"
                others = [file for file in readable if file not in footage]
                kind = "map with the {name} of any footage" if names else "map"
                raise _no_match_error(root, option, kind, others, footage.values())
    if not choices.footage:
        return drop_named_maps(files, choices)
    if not footage:
        raise InputError(f"--footage: all its files in {root} are maps, or are left out with !: change a pattern")
    if len({file.lower().endswith(VIDEOS) for file in footage}) > 1:
        raise InputError(f"--footage matches both videos and images in {root}: give the patterns one kind of ending")
    return list(footage)


def drop_named_maps(files: list[str], choices: Choices) -> list[str]:
    """Leaves out the files that match a pattern of --map."""
    maps = patterns.match_maps(files, list(chain.from_iterable(choices.maps.values())), choices.footage)
    return [file for file in files if file not in maps]


def _no_match_error(root: Path, option: str, kind: str, files: list[str], names: Iterable[str] = ()) -> InputError:
    """Returns the error for a pattern without files. It suggests patterns that have some."""
    places = set(map(place_of, files))
    twin_names = [name for group in path_forms.find_parallel_groups(places).values() for name in group.values()]
    names = list(names) or twin_names or [place.rpartition("/")[2] for place in places]
    groups = path_forms.limit_groups(path_forms.group_by_pattern(files, names), MOST_PATTERNS)
    there = ", ".join(f"{shlex.quote(pattern)} ({len(group)})" for pattern, group in groups.items())
    advice = f"these patterns have files: {there}" if there else "see docs/reference/inputs.md for the formats"
    return InputError(f"{option} matches no {kind} in {root}; {advice}")


def folder_of_frames(footage: Sequence[str], images: list[str]) -> str:
    """Returns `source.frames` for the patterns of these images: `*/rgb` for `{name}/rgb/{frame}.png`."""
    folders = patterns.WILDCARD.sub("*", footage[0]).split("/")[:-1]
    fixed = "/".join(takewhile(lambda folder: "*" not in folder, folders))
    with_stars = re.sub(r"(^|/)\*$", "", "/".join(folders))
    parents = {image.rpartition("/")[0] for image in images}
    tops = [top for top in (with_stars, fixed) if top and top.count("*") <= MOST_STARS]
    return next((top for top in tops if all(subfolder(parent, top) for parent in parents)), ".")


def settings_for_videos(
    root: Path, files: list[str], videos: list[str], choices: Choices, *, of_faces: bool = False
) -> dict[str, Any]:
    """Returns the patterns of the footage and its maps, as settings. `videos`: those that may be footage."""
    listed = video_tables.read(root, files)
    videos = [normalize(video) for video in videos if video not in listed.controls]
    files, captioned = [*map(normalize, files)], set(map(normalize, listed.captions))
    footage, twin_maps = originals(videos) if of_faces else videos, dict[str, Sequences]()
    if not choices.footage:
        controls = set(control_videos.find_controls(videos, (), captioned)[0])
        footage = [video for video in footage if video not in controls]
        others, twin_maps = _find_twins_of_footage([video for video in footage if video not in captioned])
        footage = [video for video in footage if video not in others]
    sequences = {video: [video] for video in footage}
    return _as_pattern_settings(
        sequences, twin_maps | _guess_maps(sequences, files), allowed=videos, files=files, choices=choices
    )


def settings_for_images(files: list[str], sequences: Iterable[list[str]], choices: Choices) -> dict[str, Any]:
    """Returns the patterns of the images and their maps, as settings.

    Without maps, `source.frames` says all that is needed.
    """
    footage = {normalize(images[0]): [*map(normalize, images)] for images in sequences}
    files = [*map(normalize, files)]
    maps = _guess_maps(footage, files)
    if not (maps or choices.has_patterns):
        return {}
    return _as_pattern_settings(
        footage, maps, allowed=list(chain.from_iterable(footage.values())), files=files, choices=choices
    )


def _find_twins_of_footage(videos: list[str]) -> tuple[set[str], dict[str, Sequences]]:
    """Returns the videos that are twins of the footage, and the maps among them.

    Twins are groups of videos with the same names, such as X_rgb.mp4 and X_depth.mp4.
    """
    file_of = {without_ending(video): video for video in videos}
    groups = path_forms.find_parallel_groups(file_of)
    words = {pattern: match[0][1:] for pattern in groups if (match := control_videos.SUFFIX.search(pattern.lower()))}
    chosen = [pattern for pattern in groups if pattern not in words]
    if NAME not in chosen and len(chosen) > 1:
        chosen = [pattern for pattern in chosen if control_videos.FOOTAGE_SUFFIX.search(pattern.lower())]
    if len(chosen) != 1 or any(map(SPLIT.search, groups)):
        return set(), {}
    footage_of = {name: file_of[path] for path, name in groups.pop(chosen[0]).items()}
    maps = {
        word: {footage_of[name]: [file_of[path]] for path, name in groups[pattern].items() if name in footage_of}
        for pattern, word in words.items()
    }
    return {file_of[path] for group in groups.values() for path in group}, maps


def _guess_maps(footage: Sequences, files: list[str]) -> dict[str, Sequences]:
    """Finds maps by their usual names. Of several kinds of depth, one with exact values is called `depth`."""
    # Stored datasets still search in each run, and must find no further files. So all arrays go by the name of .npy.
    arrays = {f"{without_ending(file)}.npy": file for file in files if file.lower().endswith(EXACT_FILES)}
    others = (file for file in files if file.lower().endswith(".npy") or not file.lower().endswith(EXACT_FILES))
    file_of = arrays | {file: file for file in others}
    names, maps = list(file_of), {}
    for word in finding.find_map_names(names):
        if map_files := finding.find_by_name(word, {first: first for first in footage}, names):
            maps[word] = {first: [file_of[name] for name in own] for first, own in map_files.items()}

    def is_picture(word: str) -> bool:
        return not next(iter(maps[word].values()))[0].lower().endswith(EXACT_FILES)

    if depths := [word for word in maps if word.startswith("depth")]:
        maps["depth"] = maps.pop(min(depths, key=is_picture))
    return maps


def _as_pattern_settings(
    footage: Sequences, maps: dict[str, Sequences], *, allowed: list[str], files: list[str], choices: Choices
) -> dict[str, Any]:
    """Returns the settings with patterns for the guessed footage and maps. `allowed`: all that could be footage."""
    used = list(chain.from_iterable(footage.values()))
    maps = {} if choices.maps else maps
    if choices.footage:
        names = set(patterns.match_footage(footage, choices.footage).values())
    elif choices.maps:
        names = set(patterns.match_maps(files, list(chain.from_iterable(choices.maps.values()))).values())
    else:
        groups = chain.from_iterable(own.values() for own in maps.values())
        places = [without_ending(group[0]) if len(group) == 1 else place_of(group[0]) for group in groups]
        names = set(path_forms.shared_names([*map(place_of, footage)], places).values()) if maps else set()
    map_patterns = choices.maps or {
        word: [*path_forms.group_by_pattern(chain.from_iterable(own.values()), names)] for word, own in maps.items()
    }
    footage_patterns = choices.footage or patterns_of_footage(used, allowed, names, map_patterns)
    name_of = patterns.match_footage(allowed, footage_patterns, map_patterns)
    are_paired = all(_are_paired(own, map_patterns[word], name_of) for word, own in maps.items())
    if (
        name_of.keys() == set(used)
        and are_paired
        and max(map(len, [footage_patterns, *map_patterns.values()])) <= MOST_PATTERNS
    ):
        return {"footage": footage_patterns, "maps": map_patterns}
    if choices.footage:
        return {"footage": footage_patterns, "maps": choices.maps}
    if choices.maps:
        raise InputError("--map: the pattern of the footage is not clear from its files: add --footage")
    notice("warning: the files have too many forms for patterns, so each run tells maps from footage by their names")
    return {}


def patterns_of_footage(
    used: list[str], allowed: list[str], names: set[str], map_patterns: dict[str, list[str]]
) -> list[str]:
    """Returns patterns that match the `used` files, but no others that are `allowed`.

    They take any ending, so that files of another format can be added later.
    """
    forms = path_forms.group_by_pattern(used, names) if names else {}
    wanted, taken = list[str](), set[str]()
    for form in sorted(forms, key=lambda form: (-len(forms[form]), len(form))):
        pattern, own = f"{without_ending(form)}.*", set(patterns.match_footage(forms[form], [form]).values())
        # `dog copy.mp4` beside dog.mp4 needs a name of its own
        if (NAME in form or len(forms) == 1) and taken.isdisjoint(own) and pattern not in wanted:
            wanted.append(pattern)
            taken |= own
    if len(patterns.match_footage(used, wanted)) < len(used):
        wanted.append(f"{NAME}.*")
    unwanted = patterns.match_footage(allowed, wanted, map_patterns).keys() - set(used)
    twins = path_forms.find_parallel_groups({without_ending(file) for file in allowed}) if unwanted else {}
    names = names | {name for group in twins.values() for name in group.values()}
    return wanted + [f"!{form}" for form in path_forms.group_by_pattern(sorted(unwanted), names)]


def _are_paired(guessed: Sequences, map_patterns: list[str], name_of: dict[str, str]) -> bool:
    """Returns whether the patterns of a map give each sequence the files that were guessed for it."""
    matched = patterns.group_by_name(patterns.match_maps(chain.from_iterable(guessed.values()), map_patterns))
    return all(matched.get(name_of.get(first, "?")) == own for first, own in guessed.items())
