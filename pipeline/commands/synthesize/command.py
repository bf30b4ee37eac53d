"""`vid2vid synthesize`: generate videos from maps and a trained generator, without running any stage."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import numpy as np

from pipeline import params, paths
from pipeline.commands.synthesize import input_maps, other_gpus, resuming, stills, video_folder
from pipeline.commands.synthesize.request import Request, Result, model_key
from pipeline.engine import versions
from pipeline.engine.checkpoints.model_status import why_outdated
from pipeline.engine.checkpoints.named_models import load
from pipeline.errors import InputError, is_out_of_memory
from pipeline.inference.folder import ModelFolder
from pipeline.inference.generator import is_custom
from pipeline.inference.loading import open_folder
from pipeline.inference.map_model import MapModel
from pipeline.inference.model import Model
from pipeline.inference.photograph_model import PhotographModel
from pipeline.inference.references import References
from pipeline.inference.segments import WorkFolder
from pipeline.io import arrays, outputs
from pipeline.io.recording import Recording
from pipeline.io.video import Video, sound
from pipeline.io.video.writing import SegmentWriter, describe_picture_losses, saving_images, writing_video
from pipeline.params.file import load_or_released
from pipeline.params.model_types import has_ability, require_ability
from pipeline.preprocessing.clips import raw_files
from pipeline.runtime import allocator, determinism, gpu_checks, nvidia_driver
from pipeline.runtime.progress import notice, notice_all


@outputs.clean_up_on_signals()
def run(**options: Any) -> None:
    """Generates a video, or one for each input video and look. Takes the options of the command."""
    request = Request(**options)
    all_params = load_or_released()
    with _explaining_memory_errors(request.model):
        model = load(request.model, prepare_torch(all_params.machine, request.device), generator=request.generator)
    entry = model.folder.entry
    _require_supported(model, request)
    _notice_if_outdated(model.folder)
    if request.stills:
        assert isinstance(model, MapModel)
        with _explaining_memory_errors(request.name):
            return stills.run(model, request)
    crf = (entry.synthesize if entry else all_params.default_section(params.Synthesize)).crf
    inputs = partial(_input_files, model)
    request = replace(request, crf=crf, model_key=model_key(model, request.clip))
    if request.has_folder_output:
        if request.reference and not isinstance(model, PhotographModel):
            raise InputError("--reference is for one video: name that with --video, and a file with --out")
        device = request.device or all_params.machine.device
        reopen = partial(_reopen, model.folder, all_params.machine, device)
        gpus = [other_gpus.OtherGpu(gpu, reopen) for gpu in other_gpus.choose(all_params.machine, device)]
        return video_folder.run(request, inputs, synthesize=_synthesize, model=model, gpus=gpus)
    request.require_outputs([*inputs([request])])
    video_folder.require_one_recording(request)
    _synthesize(model, request)


def _notice_if_outdated(folder: ModelFolder) -> None:
    is_stage_output = folder.entry and not folder.step and paths.manifest(paths.stage(folder.name, "train")).is_file()
    with suppress(InputError):  # a project that cannot run may still use its model
        if is_stage_output:
            versions.require_updated(load_or_released(), [folder.name])
        if is_stage_output and (causes := why_outdated(folder.name)):
            notice(f"the model {folder.name} is out of date, because {causes}: `vid2vid run {folder.name}` updates it")


def _reopen(folder: ModelFolder, machine: params.Machine, device: str) -> Model:
    """Opens the same weights in another process. By now, NAME@latest may name a later step."""
    with _explaining_memory_errors(folder.name):
        return open_folder(folder, prepare_torch(machine, device))


def _input_files(model: Model, requests: list[Request]) -> Iterator[Path]:
    if model.folder.entry:
        yield from footage(model.name, model.folder.entry)
    for request in requests:
        yield from input_maps.input_files(model, request)


def _require_supported(model: Model, request: Request) -> None:
    if request.looks and not model.generator.has_appearances:
        raise InputError(f"--looks: {request.model} knows only one look; train a model with train.appearance")
    if request.looks and 0 < (known := len(model.generator.looks)) < request.looks:
        raise InputError(f"--looks {request.looks}: {request.model} has only {known}; ask for fewer")
    if request.generator and not is_custom(model.folder.networks):
        raise InputError(f"--generator: {request.model} has no custom generator: leave it out")
    if (request.first_frames or request.image_generator) and is_custom(model.folder.networks):
        raise InputError("a custom generator begins a video itself: leave out --first-frames and --image-generator")
    if (request.first_frames or request.image_generator) and model.generator.network.takes_reference:
        raise InputError(f"{request.model} begins a video with --reference, not --first-frames or --image-generator")
    if request.reference:
        model.with_reference(References())  # raises InputError if the model takes no reference
    elif isinstance(model, PhotographModel):
        if request.stills:
            raise InputError(f"--stills: {request.model} animates a photograph: leave it out, and add --reference")
        model.require_photograph()
    elif isinstance(model, MapModel) and model.generator.network.takes_reference and request.reference_check:
        raise InputError(f"{request.model} needs an image of the first frame: add --reference IMAGE")
    model.options(request.seed, request.face, request.whole_frame)
    if not request.video or request.first_frames or request.image_generator:
        require_ability(model.model_type, "stored_maps", request.model)
    if request.video and isinstance(model, MapModel):
        model.require_preprocessing()


@contextmanager
def _explaining_memory_errors(name: str) -> Iterator[None]:
    try:
        yield
    except Exception as error:
        if isinstance(error, InputError) or not is_out_of_memory(error):
            raise
        raise InputError(f"{name}: out of memory: use a smaller resolution, or a device with more memory") from None


def _synthesize(model: Model, request: Request, on_finish: Callable[[], None] = lambda: None) -> None:
    """Writes the results of one input. `on_finish` is called when they are in place, before their work is removed."""
    allocator.keep_memory()  # the large frames of an earlier video may have limited it
    with _explaining_memory_errors(request.name):
        video = model.read(request.video.expanduser()) if request.video else None
        original = video if isinstance(video, Recording) else None
        is_prores = request.out.suffix.lower() == ".mov"
        if isinstance(original, Video):
            notice_all(sound.notices(original.path, prores=is_prores))  # before the work
        if original is not None and not model.shows_footage:
            notice_all(describe_picture_losses(original, is_prores=is_prores, is_edit=False))
        if not (isinstance(model, MapModel) and model.works_in_segments):
            _run_application(model, request, original)
            return on_finish()
        if request.reference:
            model = model.with_reference(input_maps.references(model, request, video))
        model.reference_frames = replace(model.reference_frames, check=request.reference_check)
        rate = input_maps.frame_rate(model, request, video)  # a mistake must not discard an interrupted run
        if request.maps and outputs.work_folder(request.out).exists():  # validate before discarding work
            with arrays.temporary_folder() as scratch:
                input_maps.open_stream(model, request, None, WorkFolder(scratch))
        references = {} if isinstance(model, PhotographModel) else model.reference_frames.hashes()
        with resuming.open_work(request, references) as work:
            stream = input_maps.open_stream(model, request, video, work)
            generate = partial(model.generate_segments, stream, first_frames=input_maps.first_frames(model, request))
            is_srgb = isinstance(model, PhotographModel)
            for result in request.results():
                writer = SegmentWriter(result.video, original, rate, request.crf, is_srgb=is_srgb)
                resuming.write(
                    result, generate, request=request, writer=writer, work=work, num_frames=stream.num_frames
                )
            on_finish()


def _run_application(model: Model, request: Request, original: Recording | None) -> None:
    """Applications need the whole video at once, and do not resume."""
    request.require_free_image_folders()
    write = partial(_write_whole, model=model, request=request, original=original)
    if original is not None and not has_ability(model.model_type, "stored_maps"):
        options = model.options(request.seed, request.face, request.whole_frame)
        return write(model.translate_for_writing(original, options), request.results()[0])
    assert isinstance(model, MapModel)
    with TemporaryDirectory(dir=request.out.parent, prefix=outputs.UNFINISHED) as temporary:
        maps, cuts = input_maps.store_whole(model, request, original, Path(temporary))
        given = input_maps.first_frames(model, request)
        for result in request.results():
            frames = model.generate_from_stored(maps, request.name, seed=result.seed, first_frames=given, cuts=cuts)
            write(frames, result)
        arrays.close_files()


def _write_whole(
    frames: Iterable[np.ndarray], result: Result, *, model: Model, request: Request, original: Recording | None
) -> None:
    is_edit = model.shows_footage
    rate = input_maps.frame_rate(model, request, original)
    writing = partial(writing_video, like=original, crf=request.crf, shows_original=is_edit, edited=is_edit)
    with (
        outputs.writing_folder(result.images, request.replaced_images) if result.images else nullcontext() as folder,
        writing(result.video, frames_per_second=rate, generated=model.folder.is_trained()) as append,
    ):
        for rgb in saving_images(folder, frames, original, is_edit=is_edit) if folder else frames:
            append(rgb)
    print(f"{result.video} is ready.")


def prepare_torch(machine: params.Machine, device: str | None) -> str:
    """Sets up torch as the stages do, so that the frames are the same. Returns the device."""
    if not device:
        device = machine.device
        nvidia_driver.suggest_unused_gpu(device)
    if device == "cuda":
        gpu_checks.require_gpus(1)
    determinism.make_reproducible(device, machine.threads)
    return device


def footage(dataset: str, entry: params.Entry) -> list[Path]:
    """Returns the raw files of a dataset, which no output may replace."""
    path, table = params.raw_path(entry.source), paths.files_table(dataset)
    raw = [raw_files.root(path) / name for name in raw_files.read(table)] if path and table.is_file() else []
    return [*raw, *params.other_paths(entry.source).values()]
