"""Lists the stages and their functions. dvc.yaml is written from this table: see pipeline/project/stage_files.py.

The parameters of a function say what the stage needs:
    the name of a stage      the folder with its results, or None if the data set has none (backend: null).
                             If both stages work clip by clip, it is the folder of the clip.
    maps                     the folders of all maps that a generator sees, as Maps
    all_maps                 the same, with the extra maps that a generator does not see
    any name, type params.X  the section X of params.yaml
    sequence, clip or split  what this call works on
    name, given              the name of an extra map, and its raw files: see extra_maps.py
    root                     the folder of the raw files
    task                     the task of the data set: see pipeline/params/tasks.py
    own_labels               the folder data/NAME.labels, which `vid2vid label` writes, or None
    method and seed          a method of pipeline/tables/methods.py and a random seed, if the stage trains each
    models                   the folders of the trained models that the method takes, by stage: see `Entry.models_for`.
                             None without tables.from_train. dvc.yaml cannot list them, as only some data sets take any
    out                      the folder for the result
    work                     a folder for checkpoints; it is kept if the run is interrupted
    phases                   a folder for states that trainings with other settings of `train` share; it stays
    unstopped                with train.stop_at, the work folders and results of the same training that go further
    watch                    a folder for progress, such as the curves of a training
    made_by                  the provenance: all that the result depends on, to be saved with it
    for_clips                computes and stores a subjob for each clip, on all workers: see workers/subjobs.py
    in_parts                 the same for the parts of a long video
    device                   cpu or cuda
    stage, dataset_name      the names of the stage and the data set
    trial                    the log of a trial, in which a training takes only a few steps; only a trial passes it
    bar                      the title of a progress bar; only commands pass it
"""

import ast
import importlib
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from typing import Literal

from pipeline import applications, params, paths
from pipeline.errors import InputError, did_you_mean
from pipeline.io.manifest import TEST_IMAGE, TRAIN_IMAGE
from pipeline.params.tasks import Application
from pipeline.source_code import syntax_tree

SCAN = "scan"
"""The first stage in dvc.yaml. It only lists files for DVC, so it has no results and is not in STAGES."""
TRAININGS = {"train", "train_image_generator", "methods"}
"""The stages that train a generator."""
LABELLED_SPLITS = ("train", "test", TEST_IMAGE)
"""The splits that the segmentation model labels."""
PAGE = ("index.html",)
VIDEO_MODEL = ("losses.csv", "networks/generator.json", "networks/generator.safetensors")
IMAGE_MODEL = ("losses.csv", "networks/image_generator.json", "networks/image_generator.safetensors")


@dataclass(frozen=True)
class Stage:
    name: str
    function: str
    """The function that does the work, as `module:function`."""
    per: Literal["sequence", "clip", "caption", "map", "split", "method", "dataset"]
    """What one call works on. A sequence is a video or a folder of images. A map is one extra map of one clip.
    `caption` is like `clip`, but skips clips with the user's own caption. job_kinds.py has a class for each."""
    version: int = 1
    """Raise it when a change of the code changes results, so that they are computed again. It is part of their keys."""
    only_for: tuple[tuple[int, Application], ...] = ()
    """Versions that have changed only the results of one application. Other data sets skip them."""
    splits: tuple[str, ...] = ("train", "test")
    """The splits whose clips it works on."""
    only_labelled: bool = False
    """Whether the result depends only on the clips with labels, if there are any."""
    distributed: bool = False
    """Whether torchrun can compute one call in several processes, one per GPU."""
    files: tuple[str, ...] = ()
    """Files without which a result is incomplete, if it has several."""
    has_metrics: bool = False
    """Whether it writes metrics.json, which `dvc metrics` shows."""
    has_notes: bool = False
    """Whether its output gets the captions, outside of its key: see page_notes.py."""
    after: tuple[str, ...] = ()
    """Stages that run before it, but do not count in its keys."""
    dvc_file: Path = paths.DVC_YAML
    """A plain `dvc repro` runs only the stages of dvc.yaml."""

    def version_for(self, application: Application | None, version: int | None = None) -> int:
        """Returns the version that counts in the keys of a data set.

        `version`: that of the project; None = the installed one.
        """
        skipped = {number for number, changed in self.only_for if changed != application}
        newest = version or self.version
        return max(number for number in range(1, newest + 1) if number not in skipped)

    def for_application(self, application: Application | None) -> "Stage":
        """Returns the stage with the function that the application has in place of the pipeline's, if it has one."""
        return replace(self, function=applications.hook_name(application, self.name) or self.function)

    @property
    def clip_by_clip(self) -> bool:
        return self.per in ("sequence", "clip", "caption", "map")

    @property
    def module(self) -> str:
        return self.function.split(":")[0]

    def load(self) -> Callable[..., None]:
        module, name = self.function.split(":")
        function: Callable[..., None] = getattr(importlib.import_module(module), name)
        return function

    def parameters(self) -> dict[str, str]:
        """Returns names and annotations of the function's parameters."""
        return _parameters(self.function)

    def reads(self) -> list[str]:
        """Returns the stages that must run before this one."""
        maps = [*params.MAPS, "extra_maps"] if self.takes("maps") or self.takes("all_maps") else []
        return [name for name in self.parameters() if name in STAGES] + maps + [*self.after]

    def models(self, entry: params.Entry) -> list[str]:
        """Returns the stages whose trained models it also reads for this data set."""
        return entry.models_for("vid2vid", entry.train.seed) if self.takes("models") else []

    def sections(self) -> dict[str, type[params.Section]]:
        """Returns the parameters that are sections of params.yaml, with their types.

        Stages can share a function.
        Its parameter of the type `params.X | None` is only for the stage whose own section is X.
        """
        sections = {}
        for name, annotation in self.parameters().items():
            written = annotation.removesuffix(" | None")
            cls = next((cls for cls in params.SECTIONS.values() if written == f"params.{cls.__name__}"), None)
            if cls and (written == annotation or cls is params.SECTIONS.get(self.name)):
                sections[name] = cls
        return sections

    def settings(self) -> list[str]:
        """Returns the names of the sections that decide which results the stage has."""
        of_jobs = {"sequence": ["source"], "map": ["extra_maps"], "method": ["tables"]}.get(self.per, [])
        return [*map(params.section_name, self.sections().values()), *of_jobs]

    def takes(self, name: str) -> bool:
        return name in self.parameters()


