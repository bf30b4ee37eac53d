"""`vid2vid check NAME --backends`: a trial of only the backends, on four frames."""

from collections.abc import Iterator
from dataclasses import replace
from itertools import islice
from pathlib import Path

from pipeline import applications, params, paths
from pipeline.engine.checks import disk_space
from pipeline.engine.stages import STAGES
from pipeline.engine.trial.trial import Trial, workspace
from pipeline.evaluation.report.trial_page import Findings, StageResult
from pipeline.io import arrays, manifest
from pipeline.params.file import Params
from pipeline.params.model_types import require_ability
from pipeline.preprocessing import backends
from pipeline.preprocessing.clips import clip_files, raw_files
from pipeline.preprocessing.clips.camera_moves import animate_if_still
from pipeline.preprocessing.clips.clip_count import PlannedSequence
from pipeline.preprocessing.clips.clip_writer import fit_to_clip
from pipeline.preprocessing.clips.sources import Footage, SourceSequence, open_sequence
from pipeline.runtime.costs import CostEstimate
from pipeline.runtime.progress import notice

FRAMES = 4
"""One batch of the default size."""

COARSE_BYTES = 0.13
"""The size of a coarse stride, relative to a whole one. It has a 16th of the pixels, but they compress less."""

CLIP = "clip"
IN_ORDER = [name for name in STAGES if name == "segmentation_model" or (backends.FOLDER / name).is_dir()]


def run(dataset: str, all_params: Params, files: list[str], plans: list[PlannedSequence]) -> Findings:
    """Tries each backend, and writes the page."""
    require_ability(all_params.entry(dataset).model_type, "backends", dataset)
    sequence = max((plan.sequence for plan in plans), key=lambda sequence: bool(sequence.truth.get("label")))
    notice(f"trying the backends on {FRAMES} frames of {sequence.name}")
    with workspace(all_params.machine) as folder:
        trial = Trial(dataset, all_params, files=files, plans=plans, sample=[sequence], folder=folder)
        _write_clip(trial, sequence)
        return trial.write_page([*_results(trial)], "the clips, their maps and the generated videos")


def _results(trial: Trial) -> Iterator[StageResult]:
    """Yields the result of each stage. Generated frames are taken to be as large as real ones."""
    bytes_of_sample = disk_space.folder_bytes(trial.outputs["clips"] / CLIP)
    rgb = arrays.reading(trial.outputs["clips"] / CLIP / "frames.zip")["rgb"]
    bytes_of_test_frame = len(arrays.compress(rgb[0])) if trial.frames.splits_differ else bytes_of_sample / len(rgb)
    test_bytes = bytes_of_test_frame * sum(trial.frames.clip_workload("test").whole_run)
    train_bytes = bytes_of_sample * trial.frames.clip_workload("train").growth
    yield StageResult(CostEstimate("clips", disk=train_bytes + test_bytes))
    flow = trial.entry.optical_flow
    trial.change("optical_flow", strides=[1], coarse_strides=[])  # others need more frames, and take as long
    trial.change("segmentation_model", label_every=1)
    for stage in ("segmentation", "instances"):
        trial.change(stage, prefer_given=False)
    for stage in IN_ORDER:
        for result in trial.run(stage):
            yield _scale_to_all_strides(result, flow) if stage == "optical_flow" else result
        trained = paths.stage(trial.dataset, "segmentation_model").absolute()
        if stage == "segmentation_model" and (trained / "network.safetensors").is_file():
            trial.outputs[stage] = trained
    yield StageResult(CostEstimate("synthesize", disk=test_bytes))


def _scale_to_all_strides(result: StageResult, p: params.OpticalFlow) -> StageResult:
    """Scales the result for stride 1, in which the first frame has no flow, up to all strides."""
    measured = result.estimate
    if measured.cost is None:
        return result
    coarse = len({*p.strides} & {*p.coarse_strides})
    whole = len({*p.strides}) - coarse
    time = (whole + coarse * (0.5 if p.round_trip else 1)) * FRAMES / (FRAMES - 1)
    disk = (whole + coarse * COARSE_BYTES) * FRAMES / (FRAMES - 1)
    cost = replace(measured.cost, seconds=measured.cost.seconds * time)
    scaled = replace(measured, cost=cost, total_seconds=measured.total_seconds * time, disk=measured.disk * disk)
    return replace(result, estimate=scaled)


def _write_clip(trial: Trial, sequence: SourceSequence) -> None:
    """Writes the output of the stage `clips`, with one short clip."""
    entry, folder = trial.entry, trial.folder / "clips"
    choose = applications.load_hook(entry.application, "trial") or _trial_frames
    root = raw_files.root(params.raw_path(entry.source) or Path())
    frames, footage = choose(sequence, root, FRAMES, trial.all_params.machine.device)
    if sequence.is_still:
        frames, footage = range(min(FRAMES, entry.clips.frames)), animate_if_still(footage, sequence, entry.clips)
    boxes = footage.crop(frames) if footage.crop else [None] * len(frames)
    read = islice(footage.frames, frames.start, frames.stop)
    fitted = (fit_to_clip(frame, entry.clips, sequence.name, box) for frame, box in zip(read, boxes, strict=True))
    about = {
        "sequence": sequence.name,
        "first_frame": footage.numbers[frames.start] if footage.numbers else frames.start,
    }
    folder.mkdir()
    crop = {"picture": footage.picture, "boxes": boxes if footage.crop else None}
    attributes = about | {"split": "train", "crop": crop}
    labelled = clip_files.write(fitted, folder / CLIP, footage, attributes, as_video=entry.clips.stores_video("train"))
    if footage.write_more:
        footage.write_more(folder / CLIP, frames, False)
    size = {"num_frames": len(frames), "height": entry.clips.height, "width": entry.clips.width}
    manifest.write(folder, [{"clip": CLIP, "key": "", "split": "train", "labelled": labelled, **about, **size}])
    trial.outputs["clips"] = folder


def _trial_frames(sequence: SourceSequence, root: Path, length: int, device: str) -> tuple[range, Footage]:
    """Opens the footage, and chooses the frames from the first one that has labels."""
    if not sequence.is_video:  # the optical flow needs several frames
        sequence = replace(sequence, files=sequence.files * length)
    footage = open_sequence(sequence, root)
    start = max(0, min(min(sequence.truth.get("label") or [0]), footage.num_frames - length))
    return range(start, min(start + length, footage.num_frames)), footage
