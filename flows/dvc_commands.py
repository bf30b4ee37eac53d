"""Calls DVC: for the graph of stages, for their status, and to run one stage."""

import fcntl
import json
import re
import subprocess
import sys
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Literal

from flows import environment
from pipeline import paths
from pipeline.engine import store_admin
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError, one_line
from pipeline.progress import notice

DVC = [sys.executable, "-m", "dvc"]
QUIET_DVC = [sys.executable, "-m", "flows.quiet_dvc"]
REPRO = ["--wait-for-lock", "repro"]
LOCKED = ("is busy, it is being blocked by", "Unable to acquire lock")
"""DVC's errors when another DVC command uses the same files."""
MAX_ERROR_LINES = 20
"""Only the last lines of a longer error message are shown."""


@dataclass(frozen=True)
class Repro:
    """How `dvc repro` ended for one stage."""

    result: Literal["ran", "unchanged", "busy", "failed"]
    """`busy`: another DVC command uses the same files."""
    counts: str = ""
    """How many clips were computed, reused and failed."""
    errors: str = ""


def allow_drives_without_locks() -> None:
    """Changes DVC's local settings on a drive without file locks, such as some network drives.

    DVC would wait for a lock forever.
    """
    settings = Path(".dvc/config.local")
    if _has_locks(paths.PARAMS) or (settings.is_file() and "hardlink_lock" in settings.read_text()):
        return
    for lock in (".dvc/tmp/lock", ".dvc/tmp/rwlock.lock"):
        Path(lock).unlink(missing_ok=True)  # with the new setting, a lock is held as long as its file exists
    subprocess.run([*QUIET_DVC, "config", "--local", "core.hardlink_lock", "true"], env=environment.variables())


def _has_locks(path: Path) -> bool:
    with path.open() as file:
        try:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:  # held by another process
            return True
        except OSError:
            return False
    return True


def options_to_heal(datasets: Collection[str], stages: Collection[str] = STAGES) -> list[str]:
    """Returns `--force` if DVC may take a wrong output for finished: it is incomplete, or the user has edited its
    back-end.

    Valid results are then reused from the store.
    DVC's run cache could bring back those of an older back-end, so it is not used for these.
    """
    are_edited = [
        is_edited
        for dataset in datasets
        for stage, is_edited in store_admin.own_backends(dataset).items()
        if stage in stages
    ]
    folders = [folder for dataset in datasets for folder in store_admin.incomplete(dataset, stages)]
    for folder in folders:
        notice(f"{folder} is incomplete, so its stage runs again")
    if folders or any(are_edited):
        return ["--force"]
    return ["--no-run-cache"] if are_edited else []


def upstream_stages(target: str) -> dict[str, set[str]]:
    """The target (STAGE@DATASET) and all stages that it depends on. Each maps to the stages whose outputs it reads."""
    done = subprocess.run([*DVC, "dag", "--dot", target], env=environment.variables(), capture_output=True, text=True)
    if done.returncode:
        raise InputError(f"dvc dag {target}: {one_line(done.stderr or 'no answer')}")
    upstream: dict[str, set[str]] = {
        name: set() for name in re.findall(r'"([^"]+)"', done.stdout) if not name.endswith(".dvc")
    }
    for name, follower in re.findall(r'"([^"]+)" -> "([^"]+)"', done.stdout):
        if name in upstream:  # otherwise it is a file that is tracked with `dvc add`
            upstream[follower].add(name)
    return upstream


def repro(stage: str, *, variables: dict[str, str], log: Callable[[str], None], options: Sequence[str] = ()) -> Repro:
    """Runs one stage if it is out of date. The stages that it depends on must be up to date.

    `variables` are added to the environment. `log` gets each line that DVC and the stage print.
    """
    lines: list[str] = []
    with NamedTemporaryFile("r") as result:
        with subprocess.Popen(
            [*DVC, *REPRO, *options, "--single-item", stage],
            env=environment.variables(**variables, **{environment.RESULT_FILE: result.name}),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
        ) as process:
            assert process.stdout is not None
            for line in filter(str.strip, process.stdout):
                lines.append(line.rstrip())
                log(lines[-1])
        told = json.loads(result.read() or '{"counts": "", "errors": ""}')
    if process.returncode:
        locked = any(message in line for message in LOCKED for line in lines)
        # the stage has crashed, or DVC has not started it
        errors = told["errors"].splitlines()[-MAX_ERROR_LINES:] or lines[-2:]
        return Repro("busy" if locked else "failed", told["counts"], "\n".join(errors))
    has_run = any(line.startswith("Running stage") for line in lines)
    return Repro("ran" if has_run else "unchanged", told["counts"])
