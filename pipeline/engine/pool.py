"""Worker processes on this machine.

Each has one GPU, and is replaced if it is killed, fails unexpectedly or makes no progress.
"""

import os
import sys
from collections.abc import Callable, Generator
from concurrent.futures import Future, ProcessPoolExecutor, ThreadPoolExecutor, as_completed, wait
from concurrent.futures.process import BrokenProcessPool
from ctypes import c_uint64
from multiprocessing import get_context
from pathlib import Path
from queue import SimpleQueue
from threading import Event

from pipeline import launch, params, progress
from pipeline.engine.plan import Job
from pipeline.engine.worker import Outcome, compute
from pipeline.errors import named

OnStart = Callable[[str], None]
"""Is called with the name of a job before each attempt."""

EXIT_SECONDS = 5.0
"""A worker has this long to clean up before it is killed. A training has `launch.SAVE_SECONDS`."""


def compute_all(jobs: list[Job], machine: params.Machine, on_start: OnStart) -> Generator[Outcome, None, None]:
    """Yields the outcomes in the order in which the jobs end."""
    if not jobs:
        return
    if computes_here(jobs, machine):
        yield from (with_retry(compute, job, on_start) for job in jobs)
        return
    number = num_workers(jobs, machine)
    stopped = Event()
    workers = [Worker(index, machine, Path.cwd(), stopped.is_set) for index in range(number)]
    idle: SimpleQueue[Worker] = SimpleQueue()
    for worker in workers:
        idle.put(worker)

    def compute_in_idle_worker(job: Job) -> Outcome:
        worker = idle.get()
        try:
            return with_retry(worker.compute, job, on_start)
        finally:
            idle.put(worker)

    threads = ThreadPoolExecutor(number)
    try:
        for future in as_completed([threads.submit(compute_in_idle_worker, job) for job in jobs]):
            yield future.result()
    finally:
        stopped.set()
        threads.shutdown(cancel_futures=True)
        for worker in workers:
            worker.close()


def computes_here(jobs: list[Job], machine: params.Machine) -> bool:
    """Returns whether this process computes the jobs itself, without workers."""
    is_watched = (jobs[0].stage.clip_by_clip or jobs[0].is_trial) and machine.stall_seconds
    return num_workers(jobs, machine) == 1 and not is_watched


def num_workers(jobs: list[Job], machine: params.Machine) -> int:
    job = jobs[0]
    if job.stage.per == "split":  # checking a split is mostly faster than starting a process
        return 1
    if launch.this_process().world_size > 1:  # the processes of torchrun take each job together
        return 1
    # jobs with several threads take several cores
    limits = [len(jobs), machine.workers, max(2, machine.workers // job.threads)]
    if job.uses_gpu and machine.workers_per_gpu:
        # a training fills its GPU
        limits.append(machine.devices * (machine.workers_per_gpu if job.stage.clip_by_clip else 1))
    return min(limits)


def with_retry(attempt: Callable[[Job], Outcome], job: Job, on_start: OnStart) -> Outcome:
    """Tries an item or a clip once more, unless the error is in the input. A training resumes in the next run."""
    on_start(job.name)
    outcome = attempt(job)
    if outcome.trace and job.stage.clip_by_clip and not job.is_trial:
        print(f"trying again after this error: {named(job.name, outcome.problem)}", file=progress.STDERR, flush=True)
        on_start(job.name)
        outcome = attempt(job)
    return outcome


def gpu_of(worker: int, devices: int) -> str:
    """Returns CUDA_VISIBLE_DEVICES for the worker with this index."""
    visible = os.environ.get("CUDA_VISIBLE_DEVICES")
    gpus = list(map(str, range(devices))) if visible is None else visible.split(",")[:devices]
    return gpus[worker % len(gpus)].strip()


class Worker:
    """A process that computes one job at a time.

    It starts with the first, and keeps its networks loaded for the next.
    """

    def __init__(
        self,
        index: int,
        machine: params.Machine,
        project: Path,
        is_stopped: Callable[[], bool],
        variables: dict[str, str] | None = None,
    ) -> None:
        """`is_stopped` tells whether nobody waits for the job any longer. `variables` are added to the environment."""
        self._variables = dict(variables or {})
        if machine.device == "cuda":
            self._variables["CUDA_VISIBLE_DEVICES"] = gpu_of(index, machine.devices)
        self._stall_seconds = machine.stall_seconds
        self._project = project
        self._is_stopped = is_stopped
        self._heartbeats = get_context("spawn").RawValue(c_uint64)
        self._executor: ProcessPoolExecutor | None = None

    def compute(self, job: Job) -> Outcome:
        if self._is_stopped():
            return Outcome(job.name, "failed", "interrupted")
        if self._executor is None:
            # it would list its semaphores if this process is killed
            os.environ.setdefault("PYTHONWARNINGS", "ignore:resource_tracker")
            arguments = (os.getpid(), self._project, self._variables, self._heartbeats)
            self._executor = ProcessPoolExecutor(1, get_context("spawn"), initializer=_set_up, initargs=arguments)
        try:
            outcome = self._watch(self._executor.submit(_compute_and_flush, job), job)
        except BrokenProcessPool:
            problem = "its worker process was killed (out of memory?): see machine.workers"
            outcome = Outcome(job.name, "failed", problem, "no traceback: the process was killed")
        if outcome.trace:  # after an error of CUDA, for example, the process is of no more use
            self.close()
        return outcome

    def _watch(self, future: Future[Outcome], job: Job) -> Outcome:
        """Counts the seconds that it has waited.

        The clock would also count those in which the whole run was suspended.
        """
        last_count = self._heartbeats.value
        idle_seconds = 0
        while not wait([future], timeout=1).done:
            if self._is_stopped():
                self.close(launch.SAVE_SECONDS if job.stage.takes("work") else EXIT_SECONDS)
                return Outcome(job.name, "failed", "interrupted")
            count = self._heartbeats.value
            idle_seconds = idle_seconds + 1 if count == last_count else 0
            last_count = count
            if job.stage.clip_by_clip and idle_seconds == self._stall_seconds:
                problem = f"its worker made no progress for {idle_seconds} s, and was ended: see machine.stall_seconds"
                return Outcome(job.name, "failed", problem, "no traceback: the process was ended")
        return future.result()

    def close(self, seconds: float = EXIT_SECONDS) -> None:
        """Ends the process. Another job would start a new one."""
        if self._executor is None:
            return
        for process in list(self._executor._processes.values()):  # Python 3.14 has `kill_workers` for this
            process.terminate()
            process.join(seconds)
            process.kill()
        self._executor.shutdown(wait=False)
        self._executor = None


def _set_up(parent: int, project: Path, variables: dict[str, str], heartbeats: c_uint64) -> None:
    os.chdir(project)
    os.environ.update(variables)
    progress.heartbeats = heartbeats
    launch.terminate_when(lambda: os.getppid() != parent)


def _compute_and_flush(job: Job) -> Outcome:
    outcome = compute(job)
    sys.stdout.flush()  # a signal ends the worker, and what a back-end has printed would be lost
    return outcome
