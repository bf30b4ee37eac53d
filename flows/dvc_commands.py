"""Calls DVC to run stages."""

import fcntl
import json
import subprocess
import sys
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Literal

from flows import environment
from pipeline import paths
from pipeline.engine.stages import STAGES, Target

QUIET_DVC = [sys.executable, "-m", "flows.quiet_dvc"]
REPRO = ["--wait-for-lock", "repro", "--single-item", "--no-run-cache"]
"""The store has all that the run cache has, and also knows which code and weights have made it."""
LOCKED = ("is busy, it is being blocked by", "Unable to acquire lock")
"""DVC's errors when another DVC command uses the same files."""
MAX_ERROR_LINES = 20
"""Only the last lines of a longer error message are shown."""


@dataclass(frozen=True)
class Repro:
    """How `dvc repro` ended for one stage."""

    result: Literal["ran", "unchanged", "busy", "failed", "not run"]
    """`busy`: another DVC command uses the same files. `not run`: a stage before it has failed."""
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


def name_of(target: Target) -> str:
    """Returns what DVC calls the stage."""
    file = STAGES[target.stage].dvc_file
    return str(target) if file == paths.DVC_YAML else f"{file}:{target}"


def repro_command(targets: Iterable[Target], *, force: bool) -> list[str]:
    """Returns the command that runs these stages in this order. Those that they depend on must be up to date."""
    return [*QUIET_DVC, *REPRO, *["--force"] * force, *map(name_of, targets)]


def repro(
    targets: list[Target], *, force: bool, variables: dict[str, str], log: Callable[[str], None]
) -> dict[Target, Repro]:
    """Runs stages with one call of DVC, and tells how each has ended.

    `variables` are added to the environment. `log` gets each line that the stages print, and the errors of DVC.
    """
    lines: list[str] = []
    with NamedTemporaryFile("r") as results:
        with subprocess.Popen(
            repro_command(targets, force=force),
            env=environment.variables(**variables, **{environment.RESULT_FILE: results.name}),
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
        told = {Target(*one["target"]): one for one in map(json.loads, results)}
    ended = {one: Repro("ran", told[one]["counts"]) if one in told else Repro("unchanged") for one in targets}
    if process.returncode == 0:
        return ended
    # A stage tells of its own errors. DVC names one that has crashed, or that it could not start.
    blamed = [one for one in told if told[one]["errors"]]
    blamed += [one for one in targets if any(f"'{name_of(one)}'" in line for line in lines)]
    failed = blamed[0] if blamed else targets[0]
    about = told.get(failed, {"counts": "", "errors": ""})
    errors = about["errors"].splitlines()[-MAX_ERROR_LINES:] or lines[-2:]
    is_busy = any(message in line for message in LOCKED for line in lines)
    later = dict.fromkeys(targets[targets.index(failed) + 1 :], Repro("not run"))
    return ended | later | {failed: Repro("busy" if is_busy else "failed", about["counts"], "\n".join(errors))}
