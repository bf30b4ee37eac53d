"""Reads a video as the map of a model that has learned from pairs of videos."""

from collections.abc import Iterable, Iterator
from pathlib import Path

import cv2
import numpy as np

from pipeline.clips.fit import covering_size, fit_map
from pipeline.clips.given_maps.reading import MapFiles, Values, as_map, clip_stuck_pixels
from pipeline.conditions.extra import ExtraMapCondition
from pipeline.conditions.maps import Maps
from pipeline.conditions.preprocessing import Preprocessing
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.recording import FrameFolder, Recording
from pipeline.progress import notice, track
from pipeline.trained.video_maps import write_frames
from pipeline.vision.boxes import Box


def store(
    frames: Iterable[np.ndarray], kind: ExtraMapCondition, preprocessing: Preprocessing, out: Path, scale: float | None
) -> Maps:
    """Writes the map to the folder `out`, and frames.zip with its cuts. Files are read with all their bits.

    `scale`: the factor by which the frames are scaled; None = to the resolution of the training.
    """
    options = preprocessing.section(kind.name).options
    if isinstance(frames, Recording):
        files = [frames.path / file for file in frames.files] if isinstance(frames, FrameFolder) else [frames.path]
        exact = MapFiles(files, is_video=not isinstance(frames, FrameFolder)).read(
            range(len(frames)), grey=False, name=kind.name
        )
        frames = track(exact, "reading the video", len(frames))

    def fitted() -> Iterator[Values]:
        size: tuple[int, int] | None = None
        for t, frame in enumerate(frames):
            values = as_map(np.asarray(frame), f"frame {t}")
            if options.get("clip_stuck"):
                values = clip_stuck_pixels(values)
            height, width = values.shape[:2]
            if not size and scale:
                size = round(width * scale), round(height * scale)
            size = size or kind.frame_size(width / height, preprocessing)
            yield fit_input(values, kind, *size, bicubic=options.get("bicubic", False))
        if not size:
            raise InputError("the video has no frames")

    file = out / f"{kind.name}.zip"
    arrays.write(file, {"range": [kind.low, kind.high]}, **{kind.name: fitted()})
    stored = arrays.reading(file)[kind.name]
    write_frames((kind.draw(values)[0] for values in stored), out)
    return Maps(**{kind.name: out})


def fit_input(values: Values, kind: ExtraMapCondition, width: int, height: int, *, bicubic: bool = False) -> np.ndarray:
    """Returns a picture in this size, with the channels and the unit of the training."""
    if (values.shape[2], kind.channels) == (3, 1):
        values = cv2.cvtColor(values, cv2.COLOR_RGB2GRAY)
    elif (values.shape[2], kind.channels) == (1, 3):
        values = values.repeat(3, axis=2)
    if values.dtype.name != kind.dtype:
        white = 1 if values.dtype.kind == "f" else np.iinfo(values.dtype).max
        notice(
            f"warning: the input has {values.dtype}, but the model has learned from {kind.dtype}, "
            f"so 0 to {white} is taken as {kind.low:g} to {kind.high:g}: if that is wrong, give the original file"
        )
        values = kind.values(values / white)
    if values.shape[0] < height:
        size = covering_size(Box(0, 0, *values.shape[1::-1]), width, height)
        values = cv2.resize(values, size, interpolation=cv2.INTER_CUBIC if bicubic else cv2.INTER_LINEAR)
    return fit_map(values, Box(0, 0, *values.shape[1::-1]), width, height, None, smooth=True)
