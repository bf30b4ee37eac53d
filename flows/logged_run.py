"""Gives a run its log, under all three ways to run: the name of the file, its first lines, and how the run ended."""

import logging
import os
import re
import shlex
import signal
import socket
import subprocess
import sys
import time
import traceback
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from importlib.metadata import version
from pathlib import Path

import psutil  # type: ignore[import-untyped]

from pipeline import paths
from pipeline.engine.run_log import RunLog
from pipeline.errors import InputError, format_names, storage_problem
from pipeline.params.file import load
from pipeline.runtime import fingerprint, log, machine_variables, progress, source_code

SUPERSEDED = "Superseded"
"""State of a synced run whose results have not reached its branch. It triggers no deployment."""
DRY_RUN = "DryRun"
TRIAL = "Trial"
"""States of a deployment's dry run and trial. They trigger no deployment either."""
CACHED, LEFT_OUT = "Cached", "ClipsLeftOut"
"""States of a stage that has computed nothing, and of one whose output lacks some clips."""
PAUSED = "Paused"
MAX_NAME = 100
SIGNAL_OF_STATUS: dict[object, signal.Signals] = {128 + number: number for number in (signal.SIGTERM, signal.SIGHUP)}
"""During a run, these signals raise SystemExit with this status."""


@dataclass
class RunEnding:
    """Set `result` if the run fails or is cancelled without an exception."""

    result: str = "Succeeded"
    prefix: str = ""
    """What has ended, if that is only a part of the run."""


@contextmanager
def logged(name: str, command: str = "", leader: psutil.Process | None = None) -> Iterator[RunEnding]:
    """Logs the block to runs/TIME-NAME-PID.log. If it has begun any work, the last line names that file.

    `leader`: the process whose run it is, such as `dvc repro`. `command`: by default, that of the leader.
    """
    leader = leader or psutil.Process()
    name = re.sub(r"[^\w-]", "_", name)[:MAX_NAME]  # it has not been checked yet
    began = time.strftime("%Y%m%d-%H%M%S", time.localtime(leader.create_time()))
    path = Path(os.environ.get("DVC_ROOT", "."), paths.RUNS, f"{began}-{name}-{leader.pid}.log").absolute()
    run_log = RunLog(path, lambda: _header(command or shlex.join(leader.cmdline())))
    ending, start, problem = RunEnding(), time.monotonic(), None
    with run_log.recording():
        try:
            yield ending
        except (KeyboardInterrupt, SystemExit) as stop:
            ending.result = describe_interruption(stop)
            raise
        except Exception as error:
            ending.result = "Failed"
            problem = str(error) if isinstance(error, InputError) else storage_problem(error)
            log.note(problem or traceback.format_exc(), logging.ERROR)
            if problem and run_log.has_begun:  # it is printed later, and the name of the log must come after it
                raise InputError(f"{problem}\n{run_log.summary()}") from None
            raise
        except BaseException:  # such as a signal of Prefect
            ending.result = "Interrupted"
            raise
        finally:
            run_log.collect()
            has_worked, has_failed = run_log.has_begun, ending.result == "Failed"
            if has_failed:  # a run that is refused leaves a log, too, but its error stays the only line
                with suppress(InputError):  # this is no project
                    run_log.begin()
            level = logging.ERROR if has_failed else logging.INFO
            log.note(f"{ending.prefix}{ending.result} after {progress.as_time(time.monotonic() - start)}.", level)
            if has_worked and not problem:
                log.LOGGER.removeHandler(run_log)  # the file need not name itself
                log.write(logging.INFO, run_log.summary(), "stderr")


def describe_interruption(stop: KeyboardInterrupt | SystemExit) -> str:
    """Returns a text such as `Interrupted by SIGTERM`."""
    if isinstance(stop, KeyboardInterrupt):
        return "Interrupted by Ctrl-C"
    number = SIGNAL_OF_STATUS.get(stop.code)
    return f"Interrupted by {number.name}" if number else f"Ended by sys.exit({stop.code!r})"


def _header(command: str) -> list[str]:
    machine = load(paths.PARAMS).machine
    lines = [
        f"Command: {command}",
        f"Version: vid2vid {version('vid2vid-pipeline')}, Python {sys.version.split()[0]}",
        f"Host: {socket.gethostname()}, in {Path.cwd()}",
        f"Devices: {', '.join(f'{name} {value}' for name, value in machine)}",
    ]
    if overridden := sorted(name for name, _ in machine if machine_variables.is_overridden(name)):
        lines[-1] += f"; overridden by {', '.join(map(machine_variables.setting_name, overridden))}"
    if edited := fingerprint.edited_modules(source_code.all_modules()):
        lines[1] += f"; edited: {format_names(sorted(edited), most=20)}"
    if machine.device == "cuda":
        lines.append(f"CUDA_VISIBLE_DEVICES: {os.environ.get('CUDA_VISIBLE_DEVICES', 'not set')}")
        with suppress(OSError, subprocess.SubprocessError):  # torch would take seconds, and memory on the GPU
            lines += subprocess.check_output(["nvidia-smi", "--list-gpus"], text=True, timeout=10).splitlines()
    if job := os.environ.get("SLURM_JOB_ID"):
        restarts = os.environ.get("SLURM_RESTART_COUNT")
        lines.append(f"Slurm job: {job}, restart {restarts}" if restarts else f"Slurm job: {job}")
    return lines
