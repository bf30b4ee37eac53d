"""Finds the test clips that a model was trained on, and says what kind of test the others are."""

from base64 import b64decode, b64encode
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import partial
from math import prod
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from pipeline import paths
from pipeline.context import ForClips
from pipeline.evaluation import lookalikes
from pipeline.evaluation.real_clips import RealClip
from pipeline.inference import provenance
from pipeline.inference.provenance import Spans, clip_spans, overlap, raw_hashes
from pipeline.io import arrays, manifest
from pipeline.io.images.pixels import resized
from pipeline.io.split_table import read_index
from pipeline.params.metrics import TRAINING_FOOTAGE
from pipeline.preprocessing.clips.filters import standing_still

SIDE = 24
"""Of a grey thumbnail, in pixels."""

FINDING_COPIES = "finding copies"
"""The title of the subjobs that read training clips."""

SplitFacts = Mapping[str, Any]
"""What only the source knows: see `split_facts` in engine/checks/split_leaks.py."""


def training_files(clips: Path, dataset: Path) -> Spans:
    """Returns the parts of the raw files that the training clips show."""
    names = read_index(dataset, "train").get("clip", ())
    files = (clips / name / "frames.zip" for name in names)  # an edit may store no frames
    return provenance.join_spans(clip_spans(arrays.reading(file).attributes) for file in files if file.is_file())


@dataclass(frozen=True)
class TrainingFootage:
    """What a model has learned from."""

    files: Mapping[str, Spans]
    """The raw files that it has learned, by their description in messages."""
    clips: Mapping[Path, range]
    """The folder and the frames of each training clip that is here."""
    sequences: frozenset[str] = frozenset()
    """The sequences of the scored dataset that have training clips."""

    @classmethod
    def of_dataset(cls, clips: Path, dataset: Path, train: Path | None) -> TrainingFootage:
        """Takes the outputs of these stages. The record in `train` knows the initial weights."""
        initial = provenance.read(paths.networks(train)).get("initial_files", {}) if train else {}
        files = {"a training file": training_files(clips, dataset), "a training file of the initial weights": initial}
        return cls(files, training_clips(clips, dataset), frozenset(read_index(dataset, "train")["sequence"]))


def training_clips(clips: Path, dataset: Path) -> dict[Path, range]:
    """Returns the folder and the frames of each training clip that has been pulled."""
    rows = read_index(dataset, "train").to_dict("records")
    rows = [row for row in rows if (clips / row["clip"] / "frames.zip").is_file()]
    return {clips / row["clip"]: range(row["start"], row["start"] + row["num_frames"]) for row in rows}


def fair_test(
    test: list[RealClip],
    clips: Path,
    dataset: Path,
    training: TrainingFootage,
    facts: SplitFacts | None,
    for_clips: ForClips,
) -> tuple[list[RealClip], dict[str, Any]]:
    """Returns the clips to score, and `footage` and `left_out` for metrics.json.

    Clips that were trained on are scored only if there are no others.
    """
    groups, unusable = (facts["groups"], facts["unusable"]) if facts else ({}, [])
    rows = {row["clip"]: row for row in manifest.clips(clips, "test")}
    seen = {name: f"repeats the training clip {of}" for name, of in _copies(test, training.clips, for_clips).items()}
    familiar = set[str]()  # sequences of which other frames were trained on
    for clip in test:
        attributes = clip.frames.attributes
        for what, spans in training.files.items():
            if overlap(clip_spans(attributes), spans):
                seen[clip.name] = f"is from {what}"
            if overlap(dict.fromkeys(raw_hashes(attributes), (0, np.inf)), spans):
                familiar.add(rows[clip.name]["sequence"])
    familiar |= {rows[name]["sequence"] for name in seen}
    own = training.sequences
    known_groups = {groups.get(sequence) for sequence in own | familiar}

    def kind(clip: RealClip) -> str:
        sequence, attributes = rows[clip.name]["sequence"], clip.frames.attributes
        if clip.name in seen:
            return TRAINING_FOOTAGE
        if sequence in own | familiar:
            return f"{'later' if sequence in own else 'other'} frames of the training videos"
        if attributes.get("simulated_motion"):
            return "other still images"
        if sequence in groups:
            return "other videos of the training groups" if groups[sequence] in known_groups else "other groups"
        return "other rendered streets" if attributes.get("source_kind") == "sample_street" else "other videos"

    scored = [clip for clip in test if clip.name not in seen] or test
    names = {clip.name for clip in scored}
    footage = " and ".join(sorted(set(map(kind, scored))))
    if names <= {row["clip"] for row in standing_still(manifest.clips(clips))}:
        footage += " (with hardly any motion)"
    reasons = _reasons(clips, dataset, unusable, rows) | seen
    left_out = {name: reason for name, reason in reasons.items() if name not in names}
    return scored, {"footage": footage} | ({"left_out": left_out} if left_out else {})


def _reasons(clips: Path, dataset: Path, unusable: list[str], test_clips: Iterable[str]) -> dict[str, str]:
    """Returns why earlier stages have left out test footage, by its name."""
    rows = (row for row in manifest.read_left_out(clips) if row["split"] == "test" or row["clip"] in unusable)
    reasons = {row["clip"]: row["reason"] for row in rows if not row["reason"].endswith(manifest.TRANSITION)}
    excluded = sorted(set(test_clips) - set(read_index(dataset, "test")["clip"]))
    return reasons | dict.fromkeys(excluded, "is in dataset.exclude, or shows nobody for too long")


def _copies(test: list[RealClip], training: Mapping[Path, range], for_clips: ForClips) -> dict[str, str]:
    """Returns a training clip for each test clip that repeats one, also if it was scaled or encoded again."""
    if not training:
        return {}

    def thumbnails(title: str, clips: Mapping[Path, range]) -> dict[str, np.ndarray]:
        calls = {folder.name: partial(_thumbnails, folder, times) for folder, times in clips.items()}
        pixels = prod(test[0].size) * sum(map(len, clips.values()))
        decoded = (np.frombuffer(b64decode(text), np.uint8) for text in for_clips(title, calls, pixels))
        return {name: levels.reshape(-1, SIDE, SIDE) for name, levels in zip(calls, decoded, strict=True)}

    tested = thumbnails("reading the test clips", {clip.folder: clip.times for clip in test})
    sampled = {folder: times[:: lookalikes.STEP] for folder, times in training.items()}
    return lookalikes.find_repeated(tested, thumbnails(FINDING_COPIES, sampled))


def _thumbnails(clip: Path, times: range) -> str:
    """Returns text, because the results of subjobs are JSON."""
    rgb = arrays.reading(clip / "frames.zip")["rgb"]
    thumbnails = [resized(cv2.cvtColor(rgb[t], cv2.COLOR_RGB2GRAY), (SIDE, SIDE)) for t in times]
    return b64encode(np.stack(thumbnails).tobytes()).decode()
