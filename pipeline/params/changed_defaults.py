"""The defaults that release 0.18 has corrected. An entry with older results needs their old values to keep these."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from pydantic import ValidationError

from pipeline.params.edits import REFINED_ACTIONS, Thing
from pipeline.params.own_files import ALL_FILES

CLIPS_VERSION = 2
"""The version of the stage `clips` in that release."""

FAULTS: dict[str, Any] = {
    "clips.video_format": 1,
    "clips.max_repeated": None,
    "segmentation_model.join_kinds": False,
    "instances.match_synonyms": False,
    "pose.track_hands": False,
    "pose.skip_confirmed": False,
    "train.initial_channels": "by_position",
    "train.ema_debias": False,
    "train.augmentation.whole_things": False,
    "tables.from_train": False,
}
"""Old defaults at the top of params.yaml that only stored results need."""
RECIPE: dict[str, Any] = {
    "segmentation_model.architecture": "efficientnet_lite0",
    "segmentation_model.backbone_weights": None,
    "train.discriminators_see": "maps_and_frames",
    "train.mobilenet_weights": None,
    "train.generator.flow_from_maps": False,
    "train.weights.image_gan": 1.0,
    "train.weights.temporal_warp": 30.0,
}
"""Those that an entry may rely on, such as an entry of the paper."""
SOURCE_FAULTS = {
    "videos": "cut_at_gaps",
    "faceforensics": "cut_at_gaps",
    "frames": "use_numbers",
    "paired": "use_numbers",
}
"""The setting of each kind of source that was false by default, unless the source had `reading`."""


def old_source_values(source: Any) -> Iterator[tuple[list[str], Any]]:
    """Yields the place in `source` and the old value of each setting that it leaves to a changed default."""
    if not isinstance(source, dict):
        return
    if (name := SOURCE_FAULTS.get(str(source.get("kind")))) and name not in source and not source.get("reading"):
        yield [name], False
    takes_all = source.get("footage") in (None, [], ALL_FILES, *ALL_FILES)
    if source.get("kind") in ("videos", "faceforensics", "frames") and takes_all and "skip_controls" not in source:
        yield ["skip_controls"], False
    if source.get("shapes") == "yolo" and "confidence_and_track" not in source:
        yield ["confidence_and_track"], False
    if source.get("kind") == "edit" and source.get("keys") and "carry" not in source:
        yield ["carry"], "look"
    for name, written in (source.get("things") or {}).items():
        with suppress(ValidationError):  # the next run reports it
            thing = Thing.model_validate(written)
            own = written if isinstance(written, dict) else {}
            if flags := {flag: False for flag in REFINED_ACTIONS if getattr(thing, flag) and flag not in own}:
                yield ["things", name], thing.as_settings() | flags


def with_old_source(source: Any) -> Any:
    """Returns a `source` that an earlier release has written, as it has to be written today."""
    for (name, *inner), value in [*old_source_values(source)]:
        source = source | {name: source[name] | {inner[0]: value} if inner else value}
    return source
