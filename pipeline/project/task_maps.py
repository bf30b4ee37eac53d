"""Chooses the maps of a new data set for its task, and the back-ends that find them."""

from typing import Any

from pipeline import params
from pipeline.engine.stages import has_own_model
from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.params.file import Params
from pipeline.params.preprocessing import HUB_EFFICIENTNET
from pipeline.params.sources import has_stills
from pipeline.project import new_dataset
from pipeline.project.clip_length import FEWEST
from pipeline.project.raw_data.footage_source import FootageTask
from pipeline.project.resolution import Resolution
from pipeline.runtime.progress import notice

MOST_CUTS = 5
"""In footage with more cuts, no labels are looked for: each shot would get its own."""

VOTES = 6
"""`segmentation.votes` of a model that learns from true labels. More take longer, and gain little on CamVid."""

LIGHT_LINES = {"light_lines": True}
FINE_MODEL = {"architecture": "fine_dinov2", "backbone_weights": HUB_EFFICIENTNET}


def settings(
    task: FootageTask,
    name: str,
    source: params.Videos | params.Frames,
    weights_from: str | None,
    num_cuts: int,
    all_params: Params,
) -> dict[str, dict[str, Any]]:
    """Returns the settings of the maps that the model learns from."""
    no_labels: dict[str, dict[str, Any]] = {
        "segmentation": {"backend": None, "weights_from": name},
        "instances": {"backend": None},
    }
    match task:
        case "face":
            return {**no_labels, "edges": {"backend": "face_sketch"}}
        case "person":
            # The background does not move, so there is nothing to warp.
            train = {"generator": {"foreground": True, "warping": False}}
            tables = {"methods": ["vid2vid", "pix2pix_hd", "covst"]}
            poses = {"pose": {"backend": "detr_mediapipe"}, "evaluate": {"pck_backend": "detr_mediapipe"}}
            return {**no_labels, **poses, "train": train, "tables": tables}
        case "depth":
            return {**no_labels, "extra_maps": {"depth": {"backend": "transformers", "options": {"smooth": True}}}}
        case "pairs":
            return {**no_labels, "synthesize": {"save_input": True}}
        case "edges":
            return {**no_labels, "edges": {"backend": "canny"}}
    street = _street_settings(name, source, weights_from, num_cuts, all_params)
    return street or {**no_labels, "edges": {"backend": "canny"}}


def _street_settings(
    name: str, source: params.Videos | params.Frames, weights_from: str | None, num_cuts: int, all_params: Params
) -> dict[str, dict[str, Any]] | None:
    """Returns the settings for label maps, or None if the footage has too many shots to find labels in it."""
    # Labels alone give blurred frames, so a street also has edges.
    # What people draw may have none, and can stand anywhere.
    augmentation = {"flip": 0.5, "drop_edges": 0.3, "add_things": 12, "whole_things": True}
    street: dict[str, dict[str, Any]] = {
        "edges": {"backend": "canny"},
        "train": {"optimizer": "muon", "augmentation": augmentation},
    }
    if has_stills(source):  # real videos beside them may lack labels
        labels = {"weights_from": weights_from or name, "prefer_given": True, "keep_given": True, "votes": VOTES}
        objects = {"instances": {"prefer_given": True}} if params.has_objects(source) else {}
        return {"segmentation_model": {**FINE_MODEL}, "segmentation": labels, **objects, **street}
    if isinstance(source, params.Frames) and source.labels_cover == "all":
        instances = {"instances": {"backend": "given"}} if params.has_objects(source) else {}
        given = {"backend": "given", "weights_from": name, "votes": VOTES}  # the model labels only new videos
        return {"segmentation_model": {**FINE_MODEL}, "segmentation": given, **instances, **street}
    if params.has_labels(source):
        filling = {"weights_from": weights_from or name, "keep_given": True, "fill_unlabelled": True, "votes": VOTES}
        return {
            "segmentation_model": {**FINE_MODEL, "label_every": 1},
            "segmentation": filling,
            **street,
        }
    if (labeller := weights_from or _find_labeller(all_params) or name) != name:
        theirs = all_params.entry(labeller).segmentation
        lines = {"options": LIGHT_LINES} if theirs.options.get("light_lines") else {}
        votes = {"votes": theirs.votes} if theirs.votes else {}
        return {"segmentation": {"weights_from": labeller, **lines, **votes}, **street}
    if num_cuts > MOST_CUTS and not weights_from:
        notice(
            f"The footage shows {num_cuts + 1} shots. "
            "Labels can only be predicted for a place that the camera shows for a while, "
            f"so {name} will learn from edges alone. To predict labels all the same, add --weights-from {name}."
        )
        return None
    # DINOv2 sees about a third of the frames of a large batch.
    segmentation = {"weights_from": name, "batch_size": 16, "options": LIGHT_LINES}
    return {
        "segmentation_model": {"architecture": "dinov2", "join_kinds": True},
        "segmentation": segmentation,
        **street,
    }


