"""A target is a stage of one dataset, such as train@smoke. Finds the targets that it depends on."""

from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from pipeline import params, paths
from pipeline.engine.declaration import Stage
from pipeline.engine.stages import STAGES
from pipeline.params import yaml_file
from pipeline.params.file import Params
from pipeline.runtime.graphs import reachable


class Target(NamedTuple):
    """A stage of a dataset."""

    stage: str
    dataset: str

    @property
    def folder(self) -> Path:
        return paths.stage(self.dataset, self.stage)

    @property
    def is_frozen(self) -> bool:
        """Whether dvc.yaml has `frozen: true` for the stage, so that its output stays as it is."""
        file = STAGES[self.stage].dvc_file
        if not (file.is_file() and b"frozen" in file.read_bytes()):  # parsing would slow down every stage
            return False
        return bool(yaml_file.read(file)["stages"].get(self.stage, {}).get("do", {}).get("frozen"))

    def reads(self, all_params: Params) -> list[Target]:
        """Returns the targets whose outputs it reads. The segmentation model may be that of another dataset."""
        stage, entry = STAGES[self.stage], all_params.entry(self.dataset)
        names = stage.reads() + stage.models(entry)
        return [
            Target(name, entry.segmentation.weights_from if STAGES[name].is_shared else self.dataset) for name in names
        ]

    def __str__(self) -> str:
        return f"{self.stage}@{self.dataset}"


def with_upstream(targets: Iterable[Target], all_params: Params) -> list[Target]:
    """Returns the targets and all stages that they depend on, in an order in which they can run."""
    needed = reachable(targets, lambda target: target.reads(all_params))
    return sorted(needed, key=lambda target: ([*STAGES].index(target.stage), target.dataset))


def all_up_to(last: str) -> list[str]:
    """Returns this stage, and all that are above it in the table, even if it does not read them.

    DVC's commands fail at a stage that has never run, even if the dataset does not use it.
    """
    names = [*STAGES]
    return names[names.index(last) :: -1]


def input_folders(stage: Stage, dataset: str, all_params: Params) -> dict[str, Path]:
    """Returns the output folder of each stage that this one reads, except for maps that the dataset lacks."""
    sections = (section for _, section in all_params.entry(dataset) if isinstance(section, params.OptionalBackend))
    lacking = {params.section_name(type(section)) for section in sections if section.backend is None}
    if not all_params.entry(dataset).extra_maps:
        lacking.add("extra_maps")
    lacking.update(stage.after)
    read = Target(stage.name, dataset).reads(all_params)
    return {target.stage: target.folder for target in read if target.stage not in lacking}
