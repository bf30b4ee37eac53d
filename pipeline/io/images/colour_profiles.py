"""Converts images with a colour profile (ICC) to sRGB, as viewers and browsers do."""

import struct
from dataclasses import dataclass
from functools import lru_cache
from io import BytesIO

import numpy as np
from jaxtyping import Float, Float32
from PIL import Image, ImageCms

SAME = 3
"""Profiles whose colours differ less than this from sRGB, in values of 8 bits, are taken for it."""

SRGB_TO_XYZ = np.array([[0.436035, 0.385101, 0.143066], [0.222443, 0.716934, 0.060623], [0.013901, 0.097076, 0.713928]])
"""For the white of all profiles, D50."""

SIGNAL = np.linspace(0, 1, 4096) ** 2
"""The values at which tone curves are tabulated. They lie closer together in the shadows."""

ONE = 65536
"""Profiles store fractions as multiples of 1 / ONE."""


def to_srgb(image: Image.Image) -> Image.Image:
    """Returns an image in RGB. Damaged profiles are ignored."""
    transform = _transform(image)
    return transform.apply(image.convert(_mode(image))) if transform else image.convert("RGB")


def is_other_than_srgb(image: Image.Image) -> bool:
    """Returns whether the image has a colour profile that changes its colours. Reads only the header."""
    return _transform(image) is not None


def _transform(image: Image.Image) -> ImageCms.ImageCmsTransform | None:
    profile = image.info.get("icc_profile")
    return _build_transform(profile, _mode(image)) if profile and image.mode[0] not in "IF" else None


def _mode(image: Image.Image) -> str:
    """Returns the mode whose values the profile describes."""
    return {"L": "L", "LA": "L", "CMYK": "CMYK"}.get(image.mode, "RGB")


@lru_cache(maxsize=16)
def _build_transform(profile: bytes, mode: str) -> ImageCms.ImageCmsTransform | None:
    """Returns the conversion to sRGB, or None if the profile is damaged, belongs to another mode, or is sRGB."""
    try:
        source = ImageCms.ImageCmsProfile(BytesIO(profile))
        transform = ImageCms.buildTransform(source, ImageCms.createProfile("sRGB"), mode, "RGB")
    except ImageCms.PyCMSError, OSError:
        return None
    colours = np.stack(np.meshgrid(*[np.arange(0, 256, 15, dtype=np.uint8)] * 3), axis=-1).reshape(18, -1, 3)
    sample = Image.fromarray(colours).convert(mode)
    difference = np.asarray(transform.apply(sample), int) - np.asarray(sample.convert("RGB"))
    return transform if np.abs(difference).max() >= SAME else None


@dataclass(frozen=True)
class MatrixProfile:
    """A profile with a tone curve and a primary for each channel, such as Adobe RGB, Display P3 or linear sRGB.

    Pillow applies profiles only to 8 bits. This class converts floats from 0 to 1, and keeps colours outside of sRGB.
    """

    data: bytes
    curves: Float[np.ndarray, "3 n"]
    """The light of each channel at the values of SIGNAL."""
    matrix: Float[np.ndarray, "3 3"]
    """Converts that light to linear sRGB."""

    @classmethod
    def from_image(cls, image: Image.Image) -> MatrixProfile | None:
        """Reads the profile of an image. Returns None for other kinds of profiles."""
        data = image.info["icc_profile"]
        (count,) = struct.unpack_from(">I", data, 128)  # the table of tags follows the header
        tags = {
            name: data[start : start + size]
            for name, start, size in struct.iter_unpack(">4sII", data[132 : 132 + 12 * count])
        }
        if not all(channel + kind in tags for channel in (b"r", b"g", b"b") for kind in (b"TRC", b"XYZ")):
            return None
        curves = np.array([_tone_curve(tags[name]) for name in (b"rTRC", b"gTRC", b"bTRC")])
        primaries = np.array([struct.unpack_from(">3i", tags[name], 8) for name in (b"rXYZ", b"gXYZ", b"bXYZ")]) / ONE
        return cls(data, curves, np.linalg.solve(SRGB_TO_XYZ, primaries.T))

    def to_srgb(self, values: Float[np.ndarray, "h w 3"]) -> Float32[np.ndarray, "h w 3"]:
        linear = np.dstack([np.interp(values[..., c], SIGNAL, curve) for c, curve in enumerate(self.curves)])
        light = linear @ self.matrix.T
        # IEC 61966-2-1
        encoded = np.where(light > 0.0031308, 1.055 * np.abs(light) ** (1 / 2.4) - 0.055, 12.92 * light)
        return encoded.astype(np.float32)

    def from_srgb(self, srgb: Float[np.ndarray, "h w 3"]) -> Float32[np.ndarray, "h w 3"]:
        linear = np.where(srgb > 0.04045, np.abs((srgb + 0.055) / 1.055) ** 2.4, srgb / 12.92)
        light = linear @ np.linalg.inv(self.matrix).T
        channels = [np.interp(light[..., c], curve, SIGNAL) for c, curve in enumerate(self.curves)]
        return np.dstack(channels).astype(np.float32)


def _tone_curve(tag: bytes) -> Float[np.ndarray, " n"]:
    """Returns the light at the values of SIGNAL.

    The tag is a table, an exponent, or the parameters of a function (ICC.1, section 10).
    """
    if tag.startswith(b"curv"):
        table = np.frombuffer(tag, ">u2", count=int.from_bytes(tag[8:12]), offset=12)
        if len(table) > 1:
            return np.interp(SIGNAL, np.linspace(0, 1, len(table)), table / 65535)
        return SIGNAL ** (table[0] / 256 if len(table) else 1)
    kind = int.from_bytes(tag[8:10])
    given = np.frombuffer(tag, ">i4", count=(1, 3, 4, 5, 7)[kind], offset=12) / ONE
    gamma, a, b, c, d, e, f = np.concatenate([given, (1, 1, 0, 0, 0, 0, 0)[len(given) :]])
    power = np.maximum(a * SIGNAL + b, 0) ** gamma
    return power + c if kind < 3 else np.where(d <= SIGNAL, power + e, c * SIGNAL + f)
