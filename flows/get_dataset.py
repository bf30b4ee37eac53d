"""`vid2vid get-dataset`: copies one version of a dataset from the DVC remote of its project, without any model.

`dvc import data/NAME` would also fetch the model, and fails on stages that have not run.
"""

import json
import logging
import re
import shutil
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from dvc.api import DVCFileSystem
from dvc.config import Config
from dvc.repo import Repo

from flows.sync.unattended import without_credentials
from pipeline import paths
from pipeline.errors import InputError, is_machine_fault, one_line
from pipeline.io import dvc_lock, manifest, outputs
from pipeline.io.split_table import read_index
from pipeline.io.store import walk_files
from pipeline.params.file import check_name
from pipeline.paths import ORIGIN
from pipeline.preprocessing.dataset.finished import REQUIRED, SPLITS, STAGES, FinishedDataset
from pipeline.runtime.progress import track

DOWNLOADS = 8
"""The number of parallel downloads."""
STORAGE_SCHEMES = ("s3://", "gs://", "azure://", "oss://", "gdrive://", "hdfs://", "webdav://", "webdavs://")
"""Addresses of DVC remotes, which DVC would mistake for git hosts."""
FILE_LIST = ".fetched.json"
"""It lists the files that the next version replaces."""


@outputs.clean_up_on_signals()
def run(repository: str, dataset: str, rev: str, out: Path | None, remote: str | None, subfolder: str = "") -> None:
    """Fetches the dataset to `out`.

    Replaces a version that was fetched before, and keeps all other files.
    """
    check_name(dataset, dataset)
    out = out or paths.DATA / dataset
    if _fetched_files(out.resolve()) is None:  # before a long download
        outputs.require_free(out, map(Path, [*STAGES, ORIGIN, ".gitignore"]))
    logging.getLogger("dvc").setLevel(logging.CRITICAL)
    shown = without_credentials(repository)
    if repository.lower().startswith(STORAGE_SCHEMES):
        raise InputError(f"{shown} is not a git repository: name the project's repository, and a bucket with --remote")
    with as_input_errors(f"{shown} cannot be opened at {rev}: check its address, and that this revision is pushed"):
        projects = _projects(repository, rev, remote, subfolder)
        finished = {folder: _datasets(project) for folder, project in projects.items()}
    having = [folder for folder in finished if dataset in finished[folder]]
    if len(having) > 1 and having[0] != ".":
        raise InputError(f"{shown} has a dataset {dataset} in {' and in '.join(having)}: choose one with --subfolder")
    if not having:
        others = ", ".join(sorted(name for names in finished.values() for name in names)) or "none"
        advice = f"there, run `vid2vid run {dataset} --stage dataset` and commit dvc.lock"
        raise InputError(f"{shown} has no finished dataset {dataset} at {rev} (it has {others}): {advice}")
    project = projects[having[0]]
    commit = project.get_rev()
    with outputs.writing_folder(out, _fetched_files, in_git=True) as new:
        advice = "run `dvc push` there, or give the address of its remote with --remote"
        with as_input_errors(f"{shown}: the files of {dataset} cannot be fetched: {advice}"):
            _download(DVCFileSystem(repo=project), dataset, new)
        counts = [f"{len(FinishedDataset(new).clips(split))} {split}" for split in SPLITS]
        origin = {"repository": shown, "subfolder": having[0], "dataset": dataset, "rev": rev, "commit": commit}
        (new / ORIGIN).write_text(json.dumps(origin, indent=1) + "\n")
        rules = (out / ".gitignore").read_text().splitlines() if (out / ".gitignore").is_file() else []
        rules += [*(f"/{stage}/" for stage in STAGES), f"/{FILE_LIST}"]
        (new / ".gitignore").write_text("".join(f"{rule}\n" for rule in dict.fromkeys(rules)))
        files = sorted(str(file.relative_to(new)) for file in walk_files(new))
        (new / FILE_LIST).write_text(json.dumps({"files": files}))
    print(
        f"{out} has {dataset} at {rev} ({commit[:8]}): {' and '.join(counts)} clips. "
        f"{out / ORIGIN} records this version."
    )
    print(f"In Python: vid2vid.open_dataset({str(out)!r})")


def _projects(repository: str, rev: str, remote: str | None, subfolder: str) -> dict[str, Any]:
    """Returns the DVC projects of a git repository by their folders; only one if it is named."""
    top = DVCFileSystem(repository, rev=rev, **_remote_arguments(remote)).repo
    local = Path(repository, subfolder).resolve()
    if (local / Repo.DVC_DIR).is_dir() and local.is_relative_to(top.scm.root_dir):
        subfolder = local.relative_to(top.scm.root_dir).as_posix()
    folders = [folder[1:] or "." for folder, children, _ in top.fs.walk("/") if Repo.DVC_DIR in children]
    chosen = [folder for folder in folders if not subfolder or Path(folder) == Path(subfolder)]
    if folders and not chosen:
        raise InputError(
            f"there is no project in {subfolder} at {rev}: with --subfolder, name one of {', '.join(folders)}"
        )
    return {folder: top if folder == "." else open_subfolder(top, folder, remote) for folder in chosen}


