"""Looks at the footage of a new dataset, and chooses its source, its maps and its resolution."""

from dataclasses import dataclass, replace
from math import ceil
from pathlib import Path

from pipeline import params, paths
from pipeline.engine.checks import duplicates
from pipeline.errors import InputError
from pipeline.io import captions
from pipeline.io.file_order import frames_after_gaps
from pipeline.params.captions import SMOLVLM2
from pipeline.params.file import Params, load
from pipeline.params.sources import has_stills, is_sampled
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.given_maps.files import find_all_maps
from pipeline.preprocessing.clips.planning import FEWEST
from pipeline.preprocessing.clips.sources import Footage, SourceSequence, find_sequences
from pipeline.project import machine, new_dataset, resolution, task_maps
from pipeline.project.choices import Choices
from pipeline.project.clip_length import STILL_FRAMES
from pipeline.project.draft import Draft
from pipeline.project.raw_data import footage_sample, footage_sizes, footage_source, maps_beside, sequence_table
from pipeline.project.recipes import BUDGETS, Budget, Sections, Tag
from pipeline.project.resolution import Resolution
from pipeline.project.scored_footage import PLANNED_WINDOWS
from pipeline.tasks import KEYPOINT_RESOLUTION, LOW, TASKS, Task


@dataclass(frozen=True)
class _Survey:
    """The opened footage. `Draft` explains the fields that it shares."""

    source: params.Videos | params.Frames
    root: Path
    files: list[str]
    sequences: list[SourceSequence]
    footage: dict[str, Footage]
    sizes: dict[str, tuple[int, int]]
    left_out: dict[str, str]
    tested: set[str]
    is_estimated: bool

    @property
    def usable(self) -> list[SourceSequence]:
        return [sequence for sequence in self.sequences if sequence.name in self.footage]


def make_draft(
    name: str,
    path: Path,
    task_name: str,
    *,
    quick: bool,
    weights_from: str | None = None,
    choices: Choices | None = None,
    is_plain: bool = False,
) -> Draft:
    """Looks at the footage, and chooses its source, its maps and the size of its frames.

    `weights_from`: a dataset or a finished model that labels a street.
    `is_plain`: neither an application nor pairs will take the draft. These need to know the shots.
    """
    task = TASKS[task_name]
    all_params, path = load(paths.PARAMS), paths.as_setting(path)
    choices = replace(choices or Choices(), keep_unlabelled=bool(weights_from))
    budget, choices = _budget_and_choices(task, choices, quick=quick, is_plain=is_plain)
    new_dataset.require_new(name, all_params)
    if not path.exists():
        raise InputError(f"{path}: no such folder or file")
    files = raw_files.names(path)
    source, left_out = footage_source.find(name, path, files, task, all_params, choices)
    if isinstance(source, params.Frames) and source.stills:
        source = source.model_copy(update={"stills": budget.limit_stills(source.stills)})
    pretrained = None
    if weights_from and weights_from != name:
        pretrained = task_maps.check_labeller(weights_from, task, source, all_params)
    survey = _open_footage(name, source, path=path, files=files, left_out=left_out, choices=choices)
    tags, sections = _choose_labels(name, task, survey=survey, weights_from=weights_from, pretrained=pretrained)
    sections |= _given_maps(survey, task, choices)
    draft = _sized_draft(name, task, survey=survey, budget=budget, choices=choices, sections=sections)
    draft.tags |= tags
    _complete(draft, survey.usable, all_params)
    return draft


