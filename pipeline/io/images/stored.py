"""An image as its file stores it, so that an edit can change some pixels and leave all others exactly as they are."""

import struct
import zlib
from dataclasses import dataclass, replace
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Bool, Float32, UInt, UInt8

from pipeline.io.images.colour_profiles import MatrixProfile
from pipeline.io.images.pixels import Levels, Picture, fitting_size, resized, round_to_uint8

PNG_HEADER = 33
"""The length of the signature and the first chunk of a PNG file, in bytes."""
FILLING_SIDE = 128
"""In pixels: the longer side at which the hidden part of an alpha channel is filled."""


@dataclass(frozen=True)
class StoredImage:
    values: UInt[np.ndarray, "h w 3"]
    """RGB with 8 or 16 bits, not multiplied by alpha."""
    alpha: UInt[np.ndarray, "h w"] | None
    per_level: float
    """The step of `values` that is one level of 255."""
    profile: MatrixProfile | None = None

    @classmethod
    def from_array(
        cls, channels: UInt[np.ndarray, "h w channels"], profile: MatrixProfile | None = None
    ) -> StoredImage:
        """Wraps an RGB or RGBA array."""
        alpha = channels[..., 3] if channels.shape[2] == 4 else None
        return cls(channels[..., :3], alpha, np.iinfo(channels.dtype).max / 255, profile)

    def colours(self) -> Float32[np.ndarray, "h w 3"]:
        """Returns sRGB in levels of 255, neither rounded nor clipped."""
        levels = self.values / np.float32(self.per_level)
        return 255 * self.profile.to_srgb(levels / 255) if self.profile else levels

    def opacity(self) -> Float32[np.ndarray, "h w"] | None:
        """Returns the alpha channel from 0 to 1, if there is one."""
        return None if self.alpha is None else self.alpha / np.float32(np.iinfo(self.alpha.dtype).max)

    def in_8_bits(self) -> tuple[Picture, UInt8[np.ndarray, "h w"] | None]:
        opacity = self.opacity()
        return round_to_uint8(self.colours()), None if opacity is None else round_to_uint8(255 * opacity)

    def with_change(self, before: Picture, after: Levels, hidden: Bool[np.ndarray, "h w"] | None = None) -> StoredImage:
        """Adds the change of an edit. Where it is `hidden`, the image is replaced.

        `before` is this image as it was read: in sRGB, and black where it is transparent.
        """
        opacity = self.opacity()
        new_opacity = None if opacity is None else hidden_opacity(opacity, after, hidden)
        new = unpremultiply(after, new_opacity)
        change = new - unpremultiply(before, opacity)
        colours, is_changed = self.colours() + change, change.any(axis=-1)
        if hidden is not None:
            colours[hidden] = new[hidden]
            is_changed |= hidden
        levels = 255 * self.profile.from_srgb(colours / 255) if self.profile else colours
        values = np.rint(levels * self.per_level).clip(0, np.iinfo(self.values.dtype).max).astype(self.values.dtype)
        edited = replace(self, values=np.where(is_changed[..., None], values, self.values))
        return edited if new_opacity is None else replace(edited, alpha=None).with_opacity(255 * new_opacity)

    def with_opacity(self, levels: np.ndarray) -> StoredImage:
        """Multiplies the alpha channel by levels of 255."""
        opacity, highest = self.opacity(), np.iinfo(self.values.dtype).max
        alpha = levels * np.float32(highest / 255) * (1 if opacity is None else opacity)
        return replace(self, alpha=np.rint(alpha).astype(self.values.dtype))

    def save(self, path: Path) -> None:
        """Writes a PNG file. `cv2.imencodeWithMetadata` fails on profiles with padding, which Pillow reads."""
        bgr = self.values[..., ::-1]
        channels = bgr if self.alpha is None else np.dstack([bgr, self.alpha])
        content = cv2.imencode(".png", channels, [cv2.IMWRITE_PNG_COMPRESSION, 3])[1].tobytes()
        if self.profile:
            chunk = b"iCCP" + b"profile\0\0" + zlib.compress(self.profile.data)
            framed = struct.pack(">I", len(chunk) - 4) + chunk + struct.pack(">I", zlib.crc32(chunk))
            content = content[:PNG_HEADER] + framed + content[PNG_HEADER:]
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)


def hidden_opacity(
    opacity: Float32[np.ndarray, "h w"], after: Levels, hidden: Bool[np.ndarray, "h w"] | None
) -> Float32[np.ndarray, "h w"]:
    """Returns an alpha channel without the shapes that it has where the footage is `hidden`.

    There, it continues its surroundings, and is at least opaque enough for the colours of `after`, which is on black.
    """
    if hidden is None or not hidden.any() or opacity.min() == 1:
        return opacity
    size = fitting_size(opacity.shape[::-1], FILLING_SIDE)
    hole = resized(hidden.astype(np.float32), size) > 0
    around = round_to_uint8(255 * resized(np.where(hidden, np.float32(1), opacity), size))
    filled = cv2.resize(cv2.inpaint(around, hole.view(np.uint8), 2, cv2.INPAINT_NS), opacity.shape[::-1])
    return np.where(hidden, np.maximum(filled, after.max(axis=-1)).clip(0, 255) / np.float32(255), opacity)


def unpremultiply(rgb: Levels, opacity: Float32[np.ndarray, "h w"] | None) -> Float32[np.ndarray, "h w 3"]:
    """Returns the colours of a transparent image that is shown on black. They are 0 where nothing of it is seen."""
    if opacity is None:
        return rgb.astype(np.float32)
    colours = np.divide(rgb, opacity[..., None], out=np.zeros(rgb.shape, np.float32), where=opacity[..., None] > 0)
    return np.minimum(colours, 255)
