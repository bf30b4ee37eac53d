"""Trains vid2vid, pix2pixHD, or a method that vid2vid is compared with. Writes the networks, losses.csv and previews.

An interrupted training continues from its last saved state, and gives exactly the same result.
So does one whose later steps have changed: see phase_cache.py.
"""

import shutil
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import torch

from models.frame_generator import FrameGenerator
from models.video_generator import VideoGenerator
from pipeline import params, paths
from pipeline.context import TrainingContext
from pipeline.errors import InputError, exceeds_cuda_index, is_out_of_memory, one_line
from pipeline.inference.generator import update_description
from pipeline.maps.conditions.maps import Maps
from pipeline.runtime import gpu_checks, log
from pipeline.runtime.progress import notice, slow_work
from pipeline.runtime.stop_signals import delayed_signals
from pipeline.runtime.tuning import release_memory
from pipeline.training import appearance, collapse, diagnostics, loop, saved_steps
from pipeline.training.batch import start_of_sequence
from pipeline.training.devices import Devices
from pipeline.training.memory_probe import MemoryProbe, measure_on_gpu
from pipeline.training.monitor import Monitor, monitoring, preview, save_preview
from pipeline.training.parts import Training, TrainingData, build
from pipeline.training.phase_cache import PhaseCache, saved_step
from pipeline.training.phase_tuning import PhaseTuner
from pipeline.training.rehearsal import Rehearsal, trial_settings
from pipeline.training.saved_steps import SavedStep
from pipeline.training.schedule import Schedule
from pipeline.training.trainer import PartlyApplied
from pipeline.training.training_state import TrainingState
from pipeline.training.windows import Windows


def run(
    clips: Path,
    maps: Maps,
    optical_flow: Path | None,
    dataset: Path,
    p: params.Train,
    context: TrainingContext,
    image: params.TrainImageGenerator | None = None,
    network: type[FrameGenerator] = VideoGenerator,
    reader: type[Windows] = Windows,
) -> Windows:
    """Trains a generator, and returns the training data.

    Writes `networks/` (the trained generator and `remarks.txt`), `losses.csv` and `previews/`.

    `image` is given only for the stage train_image_generator.
    Another `network`, such as a baseline, may need another `reader`.
    For a trial, see rehearsal.py.
    """
    data = TrainingData.read(clips, maps, optical_flow, dataset, p.validation)
    devices = Devices(context.device)
    torch.backends.cudnn.benchmark = True
    if context.device == "cuda" and p.precision == "bfloat16" and gpu_checks.half_precision() != "bfloat16":
        notice("warning: this GPU only emulates bfloat16, which needs far more memory: set train.precision to float16")
    failed_phases: list[int] = []
    while True:
        try:
            return _train(data, p, devices, context, image, network, reader, failed_phases)
        except PartlyApplied as failure:
            log.say(f"{context.title}: {failure}, so training resumes from its last save, and this phase is not tuned")
            failed_phases.append(Schedule(p.phases(), max_frames=1).phase_of(failure.step))
        release_memory()  # only now, because the traceback refers to the networks


def _train(
    data: TrainingData,
    p: params.Train,
    devices: Devices,
    context: TrainingContext,
    image: params.TrainImageGenerator | None,
    network: type[FrameGenerator],
    reader: type[Windows],
    failed_phases: list[int],
) -> Windows:
    """Builds the networks, and trains them from the last saved state."""
    is_trial = context.trial is not None
    settings = trial_settings(p, int(data.training["num_frames"].max())) if is_trial else p
    start = restore(settings, devices, context if reader is Windows else replace(context, phases=None))
    networks = {"network": network, "image": image and image.generator}
    fitting_phases, shares = (
        _probe_memory(p, data, devices, context, start.step, networks) if reader is Windows else ([], {})
    )
    training = build(settings, data, devices, context.work, image=image, network=network, reader=reader)
    training = replace(training, phases_without_checkpointing=fitting_phases)
    state = resume(training, start, context.title)
    with _explain_too_large(p, context.device), training.temporary_files():
        if is_trial:
            _rehearse(training, state, p, context)
        else:
            fit(training, state, context, PhaseTuner(training, context.title, networks, shares, failed_phases))
            _write_findings(training, state, context)
    save(training, state, data, context.out, is_early=not is_trial and state.step < p.total_steps)
    return training.parts[0].windows