def _open_footage(
    name: str,
    source: params.Videos | params.Frames,
    *,
    path: Path,
    files: list[str],
    left_out: dict[str, str],
    choices: Choices,
) -> _Survey:
    """Opens all sequences, and adds the unusable ones to `left_out`. Raises InputError if a split is then empty."""
    root = raw_files.root(path)
    sequences = duplicates.find(name, source, find_sequences(source, files), None).used
    footage, sizes = footage_sizes.open_sequences(sequences, root, left_out, choices.clip_frames or STILL_FRAMES)
    tested = {sequence.name for sequence in sequences if sequence.parameters["test_frames"] == "all"}
    if not footage.keys() - tested or (tested and not footage.keys() & tested):
        raise InputError("\n".join(left_out.values()) or f"{path}: nothing is left to train on: add more footage")
    if isinstance(source, params.Frames) and not any(opened.shots for opened in footage.values()):
        source = source.model_copy(update={"scene_threshold": None})  # later runs need not look for cuts again
    is_estimated = is_sampled(source) and not choices.for_diffusion
    survey = _Survey(source, root, files, sequences, footage, sizes, left_out, tested & footage.keys(), is_estimated)
    return replace(survey, sizes=footage_sizes.without_bars(sizes, survey.usable, root)) if is_estimated else survey


def _choose_labels(
    name: str, task: Task, *, survey: _Survey, weights_from: str | None, pretrained: str | None
) -> tuple[set[Tag], Sections]:
    sections: Sections = {"segmentation": {"weights_from": name}}
    if pretrained:
        return {"labels", "pretrained_labels"}, sections | {"segmentation_model": {"pretrained_weights": pretrained}}
    if not task.learns_from_labels:
        return set(), sections
    num_cuts = _count_cuts(survey.footage, survey.usable, estimate=survey.is_estimated and not weights_from)
    tags, segmentation = task_maps.choose_labels(name, survey.source, weights_from, num_cuts, load(paths.PARAMS))
    return tags, {"segmentation": segmentation}


def _given_maps(survey: _Survey, task: Task, choices: Choices) -> Sections:
    source, usable, root = survey.source, survey.usable, survey.root
    map_files = {} if has_stills(source) and not choices.maps else find_all_maps(source, usable, root, survey.files)
    settings = maps_beside.settings(map_files, usable, root, task, choices)
    return {"extra_maps": settings} if settings else {}


def _sized_draft(
    name: str, task: Task, *, survey: _Survey, budget: Budget, choices: Choices, sections: Sections
) -> Draft:
    """Chooses the resolution, and returns the draft with its settings and tags."""
    source = survey.source
    size = (footage_sizes.median_size if has_stills(source) else footage_sizes.usual_size)([*survey.sizes.values()])
    chosen = footage_source.with_face(source, load(paths.PARAMS)) if task.crops_face else source
    sizing = _choose_resolution(task, chosen, survey.footage, size=size, budget=budget, choices=choices)
    first_files = {sequence.name: sequence.files[0] for sequence in survey.usable}
    return Draft(
        name=name,
        source=chosen,
        sequences={sequence.name: sequence for sequence in survey.sequences},
        footage=survey.footage,
        size=size,
        budget=budget if choices.keeps_all else resolution.within_budget(budget, sizing),
        task=task,
        tags={budget.name, *_clip_tags(task, choices, sizing)},
        sections=sections | {"clips": {"width": sizing.size[0], "height": sizing.size[1]}},
        left_out=survey.left_out,
        sizes=survey.sizes,
        tested=survey.tested,
        choices=choices,
        captioned=captions.with_own_captions(source, first_files, survey.files),
        resolution=sizing,
    )


def _complete(draft: Draft, sequences: list[SourceSequence], all_params: Params) -> None:
    """Adds the settings of the captions, of the refiner and of a street."""
    if draft.choices.caption:
        draft.change(captions={"backend": "transformers", "options": {"weights": SMOLVLM2}})
    if "refiner" in draft.tags:
        draft.change(train={"refiner": {"coarse_side": draft.resolution.coarse_side}})
    if draft.task.learns_from_labels:
        _complete_street(draft, sequences, all_params)


