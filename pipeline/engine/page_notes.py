"""Writes what the quality page shows outside of its key: captions, source files, statistics, and what is left out."""

import json
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.io import captions, manifest, outputs, tables
from pipeline.params.file import Params
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import SourceSequence, find_sequences

FILE = "notes.js"
"""A page that is opened from the disk may load scripts, but no JSON."""


def write(page: Path, clips: Path, dataset: str, all_params: Params) -> None:
    """Writes the notes beside the page. `page` and `clips` are the outputs of `quality_page` and `clips`."""
    from pipeline.evaluation.report import histograms  # other stages do without its imports

    entry, shared = all_params.entry(dataset), all_params.default_section(params.Dataset)
    own = {name: value for name, value in entry.dataset if name != "exclude" and value != getattr(shared, name)}
    rows, files = manifest.clips(clips), {}
    texts = dict(zip((row["clip"] for row in rows), captions.for_clips(paths.DATA / dataset, rows), strict=True))
    with suppress(InputError, OSError):  # a clone may have the clips without their footage
        sequences = find_sequences(entry.source, sorted(row["path"] for row in raw_files.last_scan(dataset)))
        files = {sequence.name: _source(sequence) for sequence in sequences if sequence.files}
    notes = {
        "captions": {clip: text for clip, (text, _) in texts.items() if text},
        "caption_models": {clip: model for clip, (_, model) in texts.items() if model},
        "files": files,
        "statistics": histograms.write(clips, entry.clips.filters, page),
        "left_out": [*_left_out(clips, entry.source)],
        "excluded": entry.dataset.exclude,
        "other_settings": "".join(f"{name}: {json.dumps(value)}, " for name, value in own.items()),
    }
    with outputs.replacing(page / FILE) as new:
        new.write_text(f"window.notes = {json.dumps(notes)};\n")


def _left_out(clips: Path, source: params.Source) -> Iterator[tuple[str, str]]:
    """Yields each sequence, clip and transition that is not used, with the reason. Broken files come first."""
    for row in sorted(manifest.read_left_out(clips), key=lambda row: bool(row["split"])):
        yield row["clip"], row["reason"]
    if isinstance(source, params.Frames | params.VideoFiles) and source.sequences:
        with suppress(InputError, OSError):  # a clone may lack the table
            for row in tables.read(paths.raw(source.sequences), ("sequence", "split")):
                if row["split"].lower() == "none":
                    yield row["sequence"], row.get("reason") or f"its split is none in {source.sequences}"


def _source(sequence: SourceSequence) -> str:
    """Returns the video, or the folder of the images."""
    return sequence.files[0] if len(sequence.files) == 1 else f"{sequence.files[0].rpartition('/')[0] or '.'}/"
