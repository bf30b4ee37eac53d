"""Finds the maps of any video, with the stages and backends that made those of the training."""

import importlib
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence, Sized
from fractions import Fraction
from functools import partial
from itertools import count, islice
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.io.recording import DEFAULT_RATE, Recording
from pipeline.io.video import Video
from pipeline.io.video.writing import checked_frames
from pipeline.maps.conditions.maps import MapKind, Maps
from pipeline.maps.conditions.preprocessing import CHANGED, Preprocessing
from pipeline.maps.values import as_pictures
from pipeline.preprocessing import backends
from pipeline.preprocessing.clips import scene_cuts, transitions, trimming
from pipeline.preprocessing.clips.changes import LONGEST
from pipeline.runtime.progress import notice, track_frames
from pipeline.vision.boxes import Box
from pipeline.vision.fitting import covering_size, fit_picture, notice_crop

Remember = Callable[[str, Callable[[], Any]], Any]
"""Takes a name and a function. Returns the function's result, which an interrupted run may have saved."""

CUT_CONTEXT = LONGEST + 1
"""Whether a frame follows a cut depends on this many frames before it."""


def mark_cuts[T](
    read: Callable[[int], Iterable[T]], start: int, draw: Callable[[T], Picture], *, may_be_stills: bool = False
) -> Iterator[tuple[T, bool]]:
    """Yields each frame from `start` on, and whether it follows a cut. `read` yields the frames from a number on."""
    first = max(0, start - CUT_CONTEXT)
    waiting = deque[T]()  # itertools.tee would hold dozens of frames

    def keep_and_draw(frame: T) -> Picture:
        waiting.append(frame)
        return draw(frame)

    pictures = map(keep_and_draw, read(first))
    marks = transitions.mark_hard_cuts(pictures, scene_cuts.USUAL_THRESHOLD, may_be_stills=may_be_stills)
    return islice(((waiting.popleft(), is_cut) for is_cut in marks), start - first, None)


class ScaledVideo:
    """The frames of a video, cropped and scaled for a model."""

    def __init__(
        self,
        frames: Iterable[Picture],
        kind: MapKind,
        preprocessing: Preprocessing,
        folder: Path,
        *,
        face: int | None = None,
        full_size: Sequence[int] | None = None,
        remember: Remember = lambda name, find: find(),
    ) -> None:
        """Finds the face or the black bars in a first pass. For that, the frames of an iterator are stored in `folder`.

        `face`: see `Model.translate`. `full_size`: see `clips.full_size`.
        """
        self.frames_per_second = Fraction(frames.frames_per_second if isinstance(frames, Recording) else DEFAULT_RATE)
        if preprocessing.face_crop or preprocessing.cut_bars or kind.shows_person:
            frames = rereadable(frames, folder)
        self._frames, self._kind, self._preprocessing, self._full_size = frames, kind, preprocessing, full_size
        self.num_frames = len(frames) if isinstance(frames, Sized) else None
        self.cuts: tuple[int, ...] | None = None
        """None if they are detected while the frames are read."""
        self._crop: Callable[[int, Picture], Picture] | None = None
        if preprocessing.face_crop:
            from pipeline.inference.face_crops import FaceCrops, find_face_crops  # slow to import

            find = partial(find_face_crops, frames, preprocessing.face_crop, face)
            crops = FaceCrops(**remember("face", lambda: vars(find())))
            self._crop, self.cuts = crops.crop, crops.cuts
            return
        if kind.shows_person:
            self.cuts = remember("cuts", lambda: scene_cuts.find_cuts(self._scan("cuts"), scene_cuts.USUAL_THRESHOLD))
        if preprocessing.cut_bars and (box := remember("bars", self._find_bars)):
            notice(f"black bars are cut off, as in the training, which leaves {box.width}x{box.height} pixels")
            self._crop = lambda t, rgb: rgb[box.slices]

    def read(self, start: int) -> Iterator[tuple[Picture, bool]]:
        """Yields each frame from `start` on, and whether it follows a cut."""
        if self.cuts is None:
            return mark_cuts(self._scaled, start, np.asarray)
        cuts = set(self.cuts)
        return ((rgb, t in cuts) for t, rgb in enumerate(self._scaled(start), start))

    def _scan(self, what: str) -> Iterator[Picture]:
        return checked_frames(as_pictures(track_frames(self._frames, f"finding {what}", self.num_frames)))

    def _find_bars(self) -> Box | None:
        trim = trimming.find(self._scan("bars"))
        return None if trim.picture == trim.whole else trim.picture

    def _scaled(self, start: int) -> Iterator[Picture]:
        video, size = self._frames, None
        frames: Iterator[Picture]
        if (
            isinstance(video, Video)
            and self._preprocessing.decoder_scales
            and not self._crop
            and not self._preprocessing.crop
        ):
            size = self._size_for(*video.size)
            covering = covering_size(Box(0, 0, *video.size), *size)
            convert = partial(video.display.rgb, size=covering if covering[0] < video.width else None)
            frames = map(convert, video.decode(range(start, len(video))))
        elif isinstance(video, Recording):
            frames = video.read(range(start, len(video)))
        else:
            frames = islice(checked_frames(as_pictures(video)), start, None)
        frames = map(self._crop, count(start), frames) if self._crop else frames
        for rgb in map(self._preprocessing.cropped, frames):
            size = size or self._size_for(*rgb.shape[1::-1])
            yield fit_picture(rgb, *size, self._full_size)

    def _size_for(self, width: int, height: int) -> tuple[int, int]:
        return size_for(self._kind, self._preprocessing, self._full_size, width, height)


