"""The lines of the summary of `vid2vid new` that say which part of the footage is used."""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from pipeline import params
from pipeline.errors import format_names, with_unit
from pipeline.params.extra_maps import INPUT
from pipeline.params.metrics import MIN_GROUPS
from pipeline.preprocessing.clips import groups
from pipeline.preprocessing.clips.planning import Planned
from pipeline.preprocessing.clips.sources import Footage
from pipeline.project.choices import ALL_FRAMES
from pipeline.project.clip_length import TOLERATED_EXCESS
from pipeline.project.draft import Draft
from pipeline.project.estimates import bytes_of_test_frame, expected_scoring_time
from pipeline.project.frame_limit import frames_read
from pipeline.project.raw_data import sequence_table
from pipeline.project.raw_data.held_out_groups import FEWEST_GROUPS
from pipeline.project.scored_footage import FRAMES_FOR_FVD, MAX_BYTES, MAX_SHARE, NEEDED_WINDOWS, WINDOW, count_windows
from pipeline.runtime.progress import as_bytes

Lines = Iterator[tuple[str, str]]
"""Each has a heading and a text."""


def group_lines(entry: params.Entry, paths: Sequence[str], *, is_guessed: bool) -> Lines:
    """Describes the groups of the used sequences, given by `paths`. `is_guessed`: the user has named no pattern."""
    source = entry.source
    if not isinstance(source, params.Frames | params.VideoFiles) or not source.group_by:
        return
    members = groups.by_group(paths, source.group_by)
    examples = [group if Path(own[0]).stem == group else f"{group} ({own[0]})" for group, own in members.items()]
    yield "groups", f"{len(members)}, by the pattern '{source.group_by}': {format_names(examples, most=2)}"
    if source.test_groups:
        yield "", f"held out for testing: {format_names(source.test_groups)}; videos that you add follow their group"
        if is_guessed:
            yield "", "if a group is a camera, and not a person or a scene, choose other groups with --group-by"
    elif source.test_frames:
        yield "", f"with fewer than {FEWEST_GROUPS}, none is held out, so the test frames show known scenes"
        yield "", f"--group-by '{source.group_by}' holds one out, and '*/{source.group_by}' names smaller groups"


def scoring_lines(entry: params.Entry, clips: Planned, draft: Draft) -> Lines:
    """Says what the test set costs, and whether it suffices for FVD and for confidence intervals."""
    lengths = [len(frames) for split, frames in clips if split == "test"]
    if not lengths or entry.application or entry.clips.keep_rest:
        return
    frame_bytes = bytes_of_test_frame(entry.clips.width * entry.clips.height, len(entry.extra_maps), entry.optical_flow)
    space, time = as_bytes(sum(lengths) * frame_bytes), expected_scoring_time(entry, lengths)
    yield "", f"about {space} with the generated videos, and {time} of one CPU core for the default metrics"
    asked = draft.choices.test_frames
    if asked and asked != ALL_FRAMES and not 1 / TOLERATED_EXCESS <= sum(lengths) / asked <= TOLERATED_EXCESS:
        yield "", f"--test-frames is {asked:,}, but whole clips of the held-out footage give {sum(lengths):,}"
    if not (asked or draft.budget.for_fvd):  # the other recipes do not aim at FVD or confidence intervals
        return
    windows = sum(count_windows(length, int(entry.train.generator.reference)) for length in lengths)
    if windows >= NEEDED_WINDOWS:
        yield "", f"{windows:,} windows of {WINDOW} frames, enough for FVD: add fvd to evaluate.metrics"
    else:
        yield "", f"too small for FVD: {with_unit(windows, 'window')} of {WINDOW} frames, but it needs {NEEDED_WINDOWS}"
    if windows < NEEDED_WINDOWS or asked not in (None, ALL_FRAMES):
        yield from _more_test_frames_lines(draft, sum(lengths))
    num_groups = len(draft.source.test_groups)
    if 0 < num_groups < MIN_GROUPS:
        yield "", f"confidence intervals need {MIN_GROUPS} test groups, but source.test_groups has {num_groups}"


