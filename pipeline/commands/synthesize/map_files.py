"""Converts the files of `synthesize --maps` to the format of the stages."""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from itertools import islice
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params
from pipeline.commands.synthesize import extra_map_files
from pipeline.commands.synthesize.label_conversion import choose_palette
from pipeline.commands.synthesize.map_listing import IMAGE_FOLDERS, Files, list_files, unpack_saved
from pipeline.commands.synthesize.request import ADD_STILLS
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.inference.given_maps import LabelConverter, RegionTracker
from pipeline.io import arrays
from pipeline.io.annotations.instance_files import NO_OBJECT, InstanceImages, find_background_id
from pipeline.io.annotations.label_files import MODES, MOST_OBJECTS, LabelImages
from pipeline.io.images import read_exact, read_layer, read_size
from pipeline.io.video import Video
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.maps import MapKind, Maps
from pipeline.preprocessing import edges, extra_maps
from pipeline.preprocessing.clips import clip_files
from pipeline.preprocessing.clips.fit import fit
from pipeline.preprocessing.clips.given_maps.reading import MapFiles
from pipeline.preprocessing.clips.sources import Footage, SourceFrame, SourceSequence, image_files
from pipeline.preprocessing.clips.sources.sequence_parameters import SequenceParameters
from pipeline.runtime.progress import notice, track
from pipeline.training.augmentation import borders
from pipeline.vision.boxes import Box
from pipeline.vision.fitting import SAME_ASPECT, cropped_share, fit_picture, notice_crop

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

