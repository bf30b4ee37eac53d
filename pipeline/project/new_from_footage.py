"""`vid2vid new PATH --task TASK`: looks at the footage, and adds a dataset with settings that suit it."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import applications, params
from pipeline.errors import BadFootage, InputError
from pipeline.params.sources import cuts_out, has_stills, is_sampled
from pipeline.preprocessing.clips import repeats, scene_cuts
from pipeline.preprocessing.clips.planning import Planned, plan_clips, why_no_room
from pipeline.preprocessing.clips.sources import Footage
from pipeline.project import clip_settings, default_filters, machine, new_dataset, resolution, storage, summary
from pipeline.project.draft import Draft
from pipeline.project.footage_survey import make_draft
from pipeline.project.frame_limit import surplus_sequences
from pipeline.project.raw_data import footage_sample, sequence_table
from pipeline.project.recipes import Sections
from pipeline.runtime.progress import notice, track
from pipeline.tasks import Task
from pipeline.vision.fitting import cropped_share

GREY_LEVELS = 4
"""In compressed grey footage, the channels of a pixel differ by at most this."""
UNSEEN_DAMAGE = 0.2
"""The share of sampled videos that may turn out to be damaged, besides those whose headers show it."""


@dataclass(frozen=True)
class ClipPlan:
    """How the footage of a draft is cut."""

    source: params.Videos | params.Frames | params.FaceForensics
    clips: params.Clips
    test_frames: int
    """The value of `source.test_frames`."""
    by_sequence: dict[str, Planned]
    left_out: dict[str, str]
    """What is wrong with each sequence that gives no clip."""


def function_for_task(task: Task) -> Callable[..., None]:
    """Returns the function for `vid2vid new --task`. It takes the name of the dataset, the path, and options."""
    return applications.load_hook(task.application, "new") or partial(run, task=task.name)


def run(name: str, path: Path, task: str, **options: Any) -> None:
    """Adds the dataset to params.yaml and prints what was chosen."""
    add(make_draft(name, path, task, **options, is_plain=True))


def add(draft: Draft) -> None:
    """Plans the clips of a draft, writes it to params.yaml, and prints a summary."""
    draft = _with_custom_generator(draft)
    whole_plan = _plan_clips(draft)
    plan = _within_frame_limits(draft, whole_plan)
    draft = replace(draft, source=plan.source)
    if not draft.is_application:
        draft = _with_plain_model_settings(draft, plan)
    new_dataset.add(draft.name, _entry(draft, plan))
    if draft.uses_gpus:
        machine.use_gpus(wanted=draft.choices.gpus)
    usable = {name: draft.footage[name] for name in whole_plan.by_sequence}
    if not draft.choices.test_only:
        summary.show(draft, usable, plan.by_sequence, plan.left_out)


def _with_custom_generator(draft: Draft) -> Draft:
    if not (custom := draft.choices.generator):
        return draft
    tag, generator = custom.recipe(draft.name, draft.settings() | {"source": draft.source.as_settings()})
    return replace(draft, tags=draft.tags | {tag}).with_sections(train={"generator": generator})


def _is_estimated(draft: Draft) -> bool:
    """Returns whether only a sample of the footage was read, so that its shots are unknown."""
    return is_sampled(draft.source) and not draft.choices.for_diffusion


def _plan_clips(draft: Draft) -> ClipPlan:
    """Cuts all sequences. Raises InputError if that gives no training clip."""
    clips, test_frames = clip_settings.choose(draft)
    # A shot may turn out shorter than a clip. Other trainers need clips of one length, but our training does not.
    if _is_estimated(draft) and draft.choices.keeps_all:
        clips = clips.model_copy(update={"skip_short": True})
    elif _is_estimated(draft):
        clips = clips.model_copy(update={"fit_to_shots": True})
    planned, left_out = {}, dict(draft.left_out)
    for name, footage in draft.footage.items():
        try:
            planned[name] = plan_clips(footage, "all" if name in draft.tested else test_frames, clips, name)
        except BadFootage:
            left_out[name] = why_no_room(name, footage, clips.frames, test_frames)
    has_training_clip = any(map(_count_training_frames, planned.values()))
    has_only_test_sequences = planned.keys() <= draft.tested
    if has_only_test_sequences or (_is_estimated(draft) and not has_training_clip):
        raise _too_short_error(draft, [*left_out.values()])
    return ClipPlan(draft.source, clips, test_frames, planned, left_out)


def _count_training_frames(clips: Planned) -> int:
    return sum(len(frames) for split, frames in clips if split == "train")


def _within_frame_limits(draft: Draft, plan: ClipPlan) -> ClipPlan:
    """Leaves out sequences, or their test frames, if either split would have too many frames."""
    if draft.is_application or has_stills(draft.source):
        return plan
    training = {name: _count_training_frames(own) for name, own in plan.by_sequence.items() if name not in draft.tested}
    surplus = set(surplus_sequences(training, draft.sequences, draft.source.group_by, draft.frame_limit()))
    surplus.update(clip_settings.unscored_sequences(draft))
    kept = {name: own for name, own in plan.by_sequence.items() if name not in surplus}
    train_only = clip_settings.unscored_ends(draft, kept)
    if not (surplus or train_only):
        return plan
    table = sequence_table.apply_limits(
        draft.name, draft.source.sequences, draft.sequences.values(), unused=surplus, train_only=train_only
    )
    replanned = {name: plan_clips(draft.footage[name], 0, plan.clips, name) for name in train_only}
    return replace(plan, source=plan.source.model_copy(update={"sequences": table}), by_sequence=kept | replanned)


def _with_plain_model_settings(draft: Draft, plan: ClipPlan) -> Draft:
    """Adds the settings that an application does not get."""
    may_be_grey = not (draft.choices.keeps_all or draft.choices.generator or cuts_out(draft.source))
    if may_be_grey and _is_grey(draft):
        draft = draft.with_sections(train={"generator": {"grey": True}})
        if _is_estimated(draft):
            notice("The sampled frames are grey. If others have colour, set train.generator.grey to false.")
    if _needs_footage_size(draft):
        draft = draft.with_sections(synthesize={"footage_size": [*draft.size]})
    if limits := default_filters.choose(draft, plan.by_sequence):
        draft = draft.with_sections(clips={"filters": limits})
    num_frames = sum(len(frames) for own in plan.by_sequence.values() for _, frames in own)
    return draft.with_sections(**storage.choose(draft.settings(), draft.source, draft.task, draft.choices, num_frames))


def _entry(draft: Draft, plan: ClipPlan) -> Sections:
    """Returns all that is written to params.yaml."""
    entry = draft.settings()
    clips = plan.clips.model_copy(update=_tolerances(draft, plan))
    entry["source"] = plan.source.as_settings() | {"test_frames": plan.test_frames}
    entry["clips"] = clips.model_dump() | entry["clips"]
    if draft.budget.name == "gpu" and not draft.is_application:
        entry["train"]["precision"] = machine.half_precision()
    return entry


def _tolerances(draft: Draft, plan: ClipPlan) -> dict[str, Any]:
    """Returns the settings of `clips` that say how much of the footage a run may leave out."""
    settings: dict[str, Any] = {}
    if Path(draft.source.path).is_dir():
        unusable = len(plan.left_out) / (len(plan.left_out) + len(plan.by_sequence))
        unseen = UNSEEN_DAMAGE if _is_estimated(draft) else 0
        settings["max_left_out"] = min(1.0, round(unusable + unseen + new_dataset.MAX_LEFT_OUT, 2))
    if draft.choices.keeps_all:
        settings["max_repeated"] = repeats.FOR_TRAINERS
    return settings


def _needs_footage_size(draft: Draft) -> bool:
    """Returns whether the clips are cropped, or scaled by the decoder, which inference then has to repeat."""
    is_face = isinstance(draft.source, params.FaceForensics)
    if is_face or min(draft.size) < resolution.SMALLEST_SIDE:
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
