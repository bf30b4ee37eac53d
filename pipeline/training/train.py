"""Trains vid2vid, pix2pixHD, or a method that vid2vid is compared with. Writes the networks, losses.csv and previews.

An interrupted training continues from its last saved state, and gives exactly the same result.
So does one whose later steps have changed: see phase_cache.py.
"""

import math
import shutil
import signal
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import torch

from models.video_generator import VideoGenerator
from pipeline import log, params, paths
from pipeline.conditions.maps import Maps
from pipeline.errors import InputError, exceeds_cuda_index, is_out_of_memory
from pipeline.io.split_table import read_index
from pipeline.progress import notice, notice_all
from pipeline.runtime import gpu_checks
from pipeline.runtime.stop_signals import delayed_signals
from pipeline.trained.generator import Network
from pipeline.training import appearance, diagnostics, memory_probe, saved_steps, setup
from pipeline.training.batch import Batch, StepInput, batches, carry_over, start_of_sequence
from pipeline.training.devices import Devices
from pipeline.training.losses import generate
from pipeline.training.monitor import Monitor, monitoring, preview, save_preview
from pipeline.training.phase_cache import PhaseCache
from pipeline.training.rehearsal import Rehearsal, trial_settings
from pipeline.training.schedule import TrainingStep, decay_starts
from pipeline.training.trainer import Trainer
from pipeline.training.training_state import Row, TrainingState
from pipeline.training.validation import Validation, hold_out
from pipeline.training.windows import Windows


@dataclass(frozen=True)
class HeldOut:
    """The clips on which a training is measured, but which it does not learn from."""

    validation: Validation
    test_windows: Windows | None
    fixed_windows: Windows | None
    """The test windows on which the test loss is computed each time."""


def run(
    clips: Path,
    maps: Maps,
    optical_flow: Path | None,
    dataset: Path,
    out: Path,
    work: Path,
    watch: Path,
    p: params.Train,
    device: str,
    stage: str,
    image: params.TrainImageGenerator | None = None,
    phases: Path | None = None,
    network: type[Network] = VideoGenerator,
    reader: type[Windows] = Windows,
    trial: Path | None = None,
    unstopped: Sequence[Path] = (),
) -> Windows:
    """Trains a generator, and returns the training data.

    Writes `networks/` (the trained generator), `losses.csv`, `remarks.txt` and `previews/`.

    `image` is given only for the stage train_image_generator.
    Another `network`, such as a baseline, may need another `reader`.
    `trial`: the log of a trial, which takes only a few steps: see rehearsal.py.
    `unstopped`: with `stop_at`, the folders of the same training without it, whose steps are reused.
    """
    # Build the networks, and find the clips.
    devices = Devices(device)
    training_clips, validation_clips = hold_out(read_index(dataset, "train"), p.validation)
    kind = maps.for_clip(training_clips["clip"].iloc[0]).kind
    if device == "cuda" and p.precision == "bfloat16" and gpu_checks.half_precision() != "bfloat16":
        notice("warning: this GPU only emulates bfloat16, which needs far more memory: set train.precision to float16")
    may_need_much_memory = device == "cuda" and reader is Windows and not image and not trial
    if may_need_much_memory and not devices.any(paths.training_state(work).is_file()):
        memory_probe.require_memory(p, training_clips, kind, devices, network)
    trainer = (
        setup.pix2pix_hd_trainer(p, image.generator, kind, devices)
        if image
        else setup.vid2vid_trainer(p, kind, devices, network)
    )
    step_settings = trial_settings(p, int(training_clips["num_frames"].max())) if trial else p
    options = {"past_frames": trainer.generator.past_frames, "rank": devices.rank, "world_size": devices.world_size}
    windows = reader(clips, optical_flow, maps, training_clips, step_settings, **options)
    validation = Validation(windows, validation_clips, trainer)
    test_windows = diagnostics.test_windows(windows, read_index(dataset, "test")) if reader is Windows else None
    fixed_windows = diagnostics.fixed_windows(test_windows) if test_windows else None
    if test_windows and test_windows.kind != kind:
        raise InputError(
            f"the maps of the test clips are {test_windows.kind}, but those of the training clips are {kind}"
        )

    # Train, or continue an interrupted training.
    machine = {"device": device, "threads": torch.get_num_threads() if device == "cpu" else None}
    cache = PhaseCache(phases, p, machine) if phases and reader is Windows and devices.is_main else None
    checkpoint = saved_steps.restore(work, p, cache, unstopped=unstopped, stage=stage) if devices.is_main else None
    devices.wait()
    state = TrainingState(work, trainer.stateful(), devices, cache)
    state.resume()
    if p.initial_weights and not state.step and devices.is_main:
        log.say(f"{stage}: starts from {p.initial_weights}")
    if devices.any(checkpoint is not None):  # no step follows, so the other networks and the optimizers do not matter
        state.step = p.last_step
    if checkpoint:
        state.take_checkpoint(checkpoint, trainer.result())
    main_monitor = monitoring(
        watch, stage, windows.schedule, p, state.step, with_bar=not trial, earlier_rows=state.losses
    )
    # A signal waits until the state is saved. A trial has nothing to save.
    signal_delay: AbstractContextManager[list[int]] = nullcontext([]) if trial else delayed_signals()
    with (
        _explain_too_large(p, device),
        signal_delay as signals,
        main_monitor if devices.is_main else nullcontext() as monitor,
    ):
        held_out = HeldOut(validation, test_windows, fixed_windows)
        take_steps = partial(_train, trainer, windows, held_out=held_out, state=state, monitor=monitor, signals=signals)
        if trial:
            Rehearsal(take_steps, windows, state, p, stage).run(trial)
        else:
            take_steps(batches(windows, range(state.step + 1, windows.schedule.steps + 1), devices))

    # Write the trained generator.
    if devices.is_main:
        _write_result(out, trainer, state, p, is_early=not trial and state.step < p.total_steps)
        if not trial and not paths.preview(out, state.step).is_file():
            _write_last_preview(out, trainer, windows, state)
        if not trial:
            _write_remarks(out, state, p, stage)
        if p.appearance:
            for networks in (paths.networks(out), *paths.checkpoints(out).glob("*")):
                appearance.fit_mixtures(networks, clips, maps, training_clips, device)
    devices.wait()
    return windows


