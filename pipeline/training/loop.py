"""The training loop: takes steps, shows their progress, and saves states and checkpoints."""

import math
import shutil
import signal
from collections import deque
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path

import torch

from models.video_generator import Generated
from pipeline import params, paths
from pipeline.params.phases import TEST_CYCLE
from pipeline.runtime.progress import notice_all
from pipeline.training import collapse, diagnostics, saved_steps
from pipeline.training.batch import Batch, StepInput, carry_over
from pipeline.training.devices import read_numbers_later
from pipeline.training.monitor import Monitor, preview
from pipeline.training.parts import Part, Training
from pipeline.training.schedule import TrainingStep, decay_starts
from pipeline.training.timing import Stopwatch
from pipeline.training.trainer import Diverged
from pipeline.training.training_state import TrainingState


def fit(
    training: Training,
    steps: Iterable[tuple[TrainingStep, Batch]],
    *,
    state: TrainingState,
    monitor: Monitor | None,
    signals: list[int],
    is_rehearsal: bool = False,
) -> None:
    """Runs the training loop, until the last of `steps` is done or `signals` gets one.

    Only the main process has a `monitor`. A rehearsal skips most steps, so its quality is not judged.
    """
    devices, schedule = state.devices, training.schedule
    saved_anyway = {*schedule.ends, *decay_starts(training.p.phases()), schedule.steps}
    unlogged = deque[Callable[[], None]]()
    for step, batch in steps:
        part, p = training.part_of(step.number), training.settings_of(step.number)
        step_input = StepInput(step, batch, None if step.starts_sequence else state.carried)
        fake, read_terms = part.trainer.step(step_input, p, devices)
        _advance(training, state, step.number)
        state.carried = carry_over(fake, step_input.carried, p.group_strides) if fake else None

        read_tests = _test_terms(part, batch, p, monitor) if monitor else dict
        unlogged.append(partial(_log, state, monitor, step, read_terms, read_tests, batch.data_wait, training.p))
        is_stopping = devices.any(bool(signals))
        if monitor:
            if step.number == schedule.steps or step.number % p.preview_every == 0:
                with monitor.timing("preview", devices.device):
                    _preview(part, step_input, fake, monitor, state.work)
            _validate_and_checkpoint(training, state, monitor, step)

        should_save = step.number in saved_anyway or is_stopping or step.number % p.save_every == 0
        is_judged = step.number % TEST_CYCLE == 0 and not is_rehearsal
        # On a GPU, log each step one step later, because reading its terms waits for the GPU. Before saving, log all.
        _write_logs(unlogged, keep=0 if should_save or is_judged or devices.device.type == "cpu" else 1)
        if should_save:
            state.save()
        if is_judged:
            _judge(training, state, monitor, is_saved=should_save)
        if is_stopping:
            _stop_together(state, monitor, signals)
            break
        del batch, step_input, fake  # the next batch needs the memory
    _write_logs(unlogged, keep=0)  # the steps of a trial end without a save
    if not (is_rehearsal or signals):  # also if no step was left, so that a repeated command stops again
        _judge(training, state, monitor, is_saved=True)
    # The last validation is not in the saved state, because a longer training would not have it.
    is_validated = any(row["step"] == state.step for row in state.validation)
    if monitor and training.p.validation.every and state.step == training.p.total_steps and not is_validated:
        _validate(training, state, monitor)


def _advance(training: Training, state: TrainingState, step: int) -> None:
    state.step = step
    if state.validation and training.part_of(int(state.validation[0]["step"])) is not training.part_of(step):
        state.validation = []  # the generator's losses on whole frames cannot be compared with those on crops


def _preview(part: Part, step_input: StepInput, fake: Generated | None, monitor: Monitor, work: Path) -> None:
    p, step = part.windows.p, step_input.step.number
    frames = fake or part.trainer.sample(step_input, p)
    image = preview(step_input.batch, frames, part.windows.kind, warping=p.generator.warps)
    monitor.preview(image, paths.preview(work, step), step)


