"""Read the maps of one video from plain files, in a folder for each kind:

labels/      ids or colours of the palette
instances/   instance ids (8 or 16 bits). Background is 0; with 8 bits also 255, or only 255 if that is more frequent.
edges/       light lines on black, or dark lines on white or on nothing
landmarks/   68 lines `x,y` of a face (.txt); also needs images/
irises/      2 lines `x,y` with the centres of its irises (.txt); optional
densepose/   DensePose's IUV images
openpose/    OpenPose's .json files; also needs images/ or densepose/
images/      the frames of the video
NAME/        an extra map, such as depth: see extra_map_files.py

The n-th file of each folder belongs to the n-th frame. Maps that `vid2vid play` has saved need no folder of their own.
"""

from collections.abc import Iterator
from dataclasses import replace
from itertools import islice, pairwise
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params
from pipeline.commands.synthesize import extra_map_files, saved_maps
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.io import arrays, palettes
from pipeline.io.annotations.instance_files import NO_OBJECT, InstanceImages, find_background_id
from pipeline.io.annotations.street_palettes import better_palette
from pipeline.io.file_order import sort_by_number
from pipeline.io.folders import is_hidden
from pipeline.io.images import read_layer, read_size
from pipeline.io.images.files import IMAGES
from pipeline.io.palettes import VOID, Palette
from pipeline.preprocessing import edges, extra_maps, instance_masks
from pipeline.preprocessing.clips import clip_files
from pipeline.preprocessing.clips.fit import fit, fit_picture, notice_crop
from pipeline.preprocessing.clips.sources import Footage, SourceSequence, image_files, pairing
from pipeline.preprocessing.clips.sources.sequence_parameters import SequenceParameters
from pipeline.preprocessing.conditions.edges import EdgeCondition
from pipeline.preprocessing.conditions.extra import ExtraMapCondition
from pipeline.preprocessing.conditions.face import FaceCondition
from pipeline.preprocessing.conditions.instances import InstanceCondition
from pipeline.preprocessing.conditions.maps import MapKind, Maps
from pipeline.preprocessing.instance_tracking import InstanceTracker
from pipeline.runtime.progress import notice
from pipeline.training.augmentation import borders
from pipeline.vision.boxes import Box

IMAGE_FOLDERS = ("images", "labels", "instances", "edges", "densepose")
ENDINGS = {**dict.fromkeys(IMAGE_FOLDERS, IMAGES), "landmarks": (".txt",), "irises": (".txt",), "openpose": (".json",)}
"""The file name extensions that belong in each folder."""

FIELDS = {
    "labels": "label",
    "instances": "instance",
    "landmarks": "landmarks",
    "irises": "irises",
    "densepose": "iuv",
    "openpose": "keypoints",
}
"""Folder -> field of SourceFrame."""

STILL_FRAMES = 50
"""The video of a single map has this many frames."""
STILL_RATE = 25.0
"""In frames per second: the rate of that video, unless another is given."""

LEAST_EDGE = 32
"""Thin lines become grey when they are scaled down. Brighter pixels than this are a line."""


