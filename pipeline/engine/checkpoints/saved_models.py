"""The models NAME@STEP and NAME@latest: generators from the states and checkpoints of a dataset's training.

It only reads and links files, and takes no lock, so a running training is not disturbed.
"""

import csv
import shutil
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from pipeline import paths
from pipeline.engine.cache.training_keys import TrainingKeys
from pipeline.engine.plan import StagePlan, plan
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError, format_names
from pipeline.inference import provenance
from pipeline.io import outputs
from pipeline.io.manifest import WHOLE
from pipeline.io.store import Store
from pipeline.params.file import load
from pipeline.params.model_types import has_ability, require_ability
from pipeline.runtime.progress import notice
from pipeline.training.phase_cache import PhaseCache
from pipeline.training.saved_steps import SavedStep, checkpoints_in, find_saved_steps, mark_unfinished, stopped_step

LATEST = "latest"
ATTEMPTS = 3
"""A running training may delete a state between its listing and its reading."""


class SavedModels:
    """The saved steps for the current settings, and those in data/NAME/train, whose settings may be older."""

    def __init__(self, dataset: str) -> None:
        all_params, output = load(paths.PARAMS), paths.stage(dataset, "train")
        self.dataset, self.entry = dataset, all_params.entry(dataset)
        self.planned: StagePlan | None = None
        self.of_settings: dict[int, SavedStep] = {}
        self.of_output = checkpoints_in(output)
        self._is_output_current = False
        if last := _step_of_result(output, self.entry.train.validation.take):
            self.of_output[last] = SavedStep(output, paths.networks(output))
        if not has_ability(self.entry.model_type, "saved_steps"):
            return
        with suppress(InputError):  # an earlier stage has not run
            self.planned = plan(STAGES["train"], dataset, all_params, Store(paths.store()))
            keys, inputs = self.planned.keys, self.planned.inputs[WHOLE]
            assert isinstance(keys, TrainingKeys)
            cache = PhaseCache(keys.phases(inputs), self.entry.train, machine={})
            self.of_settings = find_saved_steps(cache, [*keys.training_folders(inputs), *keys.unstopped(inputs)])
            self._is_output_current = keys.is_current(inputs)

    @property
    def steps(self) -> dict[int, SavedStep]:
        """Prefers the finished model to its state, because an application adds files to it."""
        both = self.of_settings | self.of_output if self._is_output_current else self.of_output | self.of_settings
        return dict(sorted(both.items()))

    def latest(self) -> int:
        """Returns the step of the newest state, or of the finished model if that is newer."""
        if self._is_output_current or not (self.of_settings and self.of_output):
            return max(self.steps)
        last_steps = max(self.of_settings), max(self.of_output)
        return max(last_steps, key=lambda step: _weights_file(self.steps[step]).stat().st_mtime)

    def is_of_other_settings(self, step: int) -> bool:
        return bool(self.planned) and not self._is_output_current and step not in self.of_settings

    def write(self, name: str, folder: Path) -> int:
        """Writes the generator of `latest`, or of a number, to the folder. Returns its step."""
        step = self._step_of(name)
        saved = self.steps[step]
        if saved.generator:
            _link_generator(saved.generator, folder)
        if self.is_of_other_settings(step):
            notice(f"warning: {self.dataset}@{step} is of an earlier training, with other settings or clips")
        elif saved is self.of_settings.get(step):
            step = self._complete(saved, step, folder)
            if name != LATEST and step != int(name):
                raise InputError(f"the training has just replaced {self.dataset}@{name}: try {self.dataset}@{LATEST}")
        elif self.planned:  # releases before 0.9 have not marked their checkpoints
            mark_unfinished(folder, self.entry.train, step)
        if not provenance.read(folder) and (record := provenance.read(paths.networks(saved.folder))):
            provenance.write(folder, record | {"steps": step})  # a checkpoint has learned the footage of its training
        return step

    def _step_of(self, name: str) -> int:
        dataset = self.dataset
        if not self.steps:
            require_ability(self.entry.model_type, "saved_steps", dataset)
            raise InputError(f"{dataset} has no saved step yet: `vid2vid run {dataset}` trains a model")
        if name == LATEST:
            return self.latest()
        if not name.isdecimal() or int(name) not in self.steps:
            choices = format_names([f"{dataset}@{step}" for step in (LATEST, *self.steps)], most=20)
            raise InputError(f"{dataset}@{name} is not saved: choose from {choices}")
        return int(name)

    def _complete(self, saved: SavedStep, step: int, folder: Path) -> int:
        """Adds what the training writes only at its end. Returns the step, which a running training may have raised."""
        from pipeline.inference.generator import update_description
        from pipeline.io.split_table import read_index  # these import pandas and torch
        from pipeline.training import appearance, networks, validation

        assert self.planned
        p, folders = self.entry.train, self.planned.kind.arguments(WHOLE, self.planned.inputs[WHOLE])
        clips, _ = validation.hold_out(read_index(folders["dataset"], "train"), p.validation)
        if not saved.generator:
            kind = folders["maps"].for_clip(clips["clip"].iloc[0]).kind
            step = networks.write_generator_of_state(paths.training_state(saved.folder), p, kind, folder)
        mark_unfinished(folder, p, step)
        if p.refiner:  # a reused checkpoint may have been saved with another scale
            update_description(folder, input_scale=p.refiner.input_scale)
        if not (folder / provenance.FILE).is_file():  # the machine and versions are recorded only at the end
            record = self.planned.model_record()
            known = {name: value for name, value in record.values.items() if name not in ("machine", "versions")}
            replace(record, values=known | {"steps": step}).write(folder)
        if p.appearance:
            appearance.fit(folder, folders["clips"], folders["maps"], clips, "cpu")
        return step


