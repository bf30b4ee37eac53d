"""What a stage declares. The engine calls its function with these keyword arguments:

function(**inputs, **settings, **needs, **item, context=context)

The item is what one job works on, such as `sequence`: see job_kinds.py. pipeline/context.py has the context.
"""

import importlib
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum
from pathlib import Path
from typing import Literal

from pipeline import applications, params, paths
from pipeline.io.manifest import Row
from pipeline.params.model_types import Application

MAPS = "maps"
"""An input that stands for all conditioning maps that the generator sees. It is passed as `Maps`."""
ALL_MAPS = "all_maps"
"""The same, with the extra maps that the generator does not see."""


class Need(StrEnum):
    """An optional argument that affects the result. A stage receives it only if it declares it."""

    ROOT = "root"
    """The folder of the raw files."""
    MODEL_TYPE = "model_type"
    """See pipeline/params/model_types.py. The code of the application's model then counts in the key."""
    DATASET_NAME = "dataset_name"
    """It counts in the key, so datasets do not share the result."""
    OWN_LABELS = "own_labels"
    """The folder that `vid2vid label` writes, or None."""
    SPLIT_FACTS = "split_facts"
    """The groups, and the test sequences that are unusable: see checks/split_leaks.py. They count in the key."""
    GENERATOR = "generator"
    """The section `train.generator`, for its file. That counts in the key through the stage's inputs."""
    MODELS = "models"
    """The folders of `Entry.models_for`, or None. dvc.yaml cannot list them, because only some datasets take any."""


@dataclass(frozen=True)
class Stage:
    name: str
    function: str
    """The function that does the work, as `module:function`."""
    per: Literal["sequence", "clip", "caption", "map", "split", "method", "dataset"]
    """What one call works on. A sequence is a video or a folder of images. A map is one extra map of one clip.
    `caption` is like `clip`, but skips clips with the user's own caption. job_kinds.py has a class for each."""
    inputs: tuple[str, ...] = ()
    """The stages whose results it reads. Each is passed as a folder, or as None if the dataset does not use it.
    If both stages work clip by clip, it is the folder of the clip."""
    settings: Mapping[str, type[params.Section]] = field(default_factory=dict, hash=False)
    """Its sections of params.yaml. Their names here are part of the cache keys, so they must never change."""
    needs: tuple[Need, ...] = ()
    after: tuple[str, ...] = ()
    """Stages that run before it, but do not count in its keys."""

    # When it runs
    version: int = 1
    """Raise it when a change of the code changes results, so that they are recomputed. It is part of their keys."""
    unused_modules: tuple[str, ...] = ()
    """Modules that its code imports but never calls. An edit of them, or of what they import, recomputes nothing."""
    is_used: Callable[[params.Entry, str], bool] | None = None
    """Takes a dataset and its name. By default, the stage is used unless its own section is unset or has no backend."""
    derived_settings: Callable[[params.Entry], dict[str, params.Section]] | None = None
    """Returns computed sections, which override the sections of `settings` with the same name."""
    ignored_inputs: Callable[[params.Entry, Row], list[str]] | None = None
    """Returns the `inputs` to exclude from the cache key of a clip. Takes its row of the manifest."""
    splits: tuple[str, ...] = ("train", "test")
    """The splits whose clips it works on."""
    only_labelled: bool = False
    """Whether the result depends only on the clips with labels, if there are any."""
    needs_tests: bool = False
    """Whether it fails without test clips."""
    is_shared: bool = False
    """Whether other datasets can reuse the result through `segmentation.weights_from`."""
    dvc_file: Path = paths.DVC_YAML
    """A plain `dvc repro` runs only the stages of dvc.yaml."""

    # How it runs
    uses_device: bool = False
    """Whether its context has `machine.device`, instead of the CPU."""
    has_clip_subjobs: bool = False
    """Whether it calls `context.for_clips` or `context.clip_files`."""
    has_checkpoints: bool = False
    """Whether it can resume. It then gets a `TrainingContext`."""
    trains_generator: bool = False
    """If so, torchrun can compute one call in several processes, one per GPU."""

    # What it writes
    files: tuple[str, ...] = ()
    """Files without which a result is incomplete, if it has several."""
    is_main_model: bool = False
    """Whether its result is the dataset's model, which gets a record, and plots and an artifact in DVC."""
    has_metrics: bool = False
    """Whether it writes metrics.json. main_scores.py chooses what `dvc metrics` shows of it."""
    has_notes: bool = False
    """Whether its output gets the captions, outside of its key: see page_notes.py."""
    page_title: str = ""
    """If it writes index.html, the text of the link in the Prefect UI."""

    def for_application(self, application: Application | None) -> Stage:
        """Returns the stage with the application's overrides applied."""
        stage = replace(self, function=applications.hook_name(application, self.name) or self.function)
        traits = applications.traits(application)
        if self.name in traits.reads_footage_in:
            stage = replace(stage, needs=(*stage.needs, Need.ROOT))
        if self.name in traits.single_cpu_job:
            stage = replace(stage, uses_device=False, has_clip_subjobs=False)
        return stage

    @property
    def caches_phases(self) -> bool:
        """Whether it reuses the first steps of training runs with other settings."""
        return self.trains_generator and self.per == "dataset"

    @property
    def is_index(self) -> bool:
        """Whether its results only list their inputs. They are written again after `dvc pull`, under the same key."""
        return self.per == "split"

    @property
    def clip_by_clip(self) -> bool:
        return self.per in ("sequence", "clip", "caption", "map")

    @property
    def reads_raw_files(self) -> bool:
        return self.per in ("sequence", "caption", "map") or Need.OWN_LABELS in self.needs or self.has_notes

    @property
    def module(self) -> str:
        return self.function.split(":")[0]

    def load(self) -> Callable[..., None]:
        module, name = self.function.split(":")
        function: Callable[..., None] = getattr(importlib.import_module(module), name)
        return function

    def reads(self) -> list[str]:
        """Returns the stages that must run before this one."""
        stages = [name for name in self.inputs if name not in (MAPS, ALL_MAPS)]
        maps = [*params.MAPS, "extra_maps"] if len(stages) < len(self.inputs) else []
        return [*stages, *maps, *self.after]

    def models(self, entry: params.Entry) -> list[str]:
        """Returns the stages whose trained models it also reads for this dataset."""
        return entry.models_for(entry.trained_method, entry.train.seed) if Need.MODELS in self.needs else []

    def settings_of(self, entry: params.Entry) -> dict[str, params.Section]:
        """Returns the values of `settings` for a dataset."""
        sections = {name: getattr(entry, params.section_name(cls)) for name, cls in self.settings.items()}
        return sections | (self.derived_settings(entry) if self.derived_settings else {})

    def section_names(self) -> list[str]:
        """Returns the sections of params.yaml that decide which results the stage has."""
        of_jobs = {"sequence": ["source"], "map": ["extra_maps"], "method": ["tables"]}.get(self.per, [])
        return [*map(params.section_name, self.settings.values()), *of_jobs]
