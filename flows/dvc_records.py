"""Records stages in dvc.lock and DVC's cache, as `dvc repro` does, but without running their commands."""

import fcntl
import logging
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import cache
from itertools import groupby
from pathlib import Path
from threading import Lock
from typing import Any

from dvc.config import Config
from dvc.dirs import site_cache_dir
from dvc.dvcfile import load_file
from dvc.exceptions import DvcException
from dvc.lock import LockError
from dvc.repo import Repo, lock_repo
from dvc.rwlock import rwlock

from pipeline import paths
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.errors import InputError, one_line
from pipeline.io.store import InUse


class FilesInUse(InUse):
    """Another run or DVC command has locked files of a stage."""


class Recorder:
    """Adds finished stages to dvc.lock. Several threads may use it. Its errors are InputErrors."""

    def __init__(self) -> None:
        logging.getLogger("dvc").setLevel(logging.CRITICAL)  # it logs advice, and errors that it also raises
        with _as_input_errors():
            _allow_drives_without_locks()
            _allow_read_only_system()
            self._repo = Repo(_wait_for_lock=True)
        self._stages_in = cache(lambda file: load_file(self._repo, str(file.absolute())).stages)
        self._unwritten: list[Any] = []
        self._one_thread = Lock()

    def is_recorded(self, target: Target) -> bool:
        """Returns whether dvc.lock has the present command, settings, inputs and outputs of the stage."""
        with self._locked():
            changes = self._stage(target).status().values()
        return all(change == ["always changed"] for change in changes)

    @contextmanager
    def recording(self, target: Target) -> Iterator[None]:
        """Records the outputs that the block makes, with the inputs and settings from before it, unless it raises.

        Meanwhile, the files of the stage are locked against DVC's commands and other runs. `write` must follow.
        """
        file_locks = ExitStack()
        try:
            with self._locked():
                stage = self._stage(target)
                read, written = ([file.fs_path for file in files] for files in (stage.deps, stage.outs))
                by_links = self._repo.config["core"].get("hardlink_lock", False)
                owner = f"vid2vid, for {target}"
                file_locks.enter_context(rwlock(self._repo.tmp_dir, self._repo.fs, owner, read, written, by_links))
                stage.save_deps()
            yield
            with self._locked():
                stage.save_outs()
                for output in stage.outs:
                    output.commit()
                self._unwritten.append(stage)
        finally:
            with self._one_thread, _as_input_errors():
                file_locks.close()

    def record(self, target: Target) -> None:
        """Records the stage as it is, if it has changed. `write` must follow."""
        if not self.is_recorded(target):
            with self.recording(target):
                pass

    def write(self) -> None:
        """Adds the recorded stages to dvc.lock. That takes as long for one as for many."""
        if not self._unwritten:
            return
        with self._locked():
            for file, stages in groupby(self._unwritten, lambda stage: stage.dvcfile):
                file.dump_stages(list(stages), update_pipeline=False)
            self._unwritten.clear()

    def restore(self, target: Target) -> None:
        """Takes the missing outputs of a stage from DVC's cache, while `dvc repro` has their locks."""
        with _as_input_errors():
            for output in self._stage(target).outs:
                if output.hash_info and not output.exists:
                    output.checkout()

    def _stage(self, target: Target) -> Any:
        file = STAGES[target.stage].dvc_file if target.stage in STAGES else paths.DVC_YAML
        return self._stages_in(file)[str(target)]

    @contextmanager
    def _locked(self) -> Iterator[None]:
        with self._one_thread, _as_input_errors(), lock_repo(self._repo), self._repo.scm_context(quiet=True):
            yield


@contextmanager
def _as_input_errors() -> Iterator[None]:
    try:
        yield
    except LockError as error:
        blocked_by = one_line(str(error).partition("\n\n")[0].replace(f"{Path.cwd()}/", ""))
        raise FilesInUse(f"{blocked_by}: wait for that to end, or cancel it") from None
    except DvcException as error:
        cause = f": {one_line(error.__cause__)}" if error.__cause__ else ""
        raise InputError(f"DVC: {error}{cause}") from None


def _allow_read_only_system() -> None:
    """Moves DVC's database of file hashes into the project if its usual folder, in /var/tmp, cannot be written."""
    folder = Path(site_cache_dir(Config.from_cwd()["core"].get("site_cache_dir"))) / "repo"
    existing = next(path for path in (folder, *folder.absolute().parents) if path.exists())
    if not os.access(existing, os.W_OK):
        os.environ.setdefault("DVC_SITE_CACHE_DIR", str(Path(".dvc/tmp/site-cache").absolute()))


def _allow_drives_without_locks() -> None:
    """Changes DVC's local settings on a drive without file locks, such as some network drives.

    DVC would wait for a lock forever.
    """
    settings = Path(".dvc/config.local")
    if _has_locks(paths.PARAMS) or (settings.is_file() and "hardlink_lock" in settings.read_text()):
        return
    for lock in (".dvc/tmp/lock", ".dvc/tmp/rwlock.lock"):
        Path(lock).unlink(missing_ok=True)  # with the new setting, a lock is held as long as its file exists
    with Config.from_cwd().edit("local") as local:
        local["core"]["hardlink_lock"] = "true"


def _has_locks(path: Path) -> bool:
    with path.open() as file:
        try:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:  # held by another process
            return True
        except OSError:
            return False
    return True
