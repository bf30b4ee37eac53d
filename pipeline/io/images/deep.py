"""Reads what Pillow cannot: colours with 16 bits, and DPX.

Importing this module lets Pillow open DPX files, with 8 bits.
"""

from io import BytesIO
from pathlib import Path
from typing import Any

import av
import cv2
import numpy as np
from jaxtyping import UInt16
from PIL import Image, ImageFile

DPX_STARTS = b"SDPX", b"XPDS"
"""The first bytes of a DPX file, in both byte orders."""


def read_16_bits(path: Path) -> UInt16[np.ndarray, "h w channels"] | None:
    """Returns RGB or RGBA, or None if the file has another type of numbers."""
    content = path.read_bytes()
    if content.startswith(DPX_STARTS):
        return to_16_bits(_decode_dpx(content))
    values = _decode(content)
    if values is None or values.dtype != np.uint16:
        return None
    if values.ndim == 2:
        return cv2.cvtColor(values, cv2.COLOR_GRAY2RGB)
    return cv2.cvtColor(values, cv2.COLOR_BGRA2RGBA if values.shape[2] == 4 else cv2.COLOR_BGR2RGB)


def to_16_bits(frame: Any) -> UInt16[np.ndarray, "h w channels"]:
    """Converts an RGB or RGBA frame of PyAV."""
    has_alpha = any(component.is_alpha for component in frame.format.components)
    return frame.to_ndarray(format="rgba64le" if has_alpha else "rgb48le")


def has_float_colours(path: Path) -> bool:
    values = _decode(path.read_bytes())
    return values is not None and values.dtype.kind == "f"


def _decode(content: bytes) -> np.ndarray | None:
    return cv2.imdecode(np.frombuffer(content, np.uint8), cv2.IMREAD_UNCHANGED) if content else None


def _decode_dpx(content: bytes) -> Any:
    with av.open(BytesIO(content), "r", format="dpx_pipe") as container:
        return next(container.decode(video=0))


class DpxFile(ImageFile.ImageFile):
    """The values are taken as they are stored, also those of a logarithmic scan."""

    format = "DPX"

    def _open(self) -> None:
        assert self.fp
        frame = _decode_dpx(self.fp.read())
        image = Image.fromarray((to_16_bits(frame) >> 8).astype(np.uint8))
        self._mode, self._size, self.im = image.mode, image.size, image.im
        self.info["bits"] = frame.format.components[0].bits


Image.register_open(DpxFile.format, DpxFile, lambda start: start.startswith(DPX_STARTS))
