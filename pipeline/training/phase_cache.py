"""Keeps the newest state of each phase, so that a training with other later phases goes on from there.

FOLDER/<key>/settings.json    all settings that the weights depend on up to the end of the phase; the key is their hash
FOLDER/<key>/<step>/          hard links to the training's work folder after this step
"""

import json
import shutil
from bisect import bisect_left
from collections.abc import Iterator
from itertools import accumulate
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from pipeline import params, paths
from pipeline.hashing import key_of
from pipeline.io import outputs
from pipeline.params.training import PhaseSettings
from pipeline.progress import notice

DISPLAY_SETTINGS = {"log_every", "preview_every"}
"""Settings that count in the key of the result, but change no weight."""
SETTINGS = "settings.json"
MACHINE = "machine."
OTHER_MACHINE = (
    "goes on with another device or number of threads, so its result is not equal, bit for bit, "
    "to that of an uninterrupted training"
)

Settings = dict[str, Any]
"""By their whole name, such as train.generator.width."""


class PhaseCache:
    """The saved states of all trainings on the same clips, as seen by the training with the settings `p`."""

    def __init__(self, folder: Path, p: params.Train, machine: Settings) -> None:
        """`folder` is for one set of training clips and one version of the code."""
        self._folder = folder
        self._ends = list(accumulate(phase.steps for phase in p.phases()))
        phase_fields = {*PhaseSettings.model_fields, "earlier_phases"}
        shared = {name: value for name, value in p.key_fields().items() if name not in DISPLAY_SETTINGS | phase_fields}
        if p.validation.every:  # it uses the window of the last phase in all phases
            shared["window_frames"] = p.window_frames
        self._machine = _flatten(machine, MACHINE)
        self._settings = json.loads(
            json.dumps([_flatten({"train": shared}), *(phase.key_fields() for phase in p.phases())])
        )
        """First those that all phases share, then those of each phase."""

    def phase_folder(self, phase: int) -> Path:
        """Returns where this machine keeps its state. Phases are counted from 1."""
        return self._folder / key_of({"settings": self._phase_settings(phase)})[:16]

    def _phase_settings(self, phase: int) -> list[Settings]:
        return [self._settings[0] | self._machine, *self._settings[1 : phase + 1]]

    def keep(self, work: Path, step: int) -> None:
        """Replaces the state of the step's phase by the one that has just been saved."""
        phase = bisect_left(self._ends, step) + 1
        folder = self.phase_folder(phase)
        with outputs.replacing(folder / SETTINGS) as new:
            new.write_text(json.dumps(self._phase_settings(phase)))
        _link_folder(work, folder / f"{step:010d}")
        for older in _saved_states(folder)[:-1]:
            shutil.rmtree(older, ignore_errors=True)

    def restore(self, work: Path, stage: str) -> None:
        """Puts the latest state that these settings lead to into `work`, unless that has one as late.

        Says where the training goes on.
        """
        own_step, step = saved_step(work), self.latest_step()
        if step > own_step:
            phase = bisect_left(self._ends, step) + 1
            states = [state for state in self._usable_states() if int(state.name) == step]
            state = max(states, key=lambda state: state.parent == self.phase_folder(phase))
            shutil.rmtree(work, ignore_errors=True)
            _link_folder(state, work)
            where = "after" if step in self._ends else "in"
            notice(f"{stage}: goes on from an earlier training, {where} phase {phase} of {len(self._ends)}")
            if state.parent != self.phase_folder(phase):
                notice(f"{stage}: {OTHER_MACHINE}")
        if not own_step and (reason := self._explain_restart(step)):
            notice(f"{stage}: {reason}")

    def latest_step(self) -> int:
        """Returns the step of the latest state that these settings lead to, on any machine. 0 if there is none."""
        return max((int(state.name) for state in self._usable_states()), default=0)

    def _usable_states(self) -> list[Path]:
        """Returns the states that these settings lead to, on any machine."""
        same = (folder for folder, settings in self._cached_phases() if settings == self._settings[: len(settings)])
        return [state for folder in same for state in _saved_states(folder)]

    def _cached_phases(self) -> Iterator[tuple[Path, list[Settings]]]:
        """Yields the folder of each phase of all trainings, with its settings, except those of the machine."""
        for file in self._folder.glob(f"*/{SETTINGS}"):
            shared, *phases = json.loads(file.read_text())
            yield file.parent, [{name: shared[name] for name in shared if not name.startswith(MACHINE)}, *phases]

    def _explain_restart(self, step: int) -> str:
        """Returns why the training cannot go on from a state after this step, or empty text.

        It compares the settings with those of the most similar training that has got beyond this step.
        """
        differences = []
        for folder, settings in self._cached_phases():
            if any(int(state.name) > step for state in _saved_states(folder)):
                pairs = enumerate(zip(self._settings, settings, strict=False))
                changed = [(phase, self._describe_changes(phase, old)) for phase, (new, old) in pairs if new != old]
                if changed:
                    differences.append(changed[0])
        if not differences:
            return ""
        phase, changes = max(differences, key=lambda difference: (difference[0], -len(difference[1])))
        return f"phase {max(phase, 1)} is trained anew, because {'; '.join(changes)}"

    def _describe_changes(self, phase: int, old: Settings) -> list[str]:
        new, changes = self._settings[phase], []
        for name in sorted(name for name in new | old if new.get(name) != old.get(name)):
            now, before = (json.dumps(settings[name]) if name in settings else "the default" for settings in (new, old))
            may_be_inherited = 0 < phase < len(self._ends) and new.get(name) == self._settings[-1].get(name)
            hint = " (a phase that does not list it has the value of the last phase)" if may_be_inherited else ""
            subject = f"its {name}" if phase > 0 else name
            changes.append(f"{subject} is {now}, and was {before}{hint}")
        return changes


def saved_step(work: Path) -> int:
    """Returns the step of the state in a work folder, or 0 if it has none."""
    if not paths.training_state(work).is_file():
        return 0
    from pipeline.io.torch_files import read_state  # torch takes seconds, which a dry run mostly saves

    return read_state(paths.training_state(work), lazily=True)["step"]


def _saved_states(folder: Path) -> list[Path]:
    return sorted(folder.glob("[0-9]*"))


def _link_folder(source: Path, destination: Path) -> None:
    """Copies a folder by hard links. The destination appears whole or not at all."""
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
