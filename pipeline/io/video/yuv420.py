"""Frames as H.264 stores them: 8-bit YUV 4:2:0 in the limited range.

Such frames can go from a decoder to an encoder without a conversion, and can be cropped or downscaled before one.
"""

from dataclasses import dataclass
from functools import cache
from typing import Any

import av
import cv2
import numpy as np
from av.video.reformatter import ColorRange, Interpolation
from jaxtyping import Float32, UInt8

from pipeline.io.images.pixels import Picture, resized
from pipeline.io.video.display import BT709, UNKNOWN, DisplayProperties
from pipeline.io.video.planes import BT601, Format, plane_array
from pipeline.io.video.reformatting import reformat

Plane = UInt8[np.ndarray, "_ _"]

MATRICES = {BT709: BT709, 5: BT601, BT601: BT601} | dict.fromkeys(UNKNOWN, BT601)
"""The number of a colour matrix in a file -> the equal one that clips are stored with."""


@dataclass(frozen=True)
class Yuv420:
    luma: Plane
    blue: Plane
    red: Plane
    """The two chroma planes, of half the width and height."""
    matrix: int
    """BT709 or BT601."""

    @classmethod
    def from_frame(cls, frame: Any, matrix: int) -> Yuv420:
        """Takes a frame of PyAV, without copying it."""
        luma, blue, red = (plane_array(plane, Format()) for plane in frame.planes)
        return cls(luma, blue, red, matrix)

    @classmethod
    def as_shown(cls, frame: Any, display: DisplayProperties, size: tuple[int, int]) -> Yuv420 | None:
        """Scales a decoded frame to this width and height. Returns None if only `display.rgb` shows it correctly."""
        matrix = MATRICES.get(display.colours or frame.colorspace)
        is_limited_420 = frame.format.name == "yuv420p" and frame.color_range != ColorRange.JPEG
        if not (matrix and is_limited_420 and display.is_as_stored) or size[0] % 2 or size[1] % 2:
            return None
        scaled = reformat(frame, "yuv420p", width=size[0], height=size[1], interpolation=Interpolation.BICUBIC)
        return cls.from_frame(scaled, matrix)

    def to_frame(self) -> Any:
        """Returns a new frame of PyAV. A decoded one would pass its frame type on to the encoder."""
        height, width = self.luma.shape
        frame = av.VideoFrame(width, height, "yuv420p")
        for plane, values in zip(frame.planes, (self.luma, self.blue, self.red), strict=True):
            plane_array(plane, Format())[:] = values
        return frame

    def rgb(self, rows: slice, columns: slice) -> Picture:
        """Converts a region. Its pixels equal those of the whole converted frame."""
        top, left = (max(0, side.start // 2 - 1) for side in (rows, columns))  # chroma is interpolated from neighbours
        bottom, right = (side.stop // 2 + 2 for side in (rows, columns))
        luma = self.luma[2 * top : 2 * bottom, 2 * left : 2 * right]
        chroma = [
            cv2.resize(plane[top:bottom, left:right], luma.shape[::-1], interpolation=cv2.INTER_LINEAR_EXACT)
            for plane in (self.blue, self.red)
        ]
        rgb = cv2.transform(cv2.merge([luma, *chroma]), _to_rgb(self.matrix))
        return rgb[rows.start - 2 * top : rows.stop - 2 * top, columns.start - 2 * left : columns.stop - 2 * left]

    def small_rgb(self, size: tuple[int, int]) -> Picture:
        """Downscales the planes to this width and height, and then converts them."""
        planes = [resized(plane, size) for plane in (self.luma, self.blue, self.red)]
        return cv2.transform(cv2.merge(planes), _to_rgb(self.matrix))


@cache
def _to_rgb(matrix: int) -> Float32[np.ndarray, "3 4"]:
    """Returns the affine map from stored numbers to RGB."""
    format = Format(matrix=matrix)
    zeros, steps = np.transpose(format.codes())
    linear = np.linalg.inv(format.from_rgb()) / steps
    return np.column_stack([linear, -linear @ zeros]).astype(np.float32)
