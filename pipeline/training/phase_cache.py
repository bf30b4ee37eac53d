"""Keeps states of each phase, so that a training whose first steps are the same goes on from there.

FOLDER/<key>/settings.json    all settings that the weights depend on up to the end of the phase; the key is their hash
FOLDER/<key>/<step>/          hard links to the training's work folder after this step
FOLDER/<key>/<result>.uses    an empty file for each training that has passed through this phase, named by its cache key

A phase keeps its newest state, and the one at which its learning rate begins to decay.
"""

import json
import shutil
from bisect import bisect_left
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from itertools import accumulate
from math import floor
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from pydantic import ValidationError

from pipeline import params, paths
from pipeline.errors import with_unit
from pipeline.io import outputs
from pipeline.params import defaults, yaml_file
from pipeline.params.phases import PhaseSettings, RefinerPhase
from pipeline.runtime.hashing import key_of
from pipeline.runtime.progress import notice
from pipeline.training.schedule import decay_starts, same_steps

NOT_COMPARED = {"log_every", "preview_every", "checkpoints", "stop_at", "step_share"}
"""Settings that count in the key of the result, but change no step. `step_share` is part of the phases."""
SETTINGS = "settings.json"
MACHINE = "machine."
OTHER_MACHINE = (
    "resumes with another device or number of threads, so its result is not equal, bit for bit, "
    "to that of an uninterrupted training run"
)

Settings = dict[str, Any]
"""By their whole name, such as train.generator.width."""


@dataclass(frozen=True)
class CachedState:
    """A state of any training on the same clips."""

    folder: Path
    shared: Settings
    machine: Settings
    phases: list[params.Phase]
    """Up to that of the state."""
    same: int
    """The number of first steps that this training and the present one have in common."""

    @property
    def step(self) -> int:
        return int(self.folder.name)


def shared_settings(p: params.Train, key_fields: Settings) -> Settings:
    """Returns those of the `key_fields` of `p` that all phases depend on."""
    phase_fields = {*PhaseSettings.model_fields, "earlier_phases"}
    shared = {name: value for name, value in key_fields.items() if name not in NOT_COMPARED | phase_fields}
    if p.refiner:  # its other settings are those of its own phases
        shared["refiner"] = {"coarse_side": p.refiner.coarse_side}
    if p.validation.every:  # it uses the window of the last phase in all phases
        shared["window_frames"] = p.window_frames
    return dict(json.loads(json.dumps(_flatten({"train": shared}))))


