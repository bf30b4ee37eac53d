"""Chooses cautious `clips.filters` for a new dataset, from a sample of its planned clips."""

from collections.abc import Iterator, Mapping
from itertools import islice
from pathlib import Path
from statistics import median

from pipeline import params
from pipeline.io import video
from pipeline.io.images.pixels import Picture
from pipeline.io.manifest import Row
from pipeline.params.sources import has_stills, is_sampled
from pipeline.preprocessing.clips import filters, raw_files
from pipeline.preprocessing.clips.clip_statistics import ClipMeter
from pipeline.preprocessing.clips.planning import Planned
from pipeline.preprocessing.clips.sources import SourceFrame
from pipeline.project import resolution
from pipeline.project.draft import Draft
from pipeline.project.raw_data import footage_sample, sequence_table
from pipeline.runtime.progress import notice, track

SAMPLED_CLIPS = {"train": 9, "test": 5}
SAMPLED_FRAMES = 16
"""The first frames of a clip. They span the gap of a pair at up to 60 frames per second."""
TIMES_THE_USUAL_UPSCALING = 2.0
"""The limit for faces is this many times the median factor, which is at least 1."""


def choose(draft: Draft, planned: Mapping[str, Planned]) -> dict[str, dict[str, float]]:
    """Returns the setting. It is empty for published splits, and if the sample shows that a split may lose all."""
    is_face = draft.task.crops_face
    is_fixed = has_stills(draft.source) or sequence_table.has_published_test(draft.source.sequences)
    if not (is_face or draft.task.learns_from_labels) or is_fixed or draft.choices.keeps_all:
        return {}
    rows = [*_measure_sample(draft, planned)]
    values = [row["upscaling" if is_face else "motion"] for row in rows if row["split"] == "train"]
    if not values:
        return {}
    if is_face:
        limit = round(TIMES_THE_USUAL_UPSCALING * median(values), 1)
        if names := [*filters.name_upscaled(rows, limit)]:
            notice(f"These faces are small, and would be upscaled: {', '.join(names)}.")
        limits = {"upscaling": {"max": limit}}
    else:
        if problem := filters.still_tests(rows):  # the stage `clips` decides, because this is only a sample
            notice(f"warning: {problem}")
        limits = {"motion": {"min": filters.STILL}} if median(values) >= filters.MOVING else {}
    chosen = params.Filters.model_validate(limits)
    tests = [row for row in rows if row["split"] == "test"]
    return {} if tests and all(filters.why_dropped(row, chosen) for row in tests) else limits


def _measure_sample(draft: Draft, planned: Mapping[str, Planned]) -> Iterator[Row]:
    """Yields rows as in the manifest, with `upscaling` for faces and `motion` for streets."""
    sample: dict[str, Planned] = {}
    for split, count in SAMPLED_CLIPS.items():
        clips = [(name, frames) for name, own in planned.items() for of, frames in own if of == split]
        for number in sorted({(2 * n + 1) * len(clips) // (2 * count) for n in range(count)} if clips else ()):
            sample.setdefault(clips[number][0], []).append((split, clips[number][1]))
    for name, own in track(sample.items(), "measuring a sample of the clips", len(sample)):
        for (split, frames), (pictures, rate) in zip(own, _read_starts(draft, name, own), strict=True):
            row = {"sequence": name, "split": split, "first_frame": frames.start, "num_frames": len(frames)}
            if pictures and (values := _measure(draft, pictures, rate)):
                yield row | values


def _read_starts(draft: Draft, name: str, clips: Planned) -> Iterator[tuple[list[Picture], str]]:
    """Yields the first frames of each clip, and their rate."""
    footage, count = draft.footage[name], 1 if draft.task.crops_face else SAMPLED_FRAMES
    if is_sampled(draft.source):
        path = raw_files.root(Path(draft.source.path)) / draft.sequences[name].files[0]
        for split, frames in clips:
            skipped = footage_sample.MOST_SKIPPED if split == "test" else 0  # for training, any frames will do
            pictures = video.excerpt(path, frames.start / footage.num_frames, count, most_skipped=skipped)
            yield [*pictures], video.estimate_properties(path).frames_per_second
        return
    pictures, position = footage.pictures(), 0
    for _, frames in clips:
        wanted = frames[:count]
        yield [*islice(pictures, wanted.start - position, wanted.stop - position)], footage.frames_per_second
        position = wanted.stop


def _measure(draft: Draft, pictures: list[Picture], rate: str) -> dict[str, float]:
    if isinstance(draft.source, params.FaceForensics):
        side = resolution.face_side(pictures, len(pictures), draft.source)
        return {"upscaling": max(1.0, max(draft.resolution.size) / side)} if side else {}
    meter = ClipMeter(len(pictures), rate)
    for _ in meter.measuring(map(SourceFrame, pictures)):
        pass
    return meter.statistics()
