"""Reads a video as the map of a model that has learned from pairs of videos."""

from collections.abc import Iterable, Iterator, Sized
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
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.preprocessing.clips import transitions
from pipeline.preprocessing.clips.given_maps.reading import MapFiles, Values, as_map, clip_stuck_pixels
from pipeline.runtime.progress import notice
from pipeline.vision.fitting import fit_smoothly, notice_crop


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
        size, has_warned = None, False
        for t, values in enumerate(map(preprocessing.cropped, read_values(frames, kind, options, start)), start):
            size = size or _output_size(values.shape[1], values.shape[0], kind, preprocessing, scale)
            fitted = fit_input(values, kind, *size, bicubic=options.get("bicubic", False))
            has_warned = has_warned or kind.warn_if_clipped(fitted, t)
            yield fitted
        if not size:
            raise InputError("the video has no frames")

    def thumbnail(values: Values) -> Picture:
        small = cv2.resize(values[..., :3], (transitions.WIDTH, transitions.HEIGHT), interpolation=cv2.INTER_AREA)
        return kind.draw(np.atleast_3d(small))[0]

    def read(state: InferenceState) -> Iterator[MappedFrame]:
        for values, is_cut in mark_cuts(read_scaled, state.num_frames, thumbnail):
            yield {kind.name: values}, is_cut

    return MapStream(len(frames) if isinstance(frames, Sized) else None, read)


def read_values(
    frames: Iterable[np.ndarray], kind: ExtraMapCondition, options: dict[str, Any], start: int = 0
) -> Iterator[Values]:
    """Reads the frames from `start` on. `options` are those of the backend `given` in training."""
    if isinstance(frames, MapFiles):
        as_shown = options.get("as_shown") or _needs_conversion(frames, kind)
        maps = frames.read(range(start, len(frames)), grey=False, name=kind.name, as_shown=as_shown)
    else:
        maps = (as_map(np.asarray(frame), f"frame {t}") for t, frame in islice(enumerate(frames), start, None))
    return map(clip_stuck_pixels, maps) if options.get("clip_stuck") else maps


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


def fit_input(values: Values, kind: ExtraMapCondition, width: int, height: int, *, bicubic: bool = False) -> np.ndarray:
    """Returns a picture in this size, with the channels and the unit of the training."""
    if (values.shape[2], kind.channels) == (3, 1):
        values = cv2.cvtColor(values, cv2.COLOR_RGB2GRAY)
    elif (values.shape[2], kind.channels) == (1, 3):
        values = values.repeat(3, axis=2)
    if {values.dtype.kind, np.dtype(kind.dtype).kind} == {"f"}:  # another precision, but the same unit
        values = values.astype(np.float32)
    elif values.dtype.name != kind.dtype:
        white = 1 if values.dtype.kind == "f" else np.iinfo(values.dtype).max
        is_picture = kind.dtype == "uint8" or (kind.low == 0 and kind.high in (1, 65535))
        if not is_picture or np.nanmedian(values) > white:
            raise InputError(
                f"the input has {values.dtype} of an unknown unit, but the model has learned from {kind.dtype} "
                f"from {kind.low:g} to {kind.high:g}: convert it to that type and unit"
            )
        notice(f"the input has {values.dtype}, so 0 to {white} is scaled to the model's {kind.low:g} to {kind.high:g}")
        values = kind.values(values / white)
    return fit_smoothly(values, width, height, bicubic=bicubic)
