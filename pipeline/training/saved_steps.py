"""Finds the steps of a training whose generator is saved, in a state or as a checkpoint."""

import json
import shutil
from collections.abc import Iterable
from dataclasses import dataclass
from itertools import accumulate
from pathlib import Path
from typing import Any

from pipeline import params, paths
from pipeline.inference import provenance
from pipeline.io import outputs
from pipeline.runtime.progress import notice
from pipeline.training.phase_cache import PhaseCache, link_folder, saved_step


@dataclass(frozen=True)
class SavedStep:
    folder: Path
    """The work folder of a training, its copy in the phase cache, or its result."""
    generator: Path | None = None
    """The folder of the checkpoint. None = the weights are in the state."""


def checkpoints_in(folder: Path) -> dict[int, SavedStep]:
    """Leaves out one that is being written: its description comes last."""
    descriptions = paths.checkpoints(folder).glob("[0-9]*/generator.json")
    return {
        int(file.parent.name): SavedStep(folder, file.parent) for file in descriptions if file.parent.name.isdecimal()
    }


def stopped_step(result: Path) -> int | None:
    """Returns the step of a result that `stop_at` has ended early."""
    file = paths.networks(result) / "generator.json"
    return json.loads(file.read_text()).get("step") if file.is_file() else None


def find_saved_steps(cache: PhaseCache | None, folders: Iterable[Path]) -> dict[int, SavedStep]:
    """Returns what is saved of one training. A state goes before a checkpoint of the same step.

    `folders`: its work folders and results.
    """
    checkpoints: dict[int, SavedStep] = {}
    states: dict[int, SavedStep] = {}
    for folder in folders:
        checkpoints |= checkpoints_in(folder)
        if step := saved_step(folder):
            states[step] = SavedStep(folder)
    for state in cache.states() if cache else ():
        checkpoints |= {step: saved for step, saved in checkpoints_in(state.folder).items() if step <= state.same}
        if state.step <= state.same:
            states[state.step] = SavedStep(state.folder)
    return dict(sorted((checkpoints | states).items()))


def restore(
    work: Path, p: params.Train, cache: PhaseCache | None, *, unstopped: Iterable[Path], stage: str
) -> SavedStep | None:
    """Puts the latest state up to the last step into `work`, or returns the checkpoint of the step `stop_at`.

    `unstopped`: the folders of the same training without `stop_at`, or with a later one. They stay as they are.
    """
    saved = find_saved_steps(cache, unstopped) if p.early_stop else {}
    if p.stop_at in saved and saved[p.stop_at].generator:
        notice(f"{stage}: takes the checkpoint of step {p.stop_at}")
        return saved[p.stop_at]
    if cache:
        cache.restore(work, stage)
    state_steps = [step for step, one in saved.items() if not one.generator and step <= p.last_step]
    if state_steps and state_steps[-1] > saved_step(work):
        shutil.rmtree(work, ignore_errors=True)
        link_folder(saved[state_steps[-1]].folder, work)
    return None


def mark_unfinished(folder: Path, p: params.Train, step: int) -> None:
    """Adds the step to the description of a saved generator, and turns off the parts that it has not trained yet."""
    file = folder / "generator.json"
    if step >= p.total_steps or not file.is_file():  # pix2pixHD has another file
        return
    description = json.loads(file.read_text()) | {"step": step}
    if description.get("coarse_class", description["class"]) == "VideoGenerator":
        description["generator"] |= _trained_parts(p.generator_settings(), step)
    if description.get("refiner"):
        ends = accumulate(phase.steps for phase in p.phases())
        current = next(phase for phase, end in zip(p.phases(), ends, strict=True) if step <= end)
        description["refiner"]["each_alone"] |= current.sequence_frames == 1 and p.initial_weights is None
    with outputs.replacing(file) as new:
        new.write_text(provenance.format_description(description))


def _trained_parts(p: params.Train, step: int) -> dict[str, Any]:
    """Returns the arguments of VideoGenerator with which it uses only what the steps up to this one have trained."""
    starts = accumulate((phase.steps for phase in p.phases()), initial=0)
    begun = [(phase, step - start) for phase, start in zip(p.phases(), starts, strict=False) if start < step]
    scales = max(phase.scales for phase, _ in begun)
    has_doubled = any(phase.double_every and done > phase.double_every for phase, done in begun)
    has_sequences = has_doubled or any(phase.sequence_frames > 1 for phase, _ in begun)
    knows_past_frames = has_sequences or p.start_from_nothing < 1 or p.initial_weights is not None
    arguments: dict[str, Any] = {} if knows_past_frames else {"each_alone": True}
    if scales < p.generator.scales:
        arguments |= {"scales": scales, "halvings": p.generator.scales - scales}
    return arguments