class PhaseCache:
    """The saved states of all trainings on the same clips, as seen by the training with the settings `p`."""

    def __init__(self, folder: Path, p: params.Train, machine: Settings) -> None:
        """Opens the cache in `folder`, which is for one set of training clips and one version of the code."""
        self._folder, self._p, self._phases = folder, p, p.phases()
        self._ends = list(accumulate(phase.steps for phase in self._phases))
        self._shared = shared_settings(p, p.key_fields())
        self._machine = _flatten(machine, MACHINE)

    def phase_folder(self, phase: int) -> Path:
        """Returns where this machine keeps its states. Phases are counted from 1."""
        return self._folder / key_of({"settings": self._phase_settings(phase)})[:16]

    def _phase_settings(self, phase: int) -> list[Settings]:
        return [self._shared | self._machine, *(one.model_dump() for one in self._phases[:phase])]

    def keep(self, work: Path, step: int) -> None:
        """Adds the state that has just been saved, and removes those of its phase that are no longer needed."""
        phase = bisect_left(self._ends, step) + 1
        folder = self.phase_folder(phase)
        _mark_as_used(folder, work)
        with outputs.replacing(folder / SETTINGS) as new:
            new.write_text(json.dumps(self._phase_settings(phase)))
        link_folder(work, folder / f"{step:010d}")
        for older in _state_folders(folder)[:-1]:
            if int(older.name) not in (step, *decay_starts(self._phases)):
                shutil.rmtree(older, ignore_errors=True)

    def restore(self, work: Path, stage: str) -> None:
        """Puts the latest state that these settings lead to into `work`, unless that has one as late.

        Says where the training goes on.
        """
        for earlier in self._usable_states():
            _mark_as_used(earlier.folder.parent, work)
        own_step, state = saved_step(work), self._latest_state()
        if state and state.step > own_step:
            shutil.rmtree(work, ignore_errors=True)
            link_folder(state.folder, work)
            where = "after" if state.step in self._ends else "in"
            phase = bisect_left(self._ends, state.step) + 1
            notice(f"{stage}: resumes from an earlier training run, {where} phase {phase} of {len(self._ends)}")
        if state and state.step >= own_step and state.machine != self._machine:
            notice(f"{stage}: {OTHER_MACHINE}")
        if not own_step and (reason := self.explain_lost_steps(stage)):
            notice(f"{stage}: {reason}")

    def latest_step(self) -> int:
        """Returns the step of the latest state that these settings lead to, on any machine. 0 if there is none."""
        state = self._latest_state()
        return state.step if state else 0

    def _latest_state(self) -> CachedState | None:
        return max(self._usable_states(), key=lambda state: (state.step, state.machine == self._machine), default=None)

    def _usable_states(self) -> list[CachedState]:
        return [state for state in self.states() if state.step <= min(state.same, self._p.last_step)]

    def states(self) -> Iterator[CachedState]:
        for file in sorted(self._folder.glob(f"*/{SETTINGS}")):
            first, *others = json.loads(file.read_text())
            machine = {name: value for name, value in first.items() if name.startswith(MACHINE)}
            shared = {name: first[name] for name in first.keys() - machine}
            with suppress(ValidationError):  # a newer release may share the store
                phases = [(RefinerPhase if "crops" in one else params.Phase).model_validate(one) for one in others]
                same = same_steps(phases, self._phases) if shared == self._shared else 0
                for folder in _state_folders(file.parent):
                    yield CachedState(folder, shared, machine, phases, same)

    def explain_lost_steps(self, stage: str) -> str:
        """Returns how many steps of the most similar training cannot be reused, and why. Empty if there are none."""
        begin = self.latest_step()
        later = (state for state in self.states() if state.step > begin)
        lost = [state for state in later if state.same < min(state.step, self._p.last_step)]
        if not lost or begin >= self._p.last_step:
            return ""
        state = max(lost, key=lambda state: (state.same, -len(self._describe_changes(state)), state.step))
        phase = self._first_changed_phase(state)
        since = f" from step {begin + 1}" if begin > [0, *self._ends][phase] else ""
        advice = self._advice_to_keep(state, phase) if stage == "train" and state.shared == self._shared else ""
        return (
            f"phase {phase + 1} is trained anew{since}, because {'; '.join(self._describe_changes(state))}. "
            f"{with_unit(state.step - begin, 'step')} of an earlier training on these clips cannot be reused{advice}"
        )

    def _first_changed_phase(self, state: CachedState) -> int:
        """Counts from 0."""
        pairs = enumerate(zip(state.phases, self._phases, strict=False))
        return next(number for number, (old, new) in pairs if old != new) if state.shared == self._shared else 0

    def _describe_changes(self, state: CachedState) -> list[str]:
        phase, is_shared = self._first_changed_phase(state), state.shared != self._shared
        new = self._shared if is_shared else self._phases[phase].model_dump()
        old = state.shared if is_shared else state.phases[phase].model_dump()
        last = len(self._p.earlier_phases) if self._p.generator_steps else 0
        inherited = {} if is_shared or phase >= last else self._phases[last].model_dump()
        changes, default = [], _flatten({"train": defaults.values(params.Train)})
        for name in sorted(name for name in new | old if new.get(name) != old.get(name)):
            now, before = (json.dumps(settings.get(name, default.get(name))) for settings in (new, old))
            may_be_inherited = inherited and new.get(name) == inherited.get(name)
            hint = " (a phase that does not list it has the value of the last phase)" if may_be_inherited else ""
            changes.append(f"{name if is_shared else f'its {name}'} is {now}, and was {before}{hint}")
        return changes

    def _advice_to_keep(self, state: CachedState, phase: int) -> str:
        """Returns the settings that keep the state, if only the steps of the last phase have changed."""
        p, old, new = self._p, state.phases[phase], self._phases[phase]
        if p.refiner or phase < len(self._phases) - 1 or old.model_copy(update={"steps": new.steps}) != new:
            return ""
        old_steps = floor(round(old.steps / p.step_share, 6))
        if old.steps > new.steps:
            is_finished = state.step >= sum(one.steps for one in state.phases)
            settings = f"train.steps back to {old_steps}, and train.stop_at to {state.step}"
            return "" if is_finished else f". To end with them instead, set {settings}"
        last = p.model_dump() | {"steps": None, "scales": p.generator.scales, "only_finest": False}
        listed = [{name: value for name, value in one if value != last[name]} for one in p.earlier_phases]
        lines = [f"        - {yaml_file.in_one_line(values)}" for values in (*listed, {"steps": old_steps})]
        intro = ". To keep them, append a phase instead, with these lines in the section train:"
        return "\n".join([intro, "      earlier_phases:", *lines, f"      steps: {p.steps - old_steps}"])


def _mark_as_used(phase_folder: Path, work: Path) -> None:
    phase_folder.mkdir(parents=True, exist_ok=True)
    (phase_folder / f"{work.name}.uses").touch()


def prune(phases: Path, is_kept: Callable[[str], bool]) -> int:
    """Removes the phases that no kept training has passed through, and returns their number."""
    marks = list(phases.glob("*/*/*.uses"))
    unused = {mark.parent for mark in marks} - {mark.parent for mark in marks if is_kept(mark.stem)}
    for folder in unused:
        shutil.rmtree(folder)
    return len(unused)


def saved_step(work: Path) -> int:
    """Returns the step of the state in a work folder, or 0 if it has none."""
    if not paths.training_state(work).is_file():
        return 0
    from pipeline.io.torch_files import read_state  # torch takes seconds, which a dry run mostly saves

    return read_state(paths.training_state(work), lazily=True)["step"]


def _state_folders(folder: Path) -> list[Path]:
    return sorted(path for path in folder.glob("*") if path.name.isdecimal())


def link_folder(source: Path, destination: Path) -> None:
    """Copies a folder by hard links. Unlike `outputs.replacing`, it keeps an existing one, which may be in use."""
    with TemporaryDirectory(prefix=".", dir=destination.parent) as temporary:
        new = Path(temporary) / "new"
        for file in filter(Path.is_file, source.rglob("*")):
            outputs.link_or_copy(file, new / file.relative_to(source))
        if not destination.exists():  # another training may have reached the same step
            new.rename(destination)


def _flatten(values: dict[str, Any], prefix: str = "") -> Settings:
    flat: Settings = {}
    for name, value in values.items():
        flat |= _flatten(value, f"{prefix}{name}.") if isinstance(value, dict) else {f"{prefix}{name}": value}
    return flat
