"""`vid2vid new PATH --task TASK`: looks at the footage, and adds a data set with settings that suit it."""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from math import sqrt
from pathlib import Path
from typing import Any, cast

from pipeline import applications, params, paths
from pipeline.clips import raw_files
from pipeline.clips.clips import plan_cuts
from pipeline.clips.sources import Footage, Item, items_of, open_item
from pipeline.engine.stages import has_own_model
from pipeline.errors import BadFootage, InputError
from pipeline.io import palettes
from pipeline.io.file_order import gaps
from pipeline.params.file import Params, load
from pipeline.params.preprocessing import has_similar_shape
from pipeline.progress import notice, track
from pipeline.project import machine, new_dataset, summary
from pipeline.project.choices import Choices
from pipeline.project.clip_length import fitting_clips, training_clips
from pipeline.project.raw_data import footage_source
from pipeline.project.raw_data.footage_source import Task
from pipeline.project.recipes import GOOD, ON_GPU, QUICK, Recipe

MOST_CUTS = 5
"""In footage with more cuts, no labels are looked for: each scene would get its own."""

DINOV2 = {"architecture": "dinov2"}
LIGHT_LINES = {"light_lines": True}


@dataclass
class Draft:
    """A new data set, before its clips are planned."""

    name: str
    source: params.Videos | params.Frames | params.FaceForensics
    footage: dict[str, Footage]
    size: tuple[int, int]
    """The usual width and height of the footage."""
    recipe: Recipe
    sections: dict[str, dict[str, Any]]
    """Settings that differ from the defaults."""
    left_out: dict[str, str]
    """What is wrong with each sequence that is not in `footage`."""
    sizes: dict[str, tuple[int, int]]
    """Of each sequence."""
    tested: set[str]
    """The sequences that are all for testing. If there are none, the end of each sequence is."""
    results: str = ""
    """What the summary says about the results."""

    @property
    def for_training(self) -> dict[str, Footage]:
        return {name: one for name, one in self.footage.items() if name not in self.tested}

    def clips(self) -> tuple[params.Clips, int]:
        """Also returns `source.test_frames`."""
        shared = load(paths.PARAMS).shared(params.Clips)
        if not self.tested:
            return fitting_clips(self.footage, self.recipe, shared)
        clips = training_clips(self.for_training, self.recipe, shared)
        is_long = self.recipe is QUICK and any(self.footage[name].num_frames > QUICK.test_frames for name in self.tested)
        return clips.model_copy(update={"max_test_frames": QUICK.test_frames if is_long else None}), 0


def of_task(task: str) -> Callable[..., None]:
    """Returns the function for `vid2vid new --task`. It takes the name of the data set, the path, and options."""
    return applications.function(applications.OF_TASK.get(task), "new") or partial(run, task=cast("Task", task))


def run(name: str, path: Path, task: Task, **options: Any) -> None:
    """Adds the data set to params.yaml and prints what was chosen."""
    add(draft_of(name, path, task, **options))


def draft_of(name: str, path: Path, task: Task, *, quick: bool, weights_from: str | None = None, choices: Choices | None = None) -> Draft:
    """`weights_from`: a data set or a finished model that labels a street."""
    all_params, path, gpu = load(paths.PARAMS), paths.as_setting(path), not quick and machine.count_gpus() > 0
    new_dataset.require_new(name, all_params)
    if not path.exists():
        raise InputError(f"{path}: no such folder or file")
    recipe = QUICK if quick else ON_GPU if gpu else GOOD
    files = raw_files.names(path)
    choices = replace(choices or Choices(), few_sequences=quick, keep_unlabelled=bool(weights_from))
    source, left_out = footage_source.find(name, path, files, task, all_params, choices)
    pretrained = _check_labeller(weights_from, task, source, all_params) if weights_from and weights_from != name else None

    items = items_of(source, files)
    footage, sizes = _opened(items, raw_files.root(path), left_out)
    tested = {item.name for item in items if item.parameters["test_frames"] == "all"}
    if not footage.keys() - tested or (tested and not footage.keys() & tested):
        raise InputError("\n".join(left_out.values()))
    if isinstance(source, params.Frames) and not any(one.shots for one in footage.values()):
        source = source.model_copy(update={"scene_threshold": None})  # later runs need not look for cuts again
    after_gaps = sum(len(gaps([*item.files])) for item in items if item.name in footage)  # the scene goes on there
    num_cuts = sum(len(one.shots) for one in footage.values()) - after_gaps
    maps = _maps(task, name, source, name if pretrained else weights_from, num_cuts, all_params)
    if pretrained:
        maps["segmentation_model"] = {"pretrained_weights": pretrained}
        del maps["segmentation"]["options"]  # only the classes of this model
    width, height = _usual_size([*sizes.values()])
    small = frame_size(1.0 if task == "face" else width / height, min(recipe.pixels, width * height))
    sections = {"clips": {"width": small[0], "height": small[1]}, **maps}
    chosen = footage_source.with_face(source, all_params) if task == "face" else source
    return Draft(name, chosen, footage, (width, height), recipe, sections, left_out, sizes, tested & footage.keys())


def _opened(items: list[Item], root: Path, left_out: dict[str, str]) -> tuple[dict[str, Footage], dict[str, tuple[int, int]]]:
    """Also returns the width and height of each sequence. Adds those that cannot be opened to `left_out`."""
    footage: dict[str, Footage] = {}
    sizes = {}
    items = [item for item in items if item.name not in left_out]
    for item in track(items, "opening the sequences" if len(items) > footage_source.FEW_SEQUENCES else "", len(items)):
        try:
            one = open_item(item, root)
            height, width = (next(one.pictures()) if footage else next(one.frames).rgb).shape[:2]  # the first also tries its labels
            footage[item.name], sizes[item.name] = one, (width, height)
        except BadFootage as error:
            left_out[item.name] = str(error)
    return footage, sizes


