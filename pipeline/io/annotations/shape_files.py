"""Reads the outlines of objects, and draws them with pycocotools.

COCO    a JSON file for many frames, with polygons in pixels or run-length encoded masks
YOLO    a text file for each frame, with a line `CLASS X Y X Y ...` for each object, in fractions of the width and
        height
"""

import json
import warnings
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from typing import Any

import numpy as np
from jaxtyping import Bool
from pycocotools import mask as coco_mask

from pipeline.errors import InputError, as_input_error
from pipeline.io import folders
from pipeline.io.annotations.packed_labels import Labels, ObjectIds
from pipeline.io.palettes import Palette
from pipeline.runtime.text import read_text

TRIANGLE = 6
"""A polygon has at least this many coordinates. Four are a box."""


@dataclass(frozen=True)
class AnnotatedShape:
    category: str | int
    """The name of its class in COCO, the id in YOLO."""
    outline: list[list[float]] | dict[str, Any]
    """As `segmentation` in COCO. Empty if the object has only a box."""
    size: tuple[int, int]
    """The width and height that the coordinates refer to."""
    track: int | None = None


@dataclass(frozen=True)
class Coco:
    categories: dict[int, str]
    shapes: dict[str, list[AnnotatedShape]]
    """By the file name of their image."""


def read_coco(path: Path) -> Coco | None:
    """Reads a COCO file. Returns None for a JSON file of another kind, and for one without any outline."""
    with as_input_error(f"{path}: is not a complete COCO file; export it again"):
        return _read_coco(path.absolute(), folders.file_version(path))


@lru_cache(maxsize=8)
def _read_coco(path: Path, version: tuple[int, int]) -> Coco | None:
    letters = path.read_bytes().replace(b"\0", b"")  # UTF-16 has zero bytes; an unrelated file may have any encoding
    if b'"segmentation"' not in letters or b'"image_id"' not in letters:
        return None
    content = json.loads(read_text(path))
    if not isinstance(content, dict):  # the predictions of a model are a list
        return None
    categories = {category["id"]: str(category["name"]) for category in content["categories"]}
    images = {image["id"]: image for image in content["images"]}
    shapes: dict[str, list[AnnotatedShape]] = {image["file_name"]: [] for image in images.values()}
    for annotation in content["annotations"]:
        image = images[annotation["image_id"]]
        shapes[image["file_name"]].append(_coco_shape(annotation, image, categories))
    has_outline = any(shape.outline for of_image in shapes.values() for shape in of_image)
    return Coco(categories, shapes) if has_outline else None


def _coco_shape(annotation: dict[str, Any], image: dict[str, Any], categories: dict[int, str]) -> AnnotatedShape:
    outline = annotation.get("segmentation") or []
    if isinstance(outline, list):
        outline = [polygon for polygon in outline if len(polygon) >= TRIANGLE]
    attributes = annotation["attributes"] if isinstance(annotation.get("attributes"), dict) else {}
    track = annotation.get("track_id", attributes.get("track_id"))
    size = int(image["width"]), int(image["height"])
    return AnnotatedShape(categories[annotation["category_id"]], outline, size, None if track is None else int(track))


def have_confidence_and_track(files: Iterable[Path]) -> bool:
    """Returns whether the lines of these YOLO files end with both, as Ultralytics saves tracked objects.

    A single line cannot tell: `0.91 1` is also a corner at the bottom of the frame.
    """
    is_likely = False
    for words in (line.split() for file in files for line in read_text(file).splitlines()):
        if len(words) % 2:  # the class, and pairs of numbers
            if not words[-1].isdecimal() or len(words) <= TRIANGLE:
                return False
            could_be_corner = words[-1] in words[2:-2:2] or words[-2].isdecimal()  # an outline along the border
            is_likely |= int(words[-1]) > 1 or not could_be_corner
    return is_likely


def read_yolo(path: Path, *, confidence_and_track: bool = False) -> list[AnnotatedShape]:
    """Reads the shapes of one frame.

    A line may end with one more number: a track id if it is an integer, and otherwise a confidence. With
    `confidence_and_track`, it ends with both, or only the confidence if the object has no track.
    """
    shapes = []
    for number, line in enumerate(read_text(path).splitlines(), start=1):
        if not line.strip():
            continue
        with as_input_error(f"{path}: line {number} is not CLASS X Y X Y ..., with fractions of the width and height"):
            words = line.split()
            class_id, *points = map(float, words)
            has_odd_count = len(points) % 2 == 1  # coordinates come in pairs
            track = int(words[-1]) if has_odd_count and words[-1].isdecimal() else None
            if confidence_and_track:
                track = None if has_odd_count else int(words[-1])
                points = points[:-1]
            points = points[: len(points) // 2 * 2]
            if not class_id.is_integer() or not all(-1 <= value <= 2 for value in points):
                raise ValueError("a value is out of range")
        shapes.append(AnnotatedShape(int(class_id), [points] if len(points) >= TRIANGLE else [], (1, 1), track))
    return shapes


def draw_shapes(
    shapes: Sequence[AnnotatedShape],
    size: tuple[int, int],
    *,
    palette: Palette,
    background: int,
    ids: ObjectIds | None,
    where: Path,
) -> Labels:
    """Returns the class and the object at each pixel. Where shapes overlap, the smaller one is in front.

    `size`: width and height. Without `ids`, the objects count from 1.
    """
    id_of: dict[str | int, int] = {category: c.id for c in palette.classes for category in (c.id, c.name)}
    label = np.full(size[::-1], background, np.uint8)
    instance = np.zeros(size[::-1], np.uint16)
    with as_input_error(
        f"{where}: a shape does not fit its frame of {size[0]}x{size[1]} pixels; export the labels with their frames"
    ):
        encoded = [(_encode_runs(shape, *size), shape) for shape in shapes if shape.outline]
        encoded.sort(key=lambda pair: -int(coco_mask.area(pair[0])))
        for number, (runs, shape) in enumerate(encoded, start=1):
            if shape.category not in id_of:
                raise InputError(f"{where}: the class {shape.category} is not in source.palette: add it there")
            pixels = _decode_runs(runs)
            class_id = id_of[shape.category]
            id_ = ids.id_for(class_id, shape.track) if ids and shape.track is not None else number
            label[pixels] = class_id
            instance[pixels] = id_ if class_id in palette.things else 0
    return label, instance


def _encode_runs(shape: AnnotatedShape, width: int, height: int) -> Any:
    if isinstance(shape.outline, dict):
        is_compressed = isinstance(shape.outline["counts"], str)
        return shape.outline if is_compressed else coco_mask.frPyObjects(shape.outline, *shape.outline["size"])
    scale = np.divide((width, height), shape.size)
    if shape.size != (1, 1) and not np.isclose(scale[0], scale[1], rtol=0.02):
        raise ValueError(f"it is for {shape.size[0]}x{shape.size[1]}")
    polygons = [(np.reshape(polygon, (-1, 2)) * scale).ravel().tolist() for polygon in shape.outline]
    return coco_mask.merge(coco_mask.frPyObjects(polygons, height, width))


def _decode_runs(runs: Any) -> Bool[np.ndarray, "h w"]:
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # about its own use of NumPy
        return coco_mask.decode(runs).astype(bool)
