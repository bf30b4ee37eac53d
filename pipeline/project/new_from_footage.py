"""`vid2vid new PATH --task TASK`: looks at the footage, and adds a data set with settings that suit it."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import chain
from math import ceil, sqrt
from pathlib import Path
from typing import Any, cast

from pipeline import applications, launch, params, paths
from pipeline.clips import raw_files, scene_cuts
from pipeline.clips.clips import plan_cuts
from pipeline.clips.sources import Footage, items_of, open_item
from pipeline.engine.stages import has_own_model
from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.io.file_order import gaps
from pipeline.params.file import Params, load
from pipeline.progress import notice
from pipeline.project import edit_params, footage_source, new_dataset
from pipeline.project.footage_source import Choices, Task
from pipeline.project.recipes import GOOD, ON_GPU, QUICK, Recipe, expected_time

CLIP_FRAMES = (range(40, 19, -1), range(19, 9, -1))
"""Possible lengths of training clips. The shorter ones are for footage without room for a longer one."""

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
    """Width and height of the footage."""
    recipe: Recipe
    sections: dict[str, dict[str, Any]]
    """Settings that differ from the defaults."""
    results: str = ""
    """What the summary says about them."""


def of_task(task: str) -> Callable[..., None]:
    """Returns the function for `vid2vid new --task`. It takes the name of the data set, the path, and options."""
    return applications.function(applications.OF_TASK.get(task), "new") or partial(run, task=cast("Task", task))


def run(name: str, path: Path, task: Task, **options: Any) -> None:
    """Adds the data set to params.yaml and prints what was chosen."""
    add(draft_of(name, path, task, **options))


def draft_of(name: str, path: Path, task: Task, *, quick: bool, weights_from: str | None = None, choices: Choices | None = None) -> Draft:
    """`weights_from`: a data set or a finished model that labels a street."""
    all_params, path, gpu = load(paths.PARAMS), paths.as_setting(path), not quick and _has_gpu()
    new_dataset.require_new(name, all_params)
    if not path.exists():
        raise InputError(f"{path}: no such folder or file")
    recipe = QUICK if quick else ON_GPU if gpu else GOOD
    files = raw_files.names(path)
    source = footage_source.find(name, path, files, task, all_params, choices)
    pretrained = _check_labeller(weights_from, task, source, all_params) if weights_from and weights_from != name else None

    items = items_of(source, files)
    footage = {item.name: open_item(item, raw_files.root(path)) for item in items}
    if isinstance(source, params.Frames) and not any(one.shots for one in footage.values()):
        source = source.model_copy(update={"scene_threshold": None})  # later runs need not look for cuts again
    after_gaps = sum(len(gaps([*item.files])) for item in items)  # the scene goes on there
    num_cuts = sum(len(one.shots) for one in footage.values()) - after_gaps
    maps = _maps(task, name, source, name if pretrained else weights_from, num_cuts, all_params)
    if pretrained:
        maps["segmentation_model"] = {"pretrained_weights": pretrained}
        del maps["segmentation"]["options"]  # only the classes of this model
    height, width = next(next(iter(footage.values())).frames).rgb.shape[:2]
    sizes = frame_size(1.0 if task == "face" else width / height, min(recipe.pixels, width * height))
    chosen = footage_source.with_face(source, all_params) if task == "face" else source
    return Draft(name, chosen, footage, (width, height), recipe, {"clips": {"width": sizes[0], "height": sizes[1]}, **maps})


def add(draft: Draft) -> None:
    clips, test_frames = fitting_clips(draft.footage, draft.recipe, load(paths.PARAMS).shared(params.Clips))
    settings = {
        **draft.sections,
        "source": {"kind": draft.source.kind, **draft.source.model_dump(exclude_defaults=True), "test_frames": test_frames},
        "clips": clips.model_dump(exclude_none=True, exclude_defaults=True) | draft.sections["clips"],
        "train": draft.recipe.train | draft.sections.get("train", {}),
    }
    new_dataset.add(draft.name, settings)
    if draft.recipe is ON_GPU:
        use_gpu()
    _print_choices(draft.name, draft.footage, test_frames, draft.results)


def training_frames(footage: Mapping[str, Footage], test_frames: int, clips: params.Clips) -> int:
    return sum(len(part) for name, one in footage.items() for split, part in plan_cuts(one, test_frames, clips, name) if split == "train")


def _print_choices(name: str, footage: Mapping[str, Footage], test_frames: int, results: str) -> None:
    all_params = load(paths.PARAMS)
    entry = all_params.entry(name)
    planned = [clip for item, one in footage.items() for clip in plan_cuts(one, test_frames, entry.clips, item)]
    lines = {"footage": f"{sum(one.num_frames for one in footage.values())} frames, {sum(len(one.shots) for one in footage.values())} cuts"}
    if isinstance(entry.source, params.Frames):
        lines["footage"] += f", {entry.source.frames_per_second:g} frames per second"
    if params.has_labels(entry.source):
        assert isinstance(entry.source, params.Frames)
        lines["folders"] = f"frames in {entry.source.frames}, labels in {entry.source.labels}"
        lines["labels"] = _described(str(entry.source.palette))
        if entry.source.labels_cover == "some":
            lines["labels"] += "; some frames have none, so a model learns from the others, and labels all"
    elif pretrained := entry.segmentation_model.pretrained_weights:
        lines["labels"] = f"the classes of {pretrained.partition('@')[0]} that occur"
    elif entry.segmentation.weights_from != name:
        lines["labels"] = f"from the segmentation model of {entry.segmentation.weights_from}; --weights-from {name} finds new ones"
    elif entry.segmentation.backend:
        lines["labels"] = f"found in the footage; `vid2vid label {name}` names and corrects them"
    num_clips = sum(split == "train" for split, _ in planned)
    lines["training"] = (
        f"{num_clips} {'clip' if num_clips == 1 else 'clips'} of {entry.clips.frames} frames, at {entry.clips.width}x{entry.clips.height}"
    )
    if results:
        lines["results"] = results
    lines["testing"] = f"the last {test_frames} frames" + (" of each sequence" if len(footage) > 1 else "")
    lines["time"] = expected_time(entry, sum(len(frames) for _, frames in planned), all_params.machine)
    print(f"{paths.PARAMS} has {name} now:")
    for what, text in lines.items():
        print(f"  {what:10}{text}")


def _described(palette: str) -> str:
    if Path(palette).parent != paths.DATA:
        return f"ids of the palette {palette}"
    names = [one.name + " (a thing)" * one.thing for one in palettes.load(palette).classes]
    return f"{', '.join(names[:8])}{' ...' * (len(names) > 8)}; you can change them in {palette}"


def frame_size(aspect_ratio: float, pixels: int) -> tuple[int, int]:
    """Returns width and height with about this many pixels. Both are multiples of 8, because the generator halves frames three times."""
    height = sqrt(pixels / aspect_ratio)
    return 8 * max(4, round(height * aspect_ratio / 8)), 8 * max(4, round(height / 8))


def fitting_clips(footage: Mapping[str, Footage], recipe: Recipe, shared: params.Clips) -> tuple[params.Clips, int]:
    """Returns the length of clips and the number of test frames that leave most frames for training.

    Every sequence must have room for both, between its cuts.
    """
    shortest = min(footage, key=lambda name: footage[name].num_frames)
    num_frames = footage[shortest].num_frames
    a_fifth, fewest = num_frames // 5, CLIP_FRAMES[-1][-1]
    # Of short footage, a fifth is for testing, even if test clips are then shorter than training clips.
    is_short = a_fifth < CLIP_FRAMES[0][-1]
    for lengths in [chain(*CLIP_FRAMES)] if is_short else CLIP_FRAMES:
        options: list[tuple[int, params.Clips, int]] = []  # the first is the number of training frames
        for frames in lengths:
            clips = shared.model_copy(update={"frames": frames, "stride": None})
            test_frames = max(fewest if is_short else frames, min(a_fifth, recipe.test_frames // len(footage)))
            missing = max(0, *(_last_shot(one, frames) - test_frames for one in footage.values()))
            test_frames += missing if is_short else ceil(missing / frames) * frames
            if test_frames <= num_frames // 2:
                with suppress(InputError):  # no shot for training is long enough
                    options.append((training_frames(footage, test_frames, clips), clips, test_frames))
        if options:
            used, clips, test_frames = max(options, key=lambda option: option[0])
            stride = ceil(clips.frames * used / recipe.train_frames) if used > recipe.train_frames else None
            return clips.model_copy(update={"stride": stride}), test_frames
    if num_frames == 1:
        raise InputError(f"{shortest} is a single picture: vid2vid learns from a video, or from its frames")
    if len(footage) > 1:
        for name, one in footage.items():
            fitting_clips({name: one}, recipe, shared)  # raises the error of the sequence that has no room
    raise InputError(
        f"{shortest}: has {num_frames} frames, and no room for a training clip and a test clip of {fewest} frames, each without a cut"
    )


def _last_shot(footage: Footage, frames: int) -> int:
    """Returns how many frames at the end of the footage contain this many frames without a cut. Without any cuts, returns 0."""
    if not footage.shots:
        return 0
    shots = scene_cuts.between(footage.shots, footage.num_frames)
    stop = max((shot.stop for shot in shots if len(shot) >= frames), default=0)
    return footage.num_frames - stop + frames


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
        return {"segmentation": {"backend": "given", "weights_from": name}, **street}
    if params.has_labels(source):
        return {"segmentation_model": {**DINOV2, "label_every": 1}, "segmentation": {"weights_from": weights_from or name}, **street}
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


def use_gpu() -> None:
    """Lets all data sets train on the GPU, if there is one that torch can use."""
    if _has_gpu():
        edit_params.edit(lambda text: edit_params.put(text, "machine", "device", "cuda"))


def _has_gpu() -> bool:
    import torch  # takes seconds

    try:
        launch.require_gpus(1)
    except InputError as problem:
        if torch.cuda.is_available():
            notice(f"The GPU is not chosen, because {problem}")
        return False
    return True
