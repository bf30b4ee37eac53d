"""Finds the videos that `vid2vid score` compares, in the layouts in which models save them, and their partners."""

import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from fractions import Fraction
from itertools import product, takewhile
from pathlib import Path, PurePosixPath

from pipeline.clips.sources.image_files import sequence
from pipeline.errors import InputError
from pipeline.io import folders, images, video
from pipeline.io.file_order import in_order
from pipeline.io.images.files import by_folder
from pipeline.io.images.pixels import Picture
from pipeline.io.video.files import VIDEOS

ANIMATIONS = (".webp", ".png", ".apng")
"""Pillow reads these if they have several frames. FFmpeg reads GIF."""
TOKEN = re.compile(r"\d+|[^\W\d_]+|.")


@dataclass(frozen=True)
class ScoredVideo:
    """A video file, an animation, or a folder of frames."""

    files: tuple[Path, ...]
    num_frames: int
    size: tuple[int, int]
    """Width and height."""
    frames_per_second: Fraction | None = None
    """Only videos have one."""
    pages: tuple[int, ...] = ()
    """The frames of an animation."""

    @classmethod
    def open(cls, files: list[Path]) -> "ScoredVideo":
        """Takes one file, or the images of a folder in their order."""
        if files[0].suffix.lower() in ANIMATIONS and len(files) == 1:
            pages = tuple(images.page_numbers(files[0]))
            return cls(tuple(files), len(pages), images.read_size(files[0]), pages=pages)
        if len(files) > 1 or by_folder([files[0].name], "."):
            return cls(tuple(files), len(files), images.read_size(files[0]))
        found = video.properties(files[0])
        return cls(tuple(files), found.num_frames, (found.width, found.height), Fraction(found.frames_per_second))

    @property
    def frame_names(self) -> list[str]:
        """The names of the images, or none if it is one file."""
        return [file.stem for file in self.files] if len(self.files) > 1 else []

    def frames(self) -> Iterator[Picture]:
        if self.frames_per_second:
            return video.frames(self.files[0])
        files = self.files * len(self.pages) if self.pages else self.files
        return sequence(Path(), list(map(str, files)), self.pages)


def find(path: Path) -> dict[str, list[Path]]:
    """Returns the files of each video by its name. Folders of images count only if there is no video or animation."""
    if not path.is_dir():
        return {path.stem: [path]}
    files = folders.files(path)
    first_of_ending = {PurePosixPath(file).suffix.lower(): file for file in reversed(files)}
    animated = [end for end in ANIMATIONS if end in first_of_ending and _is_animated(path / first_of_ending[end])]
    if videos := video.find_videos(path, (*VIDEOS, ".gif", *animated)):
        return {name: [file] for name, file in videos.items()}
    groups = by_folder(files, ".")
    if "." in groups and (len(groups) == 1 or len(groups["."]) >= max(map(len, groups.values()))):
        groups = {path.resolve().name: groups["."]}
    groups.pop(".", None)  # a few pictures beside the folders, such as plots
    if not groups:
        raise InputError(f"{path}: has no videos, GIF or WebP animations, or images")
    return {name: [path / file for file in in_order(group)] for name, group in groups.items()}


def partners(real: Collection[str], fake: Collection[str]) -> dict[str, str]:
    """Returns the fake name of each real one that has a partner.

    They are equal, or differ only by a prefix or suffix that all names of a side have: walk_gt and gen_walk.
    """
    ways = product(_without_affixes(real), _without_affixes(fake))
    reals, fakes = max(ways, key=lambda way: len(way[0].keys() & way[1].keys()))
    return {name: fakes[core] for core, name in reals.items() if core in fakes}


def _without_affixes(names: Collection[str]) -> list[dict[str, str]]:
    """Returns each way to cut off words that all names begin or end with, the shortest cuts first.

    A way has the full name of each shortened one.
    """
    tokens = [TOKEN.findall(name) for name in names]
    before, after = _shared_lengths(tokens), _shared_lengths([own[::-1] for own in tokens])
    shortest = min(map(len, names))
    cuts = sorted((cut for cut in product(before, after) if sum(cut) < shortest), key=sum) or [(0, 0)]
    return [{name[start : len(name) - end]: name for name in names} for start, end in cuts]


def _shared_lengths(tokens: list[list[str]]) -> list[int]:
    """Returns the number of characters in the first 0, 1, 2, ... tokens, as far as all lists have the same."""
    lengths = [0]
    for same in takewhile(lambda column: len(set(column)) == 1, zip(*tokens, strict=False)):
        lengths.append(lengths[-1] + len(same[0]))
    return lengths


def _is_animated(file: Path) -> bool:
    return len(images.page_numbers(file)) > 1
