"""Opens footage at its own size and rate: a video, or a folder of its frames. Any range of frames can be read."""

import re
from collections.abc import Iterator, Sequence
from fractions import Fraction
from pathlib import Path, PurePosixPath

from pipeline.errors import InputError
from pipeline.io import folders, images
from pipeline.io.file_order import sort_by_number, sort_folders
from pipeline.io.images.files import group_by_folder
from pipeline.io.images.pixels import Picture
from pipeline.io.images.stored import StoredImage
from pipeline.io.video import Video
from pipeline.io.video.files import VIDEOS, filter_videos, notice_left_out
from pipeline.io.video.planes import Format

DEFAULT_RATE = 25
"""The frames per second of a folder, unless a setting or option says otherwise."""


class FrameFolder:
    """Images with the interface of a `Video`."""

    frames_per_second = Fraction(DEFAULT_RATE)

    def __init__(self, path: Path, files: Sequence[str]) -> None:
        """Reads the header of the first image. `files` are in order, and relative to `path`."""
        self.path, self.files = path, files
        self._images = images.ImageSequence([path / file for file in files])
        self.size = self.width, self.height = images.read_size(path / files[0])
        self.bits = 16 if images.is_deep(path / files[0]) else 8
        self.numbers = frame_numbers(files)
        """The number by which users name each frame: that in the name of its file, if they all differ."""

    @property
    def format(self) -> Format:
        return Format(self.bits, subsampling=None, has_alpha=self._images.stored(0).alpha is not None)

    def __len__(self) -> int:
        return len(self.files)

    def __iter__(self) -> Iterator[Picture]:
        return self.read(range(len(self)))

    def read(self, frames: range) -> Iterator[Picture]:
        for t, rgb in enumerate(self._images.read(frames), start=frames.start):
            if rgb.shape[:2] != (self.height, self.width):
                raise InputError(
                    f"{self.files[t]}: "
                    f"is {rgb.shape[1]}x{rgb.shape[0]}, but the first frame is {self.width}x{self.height}"
                )
            yield rgb

    def stored(self) -> Iterator[tuple[Picture, StoredImage]]:
        """Yields each frame, and the same as its file stores it."""
        return ((rgb, self._images.stored(t)) for t, rgb in enumerate(self))

    def __repr__(self) -> str:
        return f"<folder {self.path}: {len(self)} frames of {self.width}x{self.height}>"


Recording = Video | FrameFolder


def read_video(path: str | Path) -> Recording:
    """Opens a video, or a folder with its frames.

    Iterate over the result to get RGB frames: uint8, height x width x 3.
    """
    path = Path(path).expanduser()
    if not path.is_dir():
        return Video(path)
    names = folders.list_files(path)
    recording = open_recording(path, recording_files(names))
    if isinstance(recording, FrameFolder):
        notice_left_out(path, filter_videos(path, names), "the images in this folder are read as one video")
    return recording


def open_recording(root: Path, files: Sequence[str]) -> Recording:
    """Opens a video or a folder of frames. `files` are those of `recording_files`, relative to `root`."""
    if not files:
        raise InputError(f"{root}: must have one video, or the frames of one as images")
    if PurePosixPath(files[0]).suffix.lower() in VIDEOS:
        return Video(root / files[0])
    return FrameFolder(root, files)


def recording_files(names: list[str]) -> list[str]:
    """Returns the images among these files in their order, or else the only video.

    Subfolders count if there are no other images. part2 comes before part10.
    """
    groups = group_by_folder(names, ".")
    used_folders = ["."] if "." in groups else sort_folders(groups)
    pictures = [file for folder in used_folders for file in sort_by_number(groups[folder])]
    videos = [name for name in names if PurePosixPath(name).suffix.lower() in VIDEOS]
    if pictures:
        return pictures
    return videos if len(videos) == 1 else []


def read_frame(recording: Recording, t: int) -> Picture:
    return next(recording.read(range(t, t + 1)))


def frame_numbers(files: Sequence[str]) -> Sequence[int]:
    """Returns the last number in the name of each file, if these all differ. Otherwise, the frames count from 0."""
    named = [numbers[-1] for file in files if (numbers := numbers_in_name(file))]
    return named if len(set(named)) == len(files) else range(len(files))


def numbers_in_name(name: str) -> list[int]:
    """Returns the numbers in the name of a file."""
    return [int(digits) for digits in re.findall(r"\d+", PurePosixPath(name).stem)]
