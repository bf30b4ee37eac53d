"""Reads a map with all its bits: from a video, a .npy or .npz file with all frames, or a file for each."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cached_property
from itertools import repeat
from pathlib import Path
from typing import Any

import numpy as np
from jaxtyping import Num

from pipeline.errors import BadFootage, InputError
from pipeline.io import images, video
from pipeline.io.images.deep import to_16_bits
from pipeline.io.images.files import filter_images
from pipeline.io.images.headers import open_image
from pipeline.io.video.files import VIDEOS
from pipeline.preprocessing.clips.given_maps import array_files

Values = Num[np.ndarray, "h w c"]

MOST_CHANNELS = 64
GREY = 0.03
"""In a compressed grey picture, the colours differ by less than this share of the largest value."""


class _ExactVideo(video.Video):
    def exact_values(self, frame: Any) -> np.ndarray:
        """Converts a decoded frame. It keeps more than 8 bits, and stays one channel if it is grey."""
        if frame.format.name in ("gray", "gray16le", "gray16be"):
            return self.display.upright(frame.to_ndarray())
        return self.display.upright(to_16_bits(frame)[..., :3]) if self.bits > 8 else self._rgb(frame)


class MapFiles:
    """The files of one map of a sequence. Its length is the number of frames in them."""

    def __init__(
        self, files: Sequence[Path], layer: str | None = None, *, is_video: bool = False, pulldown: str | None = None
    ) -> None:
        """Opens the files. `layer`: see `array_files.read`. `is_video`: also if the ending is unusual, like .gif.

        `pulldown`: see `Video`.
        """
        self.files, self.layer = files, layer
        is_video = is_video or files[0].name.lower().endswith(VIDEOS)
        self.video = _ExactVideo(files[0], pulldown=pulldown) if is_video else None
        self._array = None
        if len(files) == 1 and files[0].suffix.lower() in array_files.ARRAYS:
            self._array = np.atleast_1d(array_files.read(files[0]))

    @cached_property
    def is_colour_video(self) -> bool:
        return self.video is not None and len(next(self.video.decoded()).format.components) > 1

    @cached_property
    def _colour_images(self) -> images.ImageSequence | None:
        if filter_images([self.files[0].name]):
            with suppress(BadFootage), open_image(self.files[0]) as first:  # Pillow cannot open float colours
                if len(first.getbands()) > 1 or first.mode == "P":
                    return images.ImageSequence(self.files)
        return None

    @property
    def has_alpha(self) -> bool:
        if self.video:
            return self.video.display.has_alpha
        return self._colour_images is not None and images.read_layer(self.files[0])[1] is not None

    def __iter__(self) -> Iterator[Values]:
        return self.read(range(len(self)), grey=False)

    def __len__(self) -> int:
        return len(self.video or self.files) if self._array is None else len(self._array)

    def read(
        self, frames: Sequence[int], *, grey: bool, name: str | None = "", as_shown: bool = False
    ) -> Iterator[Values]:
        """Yields the maps with these ascending numbers. With `grey`, three equal channels become one.

        `name`: see `array_files.read`. `as_shown`: read colour videos and images as `read_video` does, with 8 bits.
        """
        first = None
        for t, raw in zip(frames, self._read(frames, name=name, as_shown=as_shown), strict=True):
            file = self.files[min(t, len(self.files) - 1)]
            values = as_map(raw, file)
            if first is None:
                first = values
                is_float_image = file.suffix.lower() in array_files.FLOAT_IMAGES
                grey = grey and is_grey(np.nan_to_num(first) if is_float_image else first)
            if (values.shape, values.dtype) != (first.shape, first.dtype):
                raise InputError(
                    f"{file}: is {values.dtype} {values.shape}, but earlier frames are {first.dtype} {first.shape}: "
                    "save all in one format"
                )
            yield values[..., 1:2] if grey else values

    def _read(self, frames: Sequence[int], *, name: str | None, as_shown: bool) -> Iterator[np.ndarray]:
        if self.video:
            counts = np.bincount(np.subtract(frames, frames[0]))
            convert = self.video.display.rgb if as_shown and self.is_colour_video else self.video.exact_values
            for frame, count in zip(self.video.decode(range(frames[0], frames[-1] + 1)), counts, strict=True):
                yield from repeat(convert(frame), count)
        elif as_shown and self._colour_images:
            for t in frames:
                yield from self._colour_images.read(range(t, t + 1))
        elif self._array is None:
            yield from (array_files.read(self.files[t], name=name, layer=self.layer) for t in frames)
        else:
            yield from (np.asarray(self._array[t]) for t in frames)


def as_map(values: np.ndarray, file: Path | str) -> Values:
    """Returns a frame as `h w c`, in uint8, uint16 or float32. Raises InputError if it is no map."""
    if values.ndim > 2 and len(values) == 1:  # a network's batch of one frame
        values = values[0]
    if values.ndim not in (2, 3) or values.dtype.kind not in "biuf" or np.atleast_3d(values).shape[2] > MOST_CHANNELS:
        error = array_files.NoMap if values.ndim < 2 else InputError
        raise error(
            f"{file}: a frame is {values.dtype} {values.shape}, but must be numbers "
            f"with a height, a width, and up to {MOST_CHANNELS} channels in this order"
        )
    dtype = values.dtype.name if values.dtype.name in ("uint8", "uint16") else "float32"
    return np.ascontiguousarray(np.atleast_3d(values), dtype)


def is_grey(values: Values) -> bool:
    return values.shape[2] == 3 and bool(np.ptp(values, axis=2).mean() <= GREY * values.max())
