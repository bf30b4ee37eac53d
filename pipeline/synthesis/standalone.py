"""`vid2vid synthesize`: generate videos from maps and a trained generator, without running any stage."""

from collections.abc import Iterable, Iterator
from contextlib import nullcontext
from dataclasses import replace
from itertools import islice
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
from jaxtyping import UInt8

from pipeline import launch, params, paths, visualize
from pipeline.clips import raw_files
from pipeline.clips.sources import image_files, rate
from pipeline.clips.sources.frames import IMAGES
from pipeline.conditions.maps import Maps
from pipeline.errors import InputError
from pipeline.io import arrays, manifest, outputs, video
from pipeline.params.file import load_or_released
from pipeline.progress import notice, track
from pipeline.synthesis import body_fit, face_fit, map_files
from pipeline.synthesis.pretrained import networks_in
from pipeline.trained import video_maps
from pipeline.trained.generate import frames_to_generate, generate, generate_first_frames, read_one_by_one
from pipeline.trained.generator import TrainedGenerator, TrainedImageGenerator


@outputs.cleaning_up()
def run(
    *,
    model: str,
    seen: Path | None,
    clip: str | None,
    maps: Path | None,
    out: Path,
    lossless: Path | None,
    image_generator: Path | None,
    first_frames: Path | None,
    frames_per_second: float | None,
    looks: int | None,
    seed: int,
    device: str | None,
) -> None:
    """The arguments are the options of the command; `seen` is --video. All other settings are from params.yaml, or the defaults."""
    all_params, name = load_or_released(), str(seen or clip or maps)
    device = prepare_torch(all_params.machine, device)
    entry = all_params.entry(model) if paths.PARAMS.is_file() and model in all_params.datasets() else None
    if (looks is not None and looks < 1) or (frames_per_second is not None and frames_per_second <= 0) or seed < 0:
        raise InputError("--looks and --frames-per-second must be more than 0, and --seed 0 or more")
    results = _results(out, lossless, looks, [*([seen] if seen else []), *(footage(model, entry) if entry else [])])
    generator = TrainedGenerator(networks_in(paths.stage(model, "train") if entry else model), device)
    if looks and not generator.mixtures:
        raise InputError(f"--looks: {model} knows only one look; train a model with train.appearance")

    with TemporaryDirectory(dir=out.parent, prefix=outputs.UNFINISHED) as temporary:
        if maps:
            size = (entry.clips.width, entry.clips.height) if entry else None
            instances = entry.instances if entry else all_params.shared(params.Instances)
            stored = map_files.store(maps, Path(temporary), generator.kind, size, instances.min_pixels)
            found_rate = None
        elif entry is None:
            raise InputError(f"--model {model}: --video and --clip need the name of a data set in {paths.PARAMS}")
        elif clip:
            stored, found_rate = _maps_of_clip(model, clip)
        else:
            assert seen
            stored, found_rate = _maps_of_video(seen, model, entry, Path(temporary), device)
        frame_rate = rate(frames_per_second) if frames_per_second else found_rate
        if not frame_rate:
            raise InputError("--frames-per-second is needed for a folder of maps")
        frames = frames_to_generate(stored, generator, name)
        if not frames:
            raise InputError(f"{name}: a face or person is missing in every frame")
        if len(frames) < len(stored):
            notice(
                f"{name}: a face or person is missing in some frames; only {frames.start} to {frames.stop - 1} of {len(stored)} are used"
            )
        first, given = frames[: generator.network.past_frames], None
        if first_frames:
            given = _read_first_frames(first_frames, len(first), stored.picture(0).shape)
        elif image_generator:
            given = generate_first_frames(TrainedImageGenerator(networks_in(image_generator), device), stored, first, device)
        crf = (entry.synthesize if entry else all_params.shared(params.Synthesize)).crf
        for look, (file, images) in enumerate(results, start=seed):
            made = generate(generator, read_one_by_one(stored, frames, generator, look), device, given)
            with outputs.replacing(images) if images else nullcontext() as folder:
                if folder:
                    made = _save_images(made, folder)
                video.write_mp4(file, track(made, file.name, len(frames)), frame_rate, crf)


