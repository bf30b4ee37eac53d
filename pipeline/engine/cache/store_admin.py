"""The command `vid2vid store`: shows the size of the store, and removes results that nothing uses."""

import shlex
import shutil
from contextlib import suppress
from pathlib import Path

from pipeline import paths
from pipeline.engine.cache import foreign_files
from pipeline.engine.cache.stage_outputs import keys_in
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.errors import InputError, with_unit
from pipeline.io import folders, page_links
from pipeline.io.store import ALL_RESULTS, Store
from pipeline.params.file import load
from pipeline.training import phase_cache

DVC_GC = "dvc gc --all-commits --all-experiments"


def show_size() -> None:
    store = Store(paths.store())
    keys, unfinished = list(store.keys()), list((store.root / "work").glob("*"))
    size = sum(file.stat().st_size for file in store.root.rglob("*") if file.is_file())
    print(
        f"{store.root}: {len(keys)} results, {len(unfinished)} unfinished, "
        f"{size / 1e6:.1f} MB (outputs and DVC's cache share these files)"
    )


def prune(unfinished: bool = False) -> None:
    """Removes the results that this project has used and no longer uses, unless another project claims them.

    The work of interrupted stages and trainings is kept, unless `unfinished` is set.
    """
    _refuse_broken_links()
    store = Store(paths.store())
    try:
        with store.locked(ALL_RESULTS, wait_seconds=0.0):
            claimed = store.claimed()
            interrupted = {key for key in claimed if folders.is_dir(store.work_path(key))}
            if unfinished:
                shutil.rmtree(store.project / "planned", ignore_errors=True)
            used = _keys_in_use(store) | (set() if unfinished else interrupted)
            other_projects = set(_entries(store.root / "projects")) - {store.project}
            other_claims = _entries(*(project / "claims" for project in other_projects))
            still_claimed = (claimed & used) | {claim.name for claim in other_claims}
            num_removed = _remove(store, claimed - still_claimed)
            num_phases = phase_cache.prune(
                store.phases,
                lambda key: key in still_claimed or any(map(folders.is_dir, (store.path(key), store.work_path(key)))),
            )
            for key in claimed - used:  # last, because a repeated prune finds the results only by their claims
                (store.project / "claims" / key).unlink()
    except TimeoutError as error:
        raise InputError(f"{error}: nothing was removed; wait for it to end") from None
    kept = set(store.keys())
    print(f"{num_removed} results removed, {len(kept)} kept")
    if others := kept - used:
        print(f"{len(others)} of them belong to other projects, or are from a release before 0.18")
    if num_removed:
        print(
            "DVC's cache keeps the same files, so their disk space is not free yet. "
            f"To delete those that no commit and no experiment has:\n  {DVC_GC}"
        )
    if num_phases:
        print(f"{with_unit(num_phases, 'training phase')} removed, from which only earlier models could resume")
    if interrupted:
        fate = "removed" if unfinished else "kept: --unfinished removes them, too"
        print(f"{len(interrupted)} unfinished training runs or videos {fate}")
    if abandoned := _folders_of_removed_datasets():
        print(
            f"{paths.PARAMS} no longer has the datasets of these folders, whose results are kept. To free them:\n"
            f"  rm -r {shlex.join(map(str, abandoned))} && vid2vid store prune"
        )


def _refuse_broken_links() -> None:
    """Outputs may be on a drive that is not mounted."""
    datasets = [table.name.partition(".")[0] for table in Path().glob(str(paths.files_table("*")))]
    outputs = (Target(stage, name).folder for name in datasets for stage in STAGES)
    for link in (paths.DATA, paths.REPORTS, *(paths.DATA / name for name in datasets), *outputs):
        if link.is_symlink() and not folders.exists(link):
            raise InputError(f"{link} is a broken link, so nothing was removed: mount its drive, or delete the link")


def _keys_in_use(store: Store) -> set[str]:
    outputs = _entries(*_entries(paths.DATA), paths.REPORTS, store.project / "planned")
    return {key for folder in outputs if folders.is_file(paths.manifest(folder)) for key in keys_in(folder)}


def _entries(*parents: Path) -> list[Path]:
    """Raises OSError for a folder that cannot be read. `glob` would skip it, and its results would seem unused."""
    entries = (entry for parent in parents if folders.is_dir(parent) for entry in parent.iterdir())
    return [entry for entry in entries if not folders.is_hidden(entry.name)]


def _remove(store: Store, keys: set[str]) -> int:
    """Removes these results, and all temporary files. Returns the number of finished results among them."""
    finished = keys.intersection(store.keys())
    for key in finished:
        store.remove(key)
    for folder in (*map(store.work_path, keys), store.temporary):
        shutil.rmtree(folder, ignore_errors=True)
    for file in store.root.glob("scans/found/" + "[0-9a-f]" * 64):  # some are about raw files that are gone
        file.unlink()
    return len(finished)


def _folders_of_removed_datasets() -> list[Path]:
    """Returns only outputs of stages without foreign files: not footage, or what `get-dataset` has fetched."""
    try:
        datasets = load(paths.PARAMS).datasets()
    except InputError:
        return []
    names = {folder.name.partition(".")[0] for folder in paths.DATA.glob("*/")}
    removed = [name for name in names.difference(datasets) if not (paths.DATA / name / paths.ORIGIN).exists()]
    abandoned = list[Path]()
    for target in (Target(stage, name) for name in removed for stage in STAGES):
        with suppress(InputError):
            if paths.manifest(target.folder).is_file() and foreign_files.require_none_in(target):
                abandoned += [target.folder, *page_links.find(target.dataset, target.stage)]
    return sorted([*abandoned, *filter(Path.is_file, map(paths.plotted_preview, removed))])