FAR_SIZE = 1.5
"""Maps that are this many times as large or as small as those of the training give worse frames."""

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
        trained_side: int | None = None,
        palette: str = "",
        full_size: tuple[int, int] | None = None,
        options: dict[str, dict[str, Any]] | None = None,
        stills: bool = False,
        tracks: bool = True,
    ) -> None:
        """Finds the files of each conditioning map in `folder`.

        `scratch`: a folder for temporary files. `trained_on`: the maps that the generator needs.
        Without instance files, each connected region of at least `min_pixels` in a countable class becomes an instance.
        `size`: width and height to scale the maps to; None = their own size, unless their shorter side is far from
        `trained_side`.
        `palette`: that of the label images; by default the model's, unless they only look like a street in another.
        `full_size`: see `clips.full_size`. `options`: those of the backend of each extra map.
        `stills`: whether the maps are read with `store_still`. `tracks`: see RegionTracker.
        """
        extra = [condition for condition in trained_on if isinstance(condition, ExtraMapCondition)]
        if extra and folder.is_file() and not trained_on.only:
            raise InputError(f"{folder}: the model needs {' and '.join(trained_on.names())}: give a folder with all")
        self._kind = MapKind(*(condition for condition in trained_on if condition not in extra))
        self._folder, self._min_pixels, self._tracks = folder, min_pixels, tracks
        self._wanted_size, self._trained_side, self._full_size = size, trained_side, full_size
        self._reported_crops: set[bool] = set()
        self._options = {kind: (options or {}).get(kind.name, {}) for kind in extra}
        self._edge_video = Video(folder) if extra_map_files.is_edge_video(folder, trained_on) else None
        self._listed = list_files(folder, self._kind) if self._kind.conditions and self._edge_video is None else {}
        self._files = unpack_saved(self._listed, self._kind, scratch)
        self._prepare_readers(palette, stills=stills)
        if folder.is_file() and not stills:
            self._files = {kind: paths * STILL_FRAMES for kind, paths in self._files.items()}
        self.num_frames = max(map(len, self._files.values()), default=len(self._edge_video or ()))
        self._extra_files = {
            kind: extra_map_files.open_maps(kind, folder, is_alone=bool(trained_on.only), options=own)
            for kind, own in self._options.items()
        }
        for kind, files in self._extra_files.items():
            if self.num_frames not in (0, len(files)):
                raise InputError(f"{folder}: has {len(files)} {kind.title}, but {self.num_frames} of the other maps")
            self.num_frames = len(files)
        if not stills:
            self._open(self._files, self._extra_files)

    def files_of_each_map(self) -> list[list[Path]]:
        if self._edge_video:
            return [[self._folder]]
        lists = [[*map(Path, paths)] for name, paths in self._listed.items() if name != "images"]
        return lists + [[*maps.files] for maps in self._extra_files.values()]

    def still_files(self) -> list[Path]:
        """Returns the file that each still is named after."""
        lists = self.files_of_each_map()
        if stacks := [files[0] for files in lists if len(files) != self.num_frames]:
            raise InputError(f"--stills: {stacks[0]} has several maps: save each in its own file")
        return lists[0]

    def store_still(self, out: Path, number: int) -> Maps:
        """Writes one map, independently of the others, below the empty folder `out`."""
        extra = {
            kind: extra_map_files.open_maps(kind, maps.files[number], is_alone=True, options=self._options[kind])
            for kind, maps in self._extra_files.items()
        }
        self._open({name: [paths[number]] for name, paths in self._files.items()}, extra)
        return self.store_next(out)

    def store_next(self, out: Path, num_frames: int | None = None) -> Maps:
        """Writes the next frames, by default all, below the empty folder `out`."""
        clip = out / "clip"
        if self._files:
            frames = islice(self._footage.frames, num_frames)
            try:
                clip_files.write(frames, clip, self._footage, made_by={"width": self._size[0], "height": self._size[1]})
            except image_files.MixedSizes as error:
                raise image_files.MixedSizes(f"{error}: {ADD_STILLS}") from None
            self._write_instances(clip)
            self._write_edges(clip, out, num_frames)
        clip.mkdir(exist_ok=True)
        if self._edge_video:
            arrays.write(clip / "edges.zip", {}, edge=islice(self._drawings, num_frames))
        for name, maps in self._extra.items():
            extra_maps.write(clip, name, islice(maps, num_frames), {})
        return Maps.in_folder(clip, self._extra)

    def _prepare_readers(self, palette: str, *, stills: bool) -> None:
        """Decides once for all files how they store classes and instances."""
        labels, instances = ([*map(Path, self._files.get(name, []))] for name in ("labels", "instances"))
        self._zero_is_object = find_background_id(instances, 0) == NO_OBJECT
        if labels and (own := self._kind.palette):
            are_unpacked = self._files["labels"] != self._listed["labels"]
            if stills:  # a bad file must not hide the palette of the others
                labels = [*filter(_is_exact_image, track(labels, "checking the maps", len(labels)))] or labels
            given = own if are_unpacked else choose_palette(labels, own, palette)
            self._labels, self._converter = LabelImages(labels, given), LabelConverter(given, own)
        if labels and self._kind.has(EdgeCondition) and self._files.keys().isdisjoint({"edges", "landmarks"}):
            notice(
                f"{self._folder} has no edges, so the borders of the classes are used: the video will have less detail"
            )

    def _open(self, files: Files, extra: dict[ExtraMapCondition, MapFiles]) -> None:
        """Starts a video of these files."""
        palette = self._kind.palette
        self._regions = RegionTracker(palette, self._min_pixels, tracks=self._tracks) if palette else None
        size = self._open_images(files) if files else None
        if video := self._edge_video:
            size = size or self._size_for(*video.size)
            notice_crop("the maps", video.size, size)
            self._drawings: Iterator[np.ndarray] = (_lines(rgb, size or video.size) for rgb in video)
        self._extra: dict[str, Iterator[np.ndarray]] = {}
        for kind, maps in extra.items():
            size = size or self._size_for(*next(maps.read([0], grey=False, name=kind.name)).shape[1::-1])
            self._extra[kind.name] = extra_map_files.read(
                maps, kind, size=size, full_size=self._full_size, options=self._options[kind]
            )

    def _size_for(self, width: int, height: int) -> tuple[int, int]:
        scale = self._trained_side / min(width, height) if self._trained_side else 1
        if self._wanted_size or 1 / FAR_SIZE < scale < FAR_SIZE:
            return self._wanted_size or (width, height)
        notice(f"The maps are scaled to a shorter side of {self._trained_side} pixels, as in the training")
        return round(width * scale), round(height * scale)

    def _open_images(self, files: Files) -> tuple[int, int]:
        """Opens all but the extra maps. Returns their size after scaling."""
        images = next(files[name] for name in IMAGE_FOLDERS if name in files)  # without images/, maps stand in
        own = read_size(Path(images[0]))
        self._size = width, height = self._size_for(*own)
        shown_as = self._full_size if self._size != own else None  # maps of the size of the clips are squeezed already
        is_cropped = cropped_share(own, shown_as or self._size) > SAME_ASPECT
        if self._wanted_size not in (None, own) and is_cropped not in self._reported_crops:  # stills have many sizes
            notice(
                f"{self._folder}: the maps are scaled from {own[0]}x{own[1]} to {width}x{height}, as in the training"
            )
            notice_crop("the maps", own, shown_as or self._size)
            self._reported_crops.add(is_cropped)
        footage = self._open_as_footage(images, files)
        frames = (fit(frame, Box(0, 0, *frame.rgb.shape[1::-1]), width, height, shown_as) for frame in footage.frames)
        converted = map(self._convert_labels, frames, files["labels"]) if "labels" in files else frames
        self._footage = replace(footage, frames=converted, palette=self._kind.palette)
        self._drawings = _read_drawings(files.get("edges", []), self._size, shown_as)
        return self._size

    def _convert_labels(self, frame: SourceFrame, file: str) -> SourceFrame:
        assert frame.label is not None
        label, instance = self._converter.convert(frame.label, frame.instance, file)
        return replace(frame, label=label, instance=instance)

    def _open_as_footage(self, images: list[str], files: Files) -> Footage:
        """Reads the files as if they were raw data."""
        truth = {field: dict(enumerate(files[name])) for name, field in FIELDS.items() if name in files}
        parameters: SequenceParameters = {"palette": None, "frames_per_second": "1/1"}
        instances = InstanceImages([*map(Path, files.get("instances", []))], zero_is_object=self._zero_is_object)
        readers = {"instance": instances.read} | ({"label": self._labels.read} if "labels" in files else {})
        return image_files.open_images(
            SourceSequence("maps", "maps", tuple(images), parameters, truth), Path(), readers
        )

    def _write_instances(self, clip: Path) -> None:
        files = self._files
        if self._regions and self._kind.has(InstanceCondition) and "labels" in files and "instances" not in files:
            labels = arrays.reading(clip / "segmentation.zip")["label"]
            arrays.write(clip / "instances.zip", {}, instance=map(self._regions.instances, labels))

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


