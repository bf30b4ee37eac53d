"""Decodes the files of `synthesize --maps`, and passes them to the converter."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from copy import copy
from itertools import islice, repeat
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params
from pipeline.commands.synthesize import extra_map_files
from pipeline.commands.synthesize.map_listing import IMAGE_FOLDERS, list_files, unpack_saved
from pipeline.commands.synthesize.request import ADD_STILLS
from pipeline.context import StageContext
from pipeline.errors import InputError, MixedSizes
from pipeline.inference.generate import FrameMaps
from pipeline.inference.segments import InferenceState, WorkFolder
from pipeline.io import arrays
from pipeline.io.annotations.instance_files import NO_OBJECT, InstanceImages, find_background_id
from pipeline.io.annotations.label_files import MODES, MOST_OBJECTS, LabelImages
from pipeline.io.images import read_exact, read_layer, read_size
from pipeline.io.video import Video
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.conditions.maps import MapKind, Maps
from pipeline.maps.conditions.pose import PoseCondition
from pipeline.maps.converter import LEAST_EDGE, MapConverter, Size, near_side
from pipeline.maps.labels import GivenPalette
from pipeline.maps.palette_choice import LabelSample, choose_palette
from pipeline.preprocessing import edges, extra_maps
from pipeline.preprocessing.clips import clip_files
from pipeline.preprocessing.clips.fit import fit
from pipeline.preprocessing.clips.sources import SourceSequence, image_files
from pipeline.preprocessing.clips.sources.sequence_parameters import SequenceParameters
from pipeline.runtime.prefetch import map_in_threads
from pipeline.runtime.progress import notice, track
from pipeline.training.augmentation import borders
from pipeline.vision.boxes import Box
from pipeline.vision.fitting import SAME_ASPECT, cropped_share, notice_crop

FOLDERS: dict[type, tuple[str, ...]] = {
    LabelCondition: ("labels",),
    EdgeCondition: ("edges", "labels"),
    FaceCondition: ("landmarks",),
    PoseCondition: ("openpose", "densepose"),
}
"""Each kind of map needs one of these folders."""
KEYPOINT_FIELDS = {"landmarks": "landmarks", "irises": "irises", "densepose": "iuv", "openpose": "keypoints"}
"""Folder -> field of SourceFrame."""
KEYPOINT_FRAMES = 16
"""The maps of this many frames are drawn from their keypoints at once."""
DECODERS = 4
"""Threads. A PNG file of 2048x1024 takes longer to decode than a GPU takes to generate its frame."""

STILL_FRAMES = 50
"""The video of a single map has this many frames."""
STILL_RATE = 25.0
"""In frames per second: the rate of that video, unless another is given."""


class MapFolder:
    def __init__(
        self,
        folder: Path,
        scratch: Path,
        trained_on: MapKind,
        new_converter: Callable[..., MapConverter],
        *,
        size: Size | None = None,
        trained_side: int | None = None,
        palette: str = "",
        full_size: Size | None = None,
        options: dict[str, dict[str, Any]] | None = None,
        stills: bool = False,
    ) -> None:
        """Finds the files of each conditioning map in `folder`.

        `scratch`: a folder for temporary files. `trained_on`: the maps that the generator needs.
        `new_converter` is `Model.map_converter`.
        `size`: width and height to scale the maps to; None = their own size, unless their shorter side is far from
        `trained_side`.
        `palette`: that of the label images; by default the model's, unless they only look like a street in another.
        `full_size`: see `clips.full_size`. `options`: those of the backend of each extra map.
        `stills`: whether the maps are read with `store_still`.
        """
        extra = [condition for condition in trained_on if isinstance(condition, ExtraMapCondition)]
        if extra and folder.is_file() and not trained_on.only:
            raise InputError(f"{folder}: the model needs {' and '.join(trained_on.names())}: give a folder with all")
        built_in = MapKind(*(condition for condition in trained_on if condition not in extra))
        self._folder, self._kind, self._new_converter = folder, trained_on, new_converter
        self._wanted_size, self._trained_side, self._full_size = size, trained_side, full_size
        self._reported_crops: set[bool] = set()
        self._options = {kind: (options or {}).get(kind.name, {}) for kind in extra}
        self._edge_video = Video(folder) if extra_map_files.is_edge_video(folder, trained_on) else None
        self._listed = list_files(folder, built_in) if built_in.conditions and self._edge_video is None else {}
        self._files = unpack_saved(self._listed, built_in, scratch)
        self._prepare_decoders(palette, stills=stills)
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
        still = copy(self)
        still._files, still.num_frames = {name: [paths[number]] for name, paths in self._files.items()}, 1
        still._extra_files = {
            kind: extra_map_files.open_maps(kind, maps.files[number], is_alone=True, options=self._options[kind])
            for kind, maps in self._extra_files.items()
        }
        return still.store(out)

    def store(self, out: Path) -> Maps:
        """Writes all frames below the empty folder `out`, in the format of the stages."""
        if self._kind.shows_person:
            self._keypoint_writer()(out, self.num_frames)
        (clip := out / "clip").mkdir(exist_ok=True)
        for one in (one for one in self._kind if not one.shows_person):
            frames = (maps[one.name] for maps in self._converted())
            if isinstance(one, ExtraMapCondition):
                extra_maps.write(clip, one.name, frames, {})
            else:
                arrays.write(clip / f"{one.stage}.zip", one.description(), **{one.name: frames})
        return Maps.in_folder(clip, (kind.name for kind in self._extra_files))

    def read(self, work: WorkFolder) -> Iterator[FrameMaps]:
        """Yields the maps of each frame."""
        drawn = self._drawn_keypoints(work) if self._kind.shows_person else repeat({})
        for maps, keypoints in zip(self._converted(), drawn, strict=False):
            yield {one.name: (maps | keypoints)[one.name] for one in self._kind}

    def _prepare_decoders(self, palette: str, *, stills: bool) -> None:
        """Decides once for all files how they store classes and instances."""
        for one in self._kind:
            if (folders := FOLDERS.get(type(one))) and not self._edge_video and self._files.keys().isdisjoint(folders):
                raise InputError(f"{self._folder}: the model needs {one.title}: put them into {folders[0]}/")
        labels, instances = ([*map(Path, self._files.get(name, []))] for name in ("labels", "instances"))
        zero_is_object = find_background_id(instances, 0) == NO_OBJECT
        self._decoders: dict[str, Callable[[Path], np.ndarray]] = {
            "instance": InstanceImages(instances, zero_is_object).decode,
            "edge": _read_drawing,
        }
        self._palette: GivenPalette = ""
        if labels and (own := self._kind.palette):
            are_unpacked = self._files["labels"] != self._listed["labels"]
            if stills:  # a bad file must not hide the palette of the others
                labels = [*filter(_is_exact_image, track(labels, "checking the maps", len(labels)))] or labels
            self._palette = own if are_unpacked else choose_palette(LabelSample.of_files(labels), own, palette)
            self._decoders["label"] = LabelImages(labels, self._palette).decode
        self._lacks_edges = bool(labels) and self._kind.has(EdgeCondition) and "edges" not in self._files
        if self._lacks_edges:
            notice(
                f"{self._folder} has no edges, so the borders of the classes are used: the video will have less detail"
            )

    def _converted(self) -> Iterator[FrameMaps]:
        """Yields the maps of each frame, except for those that are drawn from keypoints."""
        given = [one for one in self._kind if not (one.shows_person or (self._lacks_edges and one.name == "edge"))]
        if not given:
            yield from repeat({}, self.num_frames)
            return
        names = (one.name for one in given if one.name in self._decoders)
        images = {name: self._files[f"{name}s"] for name in names if f"{name}s" in self._files}
        videos = {
            one.name: extra_map_files.read(maps, one, self._options[one]) for one, maps in self._extra_files.items()
        }
        videos |= {"edge": map(_lines, self._edge_video)} if self._edge_video else {}

        def decode(t: int) -> FrameMaps:
            return {name: self._decoders[name](Path(files[t])) for name, files in images.items()}

        first = self.files_of_each_map()[0]
        convert = self._new_converter(self._palette, self._size_for, kind=MapKind(*given), full_size=self._full_size)
        for t, decoded in enumerate(map_in_threads(decode, range(self.num_frames), DECODERS)):
            decoded |= {name: next(frames) for name, frames in videos.items()}
            source = next(iter(images.values()))[t] if images else f"frame {t} of {first[0]}"
            with _advising_stills():
                maps = convert(decoded, source)
            yield maps | {"edge": borders(maps["label"])[..., None] * np.uint8(255)} if self._lacks_edges else maps

    def _size_for(self, width: int, height: int) -> Size:
        if "images" in self._files:  # all maps get the size of the frames
            width, height = read_size(Path(self._files["images"][0]))
        if not self._wanted_size:
            return near_side(width, height, self._trained_side) if self._trained_side else (width, height)
        own, size = (width, height), self._wanted_size
        is_cropped = cropped_share(own, self._full_size or size) > SAME_ASPECT
        if size != own and is_cropped not in self._reported_crops:  # stills have many sizes
            scaling = f"from {width}x{height} to {size[0]}x{size[1]}"
            notice(f"{self._folder}: the maps are scaled {scaling}, as in the training")
            notice_crop("the maps", own, self._full_size or size)
            self._reported_crops.add(is_cropped)
        return size

    def _drawn_keypoints(self, work: WorkFolder) -> Iterator[FrameMaps]:
        write, state = self._keypoint_writer(), InferenceState(0)
        for start in range(0, self.num_frames, KEYPOINT_FRAMES):
            maps = write(work.empty_folder("keypoints"), KEYPOINT_FRAMES)
            state.report_missing(maps, str(self._folder), start=start, total=self.num_frames)
            yield from maps.read_each_frame(range(len(maps)), state.held)

    def _keypoint_writer(self) -> Callable[[Path, int], Maps]:
        """Returns a function that stores this many further frames below a folder, as if the files were raw data."""
        files = self._files
        images = next(files[name] for name in IMAGE_FOLDERS if name in files)  # without images/, maps stand in
        own = read_size(Path(images[0]))
        width, height = self._size_for(*own)
        shown_as = None if own == (width, height) else self._full_size  # maps of the clips' size are squeezed already
        truth = {field: dict(enumerate(files[name])) for name, field in KEYPOINT_FIELDS.items() if name in files}
        parameters: SequenceParameters = {"palette": None, "frames_per_second": "1/1"}
        footage = image_files.open_images(SourceSequence("maps", "maps", tuple(images), parameters, truth), Path())
        frames = (fit(frame, Box(0, 0, *frame.rgb.shape[1::-1]), width, height, shown_as) for frame in footage.frames)
        options = {"irises": FaceCondition(irises=True) in self._kind}
        sketches = params.Edges(backend="face_sketch_given", options=options, carry=0, missing="cut", smooth=0.0)

        def write(out: Path, num_frames: int) -> Maps:
            with _advising_stills():
                clip_files.write(islice(frames, num_frames), out / "clip", footage, {"width": width, "height": height})
            if "landmarks" in files:
                edges.run_clip(out / "clip", sketches, StageContext(out))
                (out / "edges.zip").replace(out / "clip/edges.zip")
            maps, needed = Maps.in_folder(out / "clip"), MapKind(*(one for one in self._kind if one.shows_person))
            if maps.kind != needed:
                raise InputError(f"{self._folder}: the maps are {maps.kind}, but the generator was trained on {needed}")
            return maps

        return write


@contextmanager
def _advising_stills() -> Iterator[None]:
    try:
        yield
    except MixedSizes as error:
        raise MixedSizes(f"{error}: {ADD_STILLS}") from None


def _is_exact_image(file: Path) -> bool:
    with suppress(InputError):
        return read_exact(file, (*MODES, "RGBA"), "").convert("RGB").getcolors(MOST_OBJECTS) is not None
    return False


def _read_drawing(file: Path) -> np.ndarray:
    return _lines(next(image_files.read_images(Path(), [str(file)])), read_layer(file)[1])


def _lines(rgb: np.ndarray, alpha: np.ndarray | None = None) -> np.ndarray:
    return (_light_on_black(rgb, alpha)[..., 0] > LEAST_EDGE) * np.uint8(255)


def _light_on_black(rgb: np.ndarray, alpha: np.ndarray | None) -> np.ndarray:
    """Turns a drawing with dark lines, on white or on nothing, into one with light lines on black.

    `rgb` is the drawing as a frame, in which transparent pixels are black.
    """
    if alpha is not None and np.median(alpha) == 0:
        return np.repeat(alpha[..., None], 3, axis=-1)
    paper = int(np.median(rgb.min(axis=-1)))
    return np.repeat(paper - rgb.min(axis=-1, keepdims=True).clip(0, paper), 3, axis=-1) if paper > 127 else rgb
