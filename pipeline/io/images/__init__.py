"""Reads image files as a viewer shows them: upright, in sRGB, and black where they are transparent."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import cache, partial
from itertools import groupby
from math import ceil, log2
from pathlib import Path
from typing import Any

import numpy as np
from jaxtyping import UInt8
from PIL import ExifTags, Image, ImageFile, ImageOps, UnidentifiedImageError

from pipeline.errors import BadFootage, InputError, unreadable
from pipeline.io.images.colour_profiles import MatrixProfile, is_other_than_srgb, to_srgb
from pipeline.io.images.deep import has_float_colours, read_16_bits
from pipeline.io.images.stored import StoredImage
from pipeline.progress import heartbeat

MOST_PIXELS = 2**28
"""Largest image: 16384x16384. Phones take pictures of up to 200 million pixels."""

LOSSY = frozenset({"JPEG", "MPO", "JPEG2000", "WEBP"})
"""Formats and compressions that change the values of pixels a little."""

SUBFILE_TYPE, PREVIEW_OR_MASK = 254, 1 | 4
"""A tag in TIFF files, and two of its bits."""

Read = tuple[np.ndarray, UInt8[np.ndarray, "h w"] | None]
"""The RGB values, which may have more than 8 bits in a grey image, and the opacity if the image has an alpha
channel."""

Image.MAX_IMAGE_PIXELS = None  # `_open` checks MOST_PIXELS instead; Pillow would print warnings


def read_frames(files: Sequence[Path], pages: Sequence[int] = ()) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
    """Yields the frames of a recording. `pages`: which page of each file to read.
    Without it, each file must have a single one.

    Grey images with more than 8 bits are scaled by the values in the whole recording, because the brightness would
    flicker if each had its own scale. Colours with 16 bits always have the whole range, and Pillow reads their upper 8
    bits.
    """
    return ImageSequence(files, pages).read(range(len(files)))


class ImageSequence:
    """The images of a recording. What holds for all of them is found once, when it is first needed."""

    def __init__(self, files: Sequence[Path], pages: Sequence[int] = (), *, accurate: bool = False) -> None:
        """`accurate`: apply colour profiles before 16 bits are reduced to 8.

        Otherwise, dark colours of linear images get steps.
        """
        self._files, self._pages, self._accurate = files, pages, accurate
        self._limits = cache(partial(_limits, files, pages))
        self._any_visible = cache(partial(_any_visible, files, pages))

    def read(self, frames: range) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
        part = slice(frames.start, frames.stop)
        for rgb, alpha in _read(self._files[part], self._pages[part], accurate=self._accurate):
            if rgb.dtype != np.uint8:
                black, white = self._limits()
                known = np.nan_to_num(rgb.astype(np.float32), nan=black, posinf=white, neginf=black)
                rgb = ((known - black) * (256 / (white - black))).clip(0, 255).astype(np.uint8)
            if alpha is not None and self._any_visible():
                rgb = on_black(rgb, alpha)
            yield rgb

    def stored(self, t: int) -> StoredImage:
        """Returns a frame with all its bits, its alpha channel and its colour profile."""
        with _open(self._files[t]) as file:
            image = _stored(self._files[t], file)
            is_deep_grey = file.mode[0] in "IF"
        if image is None:  # for example CMYK, or fractions
            return StoredImage.of(next(self.read(range(t, t + 1))))
        if is_deep_grey:
            return replace(image, per_level=self._limits()[1] / 256)
        return image if image.alpha is None or self._any_visible() else replace(image, alpha=None)


def read_layer(
    path: Path, *, use_profile: bool = True
) -> tuple[UInt8[np.ndarray, "h w 3"], UInt8[np.ndarray, "h w"] | None]:
    """Returns the colours of an image, and its opacity if it has an alpha channel."""
    ((rgb, alpha),) = _read([path], (), accurate=True, use_profile=use_profile)
    if rgb.dtype.kind == "u":  # 16 bits have their whole range: a single dark image says nothing about the bits in use
        return (rgb >> 8 * (rgb.itemsize - 1)).astype(np.uint8), alpha
    return next(read_frames([path])), alpha


def is_deep(path: Path) -> bool:
    """Returns whether the image has more than 8 bits a channel. Reads only the header."""
    with _open(path) as image:
        return _is_deep(image)


def has_profile(path: Path) -> bool:
    """Returns whether the image has a colour profile other than sRGB. Reads only the header."""
    with _open(path) as image:
        return is_other_than_srgb(image)


def on_black(rgb: UInt8[np.ndarray, "h w 3"], alpha: UInt8[np.ndarray, "h w"]) -> UInt8[np.ndarray, "h w 3"]:
    """Returns a transparent image before a black background."""
    return (rgb * (alpha[..., None] / np.float32(255))).round().astype(np.uint8)


def read_exact(path: Path, modes: tuple[str, ...], rule: str) -> Image.Image:
    """Returns an upright image whose values stand for something, such as classes.

    Raises InputError if it has none of these modes of Pillow, or a format that changes values.
    `rule` is a sentence about the right one.
    """
    if is_lossy(path):
        raise InputError(f"{path}: {rule}; the compression of this file changes these values: save the original as PNG")
    _require_one_page(path)
    with _open(path) as file:
        image = _upright(file)
    if image.mode in ("LA", "RGBA") and image.getchannel("A").getextrema() == (255, 255):
        image = image.convert(image.mode.removesuffix("A"))  # nothing is transparent
    if image.mode not in modes:
        raise InputError(f"{path}: {rule}; this one has mode {image.mode}")
    return image


def is_lossy(path: Path) -> bool:
    """Returns whether the compression may have changed values a little."""
    with _open(path) as image:
        return not LOSSY.isdisjoint({image.format, str(image.info.get("compression")).upper()})


def read_mode(path: Path) -> str:
    """Returns Pillow's name for the kind of pixels. Reads only the header."""
    with _open(path) as image:
        return image.mode