def _train(
    trainer: Trainer,
    windows: Windows,
    steps: Iterable[tuple[TrainingStep, Batch]],
    *,
    held_out: HeldOut,
    state: TrainingState,
    monitor: Monitor | None,
    signals: list[int],
) -> None:
    """Runs the training loop, until the last of `steps` is done or `signals` gets one.

    Only the main process has a `monitor`.
    """
    p, devices = windows.p, state.devices
    saved_anyway = {*windows.schedule.ends, *decay_starts(p.phases()), windows.schedule.steps}
    unlogged = deque[Callable[[], None]]()
    for step, batch in steps:
        # Generate frames, and update all networks.
        step_input = StepInput(step, batch, None if step.starts_sequence else state.carried)
        fake, read_terms = trainer.step(step_input, p, devices)
        state.step = step.number
        state.carried = carry_over(fake, step_input.carried, p.group_strides)

        # Show how the training goes.
        test_terms = _test_terms(trainer, step, held_out, devices, p) if monitor else {}
        unlogged.append(partial(_log, state, monitor, step, read_terms, test_terms, p))
        is_last = step.number == windows.schedule.steps
        is_stopping = devices.any(bool(signals))
        if monitor:
            if is_last or step.number % p.preview_every == 0:
                picture = preview(batch, fake, windows.kind, warping=p.generator.warping)
                monitor.preview(picture, paths.preview(state.work, step.number), step.number)
            has_all_scales = step.phase.scales == p.generator.scales
            if p.validation.every and has_all_scales and step.number % p.validation.every == 0:
                _validate(held_out.validation, trainer, state, monitor, p.validation.measure)
            if p.checkpoints.keep and step.number % p.checkpoints.every == 0:
                _keep_checkpoint(trainer, state, p)

        # Log and save.
        should_save = step.number in saved_anyway or is_stopping or step.number % p.save_every == 0
        # On a GPU, log each step one step later, because reading its terms waits for the GPU. Before saving, log all.
        delay = 0 if should_save or devices.device.type == "cpu" else 1
        while len(unlogged) > delay:
            unlogged.popleft()()
        if should_save:
            state.save()
        if is_stopping:
            devices.wait()  # if another process ended now, torchrun or Slurm would kill the one that still saves
            if monitor:
                monitor.stopped(step.number)
            signals.append(signal.SIGTERM)  # for the processes that have not received the signal
            break
        del batch, step_input, fake  # the next batch needs the memory
    for log_step in unlogged:  # the steps of a trial end without a save
        log_step()

    # The last validation is not in the saved state, because a longer training would not have it.
    is_validated = any(row["step"] == state.step for row in state.validation)
    if monitor and p.validation.every and state.step == p.total_steps and not is_validated:
        _validate(held_out.validation, trainer, state, monitor, p.validation.measure)


def _test_terms(
    trainer: Trainer, step: TrainingStep, held_out: HeldOut, devices: Devices, p: params.Train
) -> dict[str, float]:
    """Returns the loss and the discriminators' AUC on test clips. Empty at steps at which they are not due."""
    if not (held_out.test_windows and held_out.fixed_windows and diagnostics.is_due(step)):
        return {}
    fixed_input = start_of_sequence(held_out.fixed_windows, diagnostics.fixed_window_number(step), devices)
    terms = trainer.test_loss(fixed_input, p, devices)
    if step.phase.discriminators:
        terms |= trainer.aucs(start_of_sequence(held_out.test_windows, step.number, devices), p, devices)
    return terms


