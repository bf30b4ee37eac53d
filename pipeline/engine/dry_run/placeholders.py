"""Simulates the manifest of the stage `clips`. Placeholders stand for the clips of footage that has not been cut."""

from collections.abc import Iterator
from pathlib import Path

from pipeline import params, paths
from pipeline.engine.cache import stage_outputs
from pipeline.engine.checks import sequence_checks
from pipeline.engine.sequence_jobs import SequenceJobs
from pipeline.errors import InputError
from pipeline.io.manifest import Row
from pipeline.io.store import Store
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.clip_count import MANY_SEQUENCES, most_clips
from pipeline.preprocessing.clips.sources import SourceSequence
from pipeline.runtime.progress import track

PLACEHOLDER = "placeholder"
"""A column of that manifest. It is true for such clips."""


def clips(kind: SequenceJobs, results: list[Row], store: Store, *, count_clips: bool) -> list[Row]:
    """Returns the manifest for the planned results. Raises InputError if too many are known to be bad footage."""
    output, keys = paths.stage(kind.dataset, kind.stage.name), [result["key"] for result in results]
    num_bad = len(stage_outputs.unusable_sequences(output).intersection(keys))
    if advice := sequence_checks.advice_to_leave_out(num_bad, len(keys), kind.dataset, kind.all_params):
        raise InputError(advice)
    known = stage_outputs.rows_by_key(output)
    for result in results:
        if result["key"] not in known and store.has(result["key"]):
            known[result["key"]] = kind.rows([result], store)
    uncut = {result["key"]: kind.sequences[result["clip"]] for result in results if result["key"] not in known}
    title = "counting frames" if count_clips and len(uncut) > MANY_SEQUENCES else ""
    for key, sequence in track(uncut.items(), title, len(uncut)):
        known[key] = list(_placeholders(sequence, key, kind.entry, count_clips=count_clips))
    return kind.apply_filters([row for key in keys for row in known[key]])


def _placeholders(sequence: SourceSequence, key: str, entry: params.Entry, *, count_clips: bool) -> Iterator[Row]:
    root = raw_files.root(params.raw_path(entry.source) or Path())
    is_labelled = bool(sequence.truth.get("label")) or (not sequence.files and params.has_labels(entry.source))
    for split, count in most_clips(sequence, root, entry.clips, look=count_clips).items():
        for number in range(count):
            name = f"{key} {split} {number}"
            yield {"clip": name, "key": name, "item_key": key, "split": split, "labelled": is_labelled, PLACEHOLDER: 1}
