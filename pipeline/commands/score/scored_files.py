"""Finds the videos that `vid2vid score` compares, in the layouts in which models save them, and their partners."""

import re
import unicodedata
from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from fractions import Fraction
from functools import cache, partial
from itertools import product, takewhile
from pathlib import Path
from typing import Any

import numpy as np

from pipeline.commands.score.image_series import split_series
from pipeline.errors import InputError, format_names
from pipeline.io import arrays, folders, images, video
from pipeline.io.images.files import IMAGES, group_by_folder
from pipeline.io.images.pixels import Picture
from pipeline.io.video import decoding
from pipeline.io.video.display import UNKNOWN, DisplayProperties, is_yuv
from pipeline.io.video.files import VIDEOS
from pipeline.preprocessing.clips.sources.image_files import read_images
from pipeline.runtime.progress import notice

ANIMATIONS = (".gif", ".webp", ".png", ".apng")
"""Pillow reads these if they have several frames."""
EXACT = "frames.zip"
BT601 = 5
"""The number of this colour matrix in video files, which also use 6 for it."""
MOST_COPIES = 1000
ROUNDED_RATE = 0.018
"""Durations are whole milliseconds: 62 stands for 16 frames per second. That changes a rate by less than this share."""
TOKEN = re.compile(r"\d+|[^\W\d_]+|.")
LEADING_ZEROS = re.compile(r"(?<!\d)0+(?=\d)")


@dataclass(frozen=True)
class ScoredVideo:
    """A video file, an animation, a folder of frames, or the frames.zip of a stage."""

    files: tuple[Path, ...]
    num_frames: int
    size: tuple[int, int]
    """Width and height."""
    frames_per_second: Fraction | None = None
    """Images have none."""
    pages: tuple[int, ...] = ()
    """The frames of an animation, or a part of those in a frames.zip."""
    matrix: int | None = None
    """The colour matrix that a YUV video is read with."""
    is_tagged: bool = True
    """Whether the file states its colour matrix."""
    lossy_format: str = ""
    """The name of the format if it can be lossy, or else an empty string."""

    @classmethod
    def open(cls, files: list[Path]) -> ScoredVideo:
        """Takes one file, or the images of a folder in their order."""
        if files[0].name == EXACT:
            stored = arrays.reading(files[0])
            count, height, width, _ = stored["rgb"].shape
            return cls(tuple(files), count, (width, height), Fraction(stored.attributes.get("frames_per_second", 25)))
        ending = files[0].suffix.lower()
        if len(files) == 1 and ending not in (*IMAGES, *ANIMATIONS):
            return cls._open_video(files[0])
        lossy = ending[1:].upper() if ending == ".gif" or images.is_lossy(files[0]) else ""
        if ending in ANIMATIONS and len(files) == 1 and _is_animated(files[0]):
            pages, rate = _evenly_timed_pages(files[0])
            return cls(tuple(files), len(pages), images.read_size(files[0]), rate, pages, lossy_format=lossy)
        return cls(tuple(files), len(files), images.read_size(files[0]), lossy_format=lossy)

    @classmethod
    def _open_video(cls, file: Path) -> ScoredVideo:
        found = video.properties(file)
        opened = cls((file,), found.num_frames, (found.width, found.height), Fraction(found.frames_per_second))
        with decoding.open_video(file) as (container, stream):
            first = decoding.first_frame(file, decoding.decode(container, stream))
            if stream.codec_context.codec.lossy and not _is_lossless_h264(first):
                opened = replace(opened, lossy_format=file.suffix[1:].upper())
            if not is_yuv(first):
                return opened
            matrix = DisplayProperties.from_stream(first, stream).colours or first.colorspace
        is_601 = matrix in (*UNKNOWN, BT601, 6)
        return replace(opened, matrix=BT601 if is_601 else matrix, is_tagged=first.colorspace not in UNKNOWN)

    @property
    def frame_names(self) -> list[str]:
        """The names of the images, or none if it is one file."""
        return [file.stem for file in self.files] if not (self.frames_per_second or self.pages) else []

    def frames(self) -> Iterator[Picture]:
        if self.files[0].name == EXACT:
            return map(arrays.reading(self.files[0])["rgb"].__getitem__, self.pages or range(self.num_frames))
        if self.frames_per_second and not self.pages:
            decoded = video.decoded_at(self.files[0], None, range(self.num_frames), jumps=False)
            with_matrix = cache(partial(replace, colours=self.matrix))  # a display keeps its HDR converter
            return (with_matrix(display).rgb(frame) for frame, display in decoded)
        files = self.files * len(self.pages) if self.pages else self.files
        return read_images(Path(), list(map(str, files)), self.pages)


def find_scored_videos(path: Path) -> dict[str, list[Path]]:
    """Returns the files of each video by its name.

    A folder has one kind of them: video files, or else animations or images, whichever are more.
    The others are mostly previews, and a notice names them.
    `path` may end with a pattern, which chooses files by their names in the folder and its subfolders.
    """
    if is_pattern(path):
        pattern, path = path.name, path.parent
        files = [file for file in folders.list_files(path) if fnmatchcase(Path(file).name, pattern)]
        if not files:
            raise InputError(f"{path}: no file matches {pattern}: correct the pattern")
    elif path.is_dir():
        files = folders.list_files(path)
    else:
        return {path.stem: [path]}
    endings = [ending for ending in ANIMATIONS if ending == ".gif" or _are_animated(path, files, ending)]
    animations = {file.rpartition(".")[0]: [path / file] for file in files if file.lower().endswith(tuple(endings))}
    others = [file for file in files if not file.lower().endswith(tuple(endings))]
    of_images, num_images = _folders_of_images(path, others)
    scored = _video_files(path, others) or (animations if len(animations) > num_images else {})
    if not (scored or of_images):
        raise InputError(f"{path}: has no videos, GIF or WebP animations, or images")
    if left_out := sorted((animations.keys() | of_images.keys()) - (scored or of_images).keys()):
        notice(f"{path}: these are not scored, because the folder has videos of another kind: {format_names(left_out)}")
    if not scored:
        for name, group in of_images.items():
            scored |= split_series(path, name, group)
    return scored