def write_model(dataset: str, name: str, folder: Path) -> int:
    """Writes the model DATASET@NAME to the folder, and returns its step."""
    for _ in range(ATTEMPTS - 1):
        with suppress(FileNotFoundError, InputError):
            return SavedModels(dataset).write(name, folder)
        shutil.rmtree(folder, ignore_errors=True)
    return SavedModels(dataset).write(name, folder)


def describe(dataset: str) -> str:
    """Returns the lines for `vid2vid describe`. Empty if no step is saved."""
    models = SavedModels(dataset)
    if not models.steps:
        return ""
    lines = []
    for title, is_earlier in (("Saved steps, for --model", False), ("Of an earlier training", True)):
        if names := [f"{dataset}@{step}" for step in models.steps if models.is_of_other_settings(step) == is_earlier]:
            lines.append(f"{title}: {' '.join(names)}")
    return "\n".join([*lines, f"{dataset}@{LATEST} is step {models.latest()}."])


def _step_of_result(output: Path, take: str) -> int:
    """Returns the last step of a finished training, or 0 if the result may be the model of another step.

    `take`: the present `validation.take`, for a result that has no record of its own settings.
    """
    if step := stopped_step(output):
        return step
    with suppress(KeyError):
        take = provenance.read(paths.networks(output))["settings"]["train"]["validation"]["take"]
    if take == "last" and (paths.networks(output) / "generator.json").is_file():
        with suppress(FileNotFoundError, IndexError), paths.losses(output).open(newline="") as losses:
            return int([*csv.DictReader(losses)][-1]["step"])
    return 0


def _weights_file(saved: SavedStep) -> Path:
    return saved.generator / "generator.safetensors" if saved.generator else paths.training_state(saved.folder)


def _link_generator(source: Path, folder: Path) -> None:
    """Links the weights, but copies generator.json, which the caller edits."""
    for file in filter(Path.is_file, source.iterdir()):
        if file.name != "generator.json":
            outputs.link_or_copy(file, folder / file.name)
    shutil.copyfile(source / "generator.json", folder / "generator.json")
    if (source / provenance.OWN_FILES).is_dir():
        shutil.copytree(source / provenance.OWN_FILES, folder / provenance.OWN_FILES)
