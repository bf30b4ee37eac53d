"""Tells which files of a folder are images."""

import re
from functools import cache
from pathlib import Path, PurePosixPath

from pipeline.errors import InputError
from pipeline.io.video.files import notice_left_out

IMAGES = (".png", ".jpg", ".jpeg", ".ppm", ".bmp", ".tif", ".tiff", ".webp")

GIF = ".gif"
"""Only for label images: see `source.gif_labels`."""

DPX = ".dpx"
"""Frames of film scans. They are only used if there are no other images, which would be converted copies of them."""

OTHER_PHOTOS = (".heic", ".heif", ".avif", ".dng", ".cr2", ".cr3", ".nef", ".arw")
"""Phones and cameras write these, and Pillow does not read them."""

OTHER_IMAGES = (".jfif", ".jpe", ".jp2", ".gif", ".tga", ".exr", ".hdr", ".pgm", ".pnm", ".psd")
"""A notice says that these are left out."""


def group_by_folder(
    files: list[str], below: str, endings: tuple[str, ...] = IMAGES, stars: int | None = None
) -> dict[str, list[str]]:
    """Returns the files in each subfolder of `below`. Files in `below` itself are listed under `.`.

    See `subfolder` for `*` and `stars`.
    Raises InputError for photos that cannot be read, unless there is a copy of the same name.
    """
    subfolder_of = cache(lambda parent: subfolder(parent, below, stars))
    inside = {file: name for file in files if (name := subfolder_of(file.rpartition("/")[0])) is not None}
    suffixes = {file: file[file.rfind(".") :].lower() for file in inside}
    if endings == IMAGES and {*suffixes.values()}.isdisjoint(IMAGES):
        endings = (DPX,)
    folders: dict[str, list[str]] = {}
    photos: dict[str, str] = {}
    others: list[str] = []
    for file, suffix in suffixes.items():
        if suffix in endings:
            folders.setdefault(inside[file], []).append(file)
        elif suffix in OTHER_PHOTOS:
            photos[PurePosixPath(file).stem] = file
        elif suffix in OTHER_IMAGES:
            others.append(file)
    copied = {PurePosixPath(file).stem for group in folders.values() for file in group} if photos else set()
    if folders:  # beside other images, EXR files are maps
        others = [file for file in others if suffixes[file] != ".exr"]
    notice_left_out(Path(below), others, "convert these images to PNG")
    if missing := photos.keys() - copied:
        photo = photos[min(missing)]
        raise InputError(f"{photo}: {conversion_advice(suffixes[photo])}")
    return folders


def conversion_advice(ending: str) -> str:
    """Returns how to convert a photo with this ending, which is one of OTHER_PHOTOS."""
    return f"{ending[1:].upper()} photos cannot be read: convert them to JPEG or PNG, as in `magick IN{ending} OUT.png`"


def notice_other_photos(folder: Path, names: list[str]) -> None:
    """Names the photos that cannot be read, unless there is an image of the same name."""
    copied = {Path(name).stem for name in filter_images(names)}
    for ending in OTHER_PHOTOS:
        photos = [name for name in names if name.lower().endswith(ending) and Path(name).stem not in copied]
        notice_left_out(folder, photos, conversion_advice(ending))


def subfolder(path: str, below: str, stars: int | None = None) -> str | None:
    """Returns `path` relative to the folder `below`, or None if it is not in it.

    A `*` in `below` stands for the name of a folder or a part of it, which is kept: data/a/rgb/left in data/*/rgb is
    a/left.
    `stars`: how many of these names are kept; None = all.
    """
    path = PurePosixPath(path).as_posix() if path.startswith(".") else path.rstrip("/")
    match = _pattern(below).match("" if path in ("", ".") else f"{path}/")
    if not match:
        return None
    return "/".join([*match.groups()[:stars], path[match.end() :]]).strip("/") or "."


@cache
def _pattern(folder: str) -> re.Pattern[str]:
    return re.compile(
        "".join(re.escape(component).replace(r"\*", "([^/]+)") + "/" for component in PurePosixPath(folder).parts)
    )


def filter_images(names: list[str]) -> list[str]:
    return [name for name in names if name.lower().endswith((*IMAGES, DPX))]
