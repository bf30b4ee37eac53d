"""The commands `vid2vid store` and `scan`."""

import shutil
from pathlib import Path
from typing import Any

from pipeline import params, paths
from pipeline.clips import raw_files
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.io.outputs import link_or_copy
from pipeline.io.store import ALL_RESULTS, Store
from pipeline.params.file import load


def scan(dataset: str) -> list[dict[str, Any]]:
    """Lists the raw files of a data set for DVC. Also adds results from `dvc pull` to the store."""
    all_params = load(paths.PARAMS)
    all_params.require(dataset)
    _adopt_outputs(dataset)
    source = all_params.entry(dataset).source
    return raw_files.run(dataset, params.raw_path(source), params.other_paths(source))


def show_size() -> None:
    store = Store(paths.store())
    keys, unfinished = list(store.keys()), list((store.root / "work").glob("*"))
    size = sum(file.stat().st_size for file in store.root.rglob("*") if file.is_file())
    print(
        f"{store.root}: {len(keys)} results, {len(unfinished)} unfinished, {size / 1e6:.1f} MB (outputs and DVC's cache share these files)"
    )


def prune(unfinished: bool = False) -> None:
    """Removes results that are not in data/ or reports/, except those of stages that have not finished.

    With `unfinished`, removes these, too, and the checkpoints of interrupted trainings.
    """
    store = Store(paths.store())
    try:
        with store.locked(ALL_RESULTS, wait_seconds=0.0):
            if unfinished:
                shutil.rmtree(store.root / "planned", ignore_errors=True)
            folders = [*paths.DATA.glob("*/*"), *paths.REPORTS.glob("*"), *store.root.glob("planned/*")]
            used = {key for folder in folders if paths.manifest(folder).is_file() for key in keys_in(folder)}
            stored = list(store.keys())
            removed = [key for key in stored if key not in used]
            for key in removed:
                store.remove(key)
            shutil.rmtree(store.root / "tmp", ignore_errors=True)  # what killed runs have left
            interrupted = list((store.root / "work").glob("*"))
            if unfinished:
                shutil.rmtree(store.root / "work", ignore_errors=True)
    except TimeoutError as error:
        raise InputError(f"{error}: nothing was removed; wait for it to end") from None
    print(f"{len(removed)} results removed, {len(stored) - len(removed)} kept")
    if interrupted:
        print(f"{len(interrupted)} unfinished trainings or videos {'removed' if unfinished else 'kept: --unfinished removes them, too'}")


def keys_in(stage_folder: Path) -> list[str]:
    """Returns the keys of the results in the output folder of a stage.

    Clips are stored together, under the key of their source item. Some clips that were left out have no key.
    """
    keys = [row.get("item_key") or row.get("key") for row in [*manifest.read(stage_folder), *manifest.left_out(stage_folder)]]
    return [key for key in keys if key]


def _adopt_outputs(dataset: str) -> None:
    """Adds results from `dvc pull` to the store, so that they are not computed again."""
    store = Store(paths.store())
    with store.locked(ALL_RESULTS, shared=True):
        for stage in STAGES.values():
            folder = paths.stage(dataset, stage.name)
            # Results of items and splits share a folder, so it is unknown which files belong to which key.
            if (stage.folders or stage.per == "dataset") and paths.manifest(folder).is_file():
                for row in manifest.read(folder):
                    _adopt(store, row["key"], folder / row["clip"] if stage.folders else folder)


def _adopt(store: Store, key: str, folder: Path) -> None:
    files = [file for file in folder.rglob("*") if file.is_file() and file != paths.manifest(folder)]
    if files and not store.has(key):
        with store.writing(key) as entry:
            for file in files:
                link_or_copy(file, entry / file.relative_to(folder))
