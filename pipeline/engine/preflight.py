"""Checks before a run that files, weights and libraries exist and that the machine can run all stages.

Checks that need only the settings are in pipeline/params/entry.py.
"""

import fnmatch
from collections import Counter
from collections.abc import Iterator
from typing import Any

from pipeline import applications, launch, params, paths, weights
from pipeline.clips import raw_files
from pipeline.clips.sources import Item, items_of, module_name
from pipeline.engine.stages import STAGES, Stage, has_own_model
from pipeline.errors import InputError
from pipeline.extraction import backends
from pipeline.fingerprint import constant, reached
from pipeline.params.file import Params
from pipeline.params.tasks import require_ability
from pipeline.progress import notice
from pipeline.weights import hub

GPU_PIXELS = 1_000_000
"""Larger frames take far too long to train on a CPU."""


def check(stage: Stage, dataset: str, all_params: Params) -> None:
    """Raises InputError if `stage` or a later one cannot run."""
    entry, where = all_params.entry(dataset), f"{paths.PARAMS}: datasets.{dataset}"
    _check_segmentation_model(dataset, all_params, where)
    _check_machine(all_params.machine, entry, where)

    if stage.name in ("methods", "tables"):
        require_ability(entry.task, "tables", dataset)
    ahead = STAGES.keys() - upstream(stage)  # the others have run already
    used = {cls for name in ahead for cls in STAGES[name].sections().values()}
    lines = [line for name, cls in params.SECTIONS.items() if cls in used for line in missing(dataset, entry, name)]
    if lines:
        raise InputError("\n  ".join([f"{dataset} still needs:", *dict.fromkeys(lines)]))
    if not stage.reads():  # at the start of a run, so that a missing connection does not stop a later stage
        if entry.optical_flow.backend and entry.clips.width * entry.clips.height > GPU_PIXELS and all_params.machine.device == "cpu":
            notice(f"the frames of {dataset} need a GPU, but machine.device in {paths.PARAMS} is cpu: set it to cuda")
        for name in names_of_weights(dataset, all_params):
            weights.path_of(name)  # downloads it, if it is in a Python package


def upstream(stage: Stage) -> set[str]:
    """Returns all stages that must run before this one."""
    return reached(stage.reads(), lambda name: STAGES[name].reads())


def names_of_weights(dataset: str, all_params: Params) -> list[str]:
    """Returns the weights of a data set that `vid2vid weights fetch` can download."""
    entry = all_params.entry(dataset)
    found = [name for section in params.SECTIONS for _, name in weights_in(section, getattr(entry, section).model_dump())]
    return [
        name for name in dict.fromkeys([*found, *_unnamed_weights(dataset, all_params)]) if name in weights.table() or hub.is_pinned(name)
    ]


def _unnamed_weights(dataset: str, all_params: Params) -> Iterator[str]:
    """Yields the weights that a data set uses without a setting that names them."""
    entry = all_params.entry(dataset)
    labelled_by = all_params.entry(entry.segmentation.weights_from)
    if entry.has_maps:
        yield "resnet50.a1_in1k"  # for the scores
    if entry.train.weights.perceptual and entry.train.vgg_weights is None:
        yield "mobilenet_v2-imagenet"
    model = labelled_by.segmentation_model
    architecture = model.architecture if backends.uses_segmentation_model(entry.segmentation) and not model.pretrained_weights else None
    if architecture == "efficientnet_lite0":
        yield "efficientnet_lite0-imagenet"
    if architecture == "dinov2":
        yield from ("dinov2-small", *([] if params.has_labels(labelled_by.source) else ["detr-resnet-50", "sam2.1-hiera-tiny"]))
    patterns = [*applications.needs(entry.application, entry.source).weights]
    for module in (module_name(entry.source.kind), *map(backends.module_of, backends.chosen(entry))):
        patterns += constant(module, "WEIGHTS", ())
    for pattern in patterns:
        yield from fnmatch.filter(weights.table(), pattern)


