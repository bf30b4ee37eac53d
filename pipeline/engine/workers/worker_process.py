"""A process that computes one job after the other. It is replaced if it is killed, fails unexpectedly or hangs.

Each worker has its own ProcessPoolExecutor, so that it gets its own GPU, and is watched by heartbeats. Other pools
limit the total time of a task, which would kill long videos.
"""

import os
import signal
import sys
import time
from collections.abc import Callable
from concurrent.futures import Future, ProcessPoolExecutor, wait
from concurrent.futures.process import BrokenProcessPool
from ctypes import c_uint64
from multiprocessing import get_context
from multiprocessing.process import BaseProcess
from pathlib import Path
from typing import Any

from pipeline import paths, weights
from pipeline.engine.declaration import Stage
from pipeline.engine.plan import Job
from pipeline.engine.workers.worker import Outcome, compute, import_stages
from pipeline.io import arrays
from pipeline.runtime import allocator, costs, progress, source_code, subprocesses, torchrun

EXIT_SECONDS = 5.0
"""A worker has this long to clean up before it is killed. A training first has `torchrun.SAVE_SECONDS`."""
SIGNAL_SECONDS = 0.5
"""Slurm and `timeout` send SIGTERM to all processes. The run has this long to notice it after a worker has ended."""


class Worker:
    """A process that starts with the first call. It keeps its imports, and its networks until `drop_networks`."""

    def __init__(self, gpu: str | None, project: Path, variables: dict[str, str] | None = None) -> None:
        """Starts no process yet.

        `gpu`: its CUDA_VISIBLE_DEVICES. `variables` are added to its environment.
        """
        self.gpu = gpu
        self.libraries: set[str] = set()
        """Those that its process has imported, as far as its jobs tell."""
        self._variables = (variables or {}) | ({} if gpu is None else {"CUDA_VISIBLE_DEVICES": gpu})
        self.project = project
        self._heartbeats = get_context("spawn").RawValue(c_uint64)
        self._executor: ProcessPoolExecutor | None = None

    @property
    def is_running(self) -> bool:
        return self._executor is not None

    def submit[T](self, function: Callable[..., T], *arguments: Any) -> Future[T]:
        """Calls a function in the process, after the earlier ones. Starts a new process if the last one has ended."""
        if self._executor:
            try:
                return self._executor.submit(_call, function, *arguments)
            except BrokenProcessPool:  # it was killed while it waited
                self.close()
        # it would list its semaphores if this process is killed
        os.environ.setdefault("PYTHONWARNINGS", "ignore:resource_tracker")
        setup = (os.getpid(), self.project, self._variables, self._heartbeats)
        self._executor = ProcessPoolExecutor(1, get_context("spawn"), initializer=_set_up, initargs=setup)
        with subprocesses.hiding_main_module():
            return self._executor.submit(_call, function, *arguments)

    def preload(self, stages: list[Stage]) -> None:
        """Imports these stages in the process, without waiting for it."""

        def note_torch(imported: Future[bool]) -> None:
            if not imported.exception() and imported.result():
                self.libraries.add("torch")

        self.submit(import_stages, stages).add_done_callback(note_torch)

    def compute(self, stall_seconds: int | None, is_stopped: Callable[[], bool], job: Job) -> Outcome:
        """Computes a job in the process. `is_stopped` tells whether nobody waits for it any longer."""
        if is_stopped():
            return Outcome(job.name, "failed", "interrupted")
        try:
            outcome = self._watch(self.submit(compute, job), job, stall_seconds, is_stopped)
            self.libraries.update(job.libraries)
        except BrokenProcessPool:
            time.sleep(SIGNAL_SECONDS)
            if is_stopped():
                self.close()
                return Outcome(job.name, "failed", "interrupted")
            problem = "its worker process was killed (out of memory?): see machine.workers"
            outcome = Outcome(job.name, "failed", problem, "no traceback: the process was killed")
        if outcome.trace:  # after an error of CUDA, for example, the process is of no more use
            self.close()
        return outcome

    def _watch(
        self, future: Future[Outcome], job: Job, stall_seconds: int | None, is_stopped: Callable[[], bool]
    ) -> Outcome:
        """Waits for the job, and gives up if it is stopped or makes no progress.

        It counts the seconds that it has waited. The clock would also count those in which the run was suspended.
        """
        last_count = self._heartbeats.value
        idle_seconds = 0
        while not wait([future], timeout=1).done:
            if is_stopped():
                if job.stage.has_checkpoints:
                    for process in self._processes():
                        process.terminate()
                    # Wait for the job: after Ctrl-C, the training saves and ends, but its process keeps running.
                    wait([future], torchrun.SAVE_SECONDS)
                self.close()
                return Outcome(job.name, "failed", "interrupted")
            count = self._heartbeats.value
            idle_seconds = idle_seconds + 1 if count == last_count else 0
            last_count = count
            if job.stage.clip_by_clip and idle_seconds == stall_seconds:
                problem = f"its worker made no progress for {idle_seconds} s, and was ended: see machine.stall_seconds"
                return Outcome(job.name, "failed", problem, "no traceback: the process was ended")
        return future.result()

    def drop_networks(self) -> None:
        """Frees all that the jobs so far have loaded, without waiting for it."""
        if self.is_running:
            self.submit(_drop_networks)

    def close(self) -> None:
        """Ends the process. Another call would start a new one."""
        if self._executor is None:
            return
        for process in self._processes():  # `terminate_workers` would not wait
            process.terminate()
            process.join(EXIT_SECONDS)
            process.kill()
        manager: Any = self._executor._executor_manager_thread
        self._executor.shutdown(wait=False)
        if manager:  # if it closes its pipe while Python exits, that prints a traceback
            manager.join(timeout=1)
        self._executor, self.libraries = None, set()

    def _processes(self) -> list[BaseProcess]:
        return [*self._executor._processes.values()] if self._executor else []


def _set_up(parent: int, project: Path, variables: dict[str, str], heartbeats: c_uint64) -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    os.chdir(project)
    if project != paths.CHECKOUT:  # it may have folders with the names of our packages
        sys.path[:] = [folder for folder in sys.path if Path(folder).resolve() != project]
    os.environ.update(variables)
    progress.heartbeats = heartbeats
    source_code.remember_imported_code()
    subprocesses.terminate_when(lambda: os.getppid() != parent)


def _call[T](function: Callable[..., T], *arguments: Any) -> T:
    """Calls the function in the worker process.

    Ctrl-C reaches all processes of a terminal. It ends a job, but a worker that waits must not print a traceback.
    """
    signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        return function(*arguments)
    finally:
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        sys.stdout.flush()  # a signal ends the worker, and what a backend has printed would be lost


def _drop_networks() -> None:
    weights.drop_networks()
    arrays.close_files()
    allocator.release_memory()
    costs.reset_peak_memory()
