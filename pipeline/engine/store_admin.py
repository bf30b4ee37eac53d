"""The commands `vid2vid store` and `scan`."""

import shlex
import shutil
from functools import partial
from pathlib import Path

from pipeline import params, paths
from pipeline.clips import raw_files, splits
from pipeline.clips.sources import VIDEOS, find_sequences
from pipeline.engine import extra_maps
from pipeline.engine.stage_outputs import adopt_outputs, keys_in
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError
from pipeline.io.images.files import IMAGES
from pipeline.io.manifest import Row
from pipeline.io.store import ALL_RESULTS, Store
from pipeline.params.file import load


def scan(dataset: str, *, hashes_later: bool = False) -> list[Row]:
    """Lists the raw files of a data set for DVC, and returns them. Also adds results from `dvc pull` to the store.

    With `hashes_later`, no file is read. The first run does that.
    """
    load(paths.PARAMS).require(dataset)
    adopt_outputs(dataset)
    return list_raw_files(dataset, hashes_later=hashes_later)


def list_raw_files(dataset: str, *, dry: bool = False, hashes_later: bool = False) -> list[Row]:
    """Writes data/NAME.files.csv, unless `dry`, and returns its rows."""
    all_params = load(paths.PARAMS)
    all_params.require(dataset)
    source = all_params.entry(dataset).source
    path, others = params.raw_path(source), params.other_paths(source)
    if isinstance(source, params.VideoFiles) and path and path.is_file() and (caption := paths.caption(path)):
        others["caption"] = caption
    not_to_hash = set if hashes_later else partial(_unused_media, all_params.entry(dataset))
    return raw_files.run(dataset, path, others, not_to_hash, dry=dry)


def _unused_media(entry: params.Entry, files: list[str]) -> set[str]:
    """Returns the videos and images that `source.sequences` leaves out. They may be most of a large data set."""
    source = entry.source
    if not isinstance(source, params.Frames | params.VideoFiles) or not splits.leaves_out_most(source):
        return set()
    used = {file for sequence in find_sequences(source, sorted(files)) for file in sequence.all_files}
    used |= {file for given_map in extra_maps.given(entry, files).values() for file in given_map.files}
    return {file for file in files if file not in used and file.lower().endswith((*IMAGES, *VIDEOS))}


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
    if phases:
        print(f"the states of {len(phases)} phases removed: a training with changed settings now begins anew")
    if interrupted:
        fate = "removed" if unfinished else "kept: --unfinished removes them, too"
        print(f"{len(interrupted)} unfinished trainings or videos {fate}")
    if abandoned := _folders_of_removed_datasets():
        print(
            f"{paths.PARAMS} no longer has the data sets of these folders, whose results are kept. To free them:\n"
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
