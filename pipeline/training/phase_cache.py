"""Keeps the newest state of each phase, so that a training with other later phases goes on from there.

FOLDER/<key>/settings.json    all settings that the weights depend on up to the end of the phase; the key is their hash
FOLDER/<key>/<step>/          hard links to the training's work folder after this step
"""

import json
import shutil
from bisect import bisect_left
from itertools import accumulate
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from pipeline import params, paths
from pipeline.fingerprint import key_of
from pipeline.io import outputs
from pipeline.io.torch_files import read_state
from pipeline.params.training import PhaseSettings
from pipeline.progress import notice

ONLY_SHOWN = {"log_every", "preview_every"}
"""They count in the key of the result, but change no weight."""
SETTINGS = "settings.json"

Settings = dict[str, Any]
"""By their whole name, such as train.generator.width."""


class PhaseCache:
    def __init__(self, folder: Path, p: params.Train, machine: Settings) -> None:
        """`folder` is for one set of training clips and one version of the code."""
        self._folder = folder
        self._ends = list(accumulate(phase.steps for phase in p.phases()))
        of_phases = {*PhaseSettings.model_fields, "earlier_phases"}
        shared = {name: value for name, value in p.counted().items() if name not in ONLY_SHOWN | of_phases}
        if p.validation.every:  # it uses the window of the last phase in all phases
            shared["window_frames"] = p.window_frames
        self._settings = [_flat({"train": shared, "machine": machine}), *(phase.counted() for phase in p.phases())]
        """First those that all phases share, then those of each phase."""

    def folder_of(self, phase: int) -> Path:
        """Phases are counted from 1."""
        return self._folder / key_of({"settings": self._settings[: phase + 1]})[:16]

    def keep(self, work: Path, step: int) -> None:
        """Replaces the state of the step's phase by the one that has just been saved."""
        phase = bisect_left(self._ends, step) + 1
        folder = self.folder_of(phase)
        with outputs.replacing(folder / SETTINGS) as new:
            new.write_text(json.dumps(self._settings[: phase + 1]))
        _link_folder(work, folder / f"{step:010d}")
        for older in _states(folder)[:-1]:
            shutil.rmtree(older, ignore_errors=True)

    def restore(self, work: Path, stage: str) -> None:
        """Puts the latest state that these settings lead to into `work`, unless that has one as late.

        Says where the training goes on.
        """
        own_step = read_state(paths.training_state(work))["step"] if paths.training_state(work).is_file() else 0
        states = [state for phase in range(1, len(self._ends) + 1) for state in _states(self.folder_of(phase))]
        step = int(states[-1].name) if states else 0
        if step > own_step:
            shutil.rmtree(work, ignore_errors=True)
            _link_folder(states[-1], work)
            where = "after" if step in self._ends else "in"
            notice(
                f"{stage}: goes on from an earlier training, "
                f"{where} phase {bisect_left(self._ends, step) + 1} of {len(self._ends)}"
            )
        if not own_step and (reason := self._why_no_further(step)):
            notice(f"{stage}: {reason}")

    def _why_no_further(self, step: int) -> str:
        """Compares the settings with those of the most similar training that has got beyond this step."""
        found = []
        for file in self._folder.glob(f"*/{SETTINGS}"):
            if any(int(state.name) > step for state in _states(file.parent)):
                pairs = enumerate(zip(self._settings, json.loads(file.read_text()), strict=False))
                found += [(phase, self._changes(phase, old)) for phase, (new, old) in pairs if new != old][:1]
        if not found:
            return ""
        phase, changes = max(found, key=lambda one: (one[0], -len(one[1])))
        return f"phase {max(phase, 1)} is trained anew, because {'; '.join(changes)}"

    def _changes(self, phase: int, old: Settings) -> list[str]:
        new, changes = self._settings[phase], []
        for name in sorted(name for name in new | old if new.get(name) != old.get(name)):
            now, before = (json.dumps(one[name]) if name in one else "the default" for one in (new, old))
            may_be_inherited = 0 < phase < len(self._ends) and new.get(name) == self._settings[-1].get(name)
            hint = " (a phase that does not list it has the value of the last phase)" * may_be_inherited
            changes.append(f"{'its ' * (phase > 0)}{name} is {now}, and was {before}{hint}")
        return changes


def _states(folder: Path) -> list[Path]:
    return sorted(folder.glob("[0-9]*"))


def _link_folder(source: Path, destination: Path) -> None:
    """The destination appears whole or not at all."""
    with TemporaryDirectory(prefix=".", dir=destination.parent) as temporary:
        new = Path(temporary) / "new"
        for file in filter(Path.is_file, source.rglob("*")):
            outputs.link_or_copy(file, new / file.relative_to(source))
        if not destination.exists():  # another training may have reached the same step
            new.rename(destination)


def _flat(values: dict[str, Any], prefix: str = "") -> Settings:
    found: Settings = {}
    for name, value in values.items():
        found |= _flat(value, f"{prefix}{name}.") if isinstance(value, dict) else {f"{prefix}{name}": value}
    return found