@cache
def _parameters(function: str) -> dict[str, str]:
    """Returns the parameters of a function from its source, because importing torch takes seconds."""
    module, name = function.split(":")
    definitions = (node for node in syntax_tree(module).body if isinstance(node, ast.FunctionDef))
    signature = next(node.args for node in definitions if node.name == name)
    arguments = [*signature.args, *signature.kwonlyargs, *filter(None, [signature.kwarg])]
    return {argument.arg: ast.unparse(argument.annotation) for argument in arguments if argument.annotation}


STAGES = {
    stage.name: stage
    for stage in (
        Stage("clips", "pipeline.clips.clips:run_sequence", per="sequence", splits=(*LABELLED_SPLITS, TRAIN_IMAGE)),
        Stage(
            "segmentation_model",
            "pipeline.extraction.segmentation_model:run",
            per="dataset",
            splits=("train", TRAIN_IMAGE),
            only_labelled=True,
        ),
        Stage("segmentation", "pipeline.extraction.segmentation:run_clip", per="clip", splits=LABELLED_SPLITS),
        Stage(
            "segmentation_scores",
            "pipeline.extraction.segmentation_scores:run",
            per="dataset",
            splits=LABELLED_SPLITS,
            has_metrics=True,
        ),
        Stage("optical_flow", "pipeline.extraction.optical_flow:run_clip", per="clip"),
        Stage("instances", "pipeline.extraction.instances:run_clip", per="clip"),
        Stage("pose", "pipeline.extraction.pose:run_clip", per="clip"),
        Stage("edges", "pipeline.extraction.edges:run_clip", per="clip"),
        Stage("extra_maps", "pipeline.extraction.extra_maps:run_clip", per="map"),
        Stage("captions", "pipeline.extraction.captions:run_clip", per="caption"),
        Stage("quality", "pipeline.dataset.quality:run_clip", per="clip", version=4),
        Stage(
            "quality_page",
            "pipeline.report.quality_page:run",
            per="dataset",
            version=3,
            files=PAGE,
            has_notes=True,
            after=("captions",),
        ),
        Stage("dataset", "pipeline.dataset.dataset:run_split", per="split", after=("captions",)),
        Stage(
            "train",
            "pipeline.training.train:run",
            per="dataset",
            splits=("train",),
            distributed=True,
            files=VIDEO_MODEL,
        ),
        Stage(
            "train_image_generator",
            "pipeline.training.train:run",
            per="dataset",
            splits=("train",),
            distributed=True,
            files=IMAGE_MODEL,
        ),
        Stage(
            "synthesize",
            "pipeline.synthesis.synthesize:run_clip",
            per="clip",
            version=3,
            only_for=((2, "edit"), (3, "place")),
            splits=("test",),
            files=("frames.zip",),
        ),
        Stage("evaluate", "pipeline.evaluation.evaluate:run", per="dataset", version=3, has_metrics=True),
        Stage("report", "pipeline.report.report:run", per="dataset", version=3, only_for=((3, "edit"),), files=PAGE),
        Stage("methods", "pipeline.tables.methods:run", per="method", distributed=True, dvc_file=paths.TABLES_DVC_YAML),
        Stage(
            "tables", "pipeline.tables.tables:run", per="dataset", version=3, files=PAGE, dvc_file=paths.TABLES_DVC_YAML
        ),
    )
}
"""All stages by their names, in topological order: a stage comes after those whose results it reads."""


def require_stage(name: str) -> None:
    """Raises InputError if there is no such stage."""
    if name not in STAGES:
        raise InputError(f"there is no stage {name}: choose from {', '.join(STAGES)}{did_you_mean(name, STAGES)}")