def read_size(path: Path) -> tuple[int, int]:
    """Returns width and height of the upright image. Reads only the header."""
    with _open(path) as image:
        is_turned = image.format != "TIFF" and _orientation(image) in range(5, 9)  # Pillow turns TIFF files itself
        return (image.height, image.width) if is_turned else (image.width, image.height)


def page_numbers(path: Path) -> list[int]:
    """Returns the numbers of the pages, or of the frames of an animation. Reads only headers.

    Leaves out previews and masks, and the other pictures in a photo (MPO), such as the one for the other eye.
    """
    with suppress(InputError), _open(path) as image:  # like viewers, ignores damage after the first page
        count = 1 if image.format == "MPO" else getattr(image, "n_frames", 1)
        if image.format != "TIFF" or count == 1:
            # an animated PNG may have a picture for old viewers
            return [*range(getattr(image, "default_image", False), count)]
        size, found = image.size, []
        for page in range(count):
            image.seek(page)
            if image.size == size and not image.tag_v2.get(SUBFILE_TYPE, 0) & PREVIEW_OR_MASK:  # type: ignore[attr-defined]
                found.append(page)
        return found or [0]
    return [0]


def page_durations(path: Path, pages: Sequence[int]) -> list[float]:
    """Returns how long an animation shows each of these pages, in milliseconds. 0 = the file does not say."""
    durations = []
    with _open(path) as image:
        for page in pages:
            image.seek(page)
            image.load()  # WebP tells it only then
            durations.append(float(image.info.get("duration", 0)))
    return durations


def _require_one_page(path: Path) -> None:
    if (count := len(page_numbers(path))) > 1:
        raise InputError(
            f"{path}: has {count} pages, but must be a single image here: save each page as a file of its own"
        )


def read_conversion(path: Path) -> dict[str, Any]:
    """Returns what an earlier release did wrongly with a frame, or nothing for others: the number of pages, a colour
    profile, or EXIF orientation and mode of an image that was stored in another way."""
    if (count := len(page_numbers(path))) > 1:
        return {"pages": count}
    with suppress(InputError), _open(path) as image:  # the file may be missing or damaged
        found: dict[str, Any] = {"profile": True} if is_other_than_srgb(image) else {}
        orientation = _orientation(image) if "exif" in image.info else 1
        if orientation > 1 or image.mode[0] in "IF" or image.has_transparency_data:
            stored = np.asarray(image.convert("RGB"))
            if not np.array_equal(stored, next(read_frames([path]))):
                found |= {"orientation": orientation, "mode": image.mode}
        return found
    return {}


