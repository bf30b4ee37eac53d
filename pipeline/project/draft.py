"""A new dataset, between the first look at its footage and the planning of its clips."""

from dataclasses import dataclass, replace
from typing import Any

from pipeline import params, paths
from pipeline.params.file import load, merge
from pipeline.preprocessing.clips.sources import Footage, SourceSequence
from pipeline.project import machine, recipes
from pipeline.project.choices import ALL_FRAMES, Choices
from pipeline.project.frame_limit import frames_read
from pipeline.project.recipes import Budget, Sections, Tag
from pipeline.project.resolution import Resolution
from pipeline.tasks import Task


@dataclass
class Draft:
    """A new dataset, before its clips are planned."""

    name: str
    source: params.Videos | params.Frames | params.FaceForensics
    sequences: dict[str, SourceSequence]
    footage: dict[str, Footage]
    size: tuple[int, int]
    """The usual width and height of the footage."""
    budget: Budget
    task: Task
    tags: set[Tag]
    """With the task's name, they select the overlays of recipes.yaml."""
    sections: Sections
    """The settings that depend on the footage. They override the recipe."""
    left_out: dict[str, str]
    """What is wrong with each sequence that is not in `footage`."""
    sizes: dict[str, tuple[int, int]]
    """The width and height of each sequence."""
    tested: set[str]
    """The sequences that are all for testing. If there are none, the end of each sequence is."""
    choices: Choices
    captioned: set[str]
    """The sequences for which the user has captions."""
    resolution: Resolution
    results: str = ""
    """What the summary says about the results of an application."""

    @property
    def training_footage(self) -> dict[str, Footage]:
        return {name: footage for name, footage in self.footage.items() if name not in self.tested}

    @property
    def is_application(self) -> bool:
        return "application" in self.tags

    @property
    def uses_gpus(self) -> bool:
        return self.budget.name == "gpu" or bool(self.choices.gpus)

    def change(self, **sections: dict[str, Any]) -> None:
        self.sections = merge(self.sections, sections)

    def settings(self) -> Sections:
        """Returns the recipe, with the settings that depend on the footage."""
        settings = merge(recipes.settings_for({self.task.name, *self.tags}), self.sections)
        if refiner := settings["train"].get("refiner"):
            refiner["crop"] = min(refiner["crop"], *self.resolution.size)
        if crop := settings["train"].get("augmentation", {}).get("crop"):
            settings["train"]["augmentation"]["crop"] = [*map(min, crop, self.resolution.size)]
        if self.uses_gpus and not self.is_application:
            machine.round_up_batches(settings["train"], self.choices.gpus or machine.training_gpus())
        return settings

    def with_sections(self, **sections: dict[str, Any]) -> Draft:
        """Returns a copy with these settings."""
        return replace(self, sections=merge(self.sections, sections))

    def frame_limit(self) -> int:
        """Returns about how many frames are trained on."""
        if self.choices.max_frames or self.choices.keeps_all:
            return self.choices.max_frames or ALL_FRAMES
        if not self.budget.follows_training or self.is_application:
            return self.budget.train_frames
        defaults = load(paths.PARAMS).default_section(params.Train).model_dump()
        return frames_read(params.Train.model_validate(merge(defaults, self.settings()["train"])))
