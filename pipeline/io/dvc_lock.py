"""Reads what dvc.lock says about a stage. DVC itself is slow to import, and a trainer may not have it."""

import hashlib
from contextlib import suppress
from pathlib import Path
from typing import Any

from pipeline import paths
from pipeline.params import yaml_file

MANIFESTS = "manifests"
"""Release 0.17 has tracked indirect inputs as parameters, in this section of data/NAME.hashes.yaml."""


def listing(dataset: str, stage: str) -> Path:
    """Returns the file that later stages depend on: a manifest, or the table of raw files."""
    return paths.files_table(dataset) if stage == "scan" else paths.manifest(paths.stage(dataset, stage))


def read_entry(lock: Path, stage: str, dataset: str) -> dict[str, Any]:
    """Returns the `deps`, `params` and `outs` of the last run, or nothing. Raises InputError if the file is no YAML."""
    with suppress(KeyError, TypeError):
        return yaml_file.read(lock, "stages", f"{stage}@{dataset}") if lock.is_file() else {}
    return {}


def input_hashes(locked: dict[str, Any]) -> dict[Path, str]:
    """Returns the md5 of each manifest and table of raw files that the stage has read. `locked`: see `read_entry`."""
    hashes = {Path(dependency["path"]): dependency.get("md5", "") for dependency in locked.get("deps", [])}
    for file, values in locked.get("params", {}).items():
        for name in (name for name in values if name.startswith(f"{MANIFESTS}.")):
            read = listing(Path(file).name.partition(".")[0], name.partition(".")[2])
            if not any(read.is_relative_to(output["path"]) for output in locked.get("outs", [])):
                hashes[read] = values[name]
    return {path: md5 for path, md5 in hashes.items() if path.is_relative_to(paths.DATA)}


def has_other_inputs(locked: dict[str, Any], project: Path = Path()) -> bool:
    """Returns whether an input of the stage is there with another content. `locked`: see `read_entry`."""
    return any(
        (project / path).is_file() and file_md5(project / path) != md5 for path, md5 in input_hashes(locked).items()
    )


def file_md5(file: Path) -> str:
    with file.open("rb") as opened:
        return hashlib.file_digest(opened, lambda: hashlib.md5(usedforsecurity=False)).hexdigest()


def tracking_file(path: Path) -> Path | None:
    """Returns the .dvc file of a path in the project, or of a folder that holds it."""
    if path.is_absolute() or ".." in path.parts:
        return None
    return next(filter(Path.is_file, (Path(f"{folder}.dvc") for folder in (path, *path.parents[:-1]))), None)
