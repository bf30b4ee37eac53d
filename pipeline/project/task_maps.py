"""Chooses where the labels of a new street come from, and whether its model also sees edges."""

from typing import Any

from pipeline import params
from pipeline.engine.stages import has_own_model
from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.io.palettes import class_lists
from pipeline.params.file import Params
from pipeline.params.sources import has_stills, is_sampled
from pipeline.preprocessing.clips.sources import SourceSequence
from pipeline.project import new_dataset
from pipeline.project.choices import Choices
from pipeline.project.raw_data import sequence_table
from pipeline.project.recipes import Sections, Tag
from pipeline.project.resolution import Resolution
from pipeline.runtime.progress import notice
from pipeline.tasks import Task

MOST_CUTS = 5
"""In footage with more cuts, no labels are looked for: each shot would get its own."""


def choose_labels(
    name: str, source: params.Videos | params.Frames, weights_from: str | None, num_cuts: int, all_params: Params
) -> tuple[set[Tag], dict[str, Any]]:
    """Returns the tags of a street's labels, and the settings of `segmentation` that depend on the project.

    There are no tags if the footage has too many shots to predict labels for it.
    """
    if params.has_labels(source):
        return {"labels", "ground_truth", *_ground_truth_tags(source)}, {"weights_from": weights_from or name}
    if (labeller := weights_from or _find_labeller(all_params) or name) != name:
        theirs = all_params.entry(labeller).segmentation
        lines = {"options": {"light_lines": True}} if theirs.options.get("light_lines") else {}
        votes = {"votes": theirs.votes} if theirs.votes else {}
        return {"labels"}, {"weights_from": labeller, **lines, **votes}
    if num_cuts > MOST_CUTS and not weights_from:
        notice(
            f"The footage shows {'about ' if is_sampled(source) else ''}{num_cuts + 1} shots. "
            "Labels can only be predicted for a place that the camera shows for a while, "
            f"so {name} will learn from edges alone. To predict labels all the same, add --weights-from {name}."
        )
        return set(), {"weights_from": name}
    return {"labels", "clustered_labels"}, {"weights_from": name}


def _ground_truth_tags(source: params.Videos | params.Frames) -> set[Tag]:
    instances: set[Tag] = {"given_instances"} if params.has_objects(source) else set()
    if has_stills(source):
        return {"stills", *instances}
    if isinstance(source, params.Frames) and source.labels_cover == "all":
        return {"dense_labels", *instances}
    return {"sparse_labels"}


def sees_real_edges(source: params.Videos | params.Frames, choices: Choices, *, has_labels: bool) -> bool:
    """Edges give away the detail of a real frame, so by default, models for unseen streets learn without them."""
    if not has_labels and choices.edges is False:
        raise InputError("--no-edges leaves no maps, because the footage has no labels: add --weights-from")
    if choices.edges is not None:
        return choices.edges
    is_for_unseen_streets = has_stills(source) or sequence_table.has_published_test(source.sequences)
    return choices.keeps_all or not (has_labels and is_for_unseen_streets)


def has_dino_labels(
    settings: Sections, source: params.Videos | params.Frames, sequences: list[SourceSequence], all_params: Params
) -> bool:
    """Returns whether DINOv2 will predict labels of test clips. It could then not judge them independently."""
    if isinstance(source, params.Frames) and params.has_labels(source):
        videos = [sequence for sequence in sequences if not sequence.is_still]
        # A sequence of one file is a video file, which has no label images.
        if all(source.labels_cover == "all" and len(video.files) > 1 for video in videos):
            return False
    labeller = settings["segmentation"]["weights_from"]
    is_other = labeller in all_params.datasets()
    model = all_params.entry(labeller).segmentation_model.model_dump() if is_other else settings["segmentation_model"]
    return "dinov2" in str(model.get("architecture")) and not model.get("pretrained_weights")


def coarse_label_settings(settings: Sections, resolution: Resolution, all_params: Params) -> Sections:
    """Returns the changes with which labels are predicted at the coarse resolution, which is much faster."""
    side = resolution.coarse_side
    assert side
    changes: Sections = {
        name: {"max_side": side} for name in ("segmentation", "segmentation_model") if name in settings
    }
    if settings.get("instances", {}).get("backend") != "given":
        min_pixels = all_params.default_section(params.Instances).min_pixels
        changes["instances"] = {"min_pixels": round(min_pixels * (min(resolution.size) / side) ** 2)}
    return changes


def check_labeller(name: str, task: Task, source: params.Videos | params.Frames, all_params: Params) -> str | None:
    """Raises InputError if the segmentation model `name` would not be used, or has other classes than the label images.

    Returns the setting `segmentation_model.pretrained_weights`, or None if `name` is a dataset.
    """
    if not task.learns_from_labels:
        raise InputError(f"--weights-from {name} is for --task street: the task {task.name} needs no labels")
    pretrained = new_dataset.pretrained_weights(name, all_params)
    theirs = None if pretrained else all_params.entry(name).source
    if isinstance(source, params.Frames) and params.has_labels(source):
        if pretrained or source.labels_cover == "all":
            raise InputError(
                f"--weights-from {name}: leave it out, because the frames have label images. "
                "To judge generated videos with that model, use `vid2vid compare --segmenter` or evaluate.segmenter"
            )
        if isinstance(theirs, params.Frames) and _classes(theirs) != _classes(source):
            raise InputError(
                f"--weights-from {name}: "
                f"its palette is {theirs.palette}, but the label images here have {source.palette}"
            )
    return pretrained


def _classes(source: params.Frames) -> tuple[palettes.Class, ...]:
    return class_lists.load(source.palette).classes if source.palette else ()


def _find_labeller(all_params: Params) -> str | None:
    """Returns a dataset with labels of real streets, if there is one."""
    for name in all_params.datasets():
        source = all_params.entry(name).source
        if (
            has_own_model(all_params.entry(name), name)
            and params.has_labels(source)
            and not isinstance(source, params.SampleStreet)
        ):
            return name
    return None
