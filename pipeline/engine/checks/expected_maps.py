"""Tells which maps a generator will see, before they are extracted."""

from collections.abc import Collection
from contextlib import suppress

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.io import manifest, palettes
from pipeline.io.palettes import class_lists
from pipeline.maps.conditions.condition import Condition
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.conditions.maps import MapKind, Maps
from pipeline.maps.conditions.pose import PoseCondition
from pipeline.params.file import Params


def expected_kind(dataset: str, all_params: Params, stages: Collection[str]) -> MapKind | None:
    """Returns None if only the extraction can tell. `stages`: those that will run."""
    return _kind_of_settings(dataset, all_params) or _kind_of_outputs(dataset, stages)


def _kind_of_settings(dataset: str, all_params: Params) -> MapKind | None:
    """Returns the maps, unless some of them only show their channels when they are extracted."""
    entry = all_params.entry(dataset)
    palette = _given_palette(dataset, all_params) if entry.segmentation.backend else None
    irises = bool(entry.edges.options.get("iris_weights"))
    edges = {"canny": EdgeCondition(), "hed": EdgeCondition(), "face_sketch": FaceCondition(irises)}
    by_backend: list[tuple[str | None, Condition | None]] = [
        (entry.segmentation.backend, LabelCondition(palette) if palette else None),
        (entry.instances.backend, InstanceCondition()),
        (entry.edges.backend, edges.get(entry.edges.backend or "")),
        (entry.pose.backend, _pose_condition(entry.pose)),
    ]
    for name in sorted(entry.extra_inputs):
        backend = entry.extra_maps[name].backend
        by_backend.append((backend, ExtraMapCondition(name) if backend == "transformers" else None))  # it is depth
    conditions = [condition for backend, condition in by_backend if backend]
    return MapKind(*conditions) if all(conditions) else None


def _pose_condition(p: params.Pose) -> PoseCondition | None:
    if p.own_file or p.backend == "given":
        return None
    return PoseCondition(layers=2 if p.backend == "densepose_and_openpose" else 1)


def _given_palette(dataset: str, all_params: Params) -> palettes.Palette | None:
    """Returns the classes of the label maps, if they are those of the ground truth."""
    section = all_params.entry(dataset).segmentation
    owner = dataset if section.backend == "given" else section.weights_from
    source = all_params.entry(owner).source
    has_own_classes = section.backend not in ("given", "trained") or section.options.get("light_lines")
    if has_own_classes or not params.has_labels(source) or paths.own_labels(owner).is_dir():
        return None
    with suppress(InputError):  # its file may lie with footage that is absent
        return class_lists.load(getattr(source, "palette", source.kind))
    return None


def _kind_of_outputs(dataset: str, stages: Collection[str]) -> MapKind | None:
    """Returns the stored maps, unless they are missing or will be recomputed."""
    if {"clips", "extra_maps", *params.MAPS}.isdisjoint(stages):
        with suppress(InputError, IndexError):
            kind = Maps.of_clip(dataset, manifest.clips(paths.stage(dataset, "clips"))[0]["clip"]).kind
            return kind if kind.channels else None
    return None
