"""Stores finished results, so that nothing is computed twice. Several processes and machines can share a store.

.store/<2 hex>/<key>/   read-only files of a result; engine/cache/keys.py computes the key
.store/<2 hex>/<key>/.sizes.json  the size of each of these files, which shows whether the result is still complete
.store/work/<key>/      checkpoints of an unfinished result
.store/phases/<key>/    the last state of each phase of a training (see training/phase_cache.py)
.store/projects/<id>/   what belongs to one project, in these folders:
    claims/<key>            an empty file for each result, finished or not, that the project has used
    planned/<stage>@<dataset>/      manifest of a stage that has not finished
    outputs/<stage>@<dataset>.json  the files in the output of a stage (see engine/cache/foreign_files.py)
.store/records/         what the output of each stage was made from (see engine/cache/records.py)
.store/.unfinished/     results that are being written
.store/locks/           lock files, which keep runs from disturbing each other
.store/scans/           what is known of raw files, such as their hashes (see raw_files.py)
"""

import fcntl
import json
import os
import shutil
import time
import uuid
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import cached_property
from itertools import count
from pathlib import Path

from pipeline import paths
from pipeline.errors import InputError
from pipeline.io.outputs import can_link, link_or_copy, move_finished
from pipeline.runtime.hashing import key_of

ALL_RESULTS = "the store"
"""Name of the lock that all runs share, so that `prune` cannot remove results that they need. Its file is `use`."""
WAIT_SECONDS = 60.0
"""How long a run waits for another one that uses the same files. A cancelled run ends sooner than this."""
NFS_SECONDS = 90.0
"""By default, NFS remembers for up to 60 s that a file is missing."""
SIZES = ".sizes.json"


class InUse(InputError, TimeoutError):
    """Another process uses the same files."""


