"""Keeps the store and the output folders in step. Has the commands `vid2vid store` and `scan`."""

import shutil
from collections.abc import Iterable
from functools import partial
from pathlib import Path
from typing import Any

from pipeline import params, paths, weights
from pipeline.clips import raw_files, splits
from pipeline.clips.sources import VIDEOS, items_of
from pipeline.engine.preflight import weights_in
from pipeline.engine.stages import STAGES, Stage
from pipeline.errors import InputError
from pipeline.extraction import backends
from pipeline.io import arrays, manifest
from pipeline.io.folders import is_hidden
from pipeline.io.images.files import IMAGES
from pipeline.io.outputs import link_or_copy
from pipeline.io.store import ALL_RESULTS, Store, files_in, is_complete
from pipeline.older_releases.projects import replace_links
from pipeline.params import yaml_file
from pipeline.params.file import load
from pipeline.progress import track


def scan(dataset: str) -> list[dict[str, Any]]:
    """Lists the raw files of a data set for DVC. Also adds results from `dvc pull` to the store."""
    load(paths.PARAMS).require(dataset)
    adopt_outputs(dataset)
    return list_raw_files(dataset)


def list_raw_files(dataset: str) -> list[dict[str, Any]]:
    all_params = load(paths.PARAMS)
    all_params.require(dataset)
    source = all_params.entry(dataset).source
    path, others = params.raw_path(source), params.other_paths(source)
    if isinstance(source, params.VideoFiles) and path and path.is_file() and (caption := paths.caption(path)):
        others["caption"] = caption
    return raw_files.run(dataset, path, others, partial(_unused, source))


def _unused(source: params.Source, files: list[str]) -> set[str]:
    """Returns the videos and images that `source.sequences` leaves out. They may be most of a large data set."""
    if not isinstance(source, params.Frames | params.VideoFiles) or not splits.leaves_out_most(source):
        return set()
    used = {file for item in items_of(source, sorted(files)) for file in item.all_files}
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
        print(
            f"{len(interrupted)} unfinished trainings or videos "
            f"{'removed' if unfinished else 'kept: --unfinished removes them, too'}"
        )


def keys_in(stage_folder: Path) -> list[str]:
    """Returns the keys of the results in the output folder of a stage.

    Clips are stored together, under the key of their source item. Some clips that were left out have no key.
    """
    keys = [
        row.get("item_key") or row.get("key")
        for row in [*manifest.read(stage_folder), *manifest.left_out(stage_folder)]
    ]
    return [key for key in keys if key]


def incomplete(dataset: str, stages: Iterable[str] = STAGES) -> list[Path]:
    """Returns the output folders whose manifest lists a result that is not there, or not all of it."""

    def has_all(stage: Stage) -> bool:
        return all(is_complete(folder, stage.files) for folder in _results(stage, dataset).values())

    return [paths.stage(dataset, name) for name in stages if not has_all(STAGES[name])]


def own_backends(dataset: str) -> dict[str, bool]:
    """Returns the stages whose back-end is a file of the project, and whether other code or other weights have made
    their output.
    """
    found = {}
    for section in (one for one in backends.chosen(load(paths.PARAMS).entry(dataset)) if one.own_file):
        name = params.section_name(type(section))
        files = (folder / f"{name}.zip" for folder in _results(STAGES[name], dataset).values())
        stored = next(filter(Path.is_file, files), None)
        made_by = arrays.reading(stored).attributes if stored else {}
        hashes = {setting: weights.sha256_of(value) for setting, value in weights_in(name, section.counted())}
        found[name] = "own_file" in made_by and (made_by["own_file"], made_by["weights"]) != (
            backends.own_hash(section),
            hashes,
        )
    return found


def require_complete(stages: Iterable[str], dataset: str) -> None:
    if folders := incomplete(dataset, stages):
        raise InputError(
            f"{folders[0]} is incomplete: get it with `dvc pull`, or compute it again with `vid2vid run {dataset}`"
        )


def _results(stage: Stage, dataset: str) -> dict[str, Path]:
    """Returns the folder of each result in the output of a stage, by its key. The results of splits have no folders."""
    folder = paths.stage(dataset, stage.name)
    rows = manifest.read(folder) if stage.per != "split" and paths.manifest(folder).is_file() else []
    return {row["key"]: folder if stage.per == "dataset" else folder / row["clip"] for row in rows}


def adopt_outputs(dataset: str) -> None:
    """Adds complete results from `dvc pull` to the store, so that they are not computed again."""
    store = Store(paths.store())
    with store.locked(ALL_RESULTS, shared=True):
        replace_links(store)
        # the store has all clips of an item under one key
        for stage in (stage for stage in STAGES.values() if stage.per != "item"):
            new = {key: folder for key, folder in _results(stage, dataset).items() if not store.has(key, stage.files)}
            if new and _is_as_recorded(f"{stage.name}@{dataset}"):
                for key, folder in track(new.items(), f"storing {stage.name}@{dataset}" * stage.folders, len(new)):
                    _adopt(store, key, folder, stage.files)


def _adopt(store: Store, key: str, folder: Path, needed: tuple[str, ...]) -> None:
    files = [file for file in files_in(folder) if file != paths.manifest(folder)]
    if files and is_complete(folder, needed):
        with store.writing(key, needed) as entry:
            for file in files:
                link_or_copy(file, entry / file.relative_to(folder))


def _is_as_recorded(stage: str) -> bool:
    """Returns whether the outputs of STAGE@DATASET have the sizes that dvc.lock records, if it does.

    A download may have ended early.
    """
    locks = [lock for file in (paths.DVC_YAML, paths.TABLES_DVC_YAML) if (lock := file.with_suffix(".lock")).is_file()]
    recorded = [
        out for lock in locks for out in (yaml_file.read(lock) or {}).get("stages", {}).get(stage, {}).get("outs", [])
    ]
    return all(_size(Path(out["path"])) == out["size"] for out in recorded if "size" in out)


def _size(path: Path) -> int:
    files = [path] if path.is_file() else files_in(path)
    return sum(file.stat().st_size for file in files if not is_hidden(file.name))
