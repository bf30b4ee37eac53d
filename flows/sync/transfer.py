"""Transfers the outputs of stages with DVC. The footage is not an output, so it never reaches the DVC remote."""

import sys
from pathlib import Path
from typing import Any

from dvc.config import Config
from dvc.repo import Repo

from flows.dvc_records import Recorder
from flows.get_dataset import as_input_errors
from flows.last_run import LOCK_FILES
from flows.sync.git import git, read
from flows.sync.unattended import run_unattended, with_retries, without_credentials
from pipeline import params
from pipeline.engine import raw_scan
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.errors import InputError
from pipeline.io import dvc_lock
from pipeline.io.store import walk_files
from pipeline.params import yaml_file
from pipeline.params.file import Params
from pipeline.preprocessing.clips import raw_files
from pipeline.runtime import log
from pipeline.runtime.progress import waiting


def prepare() -> None:
    """Repairs the locks that a killed run has left. Raises InputError if there is no DVC remote."""
    Recorder()
    _require_remote()


def _require_remote() -> None:
    with as_input_errors("DVC's settings cannot be read"):
        config = Config.from_cwd()
    if config["core"].get("remote") not in config["remote"]:
        raise InputError("a synced run needs a default DVC remote: run `dvc remote add -d NAME URL`, and commit it")
    folder = Path(config["remote"][config["core"]["remote"]]["url"])
    if folder.is_absolute() and not folder.exists() and _locked_stages("HEAD"):  # DVC would create an empty remote
        raise InputError(f"the DVC remote {folder} is missing: mount its drive, or create the folder if it is new")


def pull(stages: list[Target], all_params: Params) -> None:
    """Pulls the stages that have run before. DVC stops at a changed output that is not in its cache."""
    locked = _locked_stages()
    judges = {all_params.entry(dataset).evaluate.segmenter for stage, dataset in stages if stage == "evaluate"}
    owners = (all_params.entry(name).segmentation.weights_from for name in all_params.datasets() if name in judges)
    stages = [*dict.fromkeys([*stages, *(Target("segmentation_model", owner) for owner in owners)])]
    advice = "check that the DVC remote has all outputs, and move away any that have changed here"
    _dvc("pull", [*(_address(stage) for stage in stages if stage in locked), *_starts(stages, all_params)], advice)


def push(stages: list[Target], all_params: Params) -> None:
    """Pushes the stages, and others that a clone will pull because they share dvc.lock.

    These are the stages that were recorded since the last commit, and the same datasets' stages that are cached here.
    """
    _require_remote()
    committed, locked = _locked_stages("HEAD"), _locked_stages()
    datasets = {stage.dataset for stage in stages}
    needed = {stage for stage, entry in locked.items() if stage in stages or entry != committed.get(stage)}
    with as_input_errors("DVC's cache cannot be read"), Repo() as repo:
        for stage, entry in locked.items():
            hashes = (out["md5"] for out in entry.get("outs", []) if "md5" in out)
            if stage.dataset in datasets and any(map(repo.cache.local.exists, hashes)):
                needed.add(stage)
    addresses = sorted(_address(stage) for stage in needed if stage.dataset in all_params.datasets())
    _dvc("push", [*addresses, *_starts(stages, all_params)], "check the DVC remote")


def push_file(file: Path) -> None:
    _dvc("push", [str(file)], "check the DVC remote")


def _starts(stages: list[Target], all_params: Params) -> list[str]:
    """Returns the .dvc files of the initial weights."""
    starts = (all_params.entry(dataset).train.initial_weights for stage, dataset in stages if stage == "train")
    return [str(file) for start in starts if start and (file := dvc_lock.tracking_file(Path(start)))]


def has_results_of(commit: str) -> bool:
    """Returns whether the lock files of HEAD have all entries that this commit has changed."""
    before, current = _locked_stages(f"{commit}^"), _locked_stages("HEAD")
    results = {stage: entry for stage, entry in _locked_stages(commit).items() if entry != before.get(stage)}
    return bool(results) and results.items() <= current.items()


def footage_file(entry: params.Entry) -> Path | None:
    """Returns the .dvc file of the footage, or of a folder that holds it."""
    path = params.raw_path(entry.source)
    return dvc_lock.tracking_file(path) if path else None


def is_imported(file: Path) -> bool:
    """Returns whether `dvc import-url` has written this .dvc file."""
    return any("repo" not in source for source in yaml_file.read(file).get("deps", []))


def update_footage(file: Path) -> None:
    """Runs `dvc update`, unless it would delete a file that is neither at the source nor in DVC's cache."""
    with_retries(lambda: _require_safe_update(file))
    _dvc("update", [str(file)], "check the source of the footage")


def _require_safe_update(file: Path) -> None:
    with as_input_errors(f"the source of {file} cannot be read: check its address and credentials"), Repo() as repo:
        stage = repo.stage.load_one(str(file))
        source, folder = stage.deps[0], Path(stage.outs[0].fs_path)
        at_source = {folder / source.fs.relpath(path, source.fs_path) for path in source.fs.find(source.fs_path)}
        for local in sorted(set(walk_files(folder)) - at_source):
            is_download = local.suffix == ".tmp"  # of a killed update
            if not (is_download or repo.cache.local.exists(dvc_lock.file_md5(local))):
                raise InputError(f"`dvc update` would delete {local}: move it to {source.def_path}, or elsewhere")


def require_current_footage(dataset: str, entry: params.Entry) -> None:
    """Raises InputError if this machine seems to have older footage, from which the run would rebuild the dataset."""
    scans = raw_files.last_scan(dataset), raw_scan.list_raw_files(dataset, dry=True)
    listed, present = ({row["path"] for row in rows if raw_files.is_in_source(row["path"])} for rows in scans)
    file = footage_file(entry)
    different = listed - present
    if file and is_imported(file) and listed:  # imported footage must not have extra files either
        different |= present - listed
    if different:
        raise InputError(
            f"the footage of {dataset} on this machine differs from the preprocessed one in {min(different)}: "
            f"move an old copy away, or take in the change with `vid2vid run {dataset} --sync --stage dataset`"
        )


def _locked_stages(revision: str = "") -> dict[Target, Any]:
    """Returns the entries of the lock files, by default of those in the workspace."""
    entries: dict[str, Any] = {}
    for file in LOCK_FILES:
        if revision and git("ls-tree", revision, "--", str(file)):
            entries |= yaml_file.values(read(revision, file), file).get("stages", {})
        elif not revision and file.is_file():
            entries |= yaml_file.read(file).get("stages", {})
    return {Target(*name.split("@")): entry for name, entry in entries.items() if name.rpartition("@")[0] in STAGES}


def _address(target: Target) -> str:
    return f"{STAGES[target.stage].dvc_file}:{target}"


def _dvc(action: str, targets: list[str], advice: str) -> None:
    if targets:  # without any, DVC would take all files, and the footage with them
        command = [sys.executable, "-m", "flows.sync.dvc_cli", "--wait-for-lock", action, *targets]
        with waiting(f"`dvc {action}` is still transferring files"):
            output = with_retries(lambda: run_unattended(command, f"`dvc {action}` failed: {advice}"))
        lines = without_credentials(output).splitlines() or ["done"]
        log.say(f"dvc {action}: {lines[0 if action == 'update' else -1]}")
