"""Tells which files of a folder are images."""

from pathlib import Path, PurePosixPath

from pipeline.errors import InputError
from pipeline.io.video.files import say_left_out

IMAGES = (".png", ".jpg", ".jpeg", ".ppm", ".bmp", ".tif", ".tiff", ".webp")

DPX = ".dpx"
"""Frames of film scans. They are only used if there are no other images, which would be converted copies of them."""

OTHER_PHOTOS = (".heic", ".heif", ".avif", ".dng", ".cr2", ".cr3", ".nef", ".arw")
"""Phones and cameras write these, and Pillow does not read them."""

OTHER_IMAGES = (".jfif", ".jpe", ".jp2", ".gif", ".tga", ".exr", ".hdr", ".pgm", ".pnm", ".psd")
"""A notice says that these are left out."""


def by_folder(files: list[str], below: str, endings: tuple[str, ...] = IMAGES) -> dict[str, list[str]]:
    """Returns the files in each subfolder of `below`. Files in `below` itself have the key `.`.

    Raises InputError for photos that cannot be read, unless there is a copy of the same name.
    """
    inside = {PurePosixPath(file).suffix.lower() for file in files if PurePosixPath(file).is_relative_to(below)}
    if endings == IMAGES and inside.isdisjoint(IMAGES):
        endings = (DPX,)
    folders: dict[str, list[str]] = {}
    photos: dict[str, str] = {}
    others: list[str] = []
    for file in files:
        path = PurePosixPath(file)
        if path.suffix.lower() in endings and path.is_relative_to(below):
            folders.setdefault(path.parent.relative_to(below).as_posix(), []).append(file)
        elif path.suffix.lower() in OTHER_PHOTOS and path.is_relative_to(below):
            photos[path.stem] = file
        elif path.suffix.lower() in OTHER_IMAGES and path.is_relative_to(below):
            others.append(file)
    copied = {PurePosixPath(file).stem for group in folders.values() for file in group} if photos else set()
    say_left_out(Path(below), others, "convert these images to PNG")
    if missing := photos.keys() - copied:
        raise InputError(f"{photos[min(missing)]}: this format cannot be read: convert the photos to JPEG or PNG")
    return folders