@contextmanager
def _open(path: Path) -> Iterator[ImageFile.ImageFile]:
    """Reads the header. Converts all errors in the block to InputError."""
    heartbeat()
    with unreadable(f"{path}: is not a readable image", BadFootage), _identified(path) as image:
        if image.width * image.height > MOST_PIXELS:
            raise InputError(
                f"{path}: has {image.width}x{image.height} pixels, more than {MOST_PIXELS:,}: scale it down"
            )
        yield image


def _identified(path: Path) -> ImageFile.ImageFile:
    try:
        return Image.open(path)
    except UnidentifiedImageError:
        if has_float_colours(path):
            raise InputError(
                f"{path}: has floating-point colours, whose brightness is not defined: save it with 8 or 16 bits"
            ) from None
        raise


def _is_deep(image: ImageFile.ImageFile) -> bool:
    return image.mode[0] in "IF" or image.info.get("bits", 8) > 8 or any(";16" in str(tile.args) for tile in image.tile)


def _stored(path: Path, file: ImageFile.ImageFile) -> StoredImage | None:
    """Returns None for an image whose values cannot be converted to sRGB and back."""
    profile = MatrixProfile.of(file) if is_other_than_srgb(file) else None
    if file.mode in ("CMYK", "F") or (is_other_than_srgb(file) and not profile):
        return None
    if _is_deep(file) and _orientation(file) == 1:
        values = read_16_bits(path)
        return None if values is None else StoredImage.of(values, profile)
    if file.mode[0] == "I":
        return None
    return StoredImage.of(np.asarray(_upright(file).convert("RGBA" if file.has_transparency_data else "RGB")), profile)


def _upright(image: Image.Image) -> Image.Image:
    image.load()
    return ImageOps.exif_transpose(image) if _orientation(image) > 1 else image


def _orientation(image: Image.Image) -> int:
    """Returns the value of the EXIF tag, 1 to 8. Like viewers, ignores damaged EXIF data."""
    with suppress(Exception):
        return int(image.getexif().get(ExifTags.Base.Orientation, 1))
    return 1


def _read(
    files: Sequence[Path], pages: Sequence[int], *, accurate: bool = False, use_profile: bool = True
) -> Iterator[Read]:
    """Opens a file with several pages only once. `accurate`: see ImageSequence."""
    for path, group in groupby(zip(files, pages or [0] * len(files), strict=True), key=lambda one: one[0]):
        if not pages:
            _require_one_page(path)
        with _open(path) as file:
            if not use_profile:
                file.info.pop("icc_profile", None)
            for _, page in group:
                if page:
                    file.seek(page)
                needs_all_bits = accurate and _is_deep(file) and is_other_than_srgb(file)
                stored = _stored(path, file) if needs_all_bits else None
                yield stored.in_8_bits() if stored else _pixels(_upright(file))


def _pixels(image: Image.Image) -> Read:
    if image.mode[0] in "IF":  # grey, with 16 or 32 bits
        return np.dstack([np.asarray(image)] * 3), None
    alpha = None
    if image.has_transparency_data:
        rgba = image.convert("RGBA")
        image, alpha = image if image.mode in ("L", "LA") else rgba, np.asarray(rgba.getchannel("A"))
    return np.asarray(to_srgb(image)), alpha


def _limits(files: Sequence[Path], pages: Sequence[int]) -> tuple[float, float]:
    """Returns the values that become black and white: the range of as many bits as the recording uses.

    Cameras write 10, 12, 14 or 16 bits into files of 16 bits. Images with fractions have the range 0 to 1 if all values
    are below 16: brighter highlights become white.
    """
    lowest, highest, are_whole = 0.0, 0.0, False
    for values, _ in _read(files, pages):
        if values.dtype != np.uint8:
            known = values[np.isfinite(values)]
            lowest, highest = min(lowest, float(known.min(initial=0))), max(highest, float(known.max(initial=0)))
            are_whole = values.dtype.kind != "f"
    if lowest < 0:
        return lowest, max(highest, lowest + 1)
    bits = ceil(log2(max(highest, 1)))
    return 0.0, 1.0 if highest < 16 and not are_whole else 2.0 ** max(8, bits + bits % 2)


def _any_visible(files: Sequence[Path], pages: Sequence[int]) -> bool:
    """Returns False if all frames are transparent everywhere.

    Some programs write such an alpha channel beside good colours.
    """
    return any(alpha is None or alpha.any() for _, alpha in _read(files, pages))
