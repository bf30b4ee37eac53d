"""Finds stored clips that are stretched or cropped, because the frame size of their video changes."""

from collections.abc import Iterator
from contextlib import suppress
from fractions import Fraction
from functools import partial
from pathlib import Path

from pipeline import params, paths
from pipeline.errors import InputError, format_names
from pipeline.io import manifest, video
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import find_sequences
from pipeline.runtime.progress import track

MANY_CLIPS = 500
"""With more to check, a bar shows the progress."""


def warnings(dataset: str, entry: params.Entry) -> Iterator[str]:
    """Yields a warning for each such video. Only the sampled search has let them pass. The result is cached."""
    table, source = paths.manifest(paths.stage(dataset, "clips")), entry.source
    if not (isinstance(source, params.VideoFiles) and entry.clips.spread and entry.clips.fit_to_shots):
        return
    with suppress(InputError):  # the clips or the footage may be absent
        distorted = raw_files.read_cached(partial(_distorted, dataset, source), [table, paths.files_table(dataset)])
        for file, clips in distorted.items():
            yield (
                f"warning: the frame size of {file} changes, so these clips of {dataset} are stretched or cropped: "
                f"{format_names(clips, most=3)}; convert the video to one size, or remove it"
            )


def _distorted(dataset: str, source: params.Source) -> dict[str, list[str]]:
    """Returns the names of the clips by their video. It decodes two keyframes for each clip."""
    rows, root = manifest.clips(paths.stage(dataset, "clips")), raw_files.root(params.raw_path(source) or Path())
    sequences = {one.name: one for one in find_sequences(source, sorted(raw_files.read(paths.files_table(dataset))))}
    distorted: dict[str, list[str]] = {}
    for row in track(rows, "checking frame sizes" if len(rows) > MANY_CLIPS else "", len(rows)):
        if (sequence := sequences.get(row["sequence"])) and sequence.files:
            rate = sequence.parameters.get("frames_per_second") or Fraction(row["frames_per_second"])
            middle = (row["first_frame"] + row["num_frames"] // 2) / rate
            if not video.keeps_size(root / sequence.files[0], [float(middle)]):
                distorted.setdefault(sequence.files[0], []).append(row["clip"])
    return distorted
