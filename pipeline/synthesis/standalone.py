"""`vid2vid synthesize`: generate videos from maps and a trained generator, without running any stage."""

from argparse import Namespace
from collections.abc import Iterable, Sequence
from contextlib import nullcontext
from fractions import Fraction
from functools import partial
from itertools import islice
from math import ceil
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import numpy as np
from jaxtyping import UInt8

from pipeline import params, paths
from pipeline.clips import clip_table, raw_files, scene_cuts, transitions
from pipeline.clips.sources import image_files
from pipeline.conditions.maps import Maps
from pipeline.engine.named_models import load
from pipeline.errors import InputError, format_names
from pipeline.io import arrays, manifest, outputs
from pipeline.io.annotations.label_files import SAMPLE_SIZE
from pipeline.io.annotations.street_palettes import STREETS, looks_like_street
from pipeline.io.images.files import IMAGES
from pipeline.io.recording import DEFAULT_RATE, FrameFolder, Recording, read_video
from pipeline.io.video import Video, sound
from pipeline.io.video.writing import FORMATS, saving_images, writing_video
from pipeline.params.file import load_or_released
from pipeline.params.tasks import has_ability, require_ability
from pipeline.progress import notice, track
from pipeline.runtime import determinism, gpu_checks
from pipeline.synthesis import extra_map_files, map_files
from pipeline.trained import examples, video_maps
from pipeline.trained.examples import ExampleMaps
from pipeline.trained.folder import find_networks
from pipeline.trained.generate import generate_first_frames
from pipeline.trained.generator import TrainedImageGenerator
from pipeline.trained.map_model import MapModel
from pipeline.trained.model import Model

FAR_SIZE = 1.5
"""Maps that are this many times as large or as small as those of the training get a warning."""


@outputs.clean_up_on_signals()
def run(**arguments: Any) -> None:
    """Generates a video, or one for each look. Takes the options of the command; `seen` is --video."""
    args = Namespace(**arguments)
    all_params = load_or_released()
    _check_options(args)
    trained = load(args.model, prepare_torch(all_params.machine, args.device))
    entry = trained.folder.entry
    inputs = ([args.seen] if args.seen else []) + (footage(trained.name, entry) if entry else [])
    results = _output_paths(args.out, args.lossless, args.looks, inputs)
    if args.looks and not trained.generator.mixtures:
        raise InputError(f"--looks: {args.model} knows only one look; train a model with train.appearance")
    options = trained.options(args.seed, args.face, args.whole_frame)
    crf = (entry.synthesize if entry else all_params.default_section(params.Synthesize)).crf

    original = read_video(args.seen) if args.seen else None
    if isinstance(original, FrameFolder) and not args.frames_per_second:
        args.frames_per_second = _rate_of_folder(original, entry)
    if isinstance(original, Video):
        for line in sound.notices(original.path, prores=args.out.suffix.lower() == ".mov"):
            notice(line)  # before the work
    write = partial(_write_video, model=trained, original=original, crf=crf)
    if original is None or args.first_frames or args.image_generator:
        require_ability(trained.task, "stored_maps", args.model)
    elif not has_ability(trained.task, "stored_maps"):
        return write(trained.translate_for_writing(original, options), *results[0], rate=args.frames_per_second)
    assert isinstance(trained, MapModel)
    with TemporaryDirectory(dir=args.out.parent, prefix=outputs.UNFINISHED) as temporary:
        stored, cuts, rate = _input_maps(trained, args, original, Path(temporary))
        given = _first_frames(trained, stored, args.first_frames, args.image_generator, args.clip)
        name = str(args.seen or args.clip or args.maps)
        for look, result in enumerate(results, start=args.seed):
            frames = trained.generate_from_stored(stored, name, seed=look, first_frames=given, cuts=cuts)
            write(frames, *result, rate=rate)


def _check_options(args: Namespace) -> None:
    has_bad_looks = args.looks is not None and args.looks < 1
    has_bad_rate = args.frames_per_second is not None and not 0 < args.frames_per_second <= 1000
    if has_bad_looks or has_bad_rate or args.seed < 0:
        raise InputError(
            "--looks and --frames-per-second must be more than 0, the latter at most 1000, and --seed 0 or more"
        )
    if (args.palette or args.scale_maps) and not args.maps:
        raise InputError(f"{'--palette' if args.palette else '--scale-maps'} only works with --maps")


