"""`vid2vid new PATH --task TASK`: looks at the footage, and adds a data set with settings that suit it."""

from collections.abc import Callable, Sequence
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Any, cast

import numpy as np

from pipeline import applications, params
from pipeline.errors import BadFootage, InputError
from pipeline.params.sources import cuts_out, has_stills, is_sampled
from pipeline.preprocessing.clips import repeats, scene_cuts
from pipeline.preprocessing.clips.fit import cropped_share
from pipeline.preprocessing.clips.planning import Planned, plan_clips, why_no_room
from pipeline.preprocessing.clips.sources import Footage
from pipeline.project import default_filters, machine, new_dataset, resolution, storage, summary
from pipeline.project.draft import Draft
from pipeline.project.footage_survey import make_draft
from pipeline.project.frame_limit import surplus_sequences
from pipeline.project.raw_data import footage_sample, sequence_table
from pipeline.project.recipes import FootageTask
from pipeline.runtime.progress import notice, track

GREY_LEVELS = 4
"""In compressed grey footage, the channels of a pixel differ by at most this."""
UNSEEN_DAMAGE = 0.2
"""The share of sampled videos that may turn out to be damaged, besides those whose headers show it."""


def function_for_task(task: str) -> Callable[..., None]:
    """Returns the function for `vid2vid new --task`. It takes the name of the data set, the path, and options."""
    return applications.load_hook(applications.OF_TASK.get(task), "new") or partial(run, task=cast("FootageTask", task))


def run(name: str, path: Path, task: FootageTask, **options: Any) -> None:
    """Adds the data set to params.yaml and prints what was chosen."""
    add(make_draft(name, path, task, **options, is_plain=True))


def add(draft: Draft) -> None:
    """Plans the clips of a draft, writes it to params.yaml, and prints a summary."""
    if custom := draft.choices.generator:
        tag, generator = custom.recipe(draft.name, draft.settings() | {"source": draft.source.as_settings()})
        draft.tags.add(tag)
        draft.change(train={"generator": generator})
    clips, test_frames = draft.clips(is_plain=not draft.is_application)
    is_estimated = is_sampled(draft.source) and not draft.choices.for_diffusion
    if is_estimated:
        clips = clips.model_copy(update={"skip_short" if draft.choices.keeps_all else "fit_to_shots": True})
    planned, left_out = _plan_all(draft, clips, test_frames)
    has_training_clip = any(split == "train" for own in planned.values() for split, _ in own)
    if not planned.keys() - draft.tested or (is_estimated and not has_training_clip):
        raise _too_short_error(draft, [*left_out.values()])
    footage = {name: draft.footage[name] for name in planned}
    if not (draft.is_application or has_stills(draft.source)):
        planned = _within_frame_limits(draft, planned, clips)
    if Path(draft.source.path).is_dir():
        share = len(left_out) / (len(left_out) + len(planned)) + (UNSEEN_DAMAGE if is_estimated else 0)
        clips = clips.model_copy(update={"max_left_out": min(1.0, round(share + new_dataset.MAX_LEFT_OUT, 2))})
    if not draft.is_application:  # an application needs all frames that it has planned
        share = repeats.FOR_TRAINERS if draft.choices.keeps_all else repeats.FOR_ANIMATION
        clips = clips.model_copy(update={"max_repeated": share, "statistics": True})
        _complete_plain_model(draft, planned, is_estimated=is_estimated)
    settings = draft.settings()
    settings["source"] = draft.source.as_settings() | {"test_frames": test_frames}
    settings["clips"] = clips.model_dump(exclude_none=True, exclude_defaults=True) | settings["clips"]
    if draft.budget.name == "gpu" and not draft.is_application:
        settings["train"]["precision"] = machine.half_precision()
    new_dataset.add(draft.name, settings)
    if draft.uses_gpus:
        machine.use_gpus(wanted=draft.choices.gpus)
    summary.show(draft, footage, planned, left_out)


def _plan_all(draft: Draft, clips: params.Clips, test_frames: int) -> tuple[dict[str, Planned], dict[str, str]]:
    """Returns the clips of each usable sequence, and what is wrong with each of the others."""
    planned, left_out = {}, dict(draft.left_out)
    for name, footage in draft.footage.items():
        try:
            planned[name] = plan_clips(footage, "all" if name in draft.tested else test_frames, clips, name)
        except BadFootage:
            left_out[name] = why_no_room(name, footage, clips.frames, test_frames)
    return planned, left_out


def _within_frame_limits(draft: Draft, planned: dict[str, Planned], clips: params.Clips) -> dict[str, Planned]:
    """Leaves out sequences, or their test frames, in the table of the draft, if either split would have too many."""
    training = {name: own for name, own in planned.items() if name not in draft.tested}
    frames = {name: sum(len(clip) for split, clip in own if split == "train") for name, own in training.items()}
    surplus = set(surplus_sequences(frames, draft.sequences, draft.source.group_by, draft.frame_limit()))
    surplus.update(draft.unscored())
    planned = {name: own for name, own in planned.items() if name not in surplus}
    train_only = draft.unscored_ends(planned)
    if surplus or train_only:
        table = sequence_table.apply_limits(
            draft.name, draft.source.sequences, draft.sequences.values(), unused=surplus, train_only=train_only
        )
        draft.source = draft.source.model_copy(update={"sequences": table})
    return planned | {name: plan_clips(draft.footage[name], 0, clips, name) for name in train_only}


def _complete_plain_model(draft: Draft, planned: dict[str, Planned], *, is_estimated: bool) -> None:
    """Adds the settings that an application does not get."""
    if not (draft.choices.keeps_all or draft.choices.generator or cuts_out(draft.source)) and _is_grey(draft):
        draft.change(train={"generator": {"grey": True}})
        if is_estimated:
            notice("The sampled frames are grey. If others have colour, set train.generator.grey to false.")
    if _needs_footage_size(draft):
        draft.change(synthesize={"footage_size": [*draft.size]})
    if limits := default_filters.choose(draft, planned):
        draft.change(clips={"filters": limits})
    num_frames = sum(len(frames) for own in planned.values() for _, frames in own)
    draft.change(**storage.choose(draft.settings(), draft.source, draft.tags, draft.choices, num_frames))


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