def _budget_and_choices(task: Task, choices: Choices, *, quick: bool, is_plain: bool) -> tuple[Budget, Choices]:
    """Returns the budget, and the choices with all that follows from it."""
    budget = BUDGETS["quick"]
    if not quick:
        budget = BUDGETS["gpu" if choices.gpus or machine.count_gpus() > 0 else "cpu"]
    budget = replace(budget, train_frames=choices.max_frames or budget.train_frames)
    if choices.reference and task.has_keypoints:
        choices = replace(choices, resolution=choices.resolution or KEYPOINT_RESOLUTION)
    groups = choices.groups
    if choices.test_frames:
        budget = replace(budget, test_stills=ceil(choices.test_frames / STILL_FRAMES))
        groups = groups.within(choices.test_frames)
    elif not choices.keeps_all:
        groups = replace(groups, max_tested=PLANNED_WINDOWS) if budget.for_fvd else groups.within(budget.test_frames)
    else:
        groups = replace(groups, prefers_small=True, least_groups=groups.least_groups if groups.pattern else None)
    return budget, replace(
        choices,
        groups=groups,
        few_sequences=quick and not (choices.keeps_all or choices.max_frames),
        min_videos_to_sample=1 if is_plain else _fewest_videos_of_plain_model(task, budget),
    )


def _count_cuts(footage: dict[str, Footage], sequences: list[SourceSequence], *, estimate: bool) -> int:
    if estimate:
        return footage_sample.estimate_cuts([*footage.values()])
    after_gaps = sum(len(frames_after_gaps([*sequence.files])) for sequence in sequences)  # the same scene continues
    return sum(len(opened.shots) for opened in footage.values()) - after_gaps


def _fewest_videos_of_plain_model(task: Task, budget: Budget) -> int | None:
    """Returns the number of videos that rules out the task's application. None = no number does."""
    if task.learns_from_labels and resolution.default_for(task, budget) != LOW:
        return 1
    return task.max_application_videos + 1 if task.max_application_videos else None


def _complete_street(draft: Draft, sequences: list[SourceSequence], all_params: Params) -> None:
    """Adds the tags and settings that depend on both the labels and the resolution."""
    source, tags = draft.source, draft.tags
    assert not isinstance(source, params.FaceForensics)
    if task_maps.sees_real_edges(source, draft.choices, has_labels="labels" in tags):
        tags.add("real_edges")
    elif tags & {"refiner", "stills"} and "reference" not in tags:
        tags.add("adversarial")
    if "labels" in tags and draft.resolution.coarse_side:
        draft.change(**task_maps.coarse_label_settings(draft.settings(), draft.resolution, all_params))
    if "labels" in tags and task_maps.has_dino_labels(draft.settings(), source, sequences, all_params):
        tags.add("dino_labels")


def _clip_tags(task: Task, choices: Choices, sizing: Resolution) -> set[Tag]:
    warps_keypoints = choices.reference and task.has_keypoints
    conditions: dict[Tag, object] = {
        "refiner": sizing.coarse_side and not (choices.generator or warps_keypoints),
        "large_frames": min(sizing.size) >= resolution.LARGE_SIDE,
        "reference": choices.reference,
        "keypoint_reference": warps_keypoints,
        "other_trainer": choices.keeps_all,
        "diffusion": choices.for_diffusion,
        "short_clips": choices.clip_frames and choices.clip_frames < FEWEST,
    }
    return {tag for tag, holds in conditions.items() if holds}


def _choose_resolution(
    task: Task,
    source: params.Videos | params.Frames | params.FaceForensics,
    footage: dict[str, Footage],
    *,
    size: tuple[int, int],
    budget: Budget,
    choices: Choices,
) -> Resolution:
    """Chooses the resolution of the clips. `size`: the usual width and height of the footage."""
    width, height = size
    low = resolution.frame_size(1.0 if task.crops_face else width / height, min(budget.pixels, width * height))
    if choices.keeps_all:
        return Resolution(choices.size or (low if task.crops_face else size), None)
    has_test_split = bool(source.test_groups) or sequence_table.has_published_test(source.sequences)
    wanted = choices.resolution or resolution.default_for(task, budget, has_test_split=has_test_split)
    if isinstance(source, params.FaceForensics) and wanted != LOW:
        size = resolution.face_crop_size([*footage.values()], source)
    return resolution.choose(wanted, size, low)
