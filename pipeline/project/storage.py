"""Chooses how the clips of a new dataset are stored, and warns if lossless frames take far more than their footage."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.io import arrays, images, video
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.planning import plan_clips
from pipeline.preprocessing.clips.sources import Footage, SourceSequence
from pipeline.project.choices import Choices
from pipeline.project.estimates import RGB_BYTES
from pipeline.project.recipes import Sections
from pipeline.runtime.progress import as_bytes
from pipeline.tasks import Task
from pipeline.vision.fitting import fit_picture

MANY_BYTES = 10**9
"""If the lossless frames of videos would take more, their training clips are stored as video."""
TIMES_THE_FOOTAGE = 10
SAMPLES = 20
"""The number of sequences that the estimate is made from."""


def choose(settings: Sections, source: params.Source, task: Task, choices: Choices, num_frames: int) -> Sections:
    """Returns the changes to `settings` that give the storage. `num_frames`: those of all clips."""
    if choices.for_diffusion:  # its recipe stores video
        return {"clips": {"storage": choices.storage}} if choices.storage else {}
    is_large = num_frames * settings["clips"]["width"] * settings["clips"]["height"] * RGB_BYTES > MANY_BYTES
    # The target of a pair must not get artefacts that its input lacks.
    suits_video = isinstance(source, params.VideoFiles) and not task.learns_from_pairs
    if choices.storage == "lossless" or not (choices.storage or (is_large and suits_video)):
        return {}
    changes: Sections = {"clips": {"storage": "video"}}
    if settings.get("optical_flow", {}).get("scale", 1) < 1:
        changes["optical_flow"] = {"store_scaled": True}
    return changes


def notices(dataset: str, entry: params.Entry, sequences: Sequence[SourceSequence]) -> Iterator[str]:
    if entry.application or entry.clips.storage == "video" or not (path := params.raw_path(entry.source)):
        return
    root = raw_files.root(path)
    raw = {
        sequence.name: sum((root / file).stat().st_size for file in sequence.files)
        for sequence in sequences
        if sequence.files
    }
    by_size = sorted((sequence for sequence in sequences if sequence.files), key=lambda sequence: -raw[sequence.name])
    stored = {}
    for sequence in by_size[:: 1 + len(by_size) // SAMPLES]:
        with suppress(InputError):
            stored[sequence.name] = _stored_bytes(sequence, root, entry)
    factor = sum(stored.values()) / max(1, sum(raw[name] for name in stored))
    needed = factor * sum(raw.values())
    if factor > TIMES_THE_FOOTAGE and needed > MANY_BYTES:
        yield (
            f"The frames will need about {as_bytes(needed)}, {factor:.0f} times the footage, as they are lossless. "
            f"For a tenth of that, set datasets.{dataset}.clips.storage to video in {paths.PARAMS}."
        )


def _stored_bytes(sequence: SourceSequence, root: Path, entry: params.Entry) -> int:
    """Estimates the size of a sequence's clips from its middle frame. Cuts are not looked for."""
    if isinstance(entry.source, params.VideoFiles):
        path, rate = root / sequence.files[0], entry.source.frames_per_second
        num_frames = video.properties(path, rate).num_frames
        (rgb,) = video.frames_at(path, rate, [num_frames // 2])
    else:
        num_frames = len(sequence.files)
        rgb = next(images.read_frames([root / sequence.files[num_frames // 2]]))
    p = entry.clips
    clips = plan_clips(Footage(iter(()), num_frames, ""), sequence.parameters["test_frames"], p, sequence.name)
    return sum(len(frames) for _, frames in clips) * len(arrays.compress(fit_picture(rgb, p.width, p.height)))
