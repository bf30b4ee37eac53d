"""Converts images with a colour profile (ICC) to sRGB, as viewers and browsers do."""

from functools import lru_cache
from io import BytesIO

import numpy as np
from PIL import Image, ImageCms

SAME = 3
"""Profiles whose colours differ less than this from sRGB, in values of 8 bits, are taken for it."""


def to_srgb(image: Image.Image) -> Image.Image:
    """Returns an image in RGB. Damaged profiles are ignored."""
    transform = _transform(image)
    return transform.apply(image.convert(_mode(image))) if transform else image.convert("RGB")


def is_other_than_srgb(image: Image.Image) -> bool:
    """Reads only the header."""
    return _transform(image) is not None


def _transform(image: Image.Image) -> ImageCms.ImageCmsTransform | None:
    profile = image.info.get("icc_profile")
    return _from_profile(profile, _mode(image)) if profile and image.mode[0] not in "IF" else None


def _mode(image: Image.Image) -> str:
    """Returns the mode whose values the profile describes."""
    return {"L": "L", "LA": "L", "CMYK": "CMYK"}.get(image.mode, "RGB")


@lru_cache(maxsize=16)
def _from_profile(profile: bytes, mode: str) -> ImageCms.ImageCmsTransform | None:
    """Returns None if the profile is damaged, belongs to another mode, or is sRGB."""
    try:
        source = ImageCms.ImageCmsProfile(BytesIO(profile))
        transform = ImageCms.buildTransform(source, ImageCms.createProfile("sRGB"), mode, "RGB")
    except (ImageCms.PyCMSError, OSError):
        return None
    colours = np.stack(np.meshgrid(*[np.arange(0, 256, 15, dtype=np.uint8)] * 3), axis=-1).reshape(18, -1, 3)
    sample = Image.fromarray(colours).convert(mode)
    difference = np.asarray(transform.apply(sample), int) - np.asarray(sample.convert("RGB"))
    return transform if np.abs(difference).max() >= SAME else None
