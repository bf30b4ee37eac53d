"""Reads the settings that earlier releases have stored: in params.yaml, in dvc.lock, and beside results."""

from collections.abc import Iterator
from contextlib import suppress
from copy import deepcopy
from typing import Any

from pydantic import ValidationError

from pipeline.params.edits import REFINED_ACTIONS, Thing

REMOVED = {
    "source": "reading accurate_colours ignore_flashes caption_tables restore_bars same_person natural_order "
    "cut_at_gaps skip_controls",
    "clips": "statistics keep_older video_format",
    "segmentation_model": "join_kinds",
    "instances": "match_synonyms",
    "pose": "track_hands skip_confirmed",
    "train": "ema_debias",
    "train.augmentation": "whole_things",
    "evaluate": "pck_backend",
    "tables": "from_train",
}
"""The settings that no longer exist, by their section."""
RECIPE: dict[str, Any] = {
    "segmentation_model.architecture": "efficientnet_lite0",
    "segmentation_model.backbone_weights": None,
    "train.discriminators_see": "maps_and_frames",
    "train.mobilenet_weights": None,
    "train.generator.flow_from_maps": False,
    "train.weights.image_gan": 1.0,
    "train.weights.temporal_warp": 30.0,
}
"""Defaults before 0.18 that an entry may rely on, such as an entry of the paper."""
BEFORE_0_18: dict[str, Any] = RECIPE | {"clips.max_repeated": None, "train.initial_channels": "by_position"}
BEFORE_0_19: dict[str, Any] = {
    "segmentation.prefer_given": False,
    "segmentation.keep_given": False,
    "segmentation.fill_unlabelled": False,
    "instances.prefer_given": False,
    "train.checkpoints.keep": 0,
}
"""The defaults that these releases have changed, with their old values."""
FOR_NEW_FOOTAGE = ("cut_bars", "skip_fades")
"""Settings of a source whose new default applies only to footage that has no clips yet."""
ABLATION_WAS = "pix2pix_hd"
"""The name of the method `each_alone` before 0.19."""
ABSENT = object()


def get(values: Any, name: str) -> Any:
    """Returns the setting with a whole name such as train.generator.width, or ABSENT."""
    for key in name.split("."):
        values = values.get(key, ABSENT) if isinstance(values, dict) else ABSENT
    return values


def removed(sections: Any) -> list[tuple[Any, str]]:
    """Returns the section and the name of each setting that no longer exists."""
    found = ((get(sections, section), names.split()) for section, names in REMOVED.items())
    return [(values, name) for values, names in found if isinstance(values, dict) for name in names if name in values]


def without_removed[T](sections: T) -> T:
    sections = deepcopy(sections) if removed(sections) else sections
    for values, name in removed(sections):
        del values[name]
    return sections


def old_values(sections: dict[str, Any], *, is_before_0_18: bool) -> Iterator[tuple[list[str], Any]]:
    """Yields the place and the old value of each setting that an entry leaves to a changed default."""
    for name, old in (BEFORE_0_18 | BEFORE_0_19).items():
        if isinstance(get(sections, name.rpartition(".")[0]), dict) and get(sections, name) is ABSENT:
            yield name.split("."), old
    if get(sections, "source.kind") == "paired" and get(sections, "source.no_instance") is ABSENT:
        yield ["source", "no_instance"], 255
    if get(sections, "edges.backend") == "face_sketch" and get(sections, "edges.options.iris_weights") is ABSENT:
        yield ["edges", "options", "iris_weights"], None
    if not is_before_0_18:
        return
    for name, p in (sections.get("extra_maps") or {}).items():
        option = "smooth" if get(p, "backend") == "transformers" else "direct" * (get(p, "options.smooth") is True)
        if option and get(p, f"options.{option}") is ABSENT:
            yield ["extra_maps", name, "options", option], False
    if get(sections, "source.kind") == "edit":
        yield from _old_values_of_edit(sections["source"])


def _old_values_of_edit(source: dict[str, Any]) -> Iterator[tuple[list[str], Any]]:
    if source.get("keys") and "carry" not in source:
        yield ["source", "carry"], "look"
    for name, written in (source.get("things") or {}).items():
        with suppress(ValidationError):  # the next run reports it
            thing = Thing.model_validate(written)
            own = written if isinstance(written, dict) else {}
            if flags := {flag: False for flag in REFINED_ACTIONS if getattr(thing, flag) and flag not in own}:
                yield ["source", "things", name], thing.as_settings() | flags


def in_todays_terms(sections: dict[str, Any], *, is_before_0_18: bool) -> dict[str, Any]:
    """Returns the sections of an entry of an earlier release, as they have to be written today."""
    written = deepcopy(without_removed(sections))
    for (*parents, name), old in old_values(sections, is_before_0_18=is_before_0_18):
        values = written
        for parent in parents:
            values = values.setdefault(parent, {})
        values[name] = old
    return written
