"""A video or a folder of its frames, at its own size and rate. Any part of it can be read."""

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise
from pathlib import Path, PurePosixPath

import numpy as np
from jaxtyping import UInt8

from pipeline.clips import scene_cuts
from pipeline.clips.sources import image_files
from pipeline.clips.sources.file_order import in_order
from pipeline.clips.sources.frames import by_folder
from pipeline.errors import InputError
from pipeline.io import images
from pipeline.io.video import Video
from pipeline.io.video.files import VIDEOS
from pipeline.progress import notice, track


def files_of(names: list[str]) -> list[str]:
    """Returns the images among these files in their order, or else the only video. Subfolders count if there are no other images."""
    folders = by_folder(names, ".")
    pictures = [file for folder in (["."] if "." in folders else sorted(folders)) for file in in_order(folders[folder])]
    videos = [name for name in names if PurePosixPath(name).suffix.lower() in VIDEOS]
    return pictures or (videos if len(videos) == 1 else [])


def last_number(name: str) -> int | None:
    numbers = re.findall(r"\d+", PurePosixPath(name).stem)
    return int(numbers[-1]) if numbers else None


class Recording:
    def __init__(self, root: Path, files: Sequence[str]) -> None:
        """`files` are those of `files_of`, relative to `root`."""
        if not files:
            raise InputError(f"{root}: an edit needs one video, or a folder with its frames")
        self.root, self.files = root, files
        self.video = Video(root / files[0]) if PurePosixPath(files[0]).suffix.lower() in VIDEOS else None
        self.size = images.read_size(root / files[0]) if self.video is None else (self.video.width, self.video.height)
        """Width and height."""

    def __len__(self) -> int:
        return len(self.files if self.video is None else self.video)

    def read(self, frames: range) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
        return image_files.sequence(self.root, self.files[frames.start : frames.stop]) if self.video is None else self.video.read(frames)

    def frame(self, t: int) -> UInt8[np.ndarray, "h w 3"]:
        return next(self.read(range(t, t + 1)))

    def numbers(self) -> Sequence[int]:
        """The number of each frame for people: that in the name of its file, if they all differ, or else counted from 0."""
        named = [number for file in self.files if (number := last_number(file)) is not None]
        return named if self.video is None and len(set(named)) == len(self) else range(len(self))

    def shots(self, threshold: float | None) -> list[range]:
        """Returns the frames between cuts. Each subfolder begins a shot."""
        folders = [PurePosixPath(file).parent for file in self.files]
        cuts = {t for t in range(1, len(folders)) if folders[t] != folders[t - 1]}
        if threshold:
            cuts |= {*scene_cuts.shots(track(self.read(range(len(self))), "finding cuts", len(self)), threshold)}
        return [range(*ends) for ends in pairwise(sorted({0, *cuts, len(self)}))]

    def notice_depth(self) -> None:
        if images.is_deep(self.root / self.files[0]) if self.video is None else self.video.bits > 8:
            notice(f"{self.files[0]} has more than 8 bits a colour, but the result will have 8")