def _input_maps(
    model: MapModel, args: Namespace, original: Recording | None, folder: Path
) -> tuple[Maps, Sequence[int], float | None]:
    """Returns the maps of --video, --maps or --clip, their scene cuts, and the frame rate."""
    if original is not None:
        return model.find_maps(original, folder, args.face), video_maps.read_cuts(folder), args.frames_per_second
    if not args.maps:
        stored, rate = _maps_of_clip(model, str(args.clip))
        return stored, (), args.frames_per_second or rate
    is_named = bool(model.folder.entry and (args.model == model.name or model.folder.step))
    stored = _store_map_files(model, args.maps, folder, args.palette, scale=args.scale_maps or is_named)
    rate = args.frames_per_second or _rate_of_maps(model, args.maps)
    pictures = track(map(stored.picture, range(len(stored))), "finding cuts", len(stored))
    return stored, transitions.find_hard_cuts(pictures, scene_cuts.USUAL_THRESHOLD), rate


def _write_video(
    frames: Iterable[np.ndarray],
    file: Path,
    images: Path | None,
    *,
    model: Model,
    original: Recording | None,
    crf: int,
    rate: float | None,
) -> None:
    is_edit = model.shows_footage
    writing = partial(writing_video, like=original, crf=crf, shows_original=is_edit, edited=is_edit)
    with (
        outputs.writing_folder(images) if images else nullcontext() as folder,
        writing(file, frames_per_second=rate, generated=model.folder.is_trained()) as append,
    ):
        for rgb in saving_images(folder, frames, original, is_edit=is_edit) if folder else frames:
            append(rgb)
    print(f"{file} is ready.")


def _store_map_files(model: MapModel, maps: Path, out: Path, palette: str, *, scale: bool) -> Maps:
    """Converts the files of --maps. `scale`: to the size of the training."""
    entry, trained_size = model.folder.entry, model.training_size()
    if scale and not trained_size:
        raise InputError(f"--scale-maps: {model.name} does not record its training resolution: export it again")
    size = model.map_size or (trained_size if scale else None)
    instances = entry.instances if entry else load_or_released().default_section(params.Instances)
    palette = palette or _mislabelled_palette(model)
    preprocessing = model.folder.preprocessing(model.kind)
    layers = preprocessing.exr_layers if preprocessing else None
    stored = map_files.store(maps, out, model.kind, size, instances.min_pixels, palette, model.full_size, layers)
    _warn_of_unseen_classes(model, stored)
    height, width = stored.picture(0).shape[:2]
    if trained_size and not 1 / FAR_SIZE < min(width, height) / min(trained_size) < FAR_SIZE:
        notice(
            f"warning: the maps are {width}x{height}, but {model.name} was trained at "
            f"{trained_size[0]}x{trained_size[1]}, so the result will be worse: add --scale-maps"
        )
    return stored


def _rate_of_maps(model: MapModel, maps: Path) -> float:
    if video := extra_map_files.find_video(maps, model.kind):
        return float(Video(video).frames_per_second)
    if not maps.is_file():
        raise InputError("--frames-per-second is needed for a folder of maps")
    return map_files.STILL_RATE


def _first_frames(
    model: MapModel, maps: Maps, folder: Path | None, image_generator: Path | None, clip: str | None
) -> np.ndarray | None:
    """Returns the frames with which the video begins, or None if the model makes them."""
    first = range(min(len(maps), model.generator.network.past_frames))
    if folder:
        return _read_first_frames(folder, len(first), maps.picture(0).shape)
    if image_generator:
        single_frames = TrainedImageGenerator(find_networks(image_generator), model.device)
        return generate_first_frames(single_frames, maps, first, model.device)
    if clip and _lacks_first_frames(model):
        notice(f"pix2pixHD is not trained yet, so the video begins with {len(first)} real frames of the clip")
        return arrays.reading(paths.stage(model.name, "clips") / clip / "frames.zip")["rgb"][: len(first)]
    return None


def _warn_of_unseen_classes(model: MapModel, maps: Maps) -> None:
    """Names the classes in some frames of the maps that no training frame has."""
    table = paths.stage(model.name, "dataset") / "train_classes.csv"
    if not (model.folder.entry and model.kind.palette and table.is_file()):
        return
    shares, names = clip_table.class_shares(table), model.kind.palette.names()
    ids = np.unique(maps.read(range(0, len(maps), ceil(len(maps) / SAMPLE_SIZE)))["label"]).tolist()
    if unseen := [names[id_] for id_ in ids if id_ in names and not shares.get(names[id_], 0)]:
        notice(f"warning: no training frame of {model.name} has these classes of the maps: {format_names(unseen)}")