class MapFolder:
    """Converts the files of a folder to the format of the stages, some frames at a time."""

    def __init__(
        self,
        folder: Path,
        scratch: Path,
        trained_on: MapKind,
        *,
        size: tuple[int, int] | None,
        min_pixels: int,
        palette: str = "",
        full_size: tuple[int, int] | None = None,
        options: dict[str, dict[str, Any]] | None = None,
    ) -> None:
        """`scratch`: a folder for temporary files. `trained_on`: the maps that the generator needs.

        Without instance files, each connected region of at least `min_pixels` in a countable class becomes an instance.
        `size`: width and height to scale the maps to; None = their own size.
        `palette`: that of the label images; by default the model's, unless they only look like a street in another.
        `full_size`: see `clips.full_size`. `options`: those of the backend of each extra map.
        """
        extra = [condition for condition in trained_on if isinstance(condition, ExtraMapCondition)]
        if extra and folder.is_file() and not trained_on.only:
            raise InputError(f"{folder}: the model needs {' and '.join(trained_on.names())}: give a folder with all")
        self._kind = MapKind(*(condition for condition in trained_on if condition not in extra))
        self._min_pixels = min_pixels
        self._tracker = InstanceTracker()
        self._files = _files(folder, self._kind, scratch) if self._kind.conditions else {}
        self.num_frames = max(map(len, self._files.values()), default=0)
        if self._files:
            size = self._open_images(folder, size, full_size, palette)
        self._extra: dict[str, Iterator[np.ndarray]] = {}
        for kind in extra:
            own = (options or {}).get(kind.name, {})
            files = extra_map_files.open_maps(kind, folder, is_alone=bool(trained_on.only), options=own)
            if self.num_frames not in (0, len(files)):
                raise InputError(f"{folder}: has {len(files)} {kind.title}, but {self.num_frames} of the other maps")
            self.num_frames = len(files)
            size = size or next(files.read([0], grey=False, name=kind.name)).shape[1::-1]
            self._extra[kind.name] = extra_map_files.read(files, kind, size=size, full_size=full_size, options=own)

    def store_next(self, out: Path, num_frames: int | None = None) -> Maps:
        """Writes the next frames, by default all, below the empty folder `out`."""
        clip = out / "clip"
        if self._files:
            frames = islice(self._footage.frames, num_frames)
            clip_files.write(frames, clip, self._footage, made_by={"width": self._size[0], "height": self._size[1]})
            self._write_instances(clip)
            self._write_edges(clip, out, num_frames)
        clip.mkdir(exist_ok=True)
        for name, maps in self._extra.items():
            extra_maps.write(clip, name, islice(maps, num_frames), {})
        return Maps.in_folder(clip, self._extra)

    def _open_images(
        self, folder: Path, size: tuple[int, int] | None, full_size: tuple[int, int] | None, palette: str
    ) -> tuple[int, int]:
        """Opens all but the extra maps. Returns their size after scaling."""
        files, wanted = self._files, self._kind.palette
        images = next(files[name] for name in IMAGE_FOLDERS if name in files)  # without images/, maps stand in
        own = read_size(Path(images[0]))
        self._size = width, height = size or own
        shown_as = full_size if self._size != own else None  # maps of the size of the clips are squeezed already
        if self._size != own:
            notice(f"{folder}: the maps are scaled from {own[0]}x{own[1]} to {width}x{height}, as in the training")
            notice_crop("the maps", own, shown_as or self._size)
        if "labels" in files and self._kind.has(EdgeCondition) and files.keys().isdisjoint({"edges", "landmarks"}):
            notice(f"{folder} has no edges, so the borders of the classes are used: the video will have less detail")
        footage = _open_as_footage(images, files, _choose_palette(files.get("labels", []), wanted, palette))
        if footage.palette and wanted and footage.palette != wanted:
            footage = _convert_labels(footage, footage.palette, wanted)
        frames = (fit(frame, Box(0, 0, *frame.rgb.shape[1::-1]), width, height, shown_as) for frame in footage.frames)
        self._footage = replace(footage, frames=frames)
        self._drawings = _read_drawings(files.get("edges", []), self._size, shown_as)
        return self._size

    def _write_instances(self, clip: Path) -> None:
        """Makes missing instances of the labels' regions. They are tracked, so that each keeps its appearance."""
        palette, files = self._kind.palette, self._files
        if not (palette and self._kind.has(InstanceCondition) and "labels" in files) or "instances" in files:
            return
        no_motion = np.zeros((*self._size[::-1], 2), np.float32)
        self._tracker.start_segment()
        with arrays.writing(clip / "instances.zip", {}) as writer:
            for label in arrays.reading(clip / "segmentation.zip")["label"]:
                objects = instance_masks.components(label, palette.things, self._min_pixels)
                writer.append("instance", self._tracker.update(objects, no_motion))

    def _write_edges(self, clip: Path, scratch: Path, num_frames: int | None) -> None:
        if "landmarks" in self._files:
            options = {"irises": FaceCondition(irises=True) in self._kind}
            p = params.Edges(backend="face_sketch_given", options=options, carry=0, missing="cut", smooth=0.0)
            edges.run_clip(clip, p, StageContext(scratch))
            (scratch / "edges.zip").replace(clip / "edges.zip")
        elif "edges" in self._files:
            arrays.write(clip / "edges.zip", {}, edge=islice(self._drawings, num_frames))
        elif "labels" in self._files and self._kind.has(EdgeCondition):
            labels = arrays.reading(clip / "segmentation.zip")["label"]
            arrays.write(clip / "edges.zip", {}, edge=(borders(label)[..., None] * np.uint8(255) for label in labels))


def _read_drawings(files: list[str], size: tuple[int, int], shown_as: tuple[int, int] | None) -> Iterator[np.ndarray]:
    """Yields the lines of each drawing, scaled to `size`."""
    for file, rgb in zip(files, image_files.read_images(Path(), files), strict=True):
        lines = fit_picture(_light_on_black(Path(file), rgb), *size, shown_as)[..., :1] > LEAST_EDGE
        yield np.where(lines, 255, 0).astype(np.uint8)


