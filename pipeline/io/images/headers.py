"""Opens image files, and reads what their headers say: size, depth, orientation, pages and compression."""

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from PIL import ExifTags, Image, ImageFile, UnidentifiedImageError

from pipeline.errors import BadFootage, InputError, as_input_error
from pipeline.io.images.colour_profiles import is_other_than_srgb
from pipeline.io.images.deep import has_float_colours
from pipeline.io.images.files import OTHER_PHOTOS, conversion_advice
from pipeline.runtime.progress import heartbeat

MOST_PIXELS = 2**28
"""Largest image: 16384x16384. Phones take pictures of up to 200 million pixels."""

LOSSY = frozenset({"JPEG", "MPO", "JPEG2000"})
"""Formats and compressions that change the values of pixels a little."""

HEIC_SIGNATURE = b"ftypheic"

SUBFILE_TYPE = 254
"""The number of the TIFF tag that says what kind of image a page is."""
PREVIEW_OR_MASK = 1 | 4
"""The bits of that tag that mark a preview (1) or a mask (4)."""

Image.MAX_IMAGE_PIXELS = None  # `open_image` checks MOST_PIXELS instead; Pillow would print warnings


@contextmanager
def open_image(path: Path) -> Iterator[ImageFile.ImageFile]:
    """Opens an image and reads its header. Converts all errors in the block to InputError."""
    heartbeat()
    with as_input_error(f"{path}: is not a readable image", BadFootage), _identify(path) as image:
        require_within_limit(path, image.width, image.height)
        yield image


def require_within_limit(path: Path, width: int, height: int) -> None:
    if width * height > MOST_PIXELS:
        raise InputError(f"{path}: has {width}x{height} pixels, more than {MOST_PIXELS:,}: scale it down")


def _identify(path: Path) -> ImageFile.ImageFile:
    try:
        return Image.open(path)
    except UnidentifiedImageError:
        is_heic = path.read_bytes()[4:12] == HEIC_SIGNATURE  # some are named .jpg
        if (ending := ".heic" if is_heic else path.suffix.lower()) in OTHER_PHOTOS:
            raise BadFootage(f"{path}: {conversion_advice(ending)}") from None
        if has_float_colours(path):
            raise InputError(
                f"{path}: has floating-point colours, whose brightness is not defined: save it with 8 or 16 bits"
            ) from None
        raise


def read_size(path: Path) -> tuple[int, int]:
    """Returns width and height of the upright image. Reads only the header."""
    with open_image(path) as image:
        is_turned = image.format != "TIFF" and exif_orientation(image) in range(5, 9)  # Pillow turns TIFF files itself
        return (image.height, image.width) if is_turned else (image.width, image.height)


def read_mode(path: Path) -> str:
    """Returns Pillow's name for the kind of pixels. Reads only the header."""
    with open_image(path) as image:
        return image.mode


def is_deep(path: Path) -> bool:
    """Returns whether the image has more than 8 bits a channel. Reads only the header."""
    with open_image(path) as image:
        return has_deep_pixels(image)


def has_deep_pixels(image: ImageFile.ImageFile) -> bool:
    return image.mode[0] in "IF" or image.info.get("bits", 8) > 8 or any(";16" in str(tile.args) for tile in image.tile)


def has_profile(path: Path) -> bool:
    """Returns whether the image has a colour profile other than sRGB. Reads only the header."""
    with open_image(path) as image:
        return is_other_than_srgb(image)


def is_lossy(path: Path) -> bool:
    """Returns whether the compression may have changed values a little."""
    with open_image(path) as image:
        if image.format == "WEBP":  # the first chunk with pixels is VP8L if it is lossless, and otherwise VP8
            return re.findall(rb"VP8[L ]", path.read_bytes())[:1] != [b"VP8L"]
        return not LOSSY.isdisjoint({image.format, str(image.info.get("compression")).upper()})


def exif_orientation(image: Image.Image) -> int:
    """Returns the value of the EXIF tag, 1 to 8. Like viewers, ignores damaged EXIF data."""
    with suppress(Exception):
        return int(image.getexif().get(ExifTags.Base.Orientation, 1))
    return 1


def page_numbers(path: Path) -> list[int]:
    """Returns the numbers of the pages, or of the frames of an animation. Reads only headers.

    Leaves out previews and masks, and the other pictures in a photo (MPO), such as the one for the other eye.
    """
    with suppress(InputError), open_image(path) as image:  # like viewers, ignores damage after the first page
        count = 1 if image.format == "MPO" else getattr(image, "n_frames", 1)
        if image.format != "TIFF" or count == 1:
            # an animated PNG may have a picture for old viewers
            return [*range(getattr(image, "default_image", False), count)]
        size = image.size
        pages = []
        for page in range(count):
            image.seek(page)
            if image.size == size and not image.tag_v2.get(SUBFILE_TYPE, 0) & PREVIEW_OR_MASK:  # type: ignore[attr-defined]
                pages.append(page)
        return pages or [0]
    return [0]


def page_durations(path: Path, pages: Sequence[int]) -> list[float]:
    """Returns how long an animation shows each of these pages, in milliseconds. 0 = the file does not say."""
    durations = []
    with open_image(path) as image:
        for page in pages:
            image.seek(page)
            image.load()  # WebP tells it only then
            durations.append(float(image.info.get("duration", 0)))
    return durations


def require_one_page(path: Path) -> None:
    if (count := len(page_numbers(path))) > 1:
        raise InputError(
            f"{path}: has {count} pages, but must be a single image here: save each page as a file of its own"
        )