def _lacks_first_frames(model: MapModel) -> bool:
    """Returns whether it is a saved step that cannot begin a video, and has no image generator to do that."""
    entry = model.folder.entry
    if not (entry and model.folder.step) or entry.train.start_from_nothing:
        return False
    return not paths.networks(paths.stage(model.name, "train_image_generator")).is_dir()


def _mislabelled_palette(model: MapModel) -> str:
    """Returns the name of the model's palette if it has learned from other ids under this name, or else empty text.

    Older data sets may have such ids. Maps with them must not be converted.
    """
    palette, networks = model.kind.palette, model.folder.networks
    if not palette or palette.name not in STREETS:
        return ""
    if model.folder.entry and paths.manifest(clips := paths.stage(model.name, "clips")).is_file():
        labels = [model.maps_of_clip(row["clip"]).read([0])["label"][0] for row in manifest.clips(clips)[:SAMPLE_SIZE]]
    else:
        labels = [*ExampleMaps.load(networks).maps["label"]] if (networks / examples.FILE).is_file() else []
    return palette.name if labels and not looks_like_street(labels, palette) else ""


def _rate_of_folder(folder: FrameFolder, entry: params.Entry | None) -> float:
    """Returns the rate of the model's data set, if that has one."""
    rate = getattr(entry.source, "frames_per_second", None) if entry else None
    notice(
        f"{folder.path} is a folder, so the result gets {rate or DEFAULT_RATE:g} frames/s: "
        "--frames-per-second sets another rate"
    )
    return rate or DEFAULT_RATE


def prepare_torch(machine: params.Machine, device: str | None) -> str:
    """Sets up torch as the stages do, so that the frames are the same. Returns the device."""
    device = device or machine.device
    if device == "cuda":
        gpu_checks.require_gpus(1)
    determinism.make_reproducible(device, machine.threads)
    return device


def footage(dataset: str, entry: params.Entry) -> list[Path]:
    """Returns the raw files of a data set, which no output may replace."""
    path, table = params.raw_path(entry.source), paths.files_table(dataset)
    raw = [raw_files.root(path) / name for name in raw_files.read(table)] if path and table.is_file() else []
    return [*raw, *params.other_paths(entry.source).values()]


def _output_paths(
    out: Path, lossless: Path | None, looks: int | None, needed: list[Path]
) -> list[tuple[Path, Path | None]]:
    """Returns the video and the folder of images to write for each look.

    Raises InputError if one would replace a `needed` file.
    """
    results = [(out, lossless)]
    if looks:
        results = [
            (_numbered_path(out, number), _numbered_path(lossless, number) if lossless else None)
            for number in range(1, looks + 1)
        ]
    for file, images in results:
        outputs.require_file("--out", file, FORMATS, needed)
        if images:
            outputs.require_new_folder("--lossless", images)
            if images.resolve() == file.resolve():
                raise InputError(f"--out and --lossless are both {file}: choose another folder")
    return results


def _numbered_path(path: Path, number: int) -> Path:
    """Adds the number of a video to the name: street.mp4 -> street-1.mp4."""
    return path.with_stem(f"{path.stem}-{number}")


def _maps_of_clip(model: MapModel, clip: str) -> tuple[Maps, float]:
    """Returns the maps that the stages have made, and the frame rate."""
    if not model.folder.entry:
        raise InputError(f"--model {model.name}: --clip needs the name of a dataset in {paths.PARAMS}")
    model.folder.require_same_classes(model.kind)
    clips = paths.stage(model.name, "clips")
    if clip not in manifest.keys(clips):
        test_clips = ", ".join(row["clip"] for row in manifest.clips(clips, "test"))
        raise InputError(f"--clip must name a clip of {model.name}, such as its test clips: {test_clips}")
    maps = model.maps_of_clip(clip)
    return maps, float(Fraction(arrays.reading(clips / clip / "frames.zip").attributes["frames_per_second"]))


def _read_first_frames(folder: Path, number: int, shape: tuple[int, ...]) -> UInt8[np.ndarray, "t h w 3"]:
    """Reads the images that the video starts with. `shape`: height, width, 3."""
    files = [str(path) for path in map_files.sorted_files(folder, IMAGES)]
    frames = np.stack(list(islice(image_files.read_images(Path(), files), number)))
    if frames.shape != (number, *shape):
        raise InputError(f"--first-frames: {folder} must have at least {number} images of {shape[1]}x{shape[0]}")
    return frames