def _files(given: Path, trained_on: MapKind, out: Path) -> dict[str, list[str]]:
    """Returns the files of each kind of map. `given` is a folder, or one image, which is repeated."""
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
        files = {drawn: [str(given)]}
    elif (
        drawn
        and not any((given / name).is_dir() for name in ENDINGS)
        and any(map(saved_maps.is_saved, given.glob("*.png")))
    ):
        files = {drawn: [str(path) for path in sorted_files(given, IMAGES)]}
    else:
        files = _list_subfolders(given, [name for name in ENDINGS if not unused.get(name)])
    if trained_on.palette and "labels" in files:
        saved = saved_maps.unpack(files["labels"], trained_on.palette, out)
        needed = {
            "labels": True,
            "instances": trained_on.has(InstanceCondition),
            "edges": trained_on.has(EdgeCondition),
        }
        files |= {
            kind: paths for kind, paths in saved.items() if needed[kind] and (kind == "labels" or kind not in files)
        }
    repeats = STILL_FRAMES if given.is_file() else 1
    return {kind: paths * repeats for kind, paths in files.items()}


def _light_on_black(file: Path, rgb: np.ndarray) -> np.ndarray:
    """Turns a drawing with dark lines, on white or on nothing, into one with light lines on black.

    `rgb` is the drawing as a frame, in which transparent pixels are black.
    """
    alpha = read_layer(file)[1]
    if alpha is not None and np.median(alpha) == 0:
        return np.repeat(alpha[..., None], 3, axis=-1)
    paper = int(np.median(rgb.min(axis=-1)))
    return np.repeat(paper - rgb.min(axis=-1, keepdims=True).clip(0, paper), 3, axis=-1) if paper > 127 else rgb


def sorted_files(folder: Path, endings: tuple[str, ...]) -> list[Path]:
    """Returns the files with these endings, sorted by the numbers in their names."""
    files = [path.name for path in folder.glob("*") if path.suffix.lower() in endings and not is_hidden(path.name)]
    if not files:
        raise InputError(f"{folder}: found no files that end in {', '.join(endings)}")
    return [folder / name for name in sort_by_number(files)]


def _list_subfolders(folder: Path, names: list[str]) -> dict[str, list[str]]:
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


def _choose_palette(labels: list[str], model_palette: Palette | None, chosen: str) -> Palette | None:
    """Returns the palette of the label images: the `chosen` one, one that fits better, or the model's."""
    if not model_palette or not labels or chosen == model_palette.name:
        return model_palette
    if not chosen and (better := better_palette([*map(Path, labels)], model_palette.name)):
        notice(
            f"The labels have the ids of {better}, and are converted to those of the model; "
            f"--palette {model_palette.name} keeps them"
        )
        return palettes.load(better)
    return palettes.load(chosen) if chosen else model_palette


def _convert_labels(footage: Footage, old: Palette, new: Palette) -> Footage:
    """Gives each class the id that its name has in the new palette. Pixels of other classes lose their label."""
    id_of = {class_.name: class_.id for class_ in new.classes}
    table = np.full(VOID + 1, VOID, np.uint8)
    table[[*old.names()]] = [id_of.get(name, VOID) for name in old.names().values()]
    if missing := [name for name in old.names().values() if name not in id_of]:
        notice(
            f"The model does not know these classes of {old.name}, so their pixels have no label: {', '.join(missing)}"
        )
    frames = (frame if frame.label is None else replace(frame, label=table[frame.label]) for frame in footage.frames)
    return replace(footage, frames=frames, palette=new)


def _open_as_footage(frames: list[str], files: dict[str, list[str]], palette: Palette | None) -> Footage:
    """Reads the files as if they were raw data."""
    truth = {field: dict(enumerate(files[name])) for name, field in FIELDS.items() if name in files}
    parameters: SequenceParameters = {
        "palette": palette.as_attributes() if palette else None,
        "frames_per_second": "1/1",
    }
    instance_files = [Path(file) for file in files.get("instances", [])]
    instances = InstanceImages(instance_files, zero_is_object=find_background_id(instance_files, 0) == NO_OBJECT)
    return image_files.open_images(
        SourceSequence("maps", "maps", tuple(frames), parameters, truth), Path(), {"instance": instances.read}
    )