def _validate_and_checkpoint(training: Training, state: TrainingState, monitor: Monitor, step: TrainingStep) -> None:
    """Validates the generator and keeps a checkpoint, each if it is due."""
    p = training.part_of(step.number).windows.p
    if p.validation.every and step.phase.scales == p.generator.scales and step.number % p.validation.every == 0:
        with monitor.timing("validation", training.devices.device):
            _validate(training, state, monitor)
    if p.checkpoints.keep and step.number % p.checkpoints.every == 0:
        with monitor.timing("checkpoint", training.devices.device):
            _keep_checkpoint(training, state)


def _write_logs(unlogged: deque[Callable[[], None]], *, keep: int) -> None:
    while len(unlogged) > keep:
        unlogged.popleft()()


def _stop_together(state: TrainingState, monitor: Monitor | None, signals: list[int]) -> None:
    state.devices.wait()  # if another process ended now, torchrun or Slurm would kill the one that still saves
    if monitor:
        monitor.status.write(state.loss_table, at_once=True)
        monitor.stopped(state.step)
    signals.append(signal.SIGTERM)  # for the processes that have not received the signal


def _test_terms(part: Part, batch: Batch, p: params.Train, monitor: Monitor) -> Callable[[], dict[str, float]]:
    """Returns a function that waits for the loss and the discriminators' AUC on test clips, if they are due."""
    if not batch.for_test_loss:
        return dict
    with monitor.timing("tests", batch.real.device):
        terms = part.trainer.test_loss(batch.for_test_loss(), p)
        terms |= part.trainer.aucs(batch.for_aucs(), p) if batch.for_aucs else {}
    return read_numbers_later(list(terms), torch.stack([term.double() for term in terms.values()])) if terms else dict


def _log(
    state: TrainingState,
    monitor: Monitor | None,
    step: TrainingStep,
    read_terms: Callable[[], dict[str, float]],
    read_tests: Callable[[], dict[str, float]],
    data_wait: Stopwatch | None,
    p: params.Train,
) -> None:
    terms = {**read_terms(), **read_tests()}
    state.log(step.number, terms, p.log_every)
    waited = state.devices.max(data_wait.seconds() if data_wait else 0.0)  # all wait for the slowest
    if monitor:
        monitor.step(step, {"learning_rate": step.learning_rate * p.learning_rate_scale, **terms})
        monitor.step_time(step, waited, on_gpu=state.devices.device.type == "cuda")
        monitor.status.write(state.loss_table)


def _judge(training: Training, state: TrainingState, monitor: Monitor | None, *, is_saved: bool) -> None:
    """Saves the state and raises Diverged if the training has collapsed. Otherwise, warns of bad test losses."""
    losses = state.loss_table()
    if not training.p.accept_collapse and training.devices.any(bool(monitor) and collapse.has_collapsed(losses)):
        if not is_saved:
            state.save()
        training.devices.wait()
        raise Diverged(collapse.describe(state.step, training.p))
    if monitor and state.step < training.schedule.steps:  # the last warnings are among the remarks
        warn([*diagnostics.rise_remarks(losses, training.p), *collapse.remarks(losses)], monitor.name)


def _validate(training: Training, state: TrainingState, monitor: Monitor) -> None:
    """Computes loss terms on the held-out clips. Saves the generator if `validation.measure` is the lowest so far."""
    terms = training.part_of(state.step).validation.run()
    measure = training.p.validation.measure
    monitor.validation(state.step, terms)
    if terms[measure] < min((row[measure] for row in state.validation), default=math.inf):
        _replace_saved_generator(training, paths.best_generator(state.work), state.step)
    state.validation.append({"step": state.step, **terms})


def _replace_saved_generator(training: Training, folder: Path, step: int) -> None:
    shutil.rmtree(folder, ignore_errors=True)  # the phase cache has links to the old files
    training.save_model(folder, step)


def _keep_checkpoint(training: Training, state: TrainingState) -> None:
    """Saves a copy of the generator, and deletes all but the last copies."""
    p = training.p
    folder = paths.checkpoint(state.work, state.step)
    _replace_saved_generator(training, folder, state.step)
    saved_steps.mark_unfinished(folder, p, state.step)
    for old in sorted(paths.checkpoints(state.work).iterdir())[: -p.checkpoints.keep]:
        shutil.rmtree(old)


def warn(warnings: list[str], stage: str) -> None:
    notice_all(f"warning: {stage}: {warning}" for warning in warnings)
