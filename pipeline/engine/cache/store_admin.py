"""The command `vid2vid store`: shows the size of the store, and removes results that nothing uses."""

import shlex
import shutil
from pathlib import Path

from pipeline import paths
from pipeline.engine.cache.stage_outputs import keys_in
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError
from pipeline.io.store import ALL_RESULTS, Store
from pipeline.params.file import load


def show_size() -> None:
    store = Store(paths.store())
    keys, unfinished = list(store.keys()), list((store.root / "work").glob("*"))
    size = sum(file.stat().st_size for file in store.root.rglob("*") if file.is_file())
    print(
        f"{store.root}: {len(keys)} results, {len(unfinished)} unfinished, "
        f"{size / 1e6:.1f} MB (outputs and DVC's cache share these files)"
    )


def prune(unfinished: bool = False) -> None:
    """Removes results that are not in data/ or reports/, except those of stages that have not finished.

    Also removes the states of phases, if all trainings have finished.
    With `unfinished`, nothing that is unused is kept.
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
            shutil.rmtree(store.root / "scans" / "found", ignore_errors=True)  # also has that of removed raw files
            interrupted = list((store.root / "work").glob("*"))
            # a diverged training needs them
            phases = list(store.phases.glob("*/*")) if unfinished or not interrupted else []
            if phases:
                shutil.rmtree(store.phases, ignore_errors=True)
            if unfinished:
                shutil.rmtree(store.root / "work", ignore_errors=True)
    except TimeoutError as error:
        raise InputError(f"{error}: nothing was removed; wait for it to end") from None
    print(f"{len(removed)} results removed, {len(stored) - len(removed)} kept")
    if removed:
        print(
            "DVC's cache keeps the same files for earlier versions, so their disk space is not free yet. "
            "To delete those versions from it:\n  dvc gc --workspace"
        )
    if phases:
        print(f"the states of {len(phases)} phases removed: a training run with changed settings now begins anew")
    if interrupted:
        fate = "removed" if unfinished else "kept: --unfinished removes them, too"
        print(f"{len(interrupted)} unfinished training runs or videos {fate}")
    if abandoned := _folders_of_removed_datasets():
        print(
            f"{paths.PARAMS} no longer has the datasets of these folders, whose results are kept. To free them:\n"
            f"  rm -r {shlex.join(map(str, abandoned))} && vid2vid store prune"
        )


def _folders_of_removed_datasets() -> list[Path]:
    """Returns only folders that stages have written: not footage, labels or what `get-dataset` has fetched."""
    try:
        datasets = load(paths.PARAMS).datasets()
    except InputError:
        return []
    data = {file.parents[1] for file in paths.DATA.glob("*/*/manifest.csv") if file.parent.name in STAGES}
    pages = {file.parent for file in paths.REPORTS.glob("*/manifest.csv")}
    made_here = (folder for folder in data | pages if not (folder / paths.ORIGIN).is_file())
    return sorted(folder for folder in made_here if folder.name.partition(".")[0] not in datasets)
