"""Saves and loads the state of a training, so that a resumed training gives exactly the same result."""

import shutil
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pandas as pd
import torch
from safetensors.torch import load_file

from models.video_generator import State
from pipeline import paths
from pipeline.io import folders
from pipeline.io.outputs import link_or_copy
from pipeline.io.torch_files import read_state, save_state
from pipeline.runtime.progress import slow_work
from pipeline.training.batch import CarriedState
from pipeline.training.devices import Devices
from pipeline.training.phase_cache import PhaseCache
from pipeline.training.saved_steps import SavedStep

Row = dict[str, int | float]
"""Loss terms and other values by name, for a row of losses.csv or validation.csv."""
FINISHED = "finished.pt"
"""Beside a saved state: the components whose training has ended. It is written only once."""


def read_training_state(file: Path, *, lazily: bool = False) -> dict[str, Any]:
    """Reads a saved state with all its components, including the finished ones."""
    saved = read_state(file, lazily=lazily)
    if file.with_name(FINISHED).is_file():
        saved["parts"] = read_state(file.with_name(FINISHED), lazily=lazily) | saved["parts"]
    return saved


@dataclass
class TrainingState:
    """All that changes during a training: the networks, the number of the step, and the logged terms."""

    work: Path
    """The folder for saved states. It is kept if the training is interrupted."""
    stateful: dict[str, Any]
    """Networks, optimizers and other objects with a state_dict."""
    devices: Devices
    cache: PhaseCache | None = None
    starts: dict[str, int] = field(default_factory=dict)
    """The step after which a component of `stateful` begins to train, if not 0. Earlier states do not have it.
    The components that began before it are then finished."""
    saves_rng: bool = False
    """Only custom losses draw from torch's global random number generators during a step."""
    step: int = 0
    carried: CarriedState | None = None
    """Passed from the last step to the next one."""
    recent: list[Row] = field(default_factory=list)
    """Loss terms of the steps after the last row of `losses`."""
    losses: list[Row] = field(default_factory=list)
    validation: list[Row] = field(default_factory=list)

    def _begun(self) -> dict[str, Any]:
        return {name: component for name, component in self.stateful.items() if self.step > self.starts.get(name, 0)}

    @slow_work()
    def resume(self) -> None:
        """Loads the saved state if there is one.

        The file is memory-mapped, so the processes of a machine share its pages. All that is kept must be a copy,
        because the next save replaces the file.
        """
        if folders.is_file(paths.training_state(self.work)):
            saved = read_training_state(paths.training_state(self.work), lazily=True)
            for name in ("step", "recent", "losses", "validation"):
                setattr(self, name, saved[name])
            for name, component in self._begun().items():
                component.load_state_dict(saved["parts"][name])
                if isinstance(component, torch.optim.Optimizer):
                    _match_memory_layouts(component)
            if "rng" in saved:
                self.devices.set_rng_states(saved["rng"])
            if saved["carried"]:  # the whole batch, of which each process takes its share
                frames, *past = (
                    x.chunk(self.devices.world_size)[self.devices.rank].to(self.devices.device, copy=True)
                    for x in saved["carried"]
                )
                self.carried = CarriedState(State(tuple(past) or None), frames)

    def take_checkpoint(self, saved: SavedStep, generator: torch.nn.Module) -> None:
        """Loads the generator of the present step, and the logs up to it, from a training that has gone further.

        The result is no state to go on from, so `save` must not follow.
        """
        assert saved.generator
        generator.load_state_dict(load_file(saved.generator / "generator.safetensors"))
        if paths.training_state(saved.folder).is_file():
            later = read_state(paths.training_state(saved.folder), lazily=True)
            losses, validation = later["losses"], later["validation"]
        else:
            losses, validation = map(_read_rows, (paths.losses(saved.folder), paths.training_validation(saved.folder)))
        self.losses = [row for row in losses if row["step"] <= self.step] or [{"step": self.step}]
        self.validation, self.recent = [row for row in validation if row["step"] <= self.step], []
        for folder in (paths.previews, paths.checkpoints):
            shutil.rmtree(folder(self.work), ignore_errors=True)
            for path in folder(saved.folder).glob("[0-9]*"):
                number = path.name if path.is_dir() else path.stem
                if number.isdecimal() and int(number) <= self.step:
                    for file in path.iterdir() if path.is_dir() else [path]:
                        link_or_copy(file, self.work / file.relative_to(saved.folder))

    def save(self) -> None:
        """Writes the state to the folder `work`, and adds it to the cache.

        Every process must call this, but only the first one writes the file.
        """
        # First the frames, then the state at each scale, as `resume` expects them.
        carried = None
        if self.carried:
            carried = [self.devices.gather(x) for x in (self.carried.frames, *(self.carried.state.past or ()))]
        rng = {"rng": self.devices.rng_states()} if self.saves_rng else {}
        if self.devices.is_main:
            self._write({**rng, "carried": carried})

    @slow_work()
    def _write(self, gathered: dict[str, Any]) -> None:
        saved = {name: getattr(self, name) for name in ("step", "recent", "losses", "validation")}
        state_dicts = {name: component.state_dict() for name, component in self._begun().items()}
        if state_dicts.keys() & self.starts:
            finished = {name: state_dicts.pop(name) for name in self.stateful if name not in self.starts}
            if finished and not (self.work / FINISHED).is_file():
                save_state(self.work / FINISHED, finished)
        save_state(paths.training_state(self.work), {**saved, **gathered, "parts": state_dicts})
        if self.cache:
            self.cache.keep(self.work, self.step)

    def log(self, step: int, terms: Row, every: int) -> None:
        """Adds the terms of a step. Every `every` steps, their means become a row of losses.csv."""
        self.recent.append(terms)
        if step % every == 0:
            self.losses, self.recent = self._rows(step), []

    def loss_table(self) -> pd.DataFrame:
        """Returns the content of losses.csv."""
        return pd.DataFrame(self._rows(self.step))

    def _rows(self, step: int) -> list[Row]:
        return [*self.losses, {"step": step, **mean_terms(self.recent)}] if self.recent else self.losses

    def write_tables(self, folder: Path) -> None:
        """Writes the tables of losses and of validation, if they have rows."""
        for path, table in (
            (paths.losses(folder), self.loss_table()),
            (paths.training_validation(folder), pd.DataFrame(self.validation)),
        ):
            if len(table):
                table.to_csv(path, index=False, float_format="%.6g", lineterminator="\n")


def _read_rows(table: Path) -> list[Any]:
    return pd.read_csv(table).to_dict("records") if table.is_file() else []


def mean_terms(rows: list[Row]) -> Row:
    """Returns the mean of each term. Rows without the term are ignored."""
    return {str(name): float(mean) for name, mean in pd.DataFrame(rows).mean().items()}


def _match_memory_layouts(optimizer: torch.optim.Optimizer) -> None:
    """Copies the optimizer's state, in the memory layout of the weights. Fused Adam needs that, and does not check it.

    Older releases saved another layout.
    """
    for weight, state in optimizer.state.items():
        for name, value in state.items():
            if isinstance(value, torch.Tensor):
                state[name] = torch.empty_like(weight).copy_(value) if value.shape == weight.shape else value.clone()