@dataclass(frozen=True)
class StartingPoint:
    """Where a training resumes. Only the main process has a `cache` or a `checkpoint`."""

    step: int
    """The number of finished steps."""
    cache: PhaseCache | None
    checkpoint: SavedStep | None
    """The generator of the step `stop_at`, from a training that has gone further."""


def restore(p: params.Train, devices: Devices, context: TrainingContext) -> StartingPoint:
    """Puts the latest saved state that these settings lead to into the work folder, if there is one."""
    device = devices.device.type
    machine = {"device": device, "threads": torch.get_num_threads() if device == "cpu" else None}
    cache = PhaseCache(context.phases, p, machine) if context.phases and devices.is_main else None
    checkpoint = None
    if devices.is_main:
        with slow_work():
            checkpoint = saved_steps.restore(context.work, p, cache, unstopped=context.unstopped, stage=context.title)
    is_finished = devices.any(checkpoint is not None)  # this also waits for the main process
    step = p.last_step if is_finished else saved_step(context.work)
    steps = devices.gather(torch.tensor([step], device=devices.device)).tolist()
    if len(set(steps)) > 1:
        raise InputError(f"processes resume from different steps ({steps}): all need access to {context.work}")
    return StartingPoint(step, cache, checkpoint)


def _probe_memory(
    p: params.Train, data: TrainingData, devices: Devices, context: TrainingContext, done: int, networks: dict[str, Any]
) -> tuple[list[int], dict[int, float]]:
    """Returns the phases that do without checkpointing, and the share of the GPU's memory that each phase needs.

    Raises InputError if one does not fit, except in a trial.
    """
    if context.device != "cuda":
        return [], {}
    section = "train_image_generator" if networks["image"] and networks["network"] is VideoGenerator else "train"
    probe = MemoryProbe(measure_on_gpu(data.training, data.kind, devices, **networks), devices, done, section)
    fitting_phases = probe.phases_without_checkpointing(p)
    if not context.trial:
        probe.refuse_too_large(p, fitting=fitting_phases)
    if fitting_phases and devices.is_main:
        numbers = ", ".join(str(phase + 1) for phase in fitting_phases)
        log.say(f"{context.title}: the phases without checkpointing are {numbers}, of {len(p.phases())}")
    return fitting_phases, probe.shares


def resume(training: Training, start: StartingPoint, stage: str) -> TrainingState:
    """Loads what `restore` has found."""
    state = training.new_state(start.cache)
    state.resume()
    if training.p.initial_weights and not state.step and training.devices.is_main:
        log.say(f"{stage}: starts from {training.p.initial_weights}")
    state.step = start.step  # no step follows a checkpoint, so the other networks and the optimizers do not matter
    if start.checkpoint:
        state.take_checkpoint(start.checkpoint, training.model(state.step))
    return state


def fit(training: Training, state: TrainingState, context: TrainingContext, tuner: PhaseTuner) -> None:
    """Takes the remaining steps. A signal waits until the state is saved."""
    with delayed_signals() as signals, _monitoring(training, state, context, with_bar=True) as monitor:
        numbers = range(state.step + 1, training.schedule.steps + 1)
        is_tuned = context.device == "cuda" and context.tunes
        steps = tuner.batches(numbers, lambda: bool(signals)) if is_tuned else training.batches(numbers)
        loop.fit(training, steps, state=state, monitor=monitor, signals=signals)


def _rehearse(training: Training, state: TrainingState, p: params.Train, context: TrainingContext) -> None:
    """Takes a few steps of each phase. `p` are the settings of the real training."""
    assert context.trial
    with _monitoring(training, state, context, with_bar=False) as monitor:
        take_steps = partial(loop.fit, training, state=state, monitor=monitor, signals=[], is_rehearsal=True)
        periodic_work = monitor.periodic_work if monitor else {}
        Rehearsal(take_steps, training, state, p, context.title, periodic_work).run(context.trial)


def _monitoring(
    training: Training, state: TrainingState, context: TrainingContext, *, with_bar: bool
) -> AbstractContextManager[Monitor | None]:
    """Only the main process has a monitor."""
    if not training.devices.is_main:
        return nullcontext()
    schedule, p = training.schedule, training.p
    return monitoring(
        context.watch, context.title, schedule, p, state.step, with_bar=with_bar, earlier_rows=state.losses
    )


