"""Images with 16 bits and a linear colour profile, as raw converters and compositing programs save them."""

import struct
import zlib
from pathlib import Path

import cv2
import numpy as np
from PIL import ImageCms


def linear_profile() -> bytes:
    """sRGB with a tone curve that has no entries, which stands for a straight line."""
    data = bytearray(ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes())
    _, start, _ = struct.unpack_from(">4sII", data, data.index(b"rTRC"))
    data[start : start + 12] = b"curv" + bytes(8)  # the three channels share it
    return bytes(data)


def save_linear(path: Path, srgb: np.ndarray) -> None:
    signal = srgb / 255
    light = np.where(signal > 0.04045, ((signal + 0.055) / 1.055) ** 2.4, signal / 12.92)
    content = cv2.imencode(".png", np.rint(65535 * light[..., ::-1]).astype(np.uint16))[1].tobytes()
    chunk = b"iCCP" + b"linear\0\0" + zlib.compress(linear_profile())
    path.write_bytes(
        content[:33] + struct.pack(">I", len(chunk) - 4) + chunk + struct.pack(">I", zlib.crc32(chunk)) + content[33:]
    )