@dataclass(frozen=True)
class Store:
    root: Path

    @property
    def phases(self) -> Path:
        return self.root / "phases"

    @property
    def temporary(self) -> Path:
        """The folder for temporary files that all workers see. `prune` empties it."""
        return self.root / ".unfinished"

    @cached_property
    def project(self) -> Path:
        """The folder of the current project. The inode tells apart two projects that containers mount at one path."""
        project = Path(os.environ.get("DVC_ROOT", ".")).resolve()
        is_own_store = self.root == project / ".store"  # it is moved and copied with the project
        name = "own" if is_own_store else key_of({"path": str(project), "inode": project.stat().st_ino})[:16]
        return self.root / "projects" / name

    def claim(self, keys: Iterable[str]) -> None:
        """Records that the project uses these results. `prune` removes a result only if no project claims it."""
        claims = self.project / "claims"
        claims.mkdir(parents=True, exist_ok=True)
        for key in keys:
            (claims / key).touch()

    def claimed(self) -> set[str]:
        return {claim.name for claim in self.project.glob("claims/*")}

    def path(self, key: str) -> Path:
        return self.root / key[:2] / key

    def record(self, stage: str, dataset: str) -> Path:
        return self.root / "records" / f"{stage}@{dataset}.json"

    def has(self, key: str) -> bool:
        """Returns whether the result is there with all of its files."""
        entry = self.path(key)
        try:
            sizes = json.loads((entry / SIZES).read_bytes())
        except FileNotFoundError, ValueError:
            return False
        return all(file_size(f"{entry}/{name}") == size for name, size in sizes.items())

    def wait_for(self, key: str) -> None:
        """Returns when a result that another machine has stored is visible here.

        Opening a folder makes NFS ask its server, and so forget which files were missing. With `nocto`, only time does.
        """
        entry, until = self.path(key), time.monotonic() + NFS_SECONDS
        for attempt in count():
            if self.has(key):
                return
            if time.monotonic() > until:
                raise InputError(
                    f"a worker has stored {entry}, but this machine does not see it: check the shared drive"
                )
            time.sleep(min(attempt, 1))
            for folder in (self.root, entry.parent):
                with suppress(FileNotFoundError):
                    os.scandir(folder).close()

    def keys(self) -> Iterator[str]:
        """Yields the keys of all finished results."""
        return (entry.name for entry in self.root.glob("[0-9a-f][0-9a-f]/*") if entry.is_dir())

    def unfinished(self) -> set[str]:
        """Returns the keys of the trainings that have saved a state, but have not finished."""
        return {work.name for work in self.root.glob("work/*") if paths.training_state(work).is_file()}

    def work_path(self, key: str) -> Path:
        return self.root / "work" / key

    def work(self, key: str) -> Path:
        """Creates the folder for checkpoints. It is removed when the result is finished."""
        self.work_path(key).mkdir(parents=True, exist_ok=True)
        return self.work_path(key)

    @contextmanager
    def writing(self, key: str) -> Iterator[Path]:
        """Yields an empty folder and stores its content at the end of the block. After an exception nothing is stored.

        It replaces an incomplete result.
        """
        unfinished = self.temporary / uuid.uuid4().hex
        unfinished.mkdir(parents=True)
        self.claim([key])
        try:
            yield unfinished
            sizes = {file.relative_to(unfinished).as_posix(): file.stat().st_size for file in walk_files(unfinished)}
            (unfinished / SIZES).write_text(json.dumps(sizes))
            for file in walk_files(unfinished):
                # a link to a shared cache is read-only already, and may belong to another user
                if file.stat().st_mode & 0o222:
                    file.chmod(0o444)
            entry = self.path(key)
            if entry.is_dir() and not self.has(key):
                with suppress(FileNotFoundError):  # another process has removed it
                    self.remove(key)
            entry.parent.mkdir(parents=True, exist_ok=True)
            try:
                move_finished(unfinished, entry)
            except OSError:
                if not entry.is_dir():  # otherwise another process has stored the same result
                    raise
            shutil.rmtree(self.work_path(key), ignore_errors=True)
        finally:
            shutil.rmtree(unfinished, ignore_errors=True)

    def link(self, key: str, destination: Path) -> None:
        """Makes hard links to the files of a result in `destination`, or copies them to another file system."""
        entry = self.path(key)
        if not self.has(key):
            raise InputError(f"{entry} was removed from the store during the run: run again")
        destination.mkdir(parents=True, exist_ok=True)
        for file in walk_files(entry):
            if file.name != SIZES:
                link_or_copy(file, destination / file.relative_to(entry))

    def num_copies(self) -> int:
        """Returns the number of copies of a result in the store, data/ and DVC's cache. With hard links, it is 1."""
        self.root.mkdir(parents=True, exist_ok=True)
        return 1 + sum(not can_link(folder, Path.cwd()) for folder in (self.root, Path.cwd()))

    def remove(self, key: str) -> None:
        """Renames the folder before it deletes the files, so that a kill leaves no incomplete result."""
        removed = self.temporary / uuid.uuid4().hex
        removed.parent.mkdir(parents=True, exist_ok=True)
        self.path(key).rename(removed)
        shutil.rmtree(removed)

    @contextmanager
    def locked(self, name: str, wait_seconds: float = WAIT_SECONDS, *, shared: bool = False) -> Iterator[None]:
        """Keeps other processes from locking the same name, except if all locks are shared.

        Raises InUse after a while. The shared lock of `filelock` needs SQLite, which is unsafe on NFS.
        """
        path = self.root / "locks" / ("use" if name == ALL_RESULTS else key_of({"lock": name})[:16])
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            file = path.open("a+")  # NFS gives shared locks only to readers, and others only to writers
        except OSError as error:
            raise InputError(
                f"{path} cannot be written ({error.strerror}): set V2V_STORE to a folder that this user may write"
            ) from None
        with file:  # closing the file releases the lock
            until = time.monotonic() + wait_seconds
            while True:
                try:
                    fcntl.flock(file, (fcntl.LOCK_SH if shared else fcntl.LOCK_EX) | fcntl.LOCK_NB)
                    break
                except BlockingIOError:
                    if time.monotonic() > until:
                        raise InUse(f"{name} is used by another process") from None
                    time.sleep(0.1)
                except OSError as error:  # some network drives have no locks
                    problem = f"{path} cannot be locked ({error.strerror})"
                    raise InputError(f"{problem}: set V2V_STORE to a folder on a drive with file locks") from None
            yield


def walk_files(folder: Path) -> list[Path]:
    return sorted(file for file in folder.rglob("*") if file.is_file())


def file_size(file: str) -> int | None:
    """Returns the size in bytes, or None if the file is missing.

    Takes text, because with thousands of results that is seconds faster than Path.
    """
    try:
        return os.stat(file).st_size  # noqa: PTH116
    except FileNotFoundError, NotADirectoryError:
        return None


def walk_entries(folder: Path | os.DirEntry[str]) -> Iterator[os.DirEntry[str]]:
    """Yields all files, links and folders at any depth. Nothing if the folder is missing."""
    with suppress(FileNotFoundError, NotADirectoryError):
        for entry in list(os.scandir(folder)):
            yield entry
            if entry.is_dir(follow_symlinks=False):
                yield from walk_entries(entry)


def is_complete(folder: Path, needed: Sequence[str]) -> bool:
    """Returns whether a folder is not empty, and has the `needed` files and no broken link."""
    entries = list(walk_entries(folder))
    has_broken_link = any(not (entry.is_file() or entry.is_dir()) for entry in entries)
    return bool(entries) and not has_broken_link and all((folder / name).is_file() for name in needed)