def size_for(
    kind: MapKind, p: Preprocessing, full_size: Sequence[int] | None, width: int, height: int
) -> tuple[int, int]:
    """Returns the size at which the maps of such frames are extracted."""
    if p.face_crop:
        width, height = p.width, p.height
    sizes = {condition.frame_size(width / height, p) for condition in kind}
    if len(sizes) == 1 and not full_size and not p.has_footage_aspect(width, height):
        return sizes.pop()
    notice_crop("the video", (width, height), full_size or (p.width, p.height))
    return p.width, p.height


def write_frames(
    frames: Iterable[tuple[Picture, bool]], out: Path, frames_per_second: Fraction | int = DEFAULT_RATE
) -> None:
    """Writes frames.zip with the attribute `cuts`. `frames` are those of `ScaledVideo.read`."""
    cuts: list[int] = []
    with arrays.writing(out / "frames.zip", {"cuts": cuts, "frames_per_second": str(frames_per_second)}) as writer:
        for t, (rgb, is_cut) in enumerate(frames):
            writer.append("rgb", rgb)
            if is_cut and t:
                cuts.append(t)


def read_cuts(folder: Path) -> list[int]:
    """Returns the cuts that `write_frames` has saved."""
    return list(arrays.reading(folder / "frames.zip").attributes["cuts"])


def rereadable(frames: Iterable[Picture], folder: Path) -> Iterable[Picture]:
    """Returns frames that can be read several times. Those of an iterator are kept in a file in `folder`."""
    if not isinstance(frames, Iterator):
        return frames
    arrays.write(
        folder / "given.zip", {}, rgb=checked_frames(as_pictures(track_frames(frames, "storing the frames", None)))
    )
    return arrays.reading(folder / "given.zip")["rgb"]


def find_maps(
    clip: Path,
    preprocessing: Preprocessing,
    labeller: Path,
    device: str,
    *,
    stages: Iterable[str] | None = None,
    carried: dict[str, Any] | None = None,
) -> Maps:
    """Runs the stages on the frames in the folder `clip`, and writes all maps there.

    `labeller`: the file of the segmentation model. `stages`: by default all.
    `carried`: the state of each stage after the previous segment of a video. It is updated.
    """
    for stage in preprocessing.stages if stages is None else stages:
        section = preprocessing.section(stage)
        run = importlib.import_module(f"pipeline.preprocessing.{params.section_name(type(section))}").run_clip
        other_inputs: dict[type, dict[str, object]] = {
            params.Segmentation: {"segmentation_model": labeller.parent},
            params.Instances: {"segmentation": clip, "optical_flow": clip},
            params.ExtraMap: {"name": stage},
        }
        what = "face landmarks" if str(section.backend).startswith("face_") else stage.replace("_", " ")
        state = None if carried is None else carried.setdefault(stage, {})
        context = StageContext(clip, device=device, bar=f"finding {what}", carried=state)
        run(clips=clip, **other_inputs.get(type(section), {}), p=section, context=context)
    return Maps.in_folder(clip, preprocessing.extra_maps)


def require_finders(preprocessing: Preprocessing, labeller: Path, name: str) -> None:
    """Raises InputError if something is missing that `find_maps` needs. `name` is that of the model."""
    if stage := next((stage for stage, values in preprocessing.stages.items() if values["backend"] == CHANGED), None):
        raise InputError(
            f"your backend for {stage} has changed since {name} was trained: undo the change, or retrain the model"
        )
    if stages := " and ".join(preprocessing.unavailable):
        raise InputError(
            f"{name} needs a backend of its own project for {stages}, but a model's folder never runs code: "
            "give it maps with --maps, or use the name of its dataset in that project"
        )
    if given := [stage for stage in preprocessing.extra_maps if preprocessing.stages[stage]["backend"] == "given"]:
        raise InputError(
            f"{name} has learned from given {given[0]} maps, which it cannot extract from a video: use --maps"
        )
    needs_labeller = "segmentation" in preprocessing.stages and backends.uses_segmentation_model(
        preprocessing.section("segmentation")
    )
    if needs_labeller and not labeller.is_file():
        raise InputError(
            f"{name} has no segmentation model to label a video ({labeller} is missing): give it label maps with --maps"
        )
    for section in map(preprocessing.section, preprocessing.stages):
        if missing := backends.missing_libraries(section):
            raise InputError(f"{name} needs a library to extract its maps: {missing[0]}")
        backends.check_options(section)
