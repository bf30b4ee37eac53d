"""Checks before any stage runs that `train.initial_weights` fit the generator and the maps."""

from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path

from pipeline import params, paths, weights
from pipeline.errors import InputError
from pipeline.io import manifest, palettes
from pipeline.params.file import Params
from pipeline.preprocessing.conditions.edges import EdgeCondition
from pipeline.preprocessing.conditions.instances import InstanceCondition
from pipeline.preprocessing.conditions.labels import LabelCondition
from pipeline.preprocessing.conditions.maps import MapKind, Maps


def problems(dataset: str, all_params: Params, stages: Collection[str]) -> Iterator[str]:
    """Yields why the training cannot start from its initial weights. `stages`: those that will run."""
    p = all_params.entry(dataset).train
    assert p.initial_weights
    if Path(p.initial_weights).expanduser().resolve().is_relative_to(paths.stage(dataset, "train").resolve()):
        reason = "training from its own output is never up to date"
        yield f"a copy of its model, because {reason}: {_how_to_copy(dataset, dataset)}"
        return
    try:
        path = weights.path_of(p.initial_weights)
    except InputError:  # the check for missing weights reports it
        if p.initial_weights.partition("@")[0] in all_params.datasets():
            yield f"a copy of that model: {_how_to_copy(p.initial_weights, dataset)}"
        return
    import torch  # it takes seconds

    from models.video_generator import VideoGenerator
    from pipeline.inference.generator import read_kind
    from pipeline.training import setup

    # If the maps are not known yet, those of the initial model stand in, so that the rest is checked.
    if kind := _kind_of_settings(dataset, all_params) or _kind_of_outputs(dataset, stages) or read_kind(path):
        try:
            if p.generator_steps:
                with torch.device("meta"):
                    generator = VideoGenerator(**setup.generator_arguments(p, kind))
                setup.load_initial_weights(generator, p, kind)
            if p.trains_refiner:
                setup.initial_refiner(p, kind)
        except InputError as error:
            yield f"datasets.{dataset}.{error}"


def _how_to_copy(model: str, dataset: str) -> str:
    copy = f"{dataset}-start"
    return f"run `vid2vid export {model} {copy}`, and set datasets.{dataset}.train.initial_weights to {copy}"


def _kind_of_settings(dataset: str, all_params: Params) -> MapKind | None:
    """Returns the maps, if they are known labels, instances and edges. Others only show when they are computed."""
    entry = all_params.entry(dataset)
    if entry.pose.backend or entry.extra_inputs or entry.edges.backend not in (None, "canny", "hed"):
        return None
    palette = _given_palette(dataset, all_params) if entry.segmentation.backend else None
    if entry.segmentation.backend and not palette:
        return None
    labels = LabelCondition(palette) if palette else None
    instances = InstanceCondition() if entry.instances.backend else None
    return MapKind(labels, instances, EdgeCondition() if entry.edges.backend else None)


def _given_palette(dataset: str, all_params: Params) -> palettes.Palette | None:
    """Returns the classes of the label maps, if they are those of the true labels."""
    section = all_params.entry(dataset).segmentation
    owner = dataset if section.backend == "given" else section.weights_from
    source = all_params.entry(owner).source
    has_own_classes = section.backend not in ("given", "trained") or section.options.get("light_lines")
    if has_own_classes or not params.has_labels(source) or paths.own_labels(owner).is_dir():
        return None
    with suppress(InputError):  # its file may lie with footage that is absent
        return palettes.load(getattr(source, "palette", source.kind))
    return None


def _kind_of_outputs(dataset: str, stages: Collection[str]) -> MapKind | None:
    """Returns the stored maps, unless they are missing or will be computed again."""
    if {"clips", "extra_maps", *params.MAPS}.isdisjoint(stages):
        with suppress(InputError, IndexError):
            kind = Maps.of_clip(dataset, manifest.clips(paths.stage(dataset, "clips"))[0]["clip"]).kind
            return kind if kind.channels else None
    return None
