"""The real test clips that videos are compared with."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from math import prod
from pathlib import Path
from typing import Any, ClassVar, NamedTuple

import numpy as np
from jaxtyping import UInt8

from pipeline import params
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.split_table import read_index
from pipeline.params.metrics import REAL, WARPED_REFERENCE
from pipeline.runtime.progress import track

SLOW_CLIP = 20_000_000
"""With more values in its frames, each video of a clip takes seconds."""

Scores = dict[str, dict[str, float | None]]
"""Method -> the key of a score -> its value for one clip."""
Samples = dict[str, list[Any]]
"""Method -> a list of numbers for each sample of one clip."""
ReadFrame = Callable[[int], np.ndarray]
"""A video: returns the frame with this number (uint8 h w 3). 0 is the first scored frame."""


@dataclass(frozen=True)
class RealClip:
    """A real test clip, to compare videos with."""

    name: str
    times: range
    """Numbers of the scored frames in the clip's files: all frames that the dataset uses, except those given to
    vid2vid."""
    given: int
    """Number of real frames that vid2vid started from."""
    folder: Path
    """Has frames.zip."""
    optical_flow: Path | None
    """The folder with optical_flow.zip."""
    with_frechet_distance: ClassVar[bool] = False

    @property
    def frames(self) -> arrays.ArrayFile:
        """Opens the file only when it is needed, because the number of open files is limited."""
        return arrays.reading(self.folder / "frames.zip")

    @property
    def size(self) -> tuple[int, int]:
        """Width and height."""
        height, width, _ = self.rgb(0).shape
        return width, height

    def rgb(self, t: int) -> UInt8[np.ndarray, "h w 3"]:
        """Returns a real frame. 0 is the first scored frame."""
        return self.frames["rgb"][self.times[t]]

    def open_synthesized(self, stage: Path) -> ReadFrame:
        """Opens the video that a synthesis stage made of this clip."""
        rgb = arrays.reading(stage / self.name / "frames.zip")["rgb"]
        return lambda t: rgb[self.given + t]

    def baselines(self, stage: Path) -> dict[str, ReadFrame]:
        """Returns further videos to compare with, by the name of their method."""
        saved = arrays.reading(stage / self.name / "frames.zip")
        videos: dict[str, ReadFrame] = {}
        if "input" in saved:
            videos["unchanged_input"] = lambda t: saved["input"][self.given + t]
        if WARPED_REFERENCE in saved:
            videos[WARPED_REFERENCE] = lambda t: saved[WARPED_REFERENCE][self.given + t]
            videos["copy_first_frame"] = lambda t: saved[WARPED_REFERENCE][0]  # the reference, which is not scored
        return videos


Videos = Callable[[RealClip], Mapping[str, ReadFrame]]
"""Returns the videos of a clip, by method. One of them is the real video."""


class TrueLabels(NamedTuple):
    segmentation: Path
    """The output of that stage."""
    network: Path
    """The file of the segmentation model that judges the videos, or a folder of transformers."""
    description: Mapping[str, Any] = {}
    """For `test` in metrics.json, if the user has named that model."""


@dataclass(frozen=True)
class Comparison:
    """What the function of a score gets: one clip, with the videos of all methods."""

    clip: RealClip
    open_videos: Videos
    p: params.Evaluate
    device: str
    labels: TrueLabels | None = None
    only: Sequence[str] = ()
    """If it has keys, functions may skip all other scores, and those of the real video against itself."""

    def needs(self, key: str) -> bool:
        return not self.only or key in self.only

    @cached_property
    def videos(self) -> Mapping[str, ReadFrame]:
        return self.open_videos(self.clip)

    def track[T](self, items: Sequence[T], title: str) -> Iterator[T]:
        """Shows the progress if the clip is large."""
        is_slow = 3 * prod(self.clip.size) * len(self.clip.times) > SLOW_CLIP
        return track(items, f"{title} of {self.clip.name}" if is_slow else "", len(items))

    def times(self, title: str) -> Iterator[int]:
        return self.track(range(len(self.clip.times)), title)

    def mean_of_frames(self, key: str, compare: Callable[[np.ndarray, np.ndarray], Any]) -> Scores:
        """Returns the score `key` of each method: the mean of `compare(real frame, generated frame)`."""
        videos = {method: video for method, video in self.videos.items() if method != REAL or not self.only}
        values = []
        for t in self.times(key):
            real = self.clip.rgb(t)
            values.append([compare(real, video(t)) for video in videos.values()])
        return {method: {key: float(mean)} for method, mean in zip(videos, np.mean(values, axis=0), strict=True)}


def real_clips(clips: Path, optical_flow: Path | None, dataset: Path, synthesize: Path) -> list[RealClip]:
    """Returns the test clips that have scored frames, in the order of the dataset."""
    test_clips = []
    for row in read_index(dataset, "test").to_dict("records"):
        name, start = row["clip"], row["start"]
        given = arrays.reading(synthesize / name / "frames.zip").attributes["given_frames"]
        if given < row["num_frames"]:
            times = range(start + given, start + row["num_frames"])
            flow_folder = optical_flow / name if optical_flow else None
            test_clips.append(RealClip(name, times, given, clips / name, flow_folder))
    if not test_clips:
        raise InputError(
            "there is nothing to score: all frames of the test clips were given to vid2vid; "
            "use longer test clips or another synthesize.first_frame"
        )
    return test_clips
