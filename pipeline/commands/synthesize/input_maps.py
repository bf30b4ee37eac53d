"""The maps and first frames that the options of `vid2vid synthesize` name."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from fractions import Fraction
from functools import partial
from itertools import batched, islice
from math import ceil
from pathlib import Path

import numpy as np
from jaxtyping import UInt8

from pipeline import paths
from pipeline.commands.synthesize import extra_map_files, map_files, map_listing
from pipeline.commands.synthesize.request import Request
from pipeline.errors import InputError, format_names
from pipeline.inference import segments, video_maps
from pipeline.inference.first_frames import FirstFrames, SingleFrames, real_frames
from pipeline.inference.folder import find_networks
from pipeline.inference.generate import FrameMaps, with_appearances
from pipeline.inference.generator import TrainedImageGenerator
from pipeline.inference.map_model import MapModel
from pipeline.inference.model import Model
from pipeline.inference.photograph_model import PhotographModel
from pipeline.inference.references import References, by_frame
from pipeline.inference.segments import InferenceState, MapStream, WorkFolder
from pipeline.inference.shot_guide import MappedFrame
from pipeline.io import arrays, folders, manifest
from pipeline.io.annotations.label_files import SAMPLE_SIZE
from pipeline.io.images.files import IMAGES
from pipeline.io.images.pixels import Picture
from pipeline.io.recording import DEFAULT_RATE, Recording, frame_numbers
from pipeline.io.video import Video
from pipeline.io.video.encoding import is_own_result
from pipeline.io.video.writing import FORMATS
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.label_runs import Runs, coarse
from pipeline.preprocessing.clips import clip_table, scene_cuts, transitions
from pipeline.preprocessing.clips.given_maps.reading import MapFiles
from pipeline.preprocessing.clips.sources import image_files
from pipeline.runtime.progress import notice, track_frames
from pipeline.vision.fitting import SAME_ASPECT, cropped_share, fit_picture


def input_files(model: Model, request: Request) -> Iterator[Path]:
    """Yields the files that the request may read, and any original video beside them."""
    yield from model.folder.networks.glob("*.safetensors")
    for given in filter(
        None, (request.video, request.maps, request.first_frames, request.image_generator, request.reference)
    ):
        path = given.expanduser()
        yield path
        files = [path / name for name in folders.list_files(path)] if path.is_dir() else []
        yield from (file for file in files if not (file.suffix.lower() in FORMATS and is_own_result(file)))
    # An earlier result can also be the input.
    if request.video and request.video.expanduser().is_dir():
        with suppress(InputError):  # it is reported when this video is generated
            if isinstance(video := model.read(request.video.expanduser()), Video):
                yield video.path
    if request.maps:
        yield from extra_map_files.find_videos(request.maps, model.kind)
    if request.clip:
        yield from (paths.stage(model.name, "clips") / request.clip).glob("*")


def open_stream(model: MapModel, request: Request, video: Iterable[np.ndarray] | None, work: WorkFolder) -> MapStream:
    """Returns the maps of --video, --maps or --clip, to be read in segments."""
    if video is not None:
        _reject_invisible_lines(video)
        return model.open_maps(video, work, request.name, request.face)
    if isinstance(model, PhotographModel):
        return model.driven_by(*store_whole(model, request, None, work.empty_folder("files")), request.name)
    if not request.maps:
        return segments.stream_stored(_maps_of_clip(model, request.name), (), model.generator, request.name)
    only, preprocessing = model.kind.only, model.folder.preprocessing(model.kind)
    if preprocessing and preprocessing.video_is_map and model.input_scale and not request.scale_maps:
        assert isinstance(only, ExtraMapCondition)
        options = preprocessing.extra_map_options[only.name]
        files = extra_map_files.open_maps(only, request.maps, is_alone=True, options=options)
        return model.open_maps(files, work, request.name)
    return _stream_map_files(model, request, work)


def _reject_invisible_lines(video: Iterable[np.ndarray]) -> None:
    if isinstance(video, Recording) and video.format.has_alpha and not any(rgb.any() for rgb in video):
        raise InputError(f"{video.path} is only black or transparent: if it is a line drawing, give it with --maps")


def store_whole(
    model: MapModel, request: Request, video: Iterable[np.ndarray] | None, folder: Path
) -> tuple[Maps, Sequence[int]]:
    """Returns the maps of all frames, as the applications need them, and their scene cuts."""
    if video is not None:
        return model.find_maps(video, folder, request.face), video_maps.read_cuts(folder)
    if not request.maps:
        return _maps_of_clip(model, request.name), ()
    maps = open_map_files(model, request, folder).store(folder)
    if not isinstance(model, PhotographModel):  # it draws the keypoints again, at the size of the photograph
        warn_of_unseen_classes(model, maps.read_each_frame(range(0, len(maps), ceil(len(maps) / SAMPLE_SIZE))))
    pictures = track_frames(map(maps.picture, range(len(maps))), "finding cuts", len(maps))
    marks = transitions.mark_hard_cuts(pictures, scene_cuts.USUAL_THRESHOLD, may_be_stills=not model.kind.shows_person)
    return maps, np.flatnonzero([*marks]).tolist()


def _stream_map_files(model: MapModel, request: Request, work: WorkFolder) -> MapStream:
    """A resumed run converts the earlier files again, because their readers cannot be saved. That needs no network."""
    files, unseen = open_map_files(model, request, work.empty_folder("files")), set[str]()

    def watched() -> Iterator[FrameMaps]:
        for t, maps in enumerate(files.read(work)):
            if t % ceil(segments.SEGMENT_FRAMES / SAMPLE_SIZE) == 0:
                unseen.update(warn_of_unseen_classes(model, [maps], unseen))
            yield maps

    def convert(seed: int) -> Iterator[FrameMaps]:
        """An encoder samples an object's appearance by its most frequent class in a segment."""
        classes = dict[int, int]()
        for segment in batched(watched(), segments.SEGMENT_FRAMES if model.generator.mixtures else 1, strict=False):
            yield from with_appearances(segment.__iter__, model.generator, seed, classes)

    def draw(maps: FrameMaps) -> Picture:
        return model.kind.draw({one.name: coarse(maps[one.name]) for one in model.kind})

    def read_from(seed: int, start: int) -> Iterator[FrameMaps]:
        maps = convert(seed)
        for _ in track_frames(range(start), "reading the finished maps", start):
            next(maps)
        return maps

    def read(state: InferenceState) -> Iterator[MappedFrame]:
        maps, may_be_stills = partial(read_from, state.seed), not model.kind.shows_person
        return video_maps.mark_cuts(maps, state.num_frames, draw, may_be_stills=may_be_stills)

    return MapStream(files.num_frames, read)


