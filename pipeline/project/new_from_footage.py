"""`vid2vid new PATH --task TASK`: looks at the footage, and adds a data set with settings that suit it."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain
from math import sqrt
from pathlib import Path
from typing import Any, cast

import numpy as np

from pipeline import applications, params, paths
from pipeline.engine.checks import duplicates, preflight
from pipeline.errors import BadFootage, InputError
from pipeline.io import captions
from pipeline.io.file_order import frames_after_gaps
from pipeline.params.captions import SMOLVLM2
from pipeline.params.file import Params, load, merge
from pipeline.params.sources import cuts_out, has_stills, is_sampled
from pipeline.params.training import RefinerTraining
from pipeline.preprocessing.clips import raw_files, repeats, scene_cuts
from pipeline.preprocessing.clips.fit import cropped_share
from pipeline.preprocessing.clips.given_maps.files import find_all_maps
from pipeline.preprocessing.clips.planning import FEWEST, plan_clips
from pipeline.preprocessing.clips.sources import Footage, SourceSequence, find_sequences
from pipeline.project import machine, new_dataset, recipes, resolution, storage, summary, task_maps
from pipeline.project.choices import Choices
from pipeline.project.clip_length import STILL_FRAMES, choose_clips_and_test_frames, choose_training_clips
from pipeline.project.raw_data import footage_sample, footage_sizes, footage_source, maps_beside, sequence_table
from pipeline.project.recipes import BUDGETS, Budget, FootageTask, Sections, Tag
from pipeline.project.resolution import Resolution
from pipeline.runtime.progress import notice, track

GREY_LEVELS = 4
"""In compressed grey footage, the channels of a pixel differ by at most this."""
UNSEEN_DAMAGE = 0.2
"""The share of sampled videos that may turn out to be damaged, besides those whose headers show it."""


@dataclass
class Draft:
    """A new data set, before its clips are planned."""

    name: str
    source: params.Videos | params.Frames | params.FaceForensics
    footage: dict[str, Footage]
    size: tuple[int, int]
    """The usual width and height of the footage."""
    budget: Budget
    tags: set[Tag]
    """They select the overlays of recipes.yaml."""
    sections: Sections
    """The settings that depend on the footage. They override the recipe."""
    left_out: dict[str, str]
    """What is wrong with each sequence that is not in `footage`."""
    sizes: dict[str, tuple[int, int]]
    """The width and height of each sequence."""
    tested: set[str]
    """The sequences that are all for testing. If there are none, the end of each sequence is."""
    choices: Choices
    captioned: set[str]
    """The sequences for which the user has captions."""
    resolution: Resolution
    results: str = ""
    """What the summary says about the results of an application."""

    @property
    def training_footage(self) -> dict[str, Footage]:
        return {name: footage for name, footage in self.footage.items() if name not in self.tested}

    @property
    def is_application(self) -> bool:
        return "application" in self.tags

    def change(self, **sections: dict[str, Any]) -> None:
        self.sections = merge(self.sections, sections)

    def settings(self) -> Sections:
        """Returns the recipe, with the settings that depend on the footage."""
        settings = merge(recipes.settings_for(self.tags), self.sections)
        if refiner := settings["train"].get("refiner"):
            refiner["crop"] = min(refiner["crop"], *self.resolution.size)
            # `dvc exp run -S` only changes settings that are listed
            settings["train"]["refiner"] = RefinerTraining(**refiner).model_dump()
        return settings

    def clips(self) -> tuple[params.Clips, int]:
        """Returns the settings of the clips, and `source.test_frames`."""
        defaults = load(paths.PARAMS).default_section(params.Clips)
        if self.choices.keeps_all:
            frames = (
                self.choices.clip_frames or choose_training_clips(self.training_footage, self.budget, defaults).frames
            )
            return defaults.model_copy(update={"frames": frames, "stride": None, "keep_rest": True}), 0
        length = self.choices.clip_frames
        if not self.tested:
            clips, test_frames = choose_clips_and_test_frames(self.footage, self.budget, defaults, length)
            limit = self._test_frame_limit(len(self.footage))
            is_long = limit and test_frames > limit
            return clips.model_copy(update={"max_test_frames": limit if is_long else None}), test_frames
        if has_stills(self.source):
            clips = defaults.model_copy(update={"frames": length or STILL_FRAMES, "stride": None})
        else:
            clips = choose_training_clips(self.training_footage, self.budget, defaults, length)
        limit = self._test_frame_limit(len(self.tested))
        if self.budget.name == "quick":
            limit = min(limit or self.budget.test_frames, self.budget.test_frames)
        is_long = limit and any(self.footage[name].num_frames > limit for name in self.tested)
        return clips.model_copy(update={"max_test_frames": limit if is_long else None}), 0

    def _test_frame_limit(self, num_sequences: int) -> int | None:
        """Returns how many frames of each sequence may be scored. Datasets without a refiner have no limit."""
        if not (self.budget.test_pixels and "refiner" in self.tags):
            return None
        return max(FEWEST, self.budget.test_pixels // (self.resolution.pixels * num_sequences))


def function_for_task(task: str) -> Callable[..., None]:
    """Returns the function for `vid2vid new --task`. It takes the name of the data set, the path, and options."""
    return applications.load_hook(applications.OF_TASK.get(task), "new") or partial(run, task=cast("FootageTask", task))


def run(name: str, path: Path, task: FootageTask, **options: Any) -> None:
    """Adds the data set to params.yaml and prints what was chosen."""
    add(make_draft(name, path, task, **options, is_plain=True))


def make_draft(
    name: str,
    path: Path,
    task: FootageTask,
    *,
    quick: bool,
    weights_from: str | None = None,
    choices: Choices | None = None,
    is_plain: bool = False,
) -> Draft:
    """Looks at the footage, and chooses its source, its maps and the size of its frames.

    `weights_from`: a data set or a finished model that labels a street.
    `is_plain`: neither an application nor pairs will take the draft. These need to know the shots.
    """
    all_params, path = load(paths.PARAMS), paths.as_setting(path)
    choices = choices or Choices()
    budget = _choose_budget(quick=quick, gpus=choices.gpus)
    new_dataset.require_new(name, all_params)
    if not path.exists():
        raise InputError(f"{path}: no such folder or file")
    files = raw_files.names(path)
    if choices.caption:
        preflight.require_in_project(["captions"])
    choices = replace(choices, few_sequences=quick and not choices.keeps_all, keep_unlabelled=bool(weights_from))
    choices = replace(choices, min_videos_to_sample=1 if is_plain else _fewest_videos_of_plain_model(task, budget))
    source, left_out = footage_source.find(name, path, files, task, all_params, choices)
    if isinstance(source, params.Frames) and source.stills:
        source = source.model_copy(update={"stills": budget.limit_stills(source.stills)})
    pretrained = None
    if weights_from and weights_from != name:
        pretrained = task_maps.check_labeller(weights_from, task, source, all_params)

    sequences = duplicates.find(name, source, find_sequences(source, files), None).used
    root = raw_files.root(path)
    footage, sizes = footage_sizes.open_sequences(sequences, root, left_out, choices.clip_frames or STILL_FRAMES)
    usable = [sequence for sequence in sequences if sequence.name in footage]
    tested = {sequence.name for sequence in sequences if sequence.parameters["test_frames"] == "all"}
    if not footage.keys() - tested or (tested and not footage.keys() & tested):
        raise InputError("\n".join(left_out.values()) or f"{path}: nothing is left to train on: add more footage")
    if isinstance(source, params.Frames) and not any(opened.shots for opened in footage.values()):
        source = source.model_copy(update={"scene_threshold": None})  # later runs need not look for cuts again
    after_gaps = sum(
        len(frames_after_gaps([*sequence.files])) for sequence in usable
    )  # the same scene goes on after a gap
    num_cuts = sum(len(opened.shots) for opened in footage.values()) - after_gaps
    if is_sampled(source) and not choices.for_diffusion:
        sizes = footage_sizes.without_bars(sizes, usable, root)
        if task == "street" and not weights_from:
            num_cuts = footage_sample.estimate_cuts([*footage.values()])
    tags: set[Tag] = set()
    sections: Sections = {"segmentation": {"weights_from": name}}
    if pretrained:
        tags = {"labels", "pretrained_labels"}
        sections["segmentation_model"] = {"pretrained_weights": pretrained}
    elif task == "street":
        tags, sections["segmentation"] = task_maps.choose_labels(name, source, weights_from, num_cuts, all_params)
    map_files = {} if has_stills(source) and not choices.maps else find_all_maps(source, usable, root, files)
    if given_maps := maps_beside.settings(map_files, usable, root, task, choices):
        sections["extra_maps"] = given_maps
    typical_size = footage_sizes.median_size if has_stills(source) else footage_sizes.usual_size
    width, height = typical_size([*sizes.values()])
    chosen = footage_source.with_face(source, all_params) if task == "face" else source
    sizing = _choose_resolution(task, chosen, footage, size=(width, height), budget=budget, choices=choices)
    if not choices.keeps_all:
        budget = resolution.within_budget(budget, sizing)
    tags |= {task, budget.name, *_clip_tags(choices, sizing)}
    sections["clips"] = {"width": sizing.size[0], "height": sizing.size[1]}
    if choices.caption:
        sections["captions"] = {"backend": "transformers", "options": {"weights": SMOLVLM2}}
    captioned = captions.with_own_captions(source, {sequence.name: sequence.files[0] for sequence in usable}, files)
    tested &= footage.keys()
    size = width, height
    draft = Draft(
        name, chosen, footage, size, budget, tags, sections, left_out, sizes, tested, choices, captioned, sizing
    )
    if "refiner" in tags:
        draft.change(train={"refiner": {"coarse_side": sizing.coarse_side}})
    if task == "street":
        _complete_street(draft, usable, all_params)
    return draft


def _fewest_videos_of_plain_model(task: FootageTask, budget: Budget) -> int | None:
    """Returns the number of videos that rules out the task's application. None = no number does."""
    if task == "street" and resolution.default_for(task, budget) != resolution.LOW:
        return 1
    return 2 if task == "person" else None


