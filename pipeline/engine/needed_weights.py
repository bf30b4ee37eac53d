"""Lists the pretrained weights that the stages of a dataset need."""

import fnmatch
from collections.abc import Collection, Iterator
from typing import Any

from pipeline import applications, params, weights
from pipeline.engine.stages import STAGES, TRAININGS
from pipeline.evaluation import segmenters
from pipeline.params.file import Params
from pipeline.params.preprocessing import HUB_EFFICIENTNET, WITH_EFFICIENTNET
from pipeline.params.training import HUB_MOBILENET, TORCHVISION_MOBILENET
from pipeline.preprocessing import backends
from pipeline.preprocessing.clips.sources import module_name
from pipeline.runtime.source_code import read_constant
from pipeline.weights import hub


def section_names(stages: Collection[str], entry: params.Entry) -> list[str]:
    """Returns names for `Entry.section`."""
    used = {cls for name in stages for cls in STAGES[name].settings.values()}
    extra = list(entry.extra_maps) if any(STAGES[name].per == "map" for name in stages) else []
    return [name for name, cls in params.SECTIONS.items() if cls in used] + extra


def names_of_weights(dataset: str, all_params: Params, stages: Collection[str] = STAGES) -> list[str]:
    """Returns the weights of these stages that `vid2vid weights fetch` can download."""
    entry = all_params.entry(dataset)
    names = [
        name
        for section in section_names(stages, entry)
        for _, name in weight_settings(section, entry.section(section).model_dump())
        if name not in (HUB_EFFICIENTNET, HUB_MOBILENET)  # every entry has these defaults, but not all use them
    ]
    names += _unnamed_weights(dataset, all_params, set(stages))
    return [name for name in dict.fromkeys(names) if name in weights.table() or hub.is_pinned(name)]


def _unnamed_weights(dataset: str, all_params: Params, stages: set[str]) -> Iterator[str]:
    """Yields the weights that a dataset uses by default, or without a setting that names them."""
    entry = all_params.entry(dataset)
    labelled_by = all_params.entry(entry.segmentation.weights_from)
    used = {cls for name in stages for cls in STAGES[name].settings.values()}
    if entry.has_maps and params.Evaluate in used:
        yield "resnet50.a1_in1k"
    train = entry.train
    has_perceptual = train.has_perceptual_network or (train.refiner and train.refiner_settings().has_perceptual_network)
    if has_perceptual and not train.vgg_weights and stages & TRAININGS:
        yield train.mobilenet_weights or TORCHVISION_MOBILENET
    model = labelled_by.segmentation_model
    uses_model = params.SegmentationModel in used and backends.uses_segmentation_model(entry.segmentation)
    architecture = model.architecture if uses_model and not model.pretrained_weights else None
    if architecture in WITH_EFFICIENTNET:
        yield model.efficientnet
    if architecture in ("dinov2", "fine_dinov2"):
        yield "dinov2-small"
        if not params.has_labels(labelled_by.source):
            yield from ("detr-resnet-50", "sam2.1-hiera-tiny")
    patterns: list[str] = []
    if params.Clips in used:
        patterns += applications.needs(entry.application, entry.source).weights
        patterns += read_constant(module_name(entry.source.kind), "WEIGHTS", ())
    for section in backends.chosen(entry):
        if params.section_name(type(section)) in stages:
            patterns += read_constant(backends.backend_module(section), "WEIGHTS", ())
    if train.generator.reference and entry.pose.backend and stages & {"train", "synthesize"}:
        patterns.append("mediapipe-person_points")  # it finds the outline of a reference
    if params.Evaluate in used:
        yield from other_segmenter(entry).values()
        patterns += [metric.weights for metric in entry.evaluate.asked_metrics()]
        if "pck" in entry.evaluate.metrics:
            patterns += read_constant(backends.built_in_modules()["pose_detr_mediapipe"], "WEIGHTS", ())
    for pattern in patterns:
        yield from fnmatch.filter(weights.table(), pattern)


def other_segmenter(entry: params.Entry) -> dict[str, str]:
    """Returns `evaluate.segmenter` with its weights, unless they are an input of the stage anyway."""
    name = entry.evaluate.segmenter
    return {"evaluate.segmenter": segmenters.locate(name)} if name and name != entry.segmentation.weights_from else {}


def weight_settings(name: str, values: dict[Any, Any]) -> Iterator[tuple[str, str]]:
    """Yields all settings that end in `weights`, with their values."""
    for key, value in values.items():
        if isinstance(value, dict):
            yield from weight_settings(f"{name}.{key}", value)
        elif str(key).endswith("weights") and isinstance(value, str):
            yield f"{name}.{key}", value