def open_map_files(model: MapModel, request: Request, scratch: Path) -> map_files.MapFolder:
    assert request.maps
    entry, trained_size = model.folder.entry, model.training_size()
    is_named = entry and (request.model == model.name or model.folder.step)
    if request.scale_maps and not trained_size:
        raise InputError(f"--scale-maps: {model.name} does not record its training resolution: export it again")
    preprocessing = model.folder.preprocessing(model.kind)
    return map_files.MapFolder(
        request.maps,
        scratch,
        model.kind,
        model.map_converter,
        size=model.map_size or (trained_size if request.scale_maps or is_named else None),
        trained_side=min(trained_size) if trained_size and not isinstance(model, PhotographModel) else None,
        palette=request.palette or model.mislabelled_palette(),
        full_size=model.full_size,
        options=preprocessing.extra_map_options if preprocessing else None,
        stills=request.stills,
    )


def warn_of_unseen_classes(model: MapModel, frames: Iterable[FrameMaps], named: Collection[str] = ()) -> list[str]:
    """Names and returns the classes of the frames that no training frame has, unless they are `named` already."""
    table = paths.stage(model.name, "dataset") / "train_classes.csv"
    if not (model.folder.entry and model.kind.palette and table.is_file()):
        return []
    shares, names = clip_table.class_shares(table), model.kind.palette.names()
    ids = sorted({id_ for maps in frames for id_ in Runs.of(maps["label"]).values.tolist()} & names.keys())
    if unseen := [names[id_] for id_ in ids if not (shares.get(names[id_]) or names[id_] in named)]:
        notice(f"warning: no training frame of {model.name} has these classes of the maps: {format_names(unseen)}")
    return unseen


def _maps_of_clip(model: MapModel, clip: str) -> Maps:
    _frames_of_clip(model, clip)  # checks the name
    model.folder.require_same_classes(model.kind)
    return model.maps_of_clip(clip)


