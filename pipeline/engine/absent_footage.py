"""Lets a machine without the footage continue from the clips, as after `dvc pull`, or if a drive is not mounted.

The keys of `clips` need the raw files, so its output is kept if dvc.lock has the current settings.
"""

import os
from collections.abc import Iterable
from pathlib import Path

from pipeline import applications, params, paths
from pipeline.engine.cache import stage_outputs
from pipeline.engine.declaration import Stage
from pipeline.engine.stages import STAGES
from pipeline.errors import format_names
from pipeline.io import folders
from pipeline.io.images.files import IMAGES
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import VIDEOS


def is_absent(dataset: str, entry: params.Entry) -> bool:
    """Returns whether the last scan has listed footage, but none is here.

    A folder without the source's kind of media counts as absent: git may have brought captions, tables or a poster.
    """
    path = params.raw_path(entry.source)
    if path is None or folders.is_file(path):
        return False
    suffixes = (*VIDEOS,) if isinstance(entry.source, params.VideoFiles) else (*IMAGES, *VIDEOS)
    if _has_media((name for _, _, names in os.walk(path) for name in names), suffixes):  # it stops at the first
        return False
    scanned = [row["path"] for row in raw_files.last_scan(dataset) if raw_files.is_in_source(row["path"])]
    names = raw_files.names(path)  # this also follows links
    if not names:
        return bool(scanned)
    return _has_media(scanned, suffixes) and not _has_media(names, suffixes)


def _has_media(names: Iterable[str], suffixes: tuple[str, ...]) -> bool:
    return any(name.lower().endswith(suffixes) and not folders.is_hidden(name) for name in names)


def is_read_by(stage: Stage, entry: params.Entry) -> bool:
    """Returns whether a job of the stage opens the footage."""
    if stage.per == "map":
        return any(p.backend == "given" for p in entry.extra_maps.values())
    return stage.per == "sequence" or stage.name in applications.traits(entry.application).reads_footage_in


def refusal(stage: str, dataset: str, entry: params.Entry, causes: list[str]) -> str:
    """Returns the error for a stage that has to run, but lacks the footage."""
    path = params.raw_path(entry.source)
    is_in_dvc = Path(f"{path}.dvc").is_file()
    get_footage = f"get it with `dvc pull {path}.dvc`" if is_in_dvc else "run this on a machine that has it"
    if not paths.manifest(paths.stage(dataset, stage)).is_file():
        return (
            f"datasets.{dataset}.source.path: {path} is not a folder or file with footage: {get_footage}, "
            "or get what a colleague has pushed with `dvc pull --allow-missing` or `vid2vid run --sync`"
        )
    if not stage_outputs.is_whole(STAGES[stage], dataset):
        return (
            f"{paths.stage(dataset, stage)} differs from dvc.lock, and {path} has no footage to recompute it: "
            "run `dvc pull --allow-missing`"
        )
    return (
        f"{stage}@{dataset} needs the footage, because {format_names(causes)}, "
        f"but {path} has none here: undo that change, or {get_footage}"
    )