def _complete_street(draft: Draft, sequences: list[SourceSequence], all_params: Params) -> None:
    """Adds the tags and settings that depend on both the labels and the resolution."""
    source, tags = draft.source, draft.tags
    assert not isinstance(source, params.FaceForensics)
    if task_maps.sees_real_edges(source, draft.choices, has_labels="labels" in tags):
        tags.add("real_edges")
    elif tags & {"refiner", "stills"}:
        tags.add("adversarial")
    if tags >= {"refiner", "labels"}:
        draft.change(**task_maps.coarse_label_settings(draft.settings(), draft.resolution, all_params))
    if "labels" in tags and task_maps.has_dino_labels(draft.settings(), source, sequences, all_params):
        tags.add("dino_labels")


def _clip_tags(choices: Choices, sizing: Resolution) -> set[Tag]:
    conditions: dict[Tag, object] = {
        "refiner": sizing.coarse_side,
        "large_frames": min(sizing.size) >= resolution.LARGE_SIDE,
        "other_trainer": choices.keeps_all,
        "diffusion": choices.for_diffusion,
        "short_clips": choices.clip_frames and choices.clip_frames < FEWEST,
    }
    return {tag for tag, holds in conditions.items() if holds}


def _choose_resolution(
    task: FootageTask,
    source: params.Videos | params.Frames | params.FaceForensics,
    footage: dict[str, Footage],
    *,
    size: tuple[int, int],
    budget: Budget,
    choices: Choices,
) -> Resolution:
    """`size`: the usual width and height of the footage."""
    width, height = size
    low = frame_size(1.0 if task == "face" else width / height, min(budget.pixels, width * height))
    if choices.keeps_all:
        return Resolution(choices.size or (low if task == "face" else size), None)
    is_published = sequence_table.has_published_test(source.sequences)
    wanted = choices.resolution or resolution.default_for(task, budget, has_published_split=is_published)
    if isinstance(source, params.FaceForensics) and wanted != resolution.LOW:
        size = resolution.face_crop_size([*footage.values()], source)
    return resolution.choose(wanted, size, low)