def is_pattern(path: Path) -> bool:
    return "*" in path.name and path.parent.is_dir() and not path.exists()


def _video_files(path: Path, files: list[str]) -> dict[str, list[Path]]:
    """Returns the videos. Where a stage has also stored the frames without loss, these replace its MP4."""
    videos = video.find_videos(path, VIDEOS, files)
    for file in (Path(file) for file in files if Path(file).name == EXACT):
        name = file.parent.as_posix() if file.parent.name else "video"
        if name not in videos or _has_frames_of(path / file, videos[name]):
            videos.pop(file.with_suffix("").as_posix(), None)  # frames.mp4 is a part of the archive
            videos[name] = path / file
    return {name: [file] for name, file in videos.items()}


def _is_lossless_h264(first: Any) -> bool:
    """x264 stores its settings in the first frame. Only a constant quantizer of 0 is lossless."""
    return any(re.search(rb"x264 - core .* qp=0\b", bytes(data)) for data in first.side_data[:])


def _has_frames_of(archive: Path, lossy: Path) -> bool:
    """Returns False for the results of applications, which are larger than the frames of their generator."""
    return "rgb" in arrays.reading(archive) and ScoredVideo.open([archive]).size[0] + 1 >= video.properties(lossy).width


def _folders_of_images(path: Path, files: list[str]) -> tuple[dict[str, list[str]], int]:
    """Returns each subfolder of images, or else the images in `path` itself, and the number of either."""
    groups = group_by_folder(files, ".")
    at_top = groups.pop(".", [])
    are_plots = sum(len(group) > len(at_top) for group in groups.values()) >= 2
    if at_top and not are_plots:
        return {path.resolve().name: at_top}, len(at_top)
    return groups, len(groups)


def _evenly_timed_pages(file: Path) -> tuple[tuple[int, ...], Fraction | None]:
    """Returns the page of each frame of an animation, and its rate. Writers join equal frames into a longer page."""
    pages = images.page_numbers(file)
    durations = np.array(images.page_durations(file, pages))
    if not durations.all():
        return tuple(pages), None
    rounding = 10 if file.suffix.lower() == ".gif" else 1  # in milliseconds: at 30 frames/s, a GIF has 30, 40, 30, ...
    one_frame = durations[durations <= durations.min() + rounding].mean()
    copies = np.rint(durations / one_frame).astype(int).clip(max=MOST_COPIES)
    rate = 1000 * copies.sum() / durations.sum()
    if abs(rate - round(rate)) < ROUNDED_RATE * rate:
        rate = round(rate)
    return tuple(np.repeat(pages, copies).tolist()), Fraction(rate).limit_denominator(1001)


def match_names(real: Collection[str], fake: Collection[str]) -> dict[str, str]:
    """Returns the fake name of each real one that has a partner.

    They are equal, or differ only by a prefix or suffix that all names of a side have: walk_gt and gen_walk.
    Or they differ only in leading zeros.
    """
    ways = product(_ways_to_shorten(real), _ways_to_shorten(fake))
    reals, fakes = max(ways, key=lambda way: len(way[0].keys() & way[1].keys()))
    return {name: fakes[core] for core, name in reals.items() if core in fakes}


def _ways_to_shorten(names: Collection[str]) -> list[dict[str, str]]:
    """Returns each way to cut off words that all names begin or end with, the shortest cuts first.

    A way has the full name of each shortened one.
    """
    spelled = {unicodedata.normalize("NFC", name): name for name in names}  # Macs store an accent on its own
    tokens = [TOKEN.findall(name) for name in spelled]
    before, after = _shared_lengths(tokens), _shared_lengths([of_name[::-1] for of_name in tokens])
    shortest = min(map(len, spelled))
    cuts = sorted((cut for cut in product(before, after) if sum(cut) < shortest), key=sum) or [(0, 0)]
    ways = [{name[start : len(name) - end]: spelled[name] for name in spelled} for start, end in cuts]
    return [*ways, {LEADING_ZEROS.sub("", name): spelled[name] for name in spelled}]


def _shared_lengths(tokens: list[list[str]]) -> list[int]:
    """Returns the number of characters in the first 0, 1, 2, ... tokens, as far as all lists have the same."""
    lengths = [0]
    for same in takewhile(lambda column: len(set(column)) == 1, zip(*tokens, strict=False)):
        lengths.append(lengths[-1] + len(same[0]))
    return lengths


def _are_animated(folder: Path, files: list[str], ending: str) -> bool:
    """Returns whether most files with this ending are animations. Looks at a few."""
    with_ending = [file for file in files if file.lower().endswith(ending)]
    sample = with_ending[:: 1 + len(with_ending) // 8]
    return bool(sample) and 2 * sum(_is_animated(folder / file) for file in sample) >= len(sample)


def _is_animated(file: Path) -> bool:
    return len(images.page_numbers(file)) > 1