def _usual_size(sizes: list[tuple[int, int]]) -> tuple[int, int]:
    """Returns the most frequent size of the most frequent shape."""
    counts = Counter(sizes)
    return max(counts, key=lambda size: (sum(counts[other] for other in counts if has_similar_shape(size, other)), counts[size]))


def add(draft: Draft) -> None:
    clips, test_frames = draft.clips()
    left_out, planned = dict(draft.left_out), {}
    for name, one in draft.footage.items():
        try:
            planned[name] = plan_cuts(one, "all" if name in draft.tested else test_frames, clips, name)
        except BadFootage:
            room = f"a training clip of {clips.frames} frames and {test_frames} test frames" if test_frames else f"{clips.frames} frames"
            left_out[name] = f"{name}: has {one.num_frames} frames, and no room for {room}{' between its cuts' * bool(one.shots)}"
    used = {name: one for name, one in draft.footage.items() if name not in left_out}
    if Path(draft.source.path).is_dir():
        share = len(left_out) / (len(left_out) + len(used))
        clips = clips.model_copy(update={"max_left_out": min(1.0, round(share + new_dataset.MAX_LEFT_OUT, 2))})
    settings = {
        **draft.sections,
        "source": {"kind": draft.source.kind, **draft.source.model_dump(exclude_defaults=True), "test_frames": test_frames},
        "clips": clips.model_dump(exclude_none=True, exclude_defaults=True) | draft.sections["clips"],
        "train": draft.recipe.train | draft.sections.get("train", {}),
    }
    new_dataset.add(draft.name, settings)
    if draft.recipe is ON_GPU:
        machine.use_gpus()
    sizes = {name: draft.sizes[name] for name in used}
    summary.show(draft.name, used, planned=planned, sizes=sizes, results=draft.results, left_out=left_out)


def frame_size(aspect_ratio: float, pixels: int) -> tuple[int, int]:
    """Returns width and height with about this many pixels. Both are multiples of 8, because the generator halves frames three times."""
    height = sqrt(pixels / aspect_ratio)
    return 8 * max(4, round(height * aspect_ratio / 8)), 8 * max(4, round(height / 8))


def _maps(
    task: Task, name: str, source: params.Videos | params.Frames, weights_from: str | None, num_cuts: int, all_params: Params
) -> dict[str, dict[str, Any]]:
    """Returns the settings of the maps that the model learns from."""
    no_labels: dict[str, dict[str, Any]] = {"segmentation": {"backend": None, "weights_from": name}, "instances": {"backend": None}}
    match task:
        case "face":
            return {**no_labels, "edges": {"backend": "face_sketch"}}
        case "person":
            # The background does not move, so there is nothing to warp.
            train, tables = {"generator": {"foreground": True, "warping": False}}, {"methods": ["vid2vid", "pix2pix_hd", "covst"]}
            return {**no_labels, "pose": {"backend": "mediapipe"}, "train": train, "tables": tables}
        case "edges":
            return {**no_labels, "edges": {"backend": "canny"}}
    # Labels alone give blurred frames, so a street also has edges. What people draw may have none, and can stand anywhere.
    augmentation = {"flip": 0.5, "drop_edges": 0.3, "add_things": 12, "whole_things": True}
    street: dict[str, dict[str, Any]] = {"edges": {"backend": "canny"}, "train": {"optimizer": "muon", "augmentation": augmentation}}
    if isinstance(source, params.Frames) and source.labels_cover == "all":
        instances = {"instances": {"backend": "given"}} if params.has_objects(source) else {}
        return {"segmentation": {"backend": "given", "weights_from": name}, **instances, **street}
    if params.has_labels(source):
        filling = {"weights_from": weights_from or name, "keep_given": True}
        return {"segmentation_model": {**DINOV2, "label_every": 1}, "segmentation": filling, **street}
    if (labeller := weights_from or _labeller(all_params) or name) != name:
        lines = {"options": LIGHT_LINES} if all_params.entry(labeller).segmentation.options.get("light_lines") else {}
        return {"segmentation": {"weights_from": labeller, **lines}, **street}
    if num_cuts > MOST_CUTS and not weights_from:
        notice(
            f"The footage shows {num_cuts + 1} scenes. Labels can only be found for a place that the camera shows for a while, "
            f"so {name} will learn from edges alone. To find labels all the same, add --weights-from {name}."
        )
        return {**no_labels, "edges": {"backend": "canny"}}
    # DINOv2 sees about a third of the frames of a large batch.
    segmentation = {"weights_from": name, "batch_size": 16, "options": LIGHT_LINES}
    return {"segmentation_model": {**DINOV2, "join_kinds": True}, "segmentation": segmentation, **street}


def _check_labeller(name: str, task: Task, source: params.Videos | params.Frames, all_params: Params) -> str | None:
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
            raise InputError(f"--weights-from {name}: its palette is {theirs.palette}, but the label images here have {source.palette}")
    return pretrained


def _classes(source: params.Frames) -> tuple[palettes.Class, ...]:
    return palettes.load(source.palette).classes if source.palette else ()


def _labeller(all_params: Params) -> str | None:
    """Returns a data set with labels of real streets, if there is one."""
    for name in all_params.datasets():
        source = all_params.entry(name).source
        if has_own_model(name, all_params) and params.has_labels(source) and not isinstance(source, params.SampleStreet):
            return name
    return None