def adapt_to_refiner(
    maps: dict[str, dict[str, Any]], resolution: Resolution, all_params: Params
) -> dict[str, dict[str, Any]]:
    """Changes the settings so that labels are predicted at the generator's resolution, which is much faster."""
    side = resolution.coarse_side
    if not side or not maps["segmentation"].get("backend", "trained"):
        return maps
    changes: dict[str, dict[str, Any]] = {
        name: {"max_side": side} for name in ("segmentation", "segmentation_model") if name in maps
    }
    if maps.get("instances", {}).get("backend") != "given":
        min_pixels = all_params.default_section(params.Instances).min_pixels
        changes["instances"] = {"min_pixels": round(min_pixels * (min(resolution.size) / side) ** 2)}
    return {name: maps.get(name, {}) | changes.get(name, {}) for name in maps | changes}


def adapt_to_other_trainers(maps: dict[str, dict[str, Any]], clip_frames: int | None) -> dict[str, dict[str, Any]]:
    """Changes the settings so that clips keep their length, and nothing is computed only for our training."""
    changes: dict[str, dict[str, Any]] = {
        "optical_flow": {"strides": [1]},
        "train": {"video_discriminator": {"strides": [1]}},
    }
    if "pose" in maps:
        changes["pose"] = {"missing": "keep", "people": "all"}
    if maps["segmentation"].get("backend") == "given":
        changes["segmentation_model"] = {"architecture": None, "backbone_weights": None}
    if clip_frames and clip_frames < FEWEST:  # the settings of the training must fit, although it may never run
        changes["train"] = {"window_frames": 1, "video_discriminator": {"strides": []}}
    if "augmentation" in maps.get("train", {}):  # it does not work with poses or other edges, which users may add
        changes["train"]["augmentation"] = {}
    return {name: maps.get(name, {}) | changes.get(name, {}) for name in maps | changes}


def check_labeller(
    name: str, task: FootageTask, source: params.Videos | params.Frames, all_params: Params
) -> str | None:
    """Raises InputError if the segmentation model `name` would not be used, or has other classes than the label images.

    Returns the setting `segmentation_model.pretrained_weights`, or None if `name` is a data set.
    """
    if task != "street":
        raise InputError(f"--weights-from {name} is for --task street: the task {task} needs no labels")
    pretrained = new_dataset.pretrained_weights(name, all_params)
    theirs = None if pretrained else all_params.entry(name).source
    if isinstance(source, params.Frames) and params.has_labels(source):
        if pretrained or source.labels_cover == "all":
            raise InputError(f"--weights-from {name}: leave it out, because the frames have label images")
        if isinstance(theirs, params.Frames) and _classes(theirs) != _classes(source):
            raise InputError(
                f"--weights-from {name}: "
                f"its palette is {theirs.palette}, but the label images here have {source.palette}"
            )
    return pretrained


def _classes(source: params.Frames) -> tuple[palettes.Class, ...]:
    return palettes.load(source.palette).classes if source.palette else ()


def _find_labeller(all_params: Params) -> str | None:
    """Returns a data set with labels of real streets, if there is one."""
    for name in all_params.datasets():
        source = all_params.entry(name).source
        if (
            has_own_model(all_params.entry(name), name)
            and params.has_labels(source)
            and not isinstance(source, params.SampleStreet)
        ):
            return name
    return None
