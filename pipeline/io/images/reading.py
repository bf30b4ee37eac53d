"""Reads the pixels of image files as a viewer shows them: upright, in sRGB, and black where they are transparent."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache, partial
from itertools import groupby
from math import ceil, log2
from pathlib import Path

import numpy as np
from jaxtyping import UInt8
from PIL import Image, ImageFile, ImageOps

from pipeline.errors import InputError
from pipeline.io.images.colour_profiles import MatrixProfile, is_other_than_srgb, to_srgb
from pipeline.io.images.deep import read_16_bits
from pipeline.io.images.headers import (
    exif_orientation,
    has_deep_pixels,
    is_lossy,
    open_image,
    require_one_page,
)
from pipeline.io.images.pixels import composite_on_black
from pipeline.io.images.stored import StoredImage

ColoursAndAlpha = tuple[np.ndarray, UInt8[np.ndarray, "h w"] | None]
"""The RGB values, which may have more than 8 bits in a grey image, and the opacity if the image has an alpha
channel."""


def read_frames(files: Sequence[Path], pages: Sequence[int] = ()) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
    """Yields the frames of a recording.

    `pages`: which page of each file to read. Without it, each file must have a single one.

    Grey images with more than 8 bits are scaled by the values in the whole recording, because the brightness would
    flicker if each had its own scale. Colours with 16 bits always have the whole range, and Pillow reads their upper 8
    bits.
    """
    return ImageSequence(files, pages).read(range(len(files)))


class ImageSequence:
    """The images of a recording. What holds for all of them is found once, when it is first needed."""

    def __init__(self, files: Sequence[Path], pages: Sequence[int] = ()) -> None:
        """Opens no file yet."""
        self._files, self._pages = files, pages
        self._limits = cache(partial(_black_and_white, files, pages))
        self._any_visible = cache(partial(_any_visible, files, pages))

    def read(self, frames: range) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
        part = slice(frames.start, frames.stop)
        for rgb, alpha in _read_pages(self._files[part], self._pages[part]):
            if rgb.dtype != np.uint8:
                black, white = self._limits()
                known = np.nan_to_num(rgb.astype(np.float32), nan=black, posinf=white, neginf=black)
                rgb = ((known - black) * (256 / (white - black))).clip(0, 255).astype(np.uint8)
            if alpha is not None and self._any_visible():
                rgb = composite_on_black(rgb, alpha)
            yield rgb

    def stored(self, t: int) -> StoredImage:
        """Returns a frame with all its bits, its alpha channel and its colour profile."""
        with open_image(self._files[t]) as file:
            image = _read_stored(self._files[t], file)
            is_deep_grey = _is_deep_grey(file)
        if image is None:  # for example CMYK, or floats
            return StoredImage.from_array(next(self.read(range(t, t + 1))))
        if is_deep_grey:  # `per_level` tells how many of its values make one of the 256 levels
            return replace(image, per_level=self._limits()[1] / 256)
        return image if image.alpha is None or self._any_visible() else replace(image, alpha=None)


def read_layer(
    path: Path, *, use_profile: bool = True
) -> tuple[UInt8[np.ndarray, "h w 3"], UInt8[np.ndarray, "h w"] | None]:
    """Returns the colours of an image, and its opacity if it has an alpha channel."""
    ((rgb, alpha),) = _read_pages([path], (), use_profile=use_profile)
    if rgb.dtype.kind == "u":  # 16 bits have their whole range: a single dark image says nothing about the bits in use
        top_byte = rgb >> 8 * (rgb.itemsize - 1)
        return top_byte.astype(np.uint8), alpha
    return next(read_frames([path])), alpha


def read_exact(path: Path, modes: tuple[str, ...], rule: str) -> Image.Image:
    """Returns an upright image whose values stand for something, such as classes.

    Raises InputError if it has none of these modes of Pillow, or a format that changes values.
    `rule` is a sentence about the right one.
    """
    if is_lossy(path):
        raise InputError(f"{path}: {rule}; the compression of this file changes these values: save the original as PNG")
    require_one_page(path)
    with open_image(path) as file:
        image = _load_upright(file)
    if path.suffix.lower() == ".gif" and not np.ptp(np.asarray(image.convert("RGB")), axis=-1).any():
        image = image.convert("RGB")  # GIF has no grey mode, and its encoders renumber the colour table
    if image.mode in ("LA", "RGBA") and image.getchannel("A").getextrema() == (255, 255):
        image = image.convert(image.mode.removesuffix("A"))  # nothing is transparent
    if image.mode not in modes:
        raise InputError(f"{path}: {rule}; this one has mode {image.mode}")
    return image


def _read_pages(files: Sequence[Path], pages: Sequence[int], *, use_profile: bool = True) -> Iterator[ColoursAndAlpha]:
    """Yields the colours and the opacity of each page. Opens a file only once."""
    for path, group in groupby(zip(files, pages or [0] * len(files), strict=True), key=lambda pair: pair[0]):
        if not pages:
            require_one_page(path)
        with open_image(path) as file:
            if not use_profile:
                file.info.pop("icc_profile", None)
            for _, page in group:
                if page:
                    file.seek(page)
                # A profile is applied before 16 bits are reduced to 8, or dark colours of linear images get steps.
                needs_all_bits = has_deep_pixels(file) and is_other_than_srgb(file)
                stored = _read_stored(path, file) if needs_all_bits else None
                yield stored.in_8_bits() if stored else _colours_and_alpha(_load_upright(file))


def _read_stored(path: Path, file: ImageFile.ImageFile) -> StoredImage | None:
    """Returns the image with all its bits, or None if its values cannot be converted to sRGB and back."""
    profile = MatrixProfile.from_image(file) if is_other_than_srgb(file) else None
    if file.mode in ("CMYK", "F") or (is_other_than_srgb(file) and not profile):
        return None
    if has_deep_pixels(file) and exif_orientation(file) == 1:
        values = read_16_bits(path)
        return None if values is None else StoredImage.from_array(values, profile)
    if file.mode[0] == "I":
        return None
    image = _load_upright(file).convert("RGBA" if file.has_transparency_data else "RGB")
    return StoredImage.from_array(np.asarray(image), profile)


def _is_deep_grey(image: Image.Image) -> bool:
    """Returns whether the image is grey with 16 or 32 bits: Pillow's modes I, I;16 and F."""
    return image.mode[0] in "IF"


