"""Lists the files of `synthesize --maps`, which has a folder for each kind:

labels/      ids or colours of the palette
instances/   instance ids (8 or 16 bits). Background is 0; with 8 bits also 255, or only 255 if that is more frequent.
edges/       light lines on black, or dark lines on white or on nothing
landmarks/   68 lines `x,y` of a face (.txt); also needs images/
irises/      2 lines `x,y` with the centres of its irises (.txt); optional
densepose/   DensePose's IUV images
openpose/    OpenPose's .json files; also needs images/ or densepose/
images/      the frames of the video
NAME/        an extra map, such as depth: see extra_map_files.py

The n-th file of each folder belongs to the n-th frame. Labels or edges alone need no subfolder.
"""

from itertools import pairwise
from pathlib import Path

import numpy as np

from pipeline.commands.synthesize import saved_maps
from pipeline.errors import InputError
from pipeline.io.file_order import sort_by_number
from pipeline.io.folders import is_hidden
from pipeline.io.images import read_layer
from pipeline.io.images.files import IMAGES, filter_images, notice_other_photos
from pipeline.io.images.pixels import Picture
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.preprocessing.clips.sources import pairing

IMAGE_FOLDERS = ("images", "labels", "instances", "edges", "densepose")
ENDINGS = {**dict.fromkeys(IMAGE_FOLDERS, IMAGES), "landmarks": (".txt",), "irises": (".txt",), "openpose": (".json",)}
"""The file name extensions that belong in each folder."""
PAPER_NOISE, LIGHT_PAPER = 16, 200
"""In levels. The paper of a drawing varies by less than PAPER_NOISE, and is black or at least LIGHT_PAPER."""

Files = dict[str, list[str]]
"""Kind of map -> its files, in order."""


def list_files(given: Path, trained_on: MapKind) -> Files:
    """Returns the files of each kind of map. `given` is a folder, or one image."""
    unused = {
        "labels": not trained_on.palette,
        "instances": not trained_on.has(InstanceCondition) or not (given / "labels").is_dir(),
        "irises": FaceCondition(irises=True) not in trained_on or not (given / "landmarks").is_dir(),
    }
    drawn = None  # the kind of map that an image shows if no folder says it
    if trained_on.palette:
        drawn = "labels"
    elif trained_on.has(EdgeCondition):
        drawn = "edges"
    if drawn and given.is_file():
        return {drawn: [str(given)]}
    has_subfolders = any((given / name).is_dir() for name in ENDINGS)
    if drawn and not has_subfolders and filter_images([path.name for path in given.iterdir()]):
        images = sorted_files(given, IMAGES)
        if drawn == "labels" or any(map(saved_maps.is_saved, images)) or is_drawing(read_layer(images[0])[0]):
            return _cityscapes_files(images, trained_on) or {drawn: [*map(str, images)]}
    return _list_subfolders(given, [name for name in ENDINGS if not unused.get(name)])


def is_drawing(rgb: Picture) -> bool:
    """Returns whether an image is mostly plain paper. Any photograph would pass for edges otherwise."""
    darkest = rgb.min(axis=-1)
    paper = np.median(darkest)
    return bool(not PAPER_NOISE < paper < LIGHT_PAPER and np.mean(np.abs(darkest - paper) < PAPER_NOISE) > 0.5)


def _cityscapes_files(images: list[Path], trained_on: MapKind) -> Files:
    """Returns the labels and instances in a folder of gtFine, which has several images for each frame."""
    labels = [str(path) for path in images if path.name.endswith("_labelIds.png")]
    instances = [label.removesuffix("_labelIds.png") + "_instanceIds.png" for label in labels]
    if labels and trained_on.has(InstanceCondition) and {*map(Path, instances)} <= {*images}:
        return {"labels": labels, "instances": instances}
    return {"labels": labels} if labels else {}


def unpack_saved(files: Files, trained_on: MapKind, out: Path) -> Files:
    """Replaces the labels that `vid2vid play` has saved by images in `out`, and adds their instances and edges."""
    if not (trained_on.palette and "labels" in files):
        return files
    saved = saved_maps.unpack(files["labels"], trained_on.palette, out)
    needed = {"instances": trained_on.has(InstanceCondition), "edges": trained_on.has(EdgeCondition)}
    return files | {
        kind: paths for kind, paths in saved.items() if kind == "labels" or (needed[kind] and kind not in files)
    }


def sorted_files(folder: Path, endings: tuple[str, ...]) -> list[Path]:
    """Returns the files with these endings, sorted by the numbers in their names."""
    names = [path.name for path in folder.glob("*") if not is_hidden(path.name)]
    notice_other_photos(folder, names)
    files = [name for name in names if Path(name).suffix.lower() in endings]
    if not files:
        raise InputError(f"{folder}: found no files that end in {', '.join(endings)}")
    return [folder / name for name in sort_by_number(files)]


def _list_subfolders(folder: Path, names: list[str]) -> Files:
    """Returns the files in each of the subfolders `names`, in order."""
    files = {
        name: [str(path) for path in sorted_files(folder / name, ENDINGS[name])]
        for name in names
        if (folder / name).is_dir()
    }
    if not files.keys() - {"images"}:
        raise InputError(f"{folder}: found no maps in folders named {', '.join(names)}")
    if len({len(paths) for paths in files.values()}) > 1:
        counts = ", ".join(f"{len(paths)} in {name}" for name, paths in files.items())
        raise InputError(f"{folder}: the numbers of files differ: {counts}")
    for first, other in pairwise(files.values()):
        _require_same_numbers(first, other)
    if "images" not in files and ("landmarks" in files or files.keys() == {"openpose"}):
        raise InputError(f"{folder}: the frames of the video are needed, too: put them into {folder / 'images'}")
    return files


def _require_same_numbers(first: list[str], other: list[str]) -> None:
    """Raises InputError if the files of two folders have other numbers. One may count from 0, and the other from 1."""
    pairs = pairing.partners(first, other)
    wrong = [
        (first_file, file) for first_file, file in zip(first, other, strict=True) if pairs.get(first_file, file) != file
    ]
    if wrong and not pairing.shift_problem(first, other, pairs):
        raise InputError(
            f"{wrong[0][0]} and {wrong[0][1]} would be one frame: remove the files whose number is not in all folders"
        )