def _frames_of_clip(model: Model, clip: str) -> arrays.ArrayFile:
    if not model.folder.entry:
        raise InputError(f"--model {model.name}: --clip needs the name of a dataset in {paths.PARAMS}")
    clips = paths.stage(model.name, "clips")
    if clip not in manifest.keys(clips):
        test_clips = ", ".join(row["clip"] for row in manifest.clips(clips, "test"))
        raise InputError(f"--clip must name a clip of {model.name}, such as its test clips: {test_clips}")
    return arrays.reading(clips / clip / "frames.zip")


def frame_rate(model: Model, request: Request, video: Iterable[np.ndarray] | None) -> float | None:
    """Returns the frame rate of the result, or None if it gets the timestamps of the video."""
    clip = _frames_of_clip(model, request.clip) if request.clip is not None else None
    if request.frames_per_second or isinstance(video, Video):
        return request.frames_per_second
    if request.video:
        entry = model.folder.entry
        rate = (getattr(entry.source, "frames_per_second", None) if entry else None) or DEFAULT_RATE
        notice(
            f"{request.video} is a folder, so the result gets {rate:g} frames/s: --frames-per-second sets another rate"
        )
        return rate
    if clip:
        return float(Fraction(clip.attributes["frames_per_second"]))
    assert request.maps
    if videos := extra_map_files.find_videos(request.maps, model.kind):
        return float(Video(videos[0]).frames_per_second)
    if not request.maps.is_file():
        raise InputError("--frames-per-second is needed for a folder of maps; for unrelated maps, add --stills")
    return map_files.STILL_RATE


def first_frames(model: MapModel, request: Request) -> FirstFrames | None:
    """Returns how the options begin the video, or None if the model decides."""
    if folder := request.first_frames:
        return lambda maps: _read_first_frames(folder, len(maps), model.kind.draw(maps[0]).shape)
    if request.image_generator:
        single = TrainedImageGenerator(find_networks(request.image_generator), model.device)
        if single.kind != model.kind:
            raise InputError(f"--image-generator was trained on {single.kind}, but {model.name} on {model.kind}")
        return SingleFrames(single)
    if request.clip and _lacks_first_frames(model) and (number := model.generator.network.past_frames):
        notice(f"pix2pixHD is not trained yet, so the video begins with {number} real frames of the clip")
        return real_frames(_frames_of_clip(model, request.clip)["rgb"][:number])
    return None


def references(model: MapModel, request: Request, video: Iterable[np.ndarray] | None) -> References:
    """Returns the images of --reference. If the frames or maps are numbered files, the images have their numbers."""
    assert request.reference
    numbers: Sequence[int] | None = None
    if isinstance(video, MapFiles):
        numbers = _frame_numbers(video.files, len(video))
    elif isinstance(video, Recording):
        numbers = range(len(video)) if isinstance(video, Video) else video.numbers
    elif request.maps:
        with arrays.temporary_folder() as scratch:
            maps = open_map_files(model, request, scratch)
            numbers = _frame_numbers(maps.files_of_each_map()[0], maps.num_frames)
    return by_frame(request.reference, numbers)


def _frame_numbers(files: Sequence[Path], num_frames: int) -> Sequence[int]:
    return frame_numbers([file.name for file in files]) if len(files) == num_frames else range(num_frames)


def _lacks_first_frames(model: MapModel) -> bool:
    """Returns whether it is a saved step that cannot begin a video, and has no image generator to do that."""
    entry = model.folder.entry
    if not (entry and model.folder.step) or entry.train.start_from_nothing:
        return False
    return not paths.networks(paths.stage(model.name, "train_image_generator")).is_dir()


def _read_first_frames(folder: Path, number: int, shape: tuple[int, ...]) -> UInt8[np.ndarray, "t h w 3"]:
    """Reads the images that the video starts with. `shape`: height, width, 3."""
    files = [str(path) for path in map_listing.sorted_files(folder, IMAGES)]
    frames = np.stack(list(islice(image_files.read_images(Path(), files), number)))
    if cropped_share(frames.shape[1:3], shape) <= SAME_ASPECT:  # the maps may have been scaled
        frames = np.stack([fit_picture(rgb, shape[1], shape[0]) for rgb in frames])
    if frames.shape != (number, *shape):
        raise InputError(f"--first-frames: {folder} must have at least {number} images of {shape[1]}x{shape[0]}")
    return frames
