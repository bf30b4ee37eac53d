"""Lets DVC notice a change of any input of a stage, although `dvc dag` has an arrow only for some.

`deps` lists only the direct inputs. For an indirect one, the stage tracks the md5 of its manifest as a
parameter in data/NAME.hashes.yaml. A stage also tracks its own manifest there. Otherwise, DVC's run cache could
restore an output without running the command that updates the md5.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from copy import deepcopy
from functools import cache
from io import StringIO
from pathlib import Path
from typing import Any

from ruamel.yaml import YAML

from pipeline import paths
from pipeline.engine.stages import SCAN, STAGES
from pipeline.io import dvc_lock, outputs
from pipeline.io.dvc_lock import MANIFESTS
from pipeline.io.store import Store
from pipeline.older_releases.dvc_yaml import project_tracks_manifests
from pipeline.params import yaml_file


def all_inputs(stage: str) -> list[str]:
    """Returns the stages that this one reads. `scan` stands for the list of raw files."""
    return [*([SCAN] if STAGES[stage].reads_raw_files else []), *STAGES[stage].reads()]


def direct_inputs(stage: str) -> list[str]:
    """Returns the inputs in `deps`. A shared stage may belong to another dataset, so it implies no other input."""
    inputs = all_inputs(stage)
    return [name for name in inputs if not any(name in _implied_by(other) for other in inputs)]


@cache
def _implied_by(stage: str) -> frozenset[str]:
    inputs = [] if stage == SCAN or STAGES[stage].is_shared else all_inputs(stage)
    return frozenset(inputs).union(*map(_implied_by, inputs))


def recorded_manifests(dataset: str, known: dict[str, str]) -> dict[str, str]:
    """Returns the md5 of each stage's manifest. It prefers dvc.lock, which git may have restored on its own."""
    hashes = {SCAN: _md5(dataset, SCAN) or known.get(SCAN, "")}
    for name, stage in STAGES.items():
        locked = dvc_lock.read_entry(stage.dvc_file.with_suffix(".lock"), name, dataset)
        tracked = locked.get("params", {}).get(paths.file_hashes(dataset).as_posix(), {})
        of_outputs = {Path(output["path"]): output.get("md5") for output in locked.get("outs", [])}
        recorded = of_outputs.get(dvc_lock.listing(dataset, name)) or tracked.get(f"{MANIFESTS}.{name}")
        hashes[name] = recorded or _md5(dataset, name) or known.get(name, "")
    return hashes


def update_manifest(dataset: str, stage: str) -> str:
    """Writes the md5 of the manifest of a stage that has just finished, and returns it."""
    md5 = _md5(dataset, stage)
    if project_tracks_manifests() and paths.file_hashes(dataset).is_file():
        with editing_hashes(dataset) as hashes:
            hashes.setdefault(MANIFESTS, {})[stage] = md5
    return md5


@contextmanager
def editing_hashes(dataset: str) -> Iterator[dict[str, Any]]:
    """Yields the content of data/NAME.hashes.yaml, and writes it if the block has changed it."""
    file = paths.file_hashes(dataset)
    with Store(paths.store()).locked(str(file)):  # several stages may finish at once
        before = (yaml_file.read(file) or {}) if file.is_file() else {}
        hashes = deepcopy(before)
        yield hashes
        if hashes != before:
            yaml, text = YAML(typ="safe"), StringIO()
            yaml.default_flow_style = False
            yaml.dump(hashes, text)
            with outputs.replacing(file) as new:
                new.write_text(text.getvalue(), encoding="utf-8")


def _md5(dataset: str, stage: str) -> str:
    file = dvc_lock.listing(dataset, stage)
    return dvc_lock.file_md5(file) if file.is_file() else ""