def _choose_budget(*, quick: bool, gpus: int | None) -> Budget:
    if quick:
        return BUDGETS["quick"]
    return BUDGETS["gpu" if gpus or machine.count_gpus() > 0 else "cpu"]


def add(draft: Draft) -> None:
    """Plans the clips of a draft, writes it to params.yaml, and prints a summary."""
    clips, test_frames = draft.clips()
    is_estimated = is_sampled(draft.source) and not draft.choices.for_diffusion
    if is_estimated:
        clips = clips.model_copy(update={"skip_short" if draft.choices.keeps_all else "fit_to_shots": True})
    left_out, planned = dict(draft.left_out), {}
    for name, footage in draft.footage.items():
        try:
            planned[name] = plan_clips(footage, "all" if name in draft.tested else test_frames, clips, name)
        except BadFootage:
            left_out[name] = _why_no_room(name, footage, clips.frames, test_frames)
    used = {name: footage for name, footage in draft.footage.items() if name not in left_out}
    all_clips = [*chain.from_iterable(planned.values())]
    if not used.keys() - draft.tested or (is_estimated and all(split != "train" for split, _ in all_clips)):
        raise _too_short_error(draft, [*left_out.values()])
    if Path(draft.source.path).is_dir():
        share = len(left_out) / (len(left_out) + len(used)) + (UNSEEN_DAMAGE if is_estimated else 0)
        clips = clips.model_copy(update={"max_left_out": min(1.0, round(share + new_dataset.MAX_LEFT_OUT, 2))})
    if not draft.is_application:  # an application needs all frames that it has planned
        share = repeats.FOR_TRAINERS if draft.choices.keeps_all else repeats.FOR_ANIMATION
        clips = clips.model_copy(update={"max_repeated": share})
    may_be_grey = not (draft.is_application or draft.choices.keeps_all or cuts_out(draft.source))
    if may_be_grey and _is_grey(draft):
        draft.change(train={"generator": {"grey": True}})
        if is_estimated:
            notice("The sampled frames are grey. If others have colour, set train.generator.grey to false.")
    if _needs_footage_size(draft):
        draft.change(synthesize={"footage_size": [*draft.size]})
    if not draft.is_application:
        num_frames = sum(len(frames) for _, frames in all_clips)
        draft.change(**storage.choose(draft.settings(), draft.source, draft.tags, draft.choices, num_frames))
    settings = draft.settings()
    settings["source"] = draft.source.as_settings() | {"test_frames": test_frames}
    settings["clips"] = clips.model_dump(exclude_none=True, exclude_defaults=True) | settings["clips"]
    uses_gpus = draft.budget.name == "gpu" or draft.choices.gpus
    if uses_gpus and not draft.is_application:
        machine.round_up_batches(settings["train"], draft.choices.gpus or machine.training_gpus())
        if draft.budget.name == "gpu":
            settings["train"]["precision"] = machine.half_precision()
    new_dataset.add(draft.name, settings)
    if uses_gpus:
        machine.use_gpus(wanted=draft.choices.gpus)
    sizes = {name: draft.sizes[name] for name in used}
    about: dict[str, Any] = {"planned": planned, "sizes": sizes, "captioned": draft.captioned, "left_out": left_out}
    summary.show(draft.name, used, results=draft.results, **about)


