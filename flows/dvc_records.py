"""Records stages in dvc.lock and DVC's cache, as `dvc repro` does, but without running their commands."""

import logging
import os
import re
import shutil
from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from functools import cache
from itertools import groupby
from math import inf
from multiprocessing.pool import ThreadPool
from pathlib import Path
from threading import Lock
from typing import Any

from dvc.config import Config
from dvc.dirs import site_cache_dir
from dvc.dvcfile import Lockfile, load_file
from dvc.exceptions import DvcException
from dvc.lock import make_lock
from dvc.repo import Repo, lock_repo
from dvc_data.hashfile.hash import hash_file

from flows import stage_locks
from flows.stage_locks import DVC_TMP
from pipeline import paths
from pipeline.engine import main_scores
from pipeline.engine.stages import SCAN, STAGES
from pipeline.engine.targets import Target
from pipeline.errors import InputError, one_line
from pipeline.io.store import file_size
from pipeline.params.file import load
from pipeline.runtime.progress import waiting
from pipeline.runtime.resources import cores

REPOSITORY_LOCK, RWLOCK_GUARD = DVC_TMP / "lock", DVC_TMP / "rwlock.lock"
OWN_LINKS = DVC_TMP / "vid2vid-links"
"""On a drive without file locks, each lock of DVC is a hard link to a file that contains its own path.
Those of vid2vid are in this folder."""
LOCK_HEADER = b"schema: '2.0'\nstages:\n"
LOCK_ENTRY = re.compile(rb"^  ([\w@.-]+):\n(?:    .*\n)+", re.MULTILINE)
YAML_ANCHOR = re.compile(rb"\s&\w")
LARGE_FILE_BYTES = 2**18
"""Threads do not speed up the hashing of smaller files."""


class Recorder:
    """Adds finished stages to dvc.lock. Several threads may use it. Its errors are InputErrors."""

    def __init__(self) -> None:
        logging.getLogger("dvc").setLevel(logging.CRITICAL)  # it logs advice, and errors that it also raises
        with _as_input_errors():
            _allow_drives_without_locks()
            _allow_read_only_system()
            self._repo = Repo()
        self._by_links = self._repo.config["core"].get("hardlink_lock", False)
        self._repo.lock = self._make_lock(REPOSITORY_LOCK)
        self._stages_in = cache(lambda file: load_file(self._repo, str(file.absolute())).stages)
        self._unwritten: list[Any] = []
        self._one_thread = Lock()
        with self._guarding_rwlock():
            stage_locks.mend_rwlock()

    def is_recorded(self, target: Target) -> bool:
        """Returns whether dvc.lock has the present command, settings, inputs and outputs of the stage."""
        self.hash_outputs(target)
        with waiting(f"{target}: DVC is checking the files"), self._locked():
            changes = self._stage(target).status().values()
        return all(change == ["always changed"] for change in changes)

    @contextmanager
    def recording(self, target: Target) -> Iterator[None]:
        """Records the outputs that the block makes, with the inputs and settings from before it, unless it raises.

        Meanwhile, the files of the stage are locked against DVC's commands and other runs. `write` must follow.
        """
        with self._locked():
            stage = self._stage(target)
        with self.claiming(target, *([file.fs_path for file in files] for files in (stage.deps, stage.outs))):
            with waiting(f"{target}: DVC is hashing the inputs"), self._locked():
                stage.save_deps()
            yield
            main_scores.update(target.dataset, target.stage)
            self.hash_outputs(target)
            with waiting(f"{target}: DVC is adding the output to its cache"), self._locked():
                stage.save_outs()
                for output in stage.outs:
                    output.commit()
                self._unwritten.append(stage)

    def hash_outputs(self, target: Target) -> None:
        """Hashes the large output files on all cores, into DVC's database of hashes. Other stages need not wait.

        DVC's own threads share only the files of one folder, and each clip has its own.
        """
        fs, state = self._repo.fs, self._repo.state
        files = fs.find(str(target.folder.absolute())) if target.stage != SCAN else []
        large = [file for file in files if (file_size(file) or 0) > LARGE_FILE_BYTES]
        if len(large) < 2:
            return
        with self._locked():
            outputs = tuple(f"{output.fs_path}/" for output in self._stage(target).outs)
        tracked = [file for file in large if file.startswith(outputs)]  # checkpoints are not
        with waiting(f"{target}: hashing the output for DVC"), ThreadPool(cores()) as pool:
            pool.map(lambda file: hash_file(file, fs, "md5", state, info=fs.info(file)), tracked, chunksize=1)

    def claiming(
        self, target: Target, read: Iterable[str] = (), written: Iterable[str] = (), *, has_lock: bool = False
    ) -> AbstractContextManager[None]:
        """Locks these files, and all inputs of the stage. `deps` lacks some models, and often the raw files."""
        inputs = []
        if target.stage != SCAN:  # locking NAME.files.csv keeps a scan from running during the stage
            folders = (earlier.folder for earlier in target.reads(load(paths.PARAMS)))
            inputs = [paths.files_table(target.dataset), *map(paths.manifest, folders)]
        read = sorted({*read, *map(os.path.abspath, inputs)})
        return stage_locks.claiming(target, read, [*written], self._guarding_rwlock, has_lock=has_lock)

    def record(self, target: Target) -> None:
        """Records the stage as it is, if it has changed. `write` must follow."""
        if not self.is_recorded(target):
            with self.recording(target):
                pass

    def write(self) -> None:
        """Adds the recorded stages to dvc.lock."""
        if not self._unwritten:
            return
        with self._locked():
            for file, stages in groupby(self._unwritten, lambda stage: stage.dvcfile):
                self._add_to_lock_file(Path(file.path).with_suffix(".lock"), list(stages))
            self._unwritten.clear()

    def _add_to_lock_file(self, file: Path, stages: list[Any]) -> None:
        """Changes a copy, because a kill would leave the file half written. Git ignores its folder.

        DVC formats only the new entries, which are merged as text: with ten datasets, its `dump_stages` takes 2.5 s
        for the whole file after each stage, which doubles the time of a small run.
        """
        copy = DVC_TMP / "dvc.lock"
        copy.unlink(missing_ok=True)
        lock_file = Lockfile(self._repo, str(copy.absolute()))
        lock_file.dump_stages(stages)
        if file.exists():
            old, new = (_split_entries(path.read_bytes()) for path in (file, copy))
            shutil.copy(file, copy)  # with its permissions
            if old and new:
                copy.write_bytes(LOCK_HEADER + b"".join((old | new).values()))
            else:
                lock_file.dump_stages(stages)
        shutil.move(copy, file)
        self._repo.scm_context.files_to_track.discard(str(copy))
        self._repo.scm_context.track_file(os.path.relpath(file))  # for DVC's setting core.autostage

    def add(self, folder: Path) -> None:
        """Does what `dvc add` does."""
        with self._locked():
            self._repo.add(str(folder))

    def remove(self, folder: Path) -> None:
        """Deletes a folder of `add`, with its .dvc file. It stays in DVC's cache."""
        with self._locked():
            self._repo.remove(str(folder.with_suffix(".dvc")), outs=True)

    def restore(self, target: Target) -> None:
        """Takes the missing outputs of a stage from DVC's cache, while `dvc repro` has their locks."""
        with _as_input_errors():
            for output in self._stage(target).outs:
                if output.hash_info and not output.exists:
                    with suppress(FileNotFoundError):  # it was never pulled, so nothing is lost
                        output.checkout()

    def _stage(self, target: Target) -> Any:
        file = STAGES[target.stage].dvc_file if target.stage in STAGES else paths.DVC_YAML
        return self._stages_in(file)[str(target)]

    @contextmanager
    def _locked(self) -> Iterator[None]:
        without_old_links = _removing_old_links() if self._by_links else nullcontext()
        with (
            self._one_thread,
            _as_input_errors(),
            without_old_links,
            lock_repo(self._repo),
            self._repo.scm_context(quiet=True),
        ):
            yield

    @contextmanager
    def _guarding_rwlock(self) -> Iterator[None]:
        with self._locked(), self._make_lock(RWLOCK_GUARD):
            yield

    def _make_lock(self, file: Path) -> Any:
        if self._by_links:
            OWN_LINKS.mkdir(exist_ok=True)
        links = str(OWN_LINKS.absolute())
        return make_lock(str(file.absolute()), tmp_dir=links, friendly=True, hardlink_lock=self._by_links, wait=True)


