"""Computes a job in this process."""

import sys
import time
import traceback
from contextlib import nullcontext
from dataclasses import dataclass, field, replace
from importlib import import_module
from pathlib import Path

from pipeline import paths
from pipeline.engine.declaration import Stage
from pipeline.engine.plan import Job
from pipeline.errors import BadFootage, InputError, NoUsableClips, prefix_name, storage_problem
from pipeline.io.manifest import WHOLE
from pipeline.io.store import InUse
from pipeline.preprocessing.backends import own_hash
from pipeline.runtime import allocator, determinism, fingerprint, log, source_code, user_code
from pipeline.runtime.costs import Cost, cost_since


class SubjobsMissing(Exception):
    """A job needs the results of these jobs, and is started again when they are stored: see subjobs.py."""

    def __init__(self, title: str, subjobs: list[Job]) -> None:
        super().__init__(title, subjobs)
        self.title, self.subjobs = title, subjobs


@dataclass(frozen=True)
class Outcome:
    """How a job has ended."""

    name: str
    """The name of the job."""
    state: str
    """computed, reused, failed or waits. A job that waits needs its `subjobs` first."""
    problem: str = ""
    """The error message."""
    trace: str = ""
    """The traceback. Empty for errors in the input."""
    is_bad_footage: bool = False
    has_no_usable_clips: bool = False
    cost: Cost = field(default=Cost(), compare=False)
    subjobs: SubjobsMissing | None = None

    def __str__(self) -> str:
        """Returns the problem, after the name of the clip if the job is for one."""
        names_its_file = self.problem.startswith(f"{self.name}.")
        message = self.problem if self.name == WHOLE or names_its_file else prefix_name(self.name, self.problem)
        return f"{message} (traceback in {paths.RUNS}/)" if self.trace else message


def compute(job: Job) -> Outcome:
    """Computes a job and saves the result in the store. Errors are returned, not raised."""
    start = time.perf_counter()
    try:
        # Two processes must not write the same checkpoints.
        with job.store.locked(job.key) if job.stage.has_checkpoints else nullcontext():
            if job.is_stored():
                return Outcome(job.name, "reused")
            with job.store.writing(job.key) as out:
                call(job, out)
    except SubjobsMissing as missing:
        return Outcome(job.name, "waits", subjobs=missing.with_traceback(None))
    except Exception as error:
        return failure(job, error)
    return Outcome(job.name, "computed", cost=cost_since(start))


def failure(job: Job, error: Exception) -> Outcome:
    """Returns the outcome of a job that has raised this error."""
    if isinstance(error, BadFootage):
        # left_out.csv must be the same in every copy of the project
        reason = str(error).replace(f"{job.arguments.get('root')}/", "")
        return Outcome(job.name, "failed", reason, is_bad_footage=job.stage.per == "sequence")
    if isinstance(error, InUse):
        return Outcome(job.name, "failed", f"{job.stage.name} is being computed by another run: wait for it to end")
    problem = str(error) if isinstance(error, InputError) else storage_problem(error, job.store.root)
    if problem:
        return Outcome(job.name, "failed", problem, has_no_usable_clips=isinstance(error, NoUsableClips))
    own_file = getattr(job.arguments.get("p"), "own_file", None)
    problem = user_code.describe_error(error, own_file) if own_file else f"{type(error).__name__}: {error}"
    return Outcome(job.name, "failed", problem, "".join(traceback.format_exception(error)))


def call(job: Job, out: Path) -> None:
    """Calls the function of the stage, which writes to `out`."""
    allocator.keep_memory()
    if "opencv-python-headless" in job.libraries:
        import cv2

        cv2.setNumThreads(job.threads)
    if job.stage.has_checkpoints:
        job.store.work(job.key)  # creates the folder
    with determinism.reproducible_torch(job.device, job.threads) if "torch" in job.libraries else nullcontext():
        with allocator.fast_imports():
            function = job.called.load()
        _require_code_of_key(job)  # before a long training
        with log.in_stage(job.stage.name), user_code.expecting(job.own_hashes):
            function(**job.arguments, context=replace(job.context, out=out))
    if job.record and paths.networks(out).is_dir():  # of several processes, only the first one writes a result
        job.record.write(paths.networks(out))
    _require_code_of_key(job)  # with the modules that it has imported meanwhile


def import_stages(stages: list[Stage]) -> bool:
    """Imports these stages, so that their first jobs start at once. Returns whether they have imported torch."""
    with allocator.fast_imports():
        for stage in stages:
            stage.load()
        if "torch" in sys.modules and any(stage.trains_generator for stage in stages):
            import_module("torch._dynamo")  # the first optimizer would import it
    return "torch" in sys.modules


def _require_code_of_key(job: Job) -> None:
    """Raises InputError if this process has imported other code than the key was made from."""
    imported = (module for module in job.code if module in sys.modules)
    if edited := next((module for module in imported if fingerprint.module_hash(module) != job.code[module]), None):
        raise InputError(f"{source_code.module_file(edited)} was edited during the run: run again")
    planned = job.context.made_by.get("own_file")
    if planned and planned != own_hash(job.arguments["p"]):
        raise InputError(f"{job.arguments['p'].backend} was edited during the run: run again")