def save(training: Training, state: TrainingState, data: TrainingData, out: Path, *, is_early: bool) -> None:
    """Writes the trained networks, their checkpoints, the previews and the tables."""
    if training.devices.is_main:
        _write_result(training, state, out, is_early=is_early)
        for networks in (paths.networks(out), *paths.checkpoints(out).glob("*")):
            if training.p.refiner and training.refiner:  # a reused checkpoint may have been saved with another scale
                update_description(networks, input_scale=training.p.refiner.input_scale)
            if training.p.appearance:
                appearance.fit(networks, data.clips, data.maps, data.training, training.devices.device.type)
    training.devices.wait()


@slow_work()
def _write_result(training: Training, state: TrainingState, out: Path, *, is_early: bool) -> None:
    p = training.p
    training.save_model(paths.networks(out), state.step)
    if is_early:
        saved_steps.mark_unfinished(paths.networks(out), p, state.step)
    elif p.validation.take == "best":  # it replaces the last generator
        _copy_writable(paths.best_generator(state.work), paths.networks(out))
    if paths.previews(state.work).is_dir():
        _copy_writable(paths.previews(state.work), paths.previews(out))
    # The state may be that of a training with more checkpoints.
    for checkpoint in sorted(paths.checkpoints(state.work).glob("*"), reverse=True)[: p.checkpoints.keep]:
        _copy_writable(checkpoint, paths.checkpoints(out) / checkpoint.name)
    state.write_tables(out)


def _copy_writable(source: Path, destination: Path) -> None:
    """Copies a folder without the modes of its files, which may be links to read-only files of the store."""
    shutil.copytree(source, destination, copy_function=shutil.copyfile, dirs_exist_ok=True)


def _write_findings(training: Training, state: TrainingState, context: TrainingContext) -> None:
    if training.devices.is_main:
        if not paths.preview(state.work, state.step).is_file():
            _write_last_preview(training, state, context.out)
        _write_remarks(state, training.p, context)


def _write_last_preview(training: Training, state: TrainingState, out: Path) -> None:
    """Adds a preview to a training that ends with a step that was saved before."""
    part = training.part_of(state.step)
    p, step_input = part.windows.p, start_of_sequence(part.windows, state.step, state.devices)
    fake = part.trainer.sample(step_input, p)
    picture = preview(step_input.batch, fake, part.windows.kind, warping=p.generator.warps)
    save_preview(picture, paths.preview(out, state.step))


def _write_remarks(state: TrainingState, p: params.Train, context: TrainingContext) -> None:
    """Writes and prints what the training's diagnostics have found."""
    losses = state.loss_table()
    warnings = [*diagnostics.rise_remarks(losses, p), *collapse.remarks(losses)]
    remarks = diagnostics.remarks(losses, p)
    if state.step < p.total_steps:
        remarks.insert(0, f"This is the model of step {state.step} of {p.total_steps}, as train.stop_at says.")
    paths.networks(context.out).mkdir(exist_ok=True)
    (paths.networks(context.out) / "remarks.txt").write_text("".join(f"{line}\n" for line in (*warnings, *remarks)))
    loop.warn(warnings, context.title)
    for remark in remarks:
        log.say(f"{context.title}: {remark}")
    if p.validation.take == "best" and not p.early_stop:
        best = min(state.validation, key=lambda row: row[p.validation.measure])
        log.say(
            f"{context.title}: the result is the model of step {best['step']}, because train.validation.take is best"
        )


@contextmanager
def _explain_too_large(p: params.Train, device: str) -> Iterator[None]:
    """Turns the errors of a step that is too large into messages that name settings."""
    try:
        yield
    except Exception as error:
        frames = "train.refiner.crop, crops or coarse_side" if p.refiner else "clips"
        smaller = f"a smaller batch_size or window_frames, smaller {frames}"
        if exceeds_cuda_index(error):
            raise InputError(f"a batch has more values than CUDA can index: use more GPUs, {smaller}") from None
        if not is_out_of_memory(error):
            raise
        remedies = [smaller]
        if device == "cuda" and p.precision != gpu_checks.half_precision():
            remedies.insert(0, f"train.precision {gpu_checks.half_precision()}")
        if p.checkpointing is not True and p.generator.norm != "batch":
            remedies.insert(0, "train.checkpointing true")
        log.note(f"{type(error).__name__}: {one_line(error)}")
        raise InputError(f"out of memory on {device}; these settings need less: {', '.join(remedies)}") from None
