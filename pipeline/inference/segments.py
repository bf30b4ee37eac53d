"""Inference in segments of a fixed length: the stream of maps, and the state that passes from one segment to the next.

A run that continues from a saved state generates the same frames as an uninterrupted one. On a GPU, that holds
as far as CUDA chooses the same kernels in each process.
"""

import shutil
from collections.abc import Callable, Collection, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import Any

import numpy as np
import torch

from models.video_generator import State
from pipeline.errors import NobodyFound
from pipeline.inference.generate import FrameMaps, ShotState, require_suitable, with_appearances
from pipeline.inference.generator import TrainedGenerator
from pipeline.inference.shot_guide import ActiveReference, MappedFrame, ShotGuide
from pipeline.io import arrays, torch_files
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.conditions.reference import MapTracker
from pipeline.maps.instance_tracking import InstanceTracker, LostObject
from pipeline.maps.regions import DetectedObject
from pipeline.preprocessing.pose_tracking import DetectedPerson, Detections
from pipeline.runtime.frame_lists import format_frames
from pipeline.runtime.progress import notice
from pipeline.runtime.tuning import GPU_TURN
from pipeline.vision.boxes import Box

SEGMENT_FRAMES = 120
"""A multiple of the keyframe interval, and of the usual batch sizes."""


@dataclass
class InferenceState:
    seed: int
    num_frames: int = 0
    """The number of generated frames."""
    shot: ShotState = field(default_factory=ShotState)
    guide: ShotGuide = field(default_factory=ShotGuide)
    carried: dict[str, Any] = field(default_factory=dict)
    """By stage: see `StageContext.carried`."""
    held: FrameMaps = field(default_factory=dict)
    """See `Maps.read_each_frame`."""
    classes: dict[int, int] = field(default_factory=dict)
    """See `Appearances.sample`."""
    num_missing: int = 0
    """The number of frames without a face or person."""

    def report_missing(self, maps: Maps, name: str, *, start: int, total: int | None) -> None:
        """Names the frames of a segment that lack a face or person. Raises InputError if all `total` frames do."""
        missing = [start + t for t in maps.missing()]
        self.num_missing += len(missing)
        if self.num_missing == total:
            raise NobodyFound(f"{name}: a face or person is missing in every frame")
        if missing:
            result = "the maps are empty" if self.num_missing == start + len(maps) else "the last one is held"
            notice(f"{name}: no face or person was found in frames {format_frames(missing, most=10)}, so {result}")


@dataclass(frozen=True)
class MapStream:
    num_frames: int | None
    """None if the frames come from an iterator."""
    read: Callable[[InferenceState], Iterator[MappedFrame]]
    """Yields the frames that are not generated yet. A segment changes the state only once its first frame is read."""


SAVED_TYPES: list[Any] = [
    *(
        InferenceState,
        ShotState,
        State,
        InstanceTracker,
        LostObject,
        DetectedObject,
        Detections,
        DetectedPerson,
        Box,
        bytes,
    ),
    *(ShotGuide, ActiveReference, MapTracker),
    *(np.ndarray, np.dtype, *(getattr(np.dtypes, name) for name in np.dtypes.__all__)),
    *(value.__reduce__()[0] for value in (np.zeros(1), np.float32(0))),  # these functions rebuild arrays and scalars
]
"""Nothing else is loaded from a work folder, so its files cannot run code."""


@dataclass(frozen=True)
class WorkFolder:
    """The checkpoints and temporary files of one video."""

    path: Path
    _thread: ThreadPoolExecutor = field(default_factory=lambda: ThreadPoolExecutor(1), compare=False)

    def has(self, name: str) -> bool:
        return (self.path / f"{name}.pt").is_file()

    def save(self, name: str, value: object) -> None:
        torch_files.save_state(self.path / f"{name}.pt", {name: value})

    def load(self, name: str) -> Any:
        with torch.serialization.safe_globals(SAVED_TYPES):
            return torch_files.read_state(self.path / f"{name}.pt")[name]

    def remember[T](self, name: str, compute: Callable[[], T]) -> T:
        """Returns the saved value. If there is none, computes and saves it first."""
        if not self.has(name):
            self.save(name, compute())
        return self.load(name)

    def empty_folder(self, name: str) -> Path:
        arrays.close_files()  # deleted files keep their space while they are open
        shutil.rmtree(self.path / name, ignore_errors=True)
        (self.path / name).mkdir()
        return self.path / name

    def one_ahead[T](self, prepared: Iterator[T], device: str) -> Iterator[T]:
        """While a GPU generates one segment, a thread prepares the next. On a CPU, both would share the cores."""
        if device == "cpu":
            yield from prepared
            return

        def prepare_next() -> T | None:
            with GPU_TURN:
                return next(prepared, None)

        following = self._thread.submit(prepare_next)
        while (segment := following.result()) is not None:
            following = self._thread.submit(prepare_next)
            yield segment

    def wait(self) -> None:
        """Ends the thread of `one_ahead`. Call it before the folder is removed or unlocked."""
        self._thread.shutdown(cancel_futures=True)

    def segment_folder(self, number: int, device: str) -> Path:
        """Returns an empty folder for the maps of a segment. With `one_ahead`, the one before is still being read."""
        return self.empty_folder(f"segment-{0 if device == 'cpu' else number % 2}")


def segment_ranges(start: int, num_frames: int) -> Iterator[range]:
    return (range(t, min(t + SEGMENT_FRAMES, num_frames)) for t in range(start, num_frames, SEGMENT_FRAMES))


def read_segment(maps: Maps, frames: range, generator: TrainedGenerator, state: InferenceState) -> Iterator[FrameMaps]:
    return with_appearances(partial(maps.read_each_frame, frames, state.held), generator, state.seed, state.classes)


def stream_stored(maps: Maps, cuts: Collection[int], generator: TrainedGenerator, name: str) -> MapStream:
    """Returns the stored maps of the whole video `name` as a stream."""
    require_suitable(maps, generator, name)
    report_missing(maps, name)
    cuts = set(cuts)

    def read(state: InferenceState) -> Iterator[MappedFrame]:
        for frames in segment_ranges(state.num_frames, len(maps)):
            yield from zip(read_segment(maps, frames, generator, state), (t in cuts for t in frames), strict=True)

    return MapStream(len(maps), read)


def split_at_cuts(frames: Iterable[MappedFrame]) -> Iterator[tuple[bool, Iterator[FrameMaps]]]:
    """Yields for each shot whether it begins with a cut, and its maps."""
    num_cuts = 0

    def count_cuts(frame: MappedFrame) -> int:
        nonlocal num_cuts
        num_cuts += frame[1]
        return num_cuts

    for number, shot in groupby(frames, count_cuts):
        yield number > 0, (maps for maps, _ in shot)


def report_missing(maps: Maps, name: str) -> None:
    """Does the same as `InferenceState.report_missing`, for the maps of a whole video."""
    InferenceState(seed=0).report_missing(maps, name, start=0, total=len(maps))