def _is_exact_image(file: Path) -> bool:
    with suppress(InputError):
        return read_exact(file, (*MODES, "RGBA"), "").convert("RGB").getcolors(MOST_OBJECTS) is not None
    return False


def _read_drawings(files: list[str], size: tuple[int, int], shown_as: tuple[int, int] | None) -> Iterator[np.ndarray]:
    """Yields the lines of each drawing, scaled to `size`."""
    for file, rgb in zip(files, image_files.read_images(Path(), files), strict=True):
        yield _lines(rgb, size, shown_as, alpha=read_layer(Path(file))[1])


def _lines(
    rgb: np.ndarray, size: tuple[int, int], shown_as: tuple[int, int] | None = None, *, alpha: np.ndarray | None = None
) -> np.ndarray:
    is_line = fit_picture(_light_on_black(rgb, alpha), *size, shown_as)[..., :1] > LEAST_EDGE
    return np.where(is_line, 255, 0).astype(np.uint8)


def _light_on_black(rgb: np.ndarray, alpha: np.ndarray | None) -> np.ndarray:
    """Turns a drawing with dark lines, on white or on nothing, into one with light lines on black.

    `rgb` is the drawing as a frame, in which transparent pixels are black.
    """
    if alpha is not None and np.median(alpha) == 0:
        return np.repeat(alpha[..., None], 3, axis=-1)
    paper = int(np.median(rgb.min(axis=-1)))
    return np.repeat(paper - rgb.min(axis=-1, keepdims=True).clip(0, paper), 3, axis=-1) if paper > 127 else rgb
