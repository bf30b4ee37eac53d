"""Reads a video as the map of a model that has learned from pairs of videos."""

from collections.abc import Callable, Iterable, Iterator, Sized
from functools import partial
from itertools import islice
from typing import Any

import cv2
import numpy as np

from pipeline.errors import InputError
from pipeline.inference.segments import InferenceState, MapStream
from pipeline.inference.shot_guide import MappedFrame
from pipeline.inference.video_maps import mark_cuts
from pipeline.io.images.pixels import Picture
from pipeline.io.recording import FrameFolder, Recording
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.maps.converter import MapConverter
from pipeline.maps.values import as_image
from pipeline.preprocessing.clips import transitions
from pipeline.preprocessing.clips.given_maps.reading import MapFiles, Values
from pipeline.vision.fitting import notice_crop


def open_input(
    frames: Iterable[np.ndarray], kind: ExtraMapCondition, preprocessing: Preprocessing, scale: float | None
) -> MapStream:
    """Returns the frames as maps, read and scaled as in training. Nothing is stored.

    `scale`: the factor by which the frames are scaled; None = to the resolution of the training.
    """
    options = preprocessing.section(kind.name).options
    if isinstance(frames, Recording):
        files = [frames.path / file for file in frames.files] if isinstance(frames, FrameFolder) else [frames.path]
        frames = MapFiles(files, is_video=not isinstance(frames, FrameFolder))

    def read_scaled(start: int) -> Iterator[Values]:
        convert, maps = input_converter(kind, preprocessing, scale), None
        for t, values in enumerate(read_values(frames, kind, options, start), start):
            maps = convert(values, f"frame {t} of the input")
            yield maps[kind.name]
        if maps is None:
            raise InputError("the video has no frames")

    def thumbnail(values: Values) -> Picture:
        small = cv2.resize(values[..., :3], (transitions.WIDTH, transitions.HEIGHT), interpolation=cv2.INTER_AREA)
        return kind.draw(np.atleast_3d(small))[0]

    def read(state: InferenceState) -> Iterator[MappedFrame]:
        for values, is_cut in mark_cuts(read_scaled, state.num_frames, thumbnail):
            yield {kind.name: values}, is_cut

    return MapStream(len(frames) if isinstance(frames, Sized) else None, read)


def input_converter(
    kind: ExtraMapCondition, preprocessing: Preprocessing, scale: float | None
) -> Callable[..., dict[str, np.ndarray]]:
    """Returns a function that crops and scales the next frame as in training. Its second argument names the frame."""
    options = preprocessing.section(kind.name).options
    size_for = partial(_output_size, kind=kind, preprocessing=preprocessing, scale=scale)
    converter = MapConverter(MapKind(kind), "", size_for=size_for, options={kind.name: options | {"smooth": True}})
    return lambda frame, what="rgb": converter(preprocessing.cropped(as_image(frame, what, kind.channels)), what)


def read_values(
    frames: Iterable[np.ndarray], kind: ExtraMapCondition, options: dict[str, Any], start: int = 0
) -> Iterator[Values]:
    """Reads the frames from `start` on. `options` are those of the backend `given` in training."""
    if not isinstance(frames, MapFiles):
        return islice(frames, start, None)
    as_shown = options.get("as_shown") or _needs_conversion(frames, kind)
    return frames.read(range(start, len(frames)), grey=False, name=kind.name, as_shown=as_shown)


def _needs_conversion(files: MapFiles, kind: ExtraMapCondition) -> bool:
    """Decides for a model that was trained on stored values. With 16 bits, these may be those of HDR video."""
    if kind.dtype == "uint8":
        return files.video is not None or files.has_alpha
    return kind.dtype != "uint16" and bool(files.video and files.video.display.curve)


def _output_size(
    width: int, height: int, kind: ExtraMapCondition, preprocessing: Preprocessing, scale: float | None
) -> tuple[int, int]:
    trained = preprocessing.width, preprocessing.height
    size = (round(width * scale), round(height * scale)) if scale else kind.frame_size(width / height, preprocessing)
    if preprocessing.has_footage_aspect(width, height) and min(size) == min(trained):
        notice_crop("the input", (width, height), trained)
        return trained
    return size