def open_subfolder(top: Any, folder: str, remote: str | None = None) -> Any:
    on_disk = Path(top.scm.root_dir, folder, Repo.DVC_DIR)
    # Read the config from the disk, so that a remote with a relative path is found.
    config = {"remote": Config(str(on_disk))["remote"]} if on_disk.is_dir() else None
    return Repo(f"/{folder}", fs=top.fs, scm=top.scm, **{"config": config} | _remote_arguments(remote))


def _datasets(project: Any) -> set[str]:
    """Returns the names of the finished datasets."""
    made = {Path(output.def_path) for output in project.index.outs if output.hash_info}
    names = {path.parent.name for path in made}
    return {name for name in names if all(paths.stage(name, stage) in made for stage in REQUIRED)}


def _remote_arguments(remote: str | None) -> dict[str, Any]:
    """Returns DVC's arguments for the name, address or folder of a remote, which may have moved since a tag."""
    if not remote or "/" not in remote:
        return {"remote": remote}
    url = remote if "://" in remote else str(Path(remote).expanduser().resolve())
    return {"remote": "given", "config": {"remote": {"given": {"url": url}}}}


def _fetched_files(out: Path) -> list[str] | None:
    """Returns the files of the version in `out`, or None if it was not fetched, or does not list them."""
    if not outputs.read_marker(out / ORIGIN, ["repository", "dataset", "commit"]):
        return None
    listed = outputs.read_marker(out / FILE_LIST, ["files"])
    return [*listed["files"], FILE_LIST] if listed else None


def _download(project: Any, dataset: str, out: Path) -> None:
    """Leaves out the files of clips that the dataset excludes."""
    top = f"/{(paths.DATA / dataset).as_posix()}"
    # According to dvc.lock. A stage that the dataset does not use has only its manifest, which need not be pushed.
    used = {Path(output.def_path) for output in project.repo.index.outs if (output.meta.nfiles or 0) > 1}
    stages = [stage for stage in STAGES if stage in REQUIRED or paths.stage(dataset, stage) in used]
    files = [file for stage in stages for file in project.find(f"{top}/{stage}")]
    for table in (f"{top}/{stage}/manifest.csv" for stage in stages):
        if table not in files:  # DVC lists a folder that was not pushed as empty
            raise FileNotFoundError(table)

    def download(file: str) -> None:
        path = out / Path(file).relative_to(top)
        path.parent.mkdir(parents=True, exist_ok=True)
        project.get_file(file, str(path))
        _replace_link(path)
        if dvc_lock.file_md5(path) != (pushed := project.info(file)["dvc_info"]["md5"]):
            raise InputError(
                f"{file[1:]} is not what was pushed, so nothing is replaced: try again, "
                f"or remove files/md5/{pushed[:2]}/{pushed[2:]} from the remote and run `dvc push` in the project"
            )

    tables = {file for file in files if Path(file).parent.parent == Path(top)}
    with ThreadPoolExecutor(DOWNLOADS) as threads:
        list(threads.map(download, tables))
        included = {clip for split in SPLITS for clip in read_index(out / "dataset", split)["clip"]}
        left_out = {row["clip"] for row in manifest.read_unfiltered(out / "clips") if row["split"] in SPLITS} - included
        files = [file for file in files if file not in tables and Path(file).parent.name not in left_out]
        for _ in track(threads.map(download, files), "fetching files", len(files)):
            pass


def _replace_link(path: Path) -> None:
    """Replaces a link into a local DVC cache by a copy. `outputs.replacing` would write to the link's target."""
    if path.is_symlink() or path.stat().st_nlink > 1:
        copy = shutil.copyfile(path, path.with_name(f"{path.name}.copy"))
        copy.replace(path)


@contextmanager
def as_input_errors(problem: str) -> Iterator[None]:
    """Converts errors of DVC, git and remotes to an InputError that names their root cause."""
    try:
        yield
    except Exception as error:
        if isinstance(error, InputError) or is_machine_fault(error):
            raise
        cause: BaseException = error
        while not (plug_in := re.search(r"requires '(dvc-\w+)'", str(cause))) and cause.__cause__:
            cause = cause.__cause__
        if plug_in:
            raise InputError(f"the remote needs a plug-in of DVC: pip install {plug_in[1]}") from None
        raise InputError(f"{problem} ({one_line(cause)})") from None