def _check_segmentation_model(dataset: str, all_params: Params, where: str) -> None:
    """Checks that the data set in `weights_from` has a segmentation model, and labels to train it, unless it finds parts itself."""
    segmentation = all_params.entry(dataset).segmentation
    if segmentation.backend == "given" or not backends.uses_segmentation_model(segmentation):
        return
    name = segmentation.weights_from
    if not has_own_model(name, all_params):
        raise InputError(f"{where}.segmentation.weights_from is {name}, which has no segmentation model of its own")
    labelled_by = all_params.entry(name)
    if not params.has_labels(labelled_by.source) and labelled_by.segmentation_model.needs_labels:
        raise InputError(
            f"{where}.segmentation.weights_from is {name}, which has no labels to train a model: name a data set with labels, "
            "or find the parts of the scene without labels (segmentation_model.architecture dinov2)"
        )


def _check_machine(machine: params.Machine, entry: params.Entry, where: str) -> None:
    processes = max(launch.this_process().world_size, machine.devices)
    sizes = {"train": [phase.batch_size for phase in entry.train.phases()]}
    if entry.train_image_generator.enabled:
        sizes["train_image_generator"] = [entry.train_image_generator.batch_size]
    for name, batch_sizes in sizes.items():
        if any(size % processes for size in batch_sizes):
            raise InputError(
                f"{where}.{name}.batch_size must be a multiple of {processes}, the number of processes, also in earlier_phases"
            )
    if entry.train.generator.norm == "batch" and processes > 1:
        raise InputError(f"{where}.train.generator.norm must be instance when {processes} processes train together")
    if entry.train.precision == "float16" and machine.device == "cpu":
        raise InputError(f"{where}.train.precision: float16 needs a GPU, but machine.device is cpu: use bfloat16")


def missing(dataset: str, entry: params.Entry, name: str) -> Iterator[str]:
    """Yields the files, libraries and weights that are missing for one section."""
    section = getattr(entry, name)
    if isinstance(section, params.Clips):
        path = params.raw_path(entry.source)
        if path and not items_of(entry.source, raw_files.names(path)):
            guide = "paper" if entry.source.kind in ("cityscapes", "apolloscape", "faceforensics") else "own-data"
            yield f"{entry.source.kind} footage in {path}: docs/guide/{guide}.md shows the layout"
    if isinstance(section, params.Backend) and section.backend:
        if libraries := backends.missing_libraries(section):
            yield from libraries
        else:
            backends.check_options(section)
    yield from _missing_weights(dataset, name, section)


def _missing_weights(dataset: str, name: str, section: params.Section) -> Iterator[str]:
    for key, name_or_path in weights_in(name, section.model_dump()):
        named = weights.table().get(name_or_path)
        if named and not named.file.is_file():
            yield f"{named.name}: vid2vid weights fetch --for {dataset}"
            continue
        try:
            weights.path_of(name_or_path)
        except InputError as error:
            yield f"{key}: {error}"


def weights_in(name: str, values: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yields all settings that end in `weights`, with their values."""
    for key, value in values.items():
        if isinstance(value, dict):
            yield from weights_in(f"{name}.{key}", value)
        elif key.endswith("weights") and isinstance(value, str):
            yield f"{name}.{key}", value


def check_items(items: list[Item], dataset: str, all_params: Params) -> None:
    """Raises InputError if two sequences have the same name, or if instance images are needed but missing."""
    where = f"{paths.PARAMS}: datasets.{dataset}"
    name, count = Counter(item.name for item in items).most_common(1)[0] if items else ("", 0)
    if count > 1:
        raise InputError(f"{where}.source: {count} sequences would be called {name}: rename their files or folders")
    without_instances = [item.name for item in items if item.files and not item.problem and not item.truth.get("instance")]
    if without_instances and all_params.entry(dataset).instances.backend == "given":
        raise InputError(f"{where}.instances.backend is given, but {without_instances[0]} has no instance images: use components")


def missing_split(items: list[Item], dataset: str) -> str | None:
    """Returns a warning if there are no sequences for training, or none for testing."""
    for split, test_frames in {"training": "all", "testing": 0}.items():
        # A sequence with a problem may be for either split.
        if items and all(item.parameters.get("test_frames") == test_frames and not item.problem for item in items):
            problem = f"{dataset} has no sequence for {split}, so the stage dataset will fail"
            return f"warning: {problem}: change the split in datasets.{dataset}.source, or add sequences"
    return None
