"""Finds the files of a map beside the footage: X_depth.mp4, depth/X.npy or depth/X/0001.png for X.mp4 or images/X/."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from pathlib import PurePosixPath

from pipeline.io.file_order import sort_by_number
from pipeline.io.images.files import IMAGES
from pipeline.io.video.files import VIDEOS
from pipeline.preprocessing.clips.control_videos import FOLDER, FOOTAGE, FOOTAGE_SUFFIX, MAP, PREFIX, SUFFIX

WHOLE_VIDEOS = (*VIDEOS, ".npy")
SINGLE_FRAMES = (*IMAGES, ".npy")
RENDERED_MAPS = re.compile(r"depth|disparity|normals|normal.?map|albedo")
"""Folders of images with these names are maps. Others, such as masks/, may be labels or footage."""

Place = tuple[str, ...]
"""The path of a video without its ending, or that of a folder of images, in small letters."""


def find_map_names(files: Iterable[str]) -> list[str]:
    """Returns the names of maps that occur as a suffix, prefix or folder."""
    places = {(_place(file), file.lower().endswith(WHOLE_VIDEOS)) for file in _readable_files(files)}
    words = set()
    for segment, is_video in {(segment, is_video) for place, is_video in places for segment in place}:
        affix = FOLDER.fullmatch(segment) or SUFFIX.search(segment) or PREFIX.search(segment)
        word = re.search(f"{MAP}(?![a-z])", affix[0]) if affix else None
        if word and (is_video or RENDERED_MAPS.match(word[0])):
            words.add(word[0])
    return sorted(words)


def find_by_name(word: str, footage: Mapping[str, str], files: Sequence[str]) -> dict[str, list[str]]:
    """Returns the files of the map `word`, for the sequences that have it.

    `footage` has the first file of each sequence. Files that would suit several sequences belong to none.
    """
    without_word = cache(lambda place: _remove_word(word.lower(), place))
    own = set(map(_place, footage.values()))
    maps: dict[Place | None, dict[Place, list[str]]] = {}
    for file in _readable_files(files):
        for place in set(_places(file)) - own:
            maps.setdefault(without_word(place), {}).setdefault(place, []).append(file)
    videos = {_place(file) for file in files if file.lower().endswith(VIDEOS)}

    def place_of_map(file: str) -> Place | None:
        """Returns where the map of this footage is, or None.

        A map with the very path of another video belongs to that, even if it is left out.
        """
        free = (place for place in _place_variants(file) if place == _place(file) or place not in videos)
        return next(filter(maps.__contains__, free), None)

    chosen = {name: place_of_map(file) for name, file in footage.items()}
    claims = Counter(chosen.values())
    places = {name: place for name, place in chosen.items() if place is not None and claims[place] == 1}
    map_files = {name: best for name, place in places.items() if (best := _most_exact_files(maps[place]))}
    whole = {own[0] for own in map_files.values() if len(own) == 1}  # a folder of these has no single frames
    return {name: own for name, own in map_files.items() if len(own) == 1 or whole.isdisjoint(own)}


def drop_map_folders(files: list[str]) -> list[str]:
    """Leaves out the folders of images that are maps of other footage."""
    words = [word for word in find_map_names(files) if RENDERED_MAPS.match(word)]
    firsts = {_place(file): file for file in _readable_files(files)} if words else {}
    maps = set()
    for word in words:
        wanted = {
            variant
            for place in firsts
            if _remove_word(word, place) is None
            for variant in _place_variants(firsts[place])
        }
        maps |= {place for place in firsts if _remove_word(word, place) in wanted}
    return [file for file in files if not (maps and file.lower().endswith(IMAGES) and _place(file) in maps)]


def _readable_files(files: Iterable[str]) -> Iterator[str]:
    return (file for file in files if file.lower().endswith((*VIDEOS, *SINGLE_FRAMES)) and not file.startswith("/"))


def _places(file: str) -> Iterator[Place]:
    """Yields the places that a file may stand for. A .npy file has two: it may be a whole video or one frame."""
    segments = tuple(file.lower().rpartition(".")[0].split("/"))
    if file.lower().endswith(WHOLE_VIDEOS):
        yield segments
    if not file.lower().endswith(VIDEOS):
        named = RENDERED_MAPS.search(segments[-1])  # 0001_depth.png counts as depth/0001.png
        folder = segments[:-1]
        yield (*folder, named[0]) if named and named[0] not in "/".join(folder) else folder


def _place(file: str) -> Place:
    return next(_places(file))


def _remove_word(word: str, place: Place) -> Place | None:
    """Returns the place without the name of a map, or None if that word is not in it."""
    word = re.escape(word)
    affix = re.compile(rf"^({FOOTAGE}[-_ ])?{word}$|[-_. ]{word}$|^{word}[-_]")
    rest = tuple(filter(None, (affix.sub("", segment) for segment in place)))
    return None if rest == place else rest


def _place_variants(file: str) -> Iterator[Place]:
    """Yields the path of footage, then the same without a suffix such as _rgb, or without one folder."""
    place = _place(file)
    is_video = file.lower().endswith(WHOLE_VIDEOS)
    plain = tuple(filter(None, (FOOTAGE_SUFFIX.sub("", segment) for segment in place)))
    yield from (place, plain)
    for segments in (place, plain):
        num_folders = len(segments) - 1 if is_video else len(segments)
        yield from (segments[:n] + segments[n + 1 :] for n in range(num_folders))


def _most_exact_files(groups: Mapping[Place, list[str]]) -> list[str]:
    """Returns the files of the most exact format of a map. Its other formats are mostly previews."""
    endings = (".npy", *IMAGES, ".mkv", *VIDEOS)
    formats = []
    for place, files in groups.items():
        ranks = {file: endings.index(PurePosixPath(file).suffix.lower()) for file in files}
        ((rank, count),) = Counter(sorted(ranks.values())).most_common(1)  # not a stray intrinsics.npy
        own = [file for file in files if ranks[file] == rank]
        if count > 1 or (endings[rank] in WHOLE_VIDEOS and _place(own[0]) == place):
            formats.append((rank, own))
    return sort_by_number(min(formats)[1]) if formats else []