def prepare_torch(machine: params.Machine, device: str | None) -> str:
    """Sets up torch as the stages do, so that the frames are the same. Returns the device."""
    device = device or machine.device
    if device == "cuda":
        launch.require_gpus(1)
    launch.make_reproducible(device, machine.threads)
    return device


def footage(dataset: str, entry: params.Entry) -> list[Path]:
    """Returns the raw files of a data set, which no output may replace."""
    path, table = params.raw_path(entry.source), paths.files_table(dataset)
    return [raw_files.root(path) / name for name in raw_files.read(table)] if path and table.is_file() else []


def _results(out: Path, lossless: Path | None, looks: int | None, needed: list[Path]) -> list[tuple[Path, Path | None]]:
    """Returns the video and the folder of images to write for each look. Raises InputError if one would replace a `needed` file."""
    results = [(out, lossless)]
    if looks:
        results = [(_numbered(out, number), lossless and _numbered(lossless, number)) for number in range(1, looks + 1)]
    for file, images in results:
        outputs.require_file("--out", file, (".mp4",), needed)
        if images:
            outputs.require_new_folder("--lossless", images)
            if images.resolve() == file.resolve():
                raise InputError(f"--out and --lossless are both {file}: choose another folder")
    return results


def _numbered(path: Path, number: int) -> Path:
    """Adds the number of a video to the name: street.mp4 -> street-1.mp4."""
    return path.with_stem(f"{path.stem}-{number}")


def _maps_of_clip(dataset: str, clip: str) -> tuple[Maps, str]:
    """Returns the maps that the stages have made, and the frame rate."""
    clips = paths.stage(dataset, "clips")
    if clip not in manifest.keys(clips):
        test_clips = ", ".join(row["clip"] for row in manifest.clips(clips, "test"))
        raise InputError(f"--clip must name a clip of {dataset}, such as its test clips: {test_clips}")
    return map_files.maps_of_clip(dataset, clip), _frame_rate(clips / clip)


def _maps_of_video(seen: Path, dataset: str, entry: params.Entry, out: Path, device: str) -> tuple[Maps, str]:
    """Finds the maps of a new video, writes them to `out`, and returns the frame rate. They are fitted to the person in the training."""
    clip = video_maps.cut(seen, entry, out)
    maps = video_maps.find_maps(clip, entry, out, device)
    one_person = isinstance(entry.source, params.FaceForensics) and not entry.source.test_share
    if one_person and maps.edges and face_fit.fit_to_training(maps.edges, dataset, clip):
        maps = replace(maps, edges=clip)
        print("the movements of the face are given to the person in the training")
    if maps.pose and (fit := body_fit.fit_to_training(maps.pose, dataset, clip)):
        maps = replace(maps, pose=clip)  # `fit_to_training` wrote the new poses there
        print(f"the person is scaled by {fit.scale:.2f}, and moved to where the person in the training stands")
    return maps, _frame_rate(clip)


def _frame_rate(clip: Path) -> str:
    return arrays.reading(clip / "frames.zip").attributes["frames_per_second"]


def _read_first_frames(folder: Path, number: int, shape: tuple[int, ...]) -> UInt8[np.ndarray, "t h w 3"]:
    """Reads the images that the video starts with. `shape`: height, width, 3."""
    files = [str(path) for path in map_files.sorted_files(folder, IMAGES)]
    frames = np.stack(list(islice(image_files.sequence(Path(), files), number)))
    if frames.shape != (number, *shape):
        raise InputError(f"--first-frames: {folder} must have at least {number} images of {shape[1]}x{shape[0]}")
    return frames


def _save_images(frames: Iterable[np.ndarray], folder: Path) -> Iterator[np.ndarray]:
    for t, rgb in enumerate(frames):
        visualize.save(folder / f"{t:06d}.png", rgb)
        yield rgb
