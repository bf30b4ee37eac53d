"""Checks the sequences of a dataset: their names, their splits, and how many may be left out."""

import os
from collections import Counter
from collections.abc import Collection
from math import ceil

from pipeline import paths
from pipeline.engine.declaration import Stage
from pipeline.errors import InputError
from pipeline.params.file import Params
from pipeline.preprocessing.clips.sources import SourceSequence
from pipeline.runtime.progress import notice


def check_sequences(sequences: list[SourceSequence], dataset: str, all_params: Params) -> None:
    """Raises InputError if two sequences have the same name, or if instance images are needed but missing."""
    where = f"{paths.PARAMS}: datasets.{dataset}"
    if not sequences:
        return
    name, count = Counter(sequence.name for sequence in sequences).most_common(1)[0]
    if count > 1:
        raise InputError(f"{where}.source: {count} sequences would be called {name}: rename their files or folders")
    without_instances = [
        sequence.name
        for sequence in sequences
        if sequence.files and not sequence.problem and not sequence.truth.get("instance")
    ]
    if without_instances and all_params.entry(dataset).instances.backend == "given":
        raise InputError(
            f"{where}.instances.backend is given, but {without_instances[0]} has no instance images: use components"
        )


def missing_split(
    sequences: list[SourceSequence], dataset: str, splits: Collection[str] = ("training", "testing")
) -> str | None:
    """Returns a warning if there are no sequences for one of the splits."""
    if not sequences or any(sequence.problem for sequence in sequences):  # such a sequence may be for either split
        return None
    test_frames = {sequence.parameters.get("test_frames") for sequence in sequences if sequence.is_video}
    for split in splits:
        if split == "training":
            is_missing, effect = test_frames == {"all"}, "the stage dataset will fail"
        else:
            is_missing, effect = test_frames == {0}, "no model can be scored"
        if is_missing:
            return (
                f"warning: {dataset} has no sequence for {split}, so {effect}: "
                f"see the split in datasets.{dataset}.source"
            )
    return None


def check_without_tests(stage: Stage, dataset: str) -> None:
    """Raises InputError if this stage needs test clips. It is called for a dataset that has none."""
    advice = (
        f"set datasets.{dataset}.source.test_frames, "
        f"or stop earlier with `vid2vid run {dataset} --stage dataset` or `--stage train`"
    )
    problem = f"{dataset} has no test clips, which videos, scores and the report need: {advice}"
    if stage.needs_tests:
        raise InputError(problem)
    if stage.is_main_model and "DVC_STAGE" in os.environ:  # its target is unknown
        notice(problem)


def advice_to_leave_out(bad: int, total: int, dataset: str, all_params: Params) -> str:
    """Returns how to continue without `bad` of `total` sequences.

    Empty if the settings allow that already, or if none would remain.
    """
    if not 0 < bad < total or all_params.entry(dataset).clips.may_leave_out(bad, total):
        return ""
    setting = f"datasets.{dataset}.clips.max_left_out to {ceil(100 * bad / total) / 100}"
    return (
        f"{bad} of {total} sequences cannot be used: "
        f"fix or remove them, or set {setting} in {paths.PARAMS} to leave them out"
    )
