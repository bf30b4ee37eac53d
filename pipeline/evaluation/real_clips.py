"""The real test clips that videos are compared with."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

import numpy as np
from jaxtyping import UInt8

from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.split_table import read_index

ReadFrame = Callable[[int], np.ndarray]
"""A video: returns the frame with this number (uint8 h w 3). 0 is the first scored frame."""


@dataclass(frozen=True)
class RealClip:
    """A real test clip, to compare videos with."""

    name: str
    times: range
    """Numbers of the scored frames in the clip's files: all frames that the data set uses, except those given to
    vid2vid."""
    given: int
    """Number of real frames that vid2vid started from."""
    folder: Path
    """Has frames.zip."""
    optical_flow: Path | None
    """The folder with optical_flow.zip."""
    with_frechet_distance: ClassVar[bool] = False

    @property
    def frames(self) -> arrays.Clip:
        """Opens the file only when it is needed, because the number of open files is limited."""
        return arrays.reading(self.folder / "frames.zip")

    def rgb(self, t: int) -> UInt8[np.ndarray, "h w 3"]:
        """Returns a real frame. 0 is the first scored frame."""
        return self.frames["rgb"][self.times[t]]

    def synthesized(self, stage: Path) -> ReadFrame:
        """Opens the video that a synthesis stage made of this clip."""
        rgb = arrays.reading(stage / self.name / "frames.zip")["rgb"]
        return lambda t: rgb[self.given + t]

    def baselines(self, stage: Path) -> dict[str, ReadFrame]:
        """Returns further videos to compare with, by the name of their method."""
        return {}


Videos = Callable[[RealClip], Mapping[str, ReadFrame]]
"""Returns the videos of a clip, by method. One of them is the real video."""


def real_clips(clips: Path, optical_flow: Path | None, dataset: Path, synthesize: Path) -> list[RealClip]:
    """Returns the test clips that have scored frames, in the order of the data set."""
    found = []
    for row in read_index(dataset, "test").to_dict("records"):
        name, start = row["clip"], row["start"]
        given = arrays.reading(synthesize / name / "frames.zip").attributes["given_frames"]
        if given < row["num_frames"]:
            times = range(start + given, start + row["num_frames"])
            found.append(RealClip(name, times, given, clips / name, optical_flow and optical_flow / name))
    if not found:
        raise InputError(
            "there is nothing to score: all frames of the test clips were given to vid2vid; "
            "use longer test clips or another synthesize.first_frame"
        )
    return found
