"""Converts decoded frames to what a video player shows.

They get the right colours and shape, are upright, mirrored if the file says so, and black where they are transparent.
"""

from collections.abc import Callable
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from typing import Any

import cv2
import numpy as np
from av.video.reformatter import ColorRange, Interpolation
from jaxtyping import UInt8

from pipeline.io.images.pixels import composite_on_black, resized
from pipeline.io.video import hdr
from pipeline.io.video.reformatting import reformat

BT709 = 1
"""The number of the standard BT.709 for colours in video files."""

UNKNOWN = (0, 2, 3)
"""Numbers that do not say how a YUV video stores colours.
Players then use BT.709 for HD, and BT.601 for smaller videos."""

SUPPORTED = (*UNKNOWN, BT709, 4, 5, 6, 7, 9)

SD_HEIGHT = 576
"""HD videos have more rows."""

LEAST_STRETCH = 0.02
"""Pixels count as square if width and height differ by less.
When ffmpeg scales a video and rounds its size, it stores such pixels."""

ACCURATE = Interpolation.ACCURATE_RND | Interpolation.FULL_CHR_H_INT
"""Without these flags, FFmpeg converts YUV to RGB 1 to 2 levels too dark."""

type Matrix = tuple[int, int, int, int]
"""(a, b, c, d): the pixel (x, y) is shown at (a x + c y, b x + d y), plus an offset."""
UPRIGHT: Matrix = (1, 0, 0, 1)


@dataclass(frozen=True)
class DisplayProperties:
    height: int
    width: int
    """The size of stored frames."""
    stretched: int | None
    """The width to scale stored frames to, if their pixels are not square."""
    pixel_aspect: Fraction
    """The width of a pixel divided by its height, if the file says it."""
    colours: int | None
    """The number of the standard to read colours by, if the video does not say it."""
    curve: str | None
    """The transfer function of an HDR video: a value of hdr.CURVES."""
    matrix: Matrix
    has_alpha: bool
    """Whether to use the alpha channel. Transparent pixels are black."""

    @classmethod
    def from_stream(cls, first: Any, stream: Any) -> DisplayProperties:
        """Reads the properties from a stream and its first frame."""
        ratio = Fraction(stream.sample_aspect_ratio or 1)
        curve = hdr.CURVES.get(stream.codec_context.color_trc)
        is_stretched = abs(ratio - 1) > LEAST_STRETCH
        by_size = BT709 if first.height > SD_HEIGHT else None
        assumed = hdr.BT2020 if curve else by_size
        return cls(
            height=first.height,
            width=first.width,
            stretched=round(first.width * ratio) if is_stretched else None,
            pixel_aspect=ratio,
            colours=assumed if is_yuv(first) and first.colorspace in UNKNOWN else None,
            curve=curve,
            matrix=display_matrix(first) or UPRIGHT,
            has_alpha=any(component.is_alpha for component in first.format.components),
        )

    @property
    def size(self) -> tuple[int, int]:
        """Height and width of the frames that `rgb` returns."""
        height, width = self.height, self.stretched or self.width
        return (width, height) if self._is_turned else (height, width)

    @property
    def is_as_stored(self) -> bool:
        """Whether frames are shown without tone mapping, stretching, turning or mirroring."""
        a, _, _, d = self.matrix
        return not (self.curve or self.stretched or self._is_turned) and a > 0 and d > 0

    def rgb(
        self, frame: Any, *, accurate: bool = True, size: tuple[int, int] | None = None
    ) -> UInt8[np.ndarray, "h w 3"]:
        """Converts a decoded frame to upright RGB.

        Without `accurate`, the frame is a little too dark, but the conversion is faster.
        `size`: the width and height to scale it to.
        """
        if self.colours:
            frame.colorspace = self.colours
        scale = {"width": self.stretched, "interpolation": Interpolation.BICUBIC} if self.stretched else {}
        if size:
            width, height = size[::-1] if self._is_turned else size
            scale = {"width": width, "height": height, "interpolation": Interpolation.BICUBIC}
        options = scale | {"interpolation": Interpolation.BICUBIC | ACCURATE} if accurate and not self.curve else scale
        rgb = reformat(self._to_bt709(frame) if self.curve else frame, "rgb24", **options).to_ndarray()
        rgb = to_full_range(rgb, frame)
        if self.has_alpha:
            rgb = composite_on_black(rgb, opacity(frame, **scale))
        return self.upright(rgb)

    def upright(self, image: np.ndarray) -> np.ndarray:
        """Turns and mirrors an image as the frames are shown."""
        turned = image.swapaxes(0, 1) if self._is_turned else image
        return np.ascontiguousarray(turned[self._mirroring])

    def as_stored(self, image: np.ndarray) -> np.ndarray:
        """Gives an image of the shown size the orientation and the width of the stored frames."""
        mirrored = image[self._mirroring]
        turned = np.ascontiguousarray(mirrored.swapaxes(0, 1) if self._is_turned else mirrored)
        return resized(turned, (self.width, self.height))

    @property
    def _is_turned(self) -> bool:
        a, b, _, _ = self.matrix
        return abs(b) > abs(a)

    @property
    def _mirroring(self) -> tuple[slice, slice]:
        a, b, c, d = self.matrix
        rows, columns = (b, c) if self._is_turned else (d, a)
        return slice(None, None, -1 if rows < 0 else 1), slice(None, None, -1 if columns < 0 else 1)

    @cached_property
    def _to_bt709(self) -> Callable[[Any], Any]:
        assert self.curve
        return hdr.converter(self.curve, self.width, self.height)


def display_matrix(frame: Any) -> Matrix | None:
    if (stored := frame.side_data.get("DISPLAYMATRIX")) is None:
        return None
    a, b, _, c, d = np.frombuffer(stored, np.int32)[:5].tolist()
    return a, b, c, d


def to_full_range(rgb: np.ndarray, frame: Any) -> np.ndarray:
    """Corrects the converted `frame` if it is grey of the limited range. FFmpeg assumes the full range for all grey."""
    if frame.color_range != ColorRange.MPEG or not frame.format.name.startswith(("gray", "ya")):
        return rgb
    return cv2.addWeighted(rgb, 255 / 219, rgb, 0, -16 / 219 * np.iinfo(rgb.dtype).max)


def is_yuv(frame: Any) -> bool:
    """Returns False for RGB, grey, and frames with a colour table."""
    return len(frame.format.components) > 2 and not frame.format.is_rgb


def opacity(frame: Any, **size: Any) -> UInt8[np.ndarray, "h w"]:
    """Returns the alpha channel. `size`: as for `reformat`."""
    alpha: UInt8[np.ndarray, "h w"] = reformat(frame, "rgba", **size).to_ndarray()[..., 3]
    return alpha
