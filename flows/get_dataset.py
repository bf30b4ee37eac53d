"""`vid2vid get-dataset`: copies one version of a data set from the DVC remote of its project, without any model."""

import json
import logging
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from dvc.api import DVCFileSystem  # type: ignore[import-untyped]

from pipeline import paths
from pipeline.dataset.finished import SPLITS, STAGES, Finished
from pipeline.errors import InputError, is_machine_fault, one_line
from pipeline.io import outputs
from pipeline.params.file import check_name
from pipeline.paths import ORIGIN
from pipeline.progress import track

DOWNLOADS = 8
"""The number of parallel downloads."""


@outputs.cleaning_up()
def run(repository: str, dataset: str, rev: str, out: Path | None, remote: str | None) -> None:
    """Replaces a version that was fetched before, but no other folder."""
    check_name(dataset, dataset)
    out = out or paths.DATA / dataset
    _require_replaceable(out)
    logging.getLogger("dvc").setLevel(logging.CRITICAL)
    shown = re.sub(r"(?<=://)[^/@]*@", "", repository)  # without a password
    with _explained(f"{shown} cannot be opened at {rev}: check its address, and that this revision is pushed"):
        project = DVCFileSystem(repository, rev=rev, **_remote(remote))
        commit = project.repo.get_rev()
        made = {output.def_path for output in project.repo.index.outs if output.hash_info}
    if not all(paths.stage(dataset, stage).as_posix() in made for stage in STAGES):
        others = ", ".join(sorted(Path(path).parent.name for path in made if path.endswith("/dataset"))) or "none"
        advice = f"there, run `vid2vid run {dataset} --stage dataset` and commit dvc.lock"
        raise InputError(f"{shown} has no finished data set {dataset} at {rev} (it has {others}): {advice}")
    with outputs.replacing(out) as new:
        advice = "run `dvc push` there, or give the address of its remote with --remote"
        with _explained(f"{shown}: the files of {dataset} cannot be fetched: {advice}"):
            _download(project, dataset, new)
        counts = [f"{len(Finished(new).clips(split))} {split}" for split in SPLITS]
        (new / ORIGIN).write_text(
            json.dumps({"repository": shown, "dataset": dataset, "rev": rev, "commit": commit}, indent=1) + "\n"
        )
        (new / ".gitignore").write_text("".join(f"/{stage}/\n" for stage in STAGES))
        _require_replaceable(out)
    print(
        f"{out} has {dataset} at {rev} ({commit[:8]}): {' and '.join(counts)} clips. "
        f"{out / ORIGIN} records this version."
    )
    print(f"In Python: vid2vid.open_dataset({str(out)!r})")


def _remote(remote: str | None) -> dict[str, Any]:
    """Takes the name of a remote, its address, or its folder. A remote may have moved since a version was tagged."""
    if not remote or "/" not in remote:
        return {"remote": remote}
    url = remote if "://" in remote else str(Path(remote).expanduser().resolve())
    return {"remote": "given", "config": {"remote": {"given": {"url": url}}}}


def _require_replaceable(out: Path) -> None:
    if out.exists() and not (out / ORIGIN).is_file():
        raise InputError(f"{out} exists already, and get-dataset did not create it: choose a new folder with --out")
    if own := sorted(
        entry for entry in out.glob("*") if entry.name not in (*STAGES, ORIGIN, ".gitignore", ".DS_Store")
    ):
        raise InputError(f"{own[0]} would be lost: move it away, or choose a new folder with --out")


def _download(project: Any, dataset: str, out: Path) -> None:
    top = f"/{(paths.DATA / dataset).as_posix()}"
    files = [file for stage in STAGES for file in project.find(f"{top}/{stage}")]
    for manifest in (f"{top}/{stage}/manifest.csv" for stage in STAGES):
        if manifest not in files:  # DVC lists a folder that was not pushed as empty
            raise FileNotFoundError(manifest)

    def download(file: str) -> None:
        path = out / Path(file).relative_to(top)
        path.parent.mkdir(parents=True, exist_ok=True)
        project.get_file(file, str(path))

    with ThreadPoolExecutor(DOWNLOADS) as threads:
        for _ in track(threads.map(download, files), "fetching files", len(files)):
            pass


@contextmanager
def _explained(problem: str) -> Iterator[None]:
    """Converts errors of DVC, git and remotes to an InputError that names their root cause."""
    try:
        yield
    except Exception as error:
        if is_machine_fault(error):
            raise
        cause: BaseException = error
        while not (plug_in := re.search(r"requires '(dvc-\w+)'", str(cause))) and cause.__cause__:
            cause = cause.__cause__
        if plug_in:
            raise InputError(f"the remote needs a plug-in of DVC: pip install {plug_in[1]}") from None
        raise InputError(f"{problem} ({one_line(cause)})") from None
