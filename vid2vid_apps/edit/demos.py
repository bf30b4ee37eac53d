"""The datasets of `vid2vid demo-edit` and `demo-remove`."""

from pathlib import Path
from tempfile import TemporaryDirectory

import cv2

from pipeline import paths
from pipeline.io import video
from pipeline.io.recording import read_frame
from vid2vid_apps.edit import new

MARKED_FRAME = 50
"""The frame of the video in which the woman is marked."""
CLICK_ON_WOMAN = (535.0, 350.0)
"""In pixels: x and y of a point on her in that frame."""


def add(name: str, path: Path) -> None:
    {"demo-edit": _add_colouring, "demo-remove": _add_removal}[name](name, path)


def _add_colouring(name: str, path: Path) -> None:
    """Writes a grey copy of the video, and three of its frames in colour as the keyframes.

    The video itself only scores the result.
    """
    coloured, grey = video.Video(path), path.with_suffix(".grey.mp4")
    frames = (cv2.cvtColor(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), cv2.COLOR_GRAY2RGB) for rgb in coloured)
    if not grey.exists():
        video.write_mp4(grey, frames, str(coloured.frames_per_second), crf=12)
    for t in (round(share * (len(coloured) - 1)) for share in new.KEYFRAME_POSITIONS):
        new.write_frame(paths.keyframes(name), coloured, t)
    new.run(name, grey, paths.keyframes(name), quick=True, truth=path)


def _add_removal(name: str, path: Path) -> None:
    """Adds a dataset that removes the woman from the video. SAM 2 makes her mask from one click."""
    from vid2vid_apps.shared.tracking.selector import Selector  # imports torch

    mask = Selector(read_frame(video.Video(path), MARKED_FRAME))(*CLICK_ON_WOMAN)
    with TemporaryDirectory() as folder:
        file = Path(folder) / f"woman_{MARKED_FRAME:04d}.png"
        cv2.imwrite(str(file), mask)
        new.run(name, path, None, quick=True, masks={"remove": [file]})