def _split_entries(lock: bytes) -> dict[bytes, bytes]:
    """Returns the text of each stage in a lock file, or nothing if it has anchors or another layout than DVC's."""
    entries = {entry[1]: entry[0] for entry in LOCK_ENTRY.finditer(lock)}
    is_complete = lock == LOCK_HEADER + b"".join(entries.values())
    return entries if is_complete and not YAML_ANCHOR.search(lock) else {}


@contextmanager
def _removing_old_links() -> Iterator[None]:
    """Removes the locks that a killed run has left on a drive without file locks. DVC would wait for them for ever."""
    with stage_locks.file_lock(OWN_LINKS, wait_seconds=inf):  # so no other run has any of DVC's locks now
        for lock in (REPOSITORY_LOCK, RWLOCK_GUARD):
            with suppress(FileNotFoundError):
                if Path(lock.read_text()).parent.name == OWN_LINKS.name:
                    lock.unlink()
        yield


@contextmanager
def _as_input_errors() -> Iterator[None]:
    try:
        yield
    except DvcException as error:
        cause = f": {one_line(error.__cause__)}" if error.__cause__ else ""
        raise InputError(f"DVC: {error}{cause}") from None


def _allow_read_only_system() -> None:
    """Moves DVC's database of file hashes into the project if its usual folder, in /var/tmp, cannot be written."""
    folder = Path(site_cache_dir(Config.from_cwd()["core"].get("site_cache_dir"))) / "repo"
    existing = next(path for path in (folder, *folder.absolute().parents) if path.exists())
    if not os.access(existing, os.W_OK):
        os.environ.setdefault("DVC_SITE_CACHE_DIR", str(DVC_TMP.absolute() / "site-cache"))


def _allow_drives_without_locks() -> None:
    """Changes DVC's local settings on a drive without file locks, such as some network drives.

    DVC would wait for a lock forever.
    """
    settings = Path(".dvc/config.local")
    if stage_locks.has_locks() or (settings.is_file() and "hardlink_lock" in settings.read_text()):
        return
    for lock in (REPOSITORY_LOCK, RWLOCK_GUARD):
        lock.unlink(missing_ok=True)  # with the new setting, a lock is held as long as its file exists
    with Config.from_cwd().edit("local") as local:
        local["core"]["hardlink_lock"] = "true"
