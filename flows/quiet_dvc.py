"""`python -m flows.quiet_dvc` is DVC without advice. `dvc --quiet` alone would hide errors, too.

SIGTERM lets the stage save its work, and then ends DVC. So does the end of the process that started this one.
"""

import gc
import logging
import os
import re
import signal
import sys
from contextlib import suppress
from typing import Any

import dvc.stage.run  # type: ignore[import-untyped]
import psutil  # type: ignore[import-untyped]
from dvc.cli import main  # type: ignore[import-untyped]
from dvc.stage.exceptions import StageCmdFailedError  # type: ignore[import-untyped]

from pipeline import launch
from pipeline.engine.stages import STAGES, skip_if_unused
from pipeline.errors import InputError

STAGE_COMMAND = re.compile(r"(?:vid2vid stage|python -m flows\.stage) (\S+) --dataset (\S+)")


def is_news(record: logging.LogRecord) -> bool:
    """Returns False for errors that the user knows of. A stage has printed why it failed, unless it was killed."""
    error = record.exc_info[1] if record.exc_info else None
    while error and not isinstance(error, StageCmdFailedError | KeyboardInterrupt):
        error = error.__cause__
    status = re.search(r"exited with (-?\d+)$", str(error))
    # -9, or 137 from a shell: killed by signal 9
    return error is None or (status is not None and not 1 <= int(status[1]) <= 130)


def skip_unused_stages() -> None:
    """Lets this process write the empty outputs of unused stages.

    A data set has up to nine, and starting each takes half a second.
    """
    run_command = getattr(dvc.stage.run, "cmd_run", None)
    if run_command is None:  # DVC promises nothing about this function. Without it, the stages only take longer.
        return

    def run_unless_unused(stage: Any, dry: bool = False, **options: Any) -> None:
        command = STAGE_COMMAND.fullmatch(str(stage.cmd))
        with suppress(InputError, OSError):  # the stage's own process reports them
            if command and command[1] in STAGES and not dry and skip_if_unused(command[1], command[2]):
                return
        run_command(stage, dry=dry, **options)

    dvc.stage.run.cmd_run = run_unless_unused


def stop(*_: object) -> None:
    """Handles SIGTERM."""
    this = psutil.Process()
    running = this.children(recursive=True)
    for child in this.children():
        child.terminate()
    psutil.wait_procs(running)
    raise KeyboardInterrupt  # DVC releases its locks


if __name__ == "__main__":
    for name in ("dvc.cli", "dvc.commands"):
        logging.getLogger(name).setLevel(logging.ERROR)  # `--quiet` changes the level of the logger `dvc`
    for handler in logging.getLogger("dvc").handlers:
        handler.addFilter(is_news)
    # DVC parses dvc.lock after each stage, and collecting garbage would take much of that time
    gc.set_threshold(50_000)
    skip_unused_stages()
    parent = os.getppid()
    signal.signal(signal.SIGTERM, stop)
    launch.terminate_when(lambda: os.getppid() != parent)
    sys.exit(main([*sys.argv[1:], "--quiet"]) != 0)