def _needs_footage_size(draft: Draft) -> bool:
    """Returns whether the clips are cropped, or scaled by the decoder, which inference then has to repeat."""
    is_face = isinstance(draft.source, params.FaceForensics)
    if draft.is_application or is_face or min(draft.size) < resolution.SMALLEST_SIDE:
        return False
    decoder_scales = isinstance(draft.source, params.Videos) and draft.source.single_pass
    return decoder_scales or cropped_share(draft.size, draft.resolution.size) > 0


def _is_grey(draft: Draft) -> bool:
    """Returns whether the training footage has no colour. Returns False if all frames are empty."""
    footage: Sequence[Footage] = [*draft.training_footage.values()]
    num_frames = sum(sequence.num_frames for sequence in footage)
    title = "looking for colour" if num_frames > scene_cuts.LONG else ""
    if is_sampled(draft.source):
        footage = footage_sample.spread(footage)
    pictures = chain.from_iterable(sequence.pictures() for sequence in footage)
    has_content = False
    for rgb in track(pictures, title, None if is_sampled(draft.source) else num_frames):
        if np.ptp(rgb[::8, ::8], axis=2).max() > GREY_LEVELS:
            return False
        has_content |= bool(np.ptp(rgb[::8, ::8]) > GREY_LEVELS)
    return has_content


def _too_short_error(draft: Draft, reasons: list[str]) -> InputError:
    shortest = min(footage.num_frames for footage in draft.footage.values())
    rate = f" at {draft.choices.frames_per_second:g} frames per second" if draft.choices.frames_per_second else ""
    lengths = ", and diffusion trainers take 4n + 1" if draft.choices.for_diffusion else ""
    advice = f"choose fewer frames with --clip-frames; the shortest has {shortest}{rate}{lengths}"
    return InputError("\n".join([f"no sequence gives a training clip: {advice}", *reasons[:3]]))


def _why_no_room(name: str, footage: Footage, clip_frames: int, test_frames: int) -> str:
    room = f"{clip_frames} frames"
    if test_frames:
        room = f"a training clip of {clip_frames} frames and {test_frames} test frames"
    if footage.shots:
        room += " between its cuts"
    return f"{name}: has {footage.num_frames} frames, and no room for {room}"


def frame_size(aspect_ratio: float, pixels: int) -> tuple[int, int]:
    """Returns width and height with about this many pixels.

    Both are multiples of 8, because the generator halves frames three times.
    """
    height = sqrt(pixels / aspect_ratio)
    return 8 * max(4, round(height * aspect_ratio / 8)), 8 * max(4, round(height / 8))