def _more_test_frames_lines(draft: Draft, num_scored: int) -> Lines:
    """Names the setting that limits the test set, unless that has the size that --test-frames asks for."""
    asked = draft.choices.test_frames
    if asked and asked <= TOLERATED_EXCESS * num_scored:
        return
    reasons = sequence_table.reasons(draft.source.sequences)
    num_held_out = sum(draft.footage[name].num_frames for name in draft.tested)
    scores_all = sequence_table.UNSCORED not in reasons and num_held_out <= TOLERATED_EXCESS * num_scored
    if draft.source.test_groups and (asked or scores_all):
        yield "", "to hold out more frames, add groups to source.test_groups"
    elif sequence_table.OVER_LIMIT in reasons and not draft.tested:
        yield "", "videos beyond --max-frames give no test frames either: raise it, or hold out groups with --group-by"
    elif not asked:
        limits = f"the default stays within {MAX_BYTES / 1e9:g} GB and {MAX_SHARE:.0%} of the footage"
        yield "", f"{limits}; --test-frames {FRAMES_FOR_FVD} asks for more"


def unseen_lines(entry: params.Entry, *, holds_out_videos: bool, num_videos: int) -> Lines:
    """Says what a model can know of the test videos."""
    if entry.train.generator.reference:
        yield "reference", "the model also gets the first real frame of each clip, which is then not scored"
    elif entry.shows_people:
        if num_videos > 1 and not (entry.application or entry.clips.keep_rest):
            yield (
                "people",
                "if the videos show several people, the model draws a blend of them:",
            )
            yield "", "add --reference, for a model that animates one photograph of a person"
    elif holds_out_videos and not entry.segmentation.backend and INPUT not in entry.extra_maps:
        yield "unseen", "these maps do not say what an unseen scene looks like, so its colours will be wrong:"
        yield "", "add --reference, for a model that also takes one real frame"


def share_lines(entry: params.Entry, footage: Mapping[str, Footage], planned: Mapping[str, Planned]) -> Lines:
    """Says how much is trained on, if frames are skipped, or if there are more than the training reads."""
    kept = sum(len(frames) for own in planned.values() for split, frames in own if split == "train")
    source, read = entry.source, frames_read(entry.train, entry.clips.frames)
    reasons = sequence_table.reasons(source.sequences) if isinstance(source, params.Frames | params.VideoFiles) else []
    # Sequences that were left out before they were opened are taken to have the mean length.
    total = sum(own.num_frames for own in footage.values()) * (len(planned) + len(reasons)) // len(footage)
    is_limited = bool(entry.clips.stride) or not {sequence_table.QUICK, sequence_table.OVER_LIMIT}.isdisjoint(reasons)
    exceeds_training = kept > TOLERATED_EXCESS * read
    if is_limited or exceeds_training:
        more = "; --max-frames N or --max-frames all keeps more" if is_limited else ""
        yield "used", f"{kept:,} of about {total:,} frames ({100 * kept / total:.3g} %) are for training{more}"
        if not entry.clips.keep_rest:
            factor = max(2, round(kept / read))
            longer = f"train.step_share: {factor} trains {factor} times as long"
            yield "", f"the {entry.train.total_steps:,} steps of training read {read:,} frames; {longer}"


def filter_lines(entry: params.Entry) -> Lines:
    for name, interval in entry.clips.filters.limits().items():
        yield "filter", f"clips are dropped unless their {name} is {interval}: see clips.filters"


def people_lines(entry: params.Entry, footage: Mapping[str, Footage]) -> Lines:
    """Warns that the shots of a face may show several people."""
    if not isinstance(entry.source, params.FaceForensics):
        return
    if with_cuts := [f"{name} has {with_unit(len(own.shots), 'cut')}" for name, own in footage.items() if own.shots]:
        yield "warning", f"{format_names(with_cuts, most=3)}, and people are not told apart: the model learns all faces"
        yield "", "to keep one, mark the clips of the others on the quality page; if they are in the test clip,"
        yield "", "first end the video before them, with source.last_frames: {VIDEO: FRAME}"
