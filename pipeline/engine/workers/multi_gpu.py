"""Trains on several GPUs: torchrun computes the job in one process for each device."""

import os
import pickle
import sys
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from pipeline import paths
from pipeline.context import StageContext
from pipeline.engine.plan import Job
from pipeline.engine.workers import worker
from pipeline.errors import InputError
from pipeline.runtime import gpu_checks, log, source_code, subprocesses, torchrun, watchdog

JOB_FILE = "job.pickle"
ERROR_FILE = "error.txt"


def wrap_in_torchrun(job: Job, stall_seconds: int | None) -> Job:
    """Returns a job that has the same result, and starts the processes from a worker without a GPU."""
    called = replace(job.stage, function=f"{__name__}:start_processes")
    arguments = {"job": job, "stall_seconds": stall_seconds}
    return replace(job, called=called, arguments=arguments, context=StageContext(Path()), libraries={}, device="cpu")


def start_processes(job: Job, stall_seconds: int | None, context: StageContext) -> None:
    """Runs the job in torchrun's processes.

    Raises InputError with the first error of any process.
    """
    with TemporaryDirectory(dir=context.out.parent) as folder:
        (Path(folder) / JOB_FILE).write_bytes(pickle.dumps((job, context.out, stall_seconds)))
        # The project may have folders with the names of our packages.
        os.environ["PYTHONSAFEPATH"] = "1"
        os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [str(paths.CHECKOUT), os.environ.get("PYTHONPATH")]))
        if not torchrun.launch(job.processes, job.threads, ["--log-dir", folder, "-m", __name__, folder]):
            error = Path(folder, ERROR_FILE)
            raise InputError(
                error.read_text() if error.exists() else "one of its processes was killed (out of memory?)"
            )


def _keep_first_error(folder: Path, problem: str) -> None:
    """Writes only the first error, because the other processes fail as a result of it."""
    with suppress(FileExistsError), (folder / ERROR_FILE).open("x") as file:
        file.write(problem)


def take_part(folder: Path) -> None:
    """Runs in each process of torchrun. Only the first one writes the result."""
    job, out, stall_seconds = pickle.loads((folder / JOB_FILE).read_bytes())
    process = torchrun.this_process()
    report = partial(_keep_first_error, folder)
    source_code.remember_imported_code()
    parent = os.getppid()  # it holds the lock of the checkpoints
    subprocesses.terminate_when(lambda: os.getppid() != parent)
    try:
        if job.uses_gpu:
            gpu_checks.require_gpus(process.local_world_size)
        with TemporaryDirectory(dir=folder) as unused, watchdog.watching(stall_seconds, report):
            worker.call(job, out if process.rank == 0 else Path(unused))
    except Exception as error:
        outcome = worker.failure(job, error)
        if outcome.trace:
            log.error(outcome.trace.rstrip())
        report(outcome.problem)
        sys.exit(1)


if __name__ == "__main__":
    take_part(Path(sys.argv[1]))
