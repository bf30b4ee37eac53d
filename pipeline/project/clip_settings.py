"""Chooses how the footage of a new dataset is cut into clips, and how much of it is for testing."""

from collections.abc import Iterable, Mapping
from dataclasses import replace

from pipeline import params, paths
from pipeline.params.file import load
from pipeline.params.sources import has_stills, is_sampled
from pipeline.preprocessing.clips import groups
from pipeline.preprocessing.clips.planning import FEWEST, Planned
from pipeline.project.choices import ALL_FRAMES
from pipeline.project.clip_length import (
    STILL_FRAMES,
    choose_clips_and_test_frames,
    choose_training_clips,
    with_stride_for_limit,
)
from pipeline.project.draft import Draft
from pipeline.project.estimates import bytes_of_test_frame
from pipeline.project.recipes import Budget
from pipeline.project.scored_footage import MAX_BYTES, MAX_SHARE, ScoredAmount


def choose(draft: Draft) -> tuple[params.Clips, int]:
    """Returns the settings of the clips, and `source.test_frames`."""
    defaults = load(paths.PARAMS).default_section(params.Clips)
    budget = replace(draft.budget, train_frames=draft.frame_limit())
    if draft.choices.keeps_all:
        return _for_other_trainers(draft, defaults, budget), 0
    defaults = defaults.model_copy(update={"spread": not (draft.is_application or has_stills(draft.source))})
    if draft.tested:
        return _with_test_sequences(draft, defaults, budget), 0
    return _with_test_ends(draft, defaults, budget)


def _for_other_trainers(draft: Draft, defaults: params.Clips, budget: Budget) -> params.Clips:
    length = draft.choices.clip_frames or choose_training_clips(draft.training_footage, budget, defaults).frames
    clips = defaults.model_copy(update={"frames": length, "stride": None, "keep_rest": True})
    return with_stride_for_limit(clips, draft.training_footage, 0, budget.train_frames)


def _with_test_sequences(draft: Draft, defaults: params.Clips, budget: Budget) -> params.Clips:
    """Returns the settings for footage of which whole sequences are held out."""
    length = draft.choices.clip_frames
    if has_stills(draft.source):
        clips = defaults.model_copy(update={"frames": length or STILL_FRAMES, "stride": None})
    else:
        clips = choose_training_clips(draft.training_footage, budget, defaults, length)
    if amount := _scored_amount(draft):
        _, limit = _held_out(draft, amount)
    else:
        limit = _limit_of_budget(draft)
    if limit and not (amount and clips.spread):
        limit = max(limit, clips.frames)
    return clips.model_copy(update={"max_test_frames": limit})


def _with_test_ends(draft: Draft, defaults: params.Clips, budget: Budget) -> tuple[params.Clips, int]:
    """Returns the settings and `source.test_frames` for footage of which the end of each sequence is held out."""
    length = draft.choices.clip_frames
    if not (amount := _scored_amount(draft)):
        clips, test_frames = choose_clips_and_test_frames(draft.footage, budget, defaults, length)
        limit = _limit_of_pixels(draft, len(draft.footage))
        limit = max(limit, clips.frames) if limit else None  # a test clip is at least as long as a training clip
        is_exceeded = limit and test_frames > limit
        return clips.model_copy(update={"max_test_frames": limit if is_exceeded else None}), test_frames
    share = budget.test_share if amount.frames in (None, ALL_FRAMES) else 0.5
    budget = replace(budget, test_frames=amount.at_ends(len(draft.footage)), test_share=share)
    clips, test_frames = choose_clips_and_test_frames(draft.footage, budget, defaults, length)
    if is_sampled(draft.source):
        lengths = [footage.num_frames for footage in draft.footage.values()]
        test_frames = max(test_frames, amount.at_unequal_ends(lengths, share))
    return clips.model_copy(update={"max_test_frames": None}), test_frames


def unscored_sequences(draft: Draft) -> list[str]:
    """Returns the held-out sequences that the test set has no room for."""
    amount = _scored_amount(draft)
    return _held_out(draft, amount)[0] if amount and draft.tested else []


def unscored_ends(draft: Draft, planned: Mapping[str, Planned]) -> set[str]:
    """Returns the sequences whose ends the test set has no room for."""
    amount = _scored_amount(draft)
    if not amount or draft.tested:
        return set()
    names, _ = _in_turns(draft, planned)
    lengths = [sum(len(clip) for split, clip in planned[name] if split == "test") for name in names]
    return set(names[amount.count_ends(lengths) :])


def _scored_amount(draft: Draft) -> ScoredAmount | None:
    """Returns how much is scored, or None if the fixed limits of the budget apply, as for a published test split."""
    if draft.choices.keeps_all or has_stills(draft.source):
        return None
    if draft.choices.test_frames:
        return ScoredAmount(draft.choices.test_frames)
    has_published_split = draft.tested and not draft.source.test_groups
    if not draft.budget.for_fvd or draft.is_application or has_published_split:
        return None
    settings = draft.settings()
    flow = load(paths.PARAMS).default_section(params.OpticalFlow).model_copy(update=settings.get("optical_flow"))
    frame_bytes = bytes_of_test_frame(draft.resolution.pixels, len(settings.get("extra_maps", ())), flow)
    num_frames = sum(footage.num_frames for footage in draft.footage.values())
    return ScoredAmount(None, min(MAX_BYTES / frame_bytes, MAX_SHARE * num_frames))


def _held_out(draft: Draft, amount: ScoredAmount) -> tuple[list[str], int | None]:
    """Returns the held-out sequences that are not scored, and `clips.max_test_frames`."""
    if amount.frames == ALL_FRAMES:
        return [], None
    names, num_groups = _in_turns(draft, draft.tested)
    count, each = amount.of_held_out([draft.footage[name].num_frames for name in names], num_groups)
    return names[count:], each


def _in_turns(draft: Draft, names: Iterable[str]) -> tuple[list[str], int]:
    """Returns the sequences in an order in which their groups take turns, and the number of groups."""
    name_of = {draft.sequences[name].listed_as: name for name in names}
    members = groups.by_group(name_of, draft.source.group_by or groups.default_pattern(name_of))
    return [name_of[path] for path in groups.take_turns(members)], len(members)


def _limit_of_budget(draft: Draft) -> int | None:
    """Returns `clips.max_test_frames` for sequences that are all for testing."""
    limit, test_frames = _limit_of_pixels(draft, len(draft.tested)), draft.budget.test_frames
    if draft.source.test_groups:  # videos that are added later need the limit, too
        return min(limit or ALL_FRAMES, test_frames // len(draft.tested))
    if draft.budget.name == "quick":
        limit = min(limit or test_frames, test_frames)
    return limit if limit and any(draft.footage[name].num_frames > limit for name in draft.tested) else None


def _limit_of_pixels(draft: Draft, num_sequences: int) -> int | None:
    """Returns how many frames of each sequence may be scored. Small frames without a refiner have no limit."""
    if not (draft.budget.test_pixels and ("refiner" in draft.tags or draft.resolution.coarse_side)):
        return None
    return max(FEWEST, draft.budget.test_pixels // (draft.resolution.pixels * num_sequences))
