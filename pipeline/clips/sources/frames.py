"""Folders of images. Each folder is a sequence. All, some or none of the frames have label images."""

from pathlib import Path, PurePosixPath
from typing import Any

from pipeline import params
from pipeline.clips import scene_cuts, splits
from pipeline.clips.sources import Footage, Item, image_files, item_name, rate
from pipeline.clips.sources.file_order import in_order, two_for_one_number
from pipeline.errors import InputError
from pipeline.io import palettes, tables
from pipeline.io.video.files import say_left_out

IMAGES = (".png", ".jpg", ".jpeg", ".ppm", ".bmp", ".tif", ".tiff", ".webp")

OTHER_PHOTOS = (".heic", ".heif", ".avif", ".dng", ".cr2", ".cr3", ".nef", ".arw")
"""Phones and cameras write these, and Pillow does not read them."""

OTHER_IMAGES = (".jfif", ".jpe", ".jp2", ".gif", ".tga", ".exr", ".hdr", ".pgm", ".pnm", ".psd")
"""A notice says that these are left out."""


def items(source: params.Frames, files: list[str]) -> list[Item]:
    """A frame and its label image have the same folder and file name, except for the extension."""
    if source.labels is not None and source.palette is None:
        raise InputError("source.labels is given without source.palette: name the palette of the label ids")
    images = by_folder(files, source.frames)
    labels = by_folder(files, source.labels) if source.labels is not None else {}
    if missing := [folder for folder in source.test_sequences if folder not in images]:
        there = ", ".join(sorted(images)[:10])
        raise InputError(f"source.test_sequences: there is no folder {missing[0]} in {source.frames}; there are {there}")
    palette = palettes.load(source.palette).as_attributes() if source.palette else None
    common = {"frames_per_second": rate(source.frames_per_second), "scene_threshold": source.scene_threshold, "palette": palette}
    default: dict[str, splits.TestFrames] = {
        folder: "all" if folder in source.test_sequences else source.test_frames for folder in sorted({**images, **labels})
    }
    return [
        _item(source, folder, images.get(folder, []), labels.get(folder, []), {**common, "test_frames": test_frames})
        for folder, test_frames in splits.test_frames(source, default).items()
    ]


def open_item(item: Item, root: Path) -> Footage:
    threshold = item.parameters["scene_threshold"]
    cuts = scene_cuts.shots(image_files.sequence(root, item.files, item.parameters.get("pages", ())), threshold) if threshold else ()
    return image_files.footage(item, root, shots=cuts)


def _item(source: params.Frames, folder: str, images: list[str], labels: list[str], parameters: dict[str, Any]) -> Item:
    # Without subfolders, the sequence is named after the folder of images.
    name = item_name(folder if folder != "." else PurePosixPath(source.frames).name or Path(source.path).name)
    order, pages = in_order(images), list[int]()
    if not labels:  # a label image belongs to a whole file
        order, pages = image_files.with_pages(source.path, order)
    order, pages = order[:: source.take_every], pages[:: source.take_every]
    label_of = {_stem(label): label for label in labels}
    label = {t: label_of[_stem(image)] for t, image in enumerate(order) if _stem(image) in label_of}
    parameters = {**parameters, **image_files.parameters(source.path, order, {"label": label}, parameters["palette"])}
    parameters |= {"pages": pages} if pages else {}
    return Item(name, source.kind, tuple(order), parameters, {"label": label}, _problem(source, folder, images, labels))


def _problem(source: params.Frames, folder: str, images: list[str], labels: list[str]) -> str:
    """Returns why frames and label images do not match, or an empty string."""
    frame_names, label_names = set(map(_stem, images)), set(map(_stem, labels))
    if len(frame_names) < len(images) or len(label_names) < len(labels):
        return f"{folder}: two images differ only in the extension; remove one"
    counts = f"({len(images)} frames, {len(labels)} label images in {folder})"
    if pair := two_for_one_number(images):
        return f"{pair[0]} and {pair[1]}: most frames have several images; put each camera or kind of image into its own folder"
    for label in labels:
        if _stem(label) not in frame_names:
            return f"{label}: has no frame with the same name {counts}"
    for image in images:
        if _stem(image) not in label_names and source.labels is not None and source.labels_cover == "all":
            return f"{image}: has no label image {counts}; if this is intended, set source.labels_cover to some"
    return ""


def by_folder(files: list[str], below: str, endings: tuple[str, ...] = IMAGES) -> dict[str, list[str]]:
    """Returns the files in each subfolder of `below`. Files in `below` itself have the key `.`.

    Raises InputError for photos that cannot be read, unless there is a copy of the same name.
    """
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


def _stem(file: str) -> str:
    return tables.comparable(PurePosixPath(file).stem)
