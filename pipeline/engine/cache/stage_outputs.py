"""The output folders of stages: which results they have, whether these are whole, and whether they are stored."""

import json
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any

from pipeline import paths
from pipeline.engine.declaration import Stage
from pipeline.engine.job_kinds import job_kind
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError
from pipeline.io import dvc_lock, manifest, page_links
from pipeline.io.folders import is_hidden
from pipeline.io.manifest import Row
from pipeline.io.outputs import link_or_copy
from pipeline.io.store import ALL_RESULTS, Store, file_size, is_complete, walk_entries, walk_files
from pipeline.runtime.progress import track


def read_rows(folder: Path) -> list[Row] | None:
    """Returns the manifest of an output folder. None if it is missing, or if a table there is damaged."""
    with suppress(InputError):
        manifest.read_left_out(folder)
        if paths.all_clips(folder).is_file():
            manifest.read_unfiltered(folder)
        return manifest.read(folder)
    return None


def keys_in(folder: Path) -> list[str]:
    """Returns the keys of the results in an output folder.

    Clips are stored together, under the key of their sequence. Some clips that were left out have no key.
    """
    keys = [row.get("item_key") or row.get("key") for row in [*manifest.read(folder), *manifest.read_left_out(folder)]]
    return [key for key in keys if key]


def keys_in_use(stage: str, dataset: str, store: Store) -> set[str]:
    """Returns the keys in the output of a stage. DVC removes that before it starts the stage, but its record stays."""
    with suppress(InputError):
        return set(keys_in(paths.stage(dataset, stage)))
    with suppress(OSError, ValueError, KeyError):
        return set(json.loads(store.record(stage, dataset).read_bytes())["keys"])
    return set()


def unusable_sequences(folder: Path) -> set[str]:
    """Returns the keys of the sequences that were left out as bad footage. They have no result in the store."""
    with suppress(InputError):
        return {row["item_key"] for row in manifest.read_left_out(folder) if "item_key" in row and not row["split"]}
    return set()


def rows_by_key(folder: Path) -> dict[str, list[Row]]:
    """Returns the rows of each result in an output folder, before `clips.filters`. A sequence has any number."""
    rows = read_rows(folder) and manifest.read_unfiltered(folder)
    grouped: dict[str, list[Row]] = {key: [] for key in keys_in(folder)} if rows else {}
    for row in rows or ():
        grouped[row.get("item_key") or row["key"]].append(row)
    return grouped


def is_whole(stage: Stage, dataset: str) -> bool:
    """Returns whether the output is there and has lost no file, as far as its manifest and dvc.lock tell."""
    folder = paths.stage(dataset, stage.name)
    rows = read_rows(folder)
    return rows is not None and _has_files(stage, folder, rows) and _has_locked_sizes(stage, dataset)


def require_complete(stages: Iterable[str], dataset: str) -> None:
    """Raises InputError if a manifest lists a result that is not there, or not all of it."""
    for name in stages:
        folder = paths.stage(dataset, name)
        if not _has_files(STAGES[name], folder, read_rows(folder) or []):
            advice = f"get it with `dvc pull`, or recompute it with `vid2vid run {dataset}`"
            raise InputError(f"{folder} is incomplete: {advice}")


def _has_files(stage: Stage, folder: Path, rows: list[Row]) -> bool:
    return all(is_complete(_row_folder(stage, folder, row), stage.files) for row in rows)


def _row_folder(stage: Stage, folder: Path, row: Row) -> Path:
    """Returns the folder with the files of a row of the manifest."""
    return folder / row["clip"] if "item_key" in row else job_kind(stage).folder(folder, row["clip"])


def lock_entry(stage: Stage, dataset: str) -> dict[str, Any]:
    """Returns what dvc.lock says about the last run of the stage. Raises InputError if that is no YAML file."""
    return dvc_lock.read_entry(stage.dvc_file.with_suffix(".lock"), stage.name, dataset)


def _has_locked_sizes(stage: Stage, dataset: str) -> bool:
    """Returns whether the outputs have the sizes in dvc.lock. A download may have ended early, for example."""
    outputs = lock_entry(stage, dataset).get("outs", [])
    return all(_size(Path(output["path"])) == output["size"] for output in outputs if "size" in output)


def _size(path: Path) -> int:
    if path.is_file():
        return path.stat().st_size
    return sum(
        file_size(entry.path) or 0 for entry in walk_entries(path) if entry.is_file() and not is_hidden(entry.name)
    )


def pulled_results(stage: Stage, dataset: str, store: Store) -> dict[str, list[Row]]:
    """Returns the whole results that are in the output but not in the store, as after `dvc pull`, with their rows."""
    folder = paths.stage(dataset, stage.name)
    if stage.per == "split":  # their files are in one folder, and cannot be told apart
        return {}
    unusable = unusable_sequences(folder)
    new = {key: rows for key, rows in rows_by_key(folder).items() if not (key in unusable or store.has(key))}
    if not new or not _has_locked_sizes(stage, dataset):
        return {}
    if stage.per == "dataset" and all(file == paths.manifest(folder) for file in walk_files(folder)):
        return {}
    return {key: rows for key, rows in new.items() if _has_files(stage, folder, rows)}


def adopt_outputs(dataset: str) -> None:
    """Adds results from `dvc pull` to the store, so that they are not recomputed. Links to their pages."""
    for name in paths.PAGES:
        page_links.renew(dataset, name)
    store = Store(paths.store())
    with store.locked(ALL_RESULTS, shared=True):
        store.claim({key for stage in STAGES for key in keys_in_use(stage, dataset, store)} - store.claimed())
        for stage in STAGES.values():
            folder, new = paths.stage(dataset, stage.name), pulled_results(stage, dataset, store)
            left_out = manifest.read_left_out(folder) if new else []
            title = f"storing {stage.name}@{dataset}" if len(new) > 1 else ""
            for key, rows in track(new.items(), title, len(new)):
                with store.writing(key) as entry:
                    _link_back(stage, folder, rows, entry)
                    if stage.per == "sequence":
                        _write_tables(entry, rows, [row for row in left_out if row["item_key"] == key])


def _link_back(stage: Stage, folder: Path, rows: list[Row], entry: Path) -> None:
    for row in rows:
        root = job_kind(stage).folder(folder, row["clip"])
        for file in walk_files(_row_folder(stage, folder, row)):
            if file != paths.manifest(folder):
                link_or_copy(file, entry / file.relative_to(root))


def _write_tables(entry: Path, clips: list[Row], left_out: list[Row]) -> None:
    """Writes the tables of a sequence, which its output has only as rows of larger ones."""
    columns = [name for name in (clips[0] if clips else ["clip"]) if name != "item_key"]
    manifest.write_table(paths.clips_table(entry), clips, columns)
    stored = {row["clip"] for row in clips}
    if left_out := [row for row in left_out if row["clip"] not in stored]:  # `clips.filters` has dropped the others
        columns = [name for name in left_out[0] if name != "item_key"]
        manifest.write_table(paths.clips_left_out(entry), left_out, columns)
