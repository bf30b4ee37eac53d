"""Writes maps as videos that keep every value."""

from collections.abc import Iterable
from fractions import Fraction
from pathlib import Path
from typing import Any

import av
import numpy as np

X264 = {"qp": "0", "preset": "ultrafast", "threads": "1"}
"""The default preset halves the files, but takes six times as long. Several clips are written at once."""


def write(path: Path, frames: Iterable[np.ndarray], rate: Fraction) -> None:
    """Writes RGB frames as H.264 in RGB, for an .mp4 file, and frames `h w` of 8 or 16 bits as FFV1, for .mkv."""
    with av.open(str(path), "w") as file:
        stream: Any = None
        for frame in frames:
            grey = "gray" if frame.dtype == np.uint8 else "gray16le"
            pixels = "rgb24" if frame.ndim == 3 else grey
            if stream is None:
                codec, options = ("libx264rgb", X264) if frame.ndim == 3 else ("ffv1", {})
                stream = file.add_stream(
                    codec, rate, options, height=frame.shape[0], width=frame.shape[1], pix_fmt=pixels
                )
            file.mux(stream.encode(av.VideoFrame.from_ndarray(np.ascontiguousarray(frame), format=pixels)))
        file.mux(stream.encode())