def _log(
    state: TrainingState,
    monitor: Monitor | None,
    step: TrainingStep,
    read_terms: Callable[[], dict[str, float]],
    test_terms: Row,
    p: params.Train,
) -> None:
    terms = {**read_terms(), **test_terms}
    state.log(step.number, terms, p.log_every)
    if monitor:
        monitor.step(step, terms)
        monitor.write_status(step.number, state.loss_table)
        if test_terms and step.number % diagnostics.TEST_CYCLE == 0:
            _warn(diagnostics.rise_remarks(state.loss_table(), p), monitor.name)


def _validate(validation: Validation, trainer: Trainer, state: TrainingState, monitor: Monitor, measure: str) -> None:
    """Computes loss terms on the held-out clips. Saves the generator if its term `measure` is the lowest so far."""
    terms = validation.run()
    monitor.validation(state.step, terms)
    if terms[measure] < min((row[measure] for row in state.validation), default=math.inf):
        _replace_saved_generator(trainer, paths.best_generator(state.work))
    state.validation.append({"step": state.step, **terms})


def _replace_saved_generator(trainer: Trainer, folder: Path) -> None:
    shutil.rmtree(folder, ignore_errors=True)  # the phase cache has links to the old files
    trainer.save(folder)


def _keep_checkpoint(trainer: Trainer, state: TrainingState, p: params.Train) -> None:
    """Saves a copy of the generator, and deletes all but the last copies."""
    folder = paths.checkpoint(state.work, state.step)
    _replace_saved_generator(trainer, folder)
    saved_steps.mark_unfinished(folder, p, state.step)
    for old in sorted(paths.checkpoints(state.work).iterdir())[: -p.checkpoints.keep]:
        shutil.rmtree(old)


def _write_result(out: Path, trainer: Trainer, state: TrainingState, p: params.Train, *, is_early: bool) -> None:
    trainer.save(paths.networks(out))
    if is_early:
        saved_steps.mark_unfinished(paths.networks(out), p, state.step)
    elif p.validation.take == "best":  # it replaces the last generator
        shutil.copytree(paths.best_generator(state.work), paths.networks(out), dirs_exist_ok=True)
    if paths.previews(state.work).is_dir():
        shutil.copytree(paths.previews(state.work), paths.previews(out))
    # The state may be that of a training with more checkpoints.
    for checkpoint in sorted(paths.checkpoints(state.work).glob("*"), reverse=True)[: p.checkpoints.keep]:
        shutil.copytree(checkpoint, paths.checkpoints(out) / checkpoint.name)
    state.write_tables(out)


@torch.no_grad()
def _write_last_preview(out: Path, trainer: Trainer, windows: Windows, state: TrainingState) -> None:
    """Adds a preview to a training that ends with a step that was saved before."""
    p, step_input = windows.p, start_of_sequence(windows, state.step, state.devices)
    fake = generate(trainer.result(), step_input, p)
    picture = preview(step_input.batch, fake, windows.kind, warping=p.generator.warping)
    save_preview(picture, paths.preview(out, state.step))


def _write_remarks(out: Path, state: TrainingState, p: params.Train, stage: str) -> None:
    """Writes and prints what the training's diagnostics have found."""
    losses = state.loss_table()
    warnings, remarks = diagnostics.rise_remarks(losses, p), diagnostics.remarks(losses, p)
    if state.step < p.total_steps:
        remarks.insert(0, f"This is the model of step {state.step} of {p.total_steps}, as train.stop_at says.")
    (out / "remarks.txt").write_text("".join(f"{remark}\n" for remark in (*warnings, *remarks)))
    _warn(warnings, stage)
    for remark in remarks:
        log.say(f"{stage}: {remark}")


def _warn(warnings: list[str], stage: str) -> None:
    notice_all(f"warning: {stage}: {warning}" for warning in warnings)


@contextmanager
def _explain_too_large(p: params.Train, device: str) -> Iterator[None]:
    """Turns the errors of a step that is too large into messages that name settings."""
    try:
        yield
    except Exception as error:
        smaller = "a smaller batch_size or window_frames, smaller clips"
        if exceeds_cuda_index(error):
            raise InputError(f"a batch has more values than CUDA can index: use more GPUs, {smaller}") from None
        if not is_out_of_memory(error):
            raise
        remedies = [smaller]
        if device == "cuda" and p.precision != gpu_checks.half_precision():
            remedies.insert(0, f"train.precision {gpu_checks.half_precision()}")
        if not p.checkpointing and p.generator.norm != "batch":
            remedies.insert(0, "train.checkpointing true")
        raise InputError(f"out of memory on {device}; these settings need less: {', '.join(remedies)}") from None