def _load_upright(image: Image.Image) -> Image.Image:
    image.load()
    return ImageOps.exif_transpose(image) if exif_orientation(image) > 1 else image


def _colours_and_alpha(image: Image.Image) -> ColoursAndAlpha:
    if _is_deep_grey(image):
        return np.dstack([np.asarray(image)] * 3), None
    alpha = None
    if image.has_transparency_data:
        rgba = image.convert("RGBA")
        alpha = np.asarray(rgba.getchannel("A"))
        if image.mode not in ("L", "LA"):
            image = rgba
    return np.asarray(to_srgb(image)), alpha


def _black_and_white(files: Sequence[Path], pages: Sequence[int]) -> tuple[float, float]:
    """Returns the values that become black and white: the range of as many bits as the recording uses.

    Cameras write 10, 12, 14 or 16 bits into files of 16 bits. Images of floats have the range 0 to 1 if all values
    are below 16: brighter highlights become white.
    """
    lowest, highest, are_whole = 0.0, 0.0, False
    for values, _ in _read_pages(files, pages):
        if values.dtype != np.uint8:
            known = values[np.isfinite(values)]
            lowest, highest = min(lowest, float(known.min(initial=0))), max(highest, float(known.max(initial=0)))
            are_whole = values.dtype.kind != "f"
    if lowest < 0:
        return lowest, max(highest, lowest + 1)
    if highest < 16 and not are_whole:
        return 0.0, 1.0
    return 0.0, white_level(highest)


def white_level(highest: float) -> float:
    """Returns the end of the smallest scale of 8, 10, 12 or more bits that holds this value."""
    bits = ceil(log2(max(highest, 1)))
    even_bits = max(8, bits + bits % 2)
    return 2.0**even_bits


def _any_visible(files: Sequence[Path], pages: Sequence[int]) -> bool:
    """Returns False if all frames are transparent everywhere.

    Some programs write such an alpha channel beside good colours.
    """
    return any(alpha is None or alpha.any() for _, alpha in _read_pages(files, pages))
