"""Shares the jobs of a stage among worker processes on this machine, and keeps these for the next stage."""

import os
from collections.abc import Callable, Collection, Generator, Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from queue import SimpleQueue
from threading import Event, Lock

from pipeline import params
from pipeline.engine.declaration import Stage
from pipeline.engine.plan import Job
from pipeline.engine.workers.worker import Outcome, compute, import_stages
from pipeline.engine.workers.worker_process import Worker
from pipeline.errors import InputError, prefix_name
from pipeline.runtime import log, torchrun

OnStart = Callable[[str], None]
"""Is called with the name of a job before each attempt."""


class _Pool:
    """The workers that wait for a stage. Stages that run side by side take them from several threads."""

    def __init__(self) -> None:
        self.keeps_workers = False
        self.idle: list[Worker] = []
        self.lock = Lock()


_pool = _Pool()


@contextmanager
def keeping_workers() -> Iterator[None]:
    """Keeps the worker processes alive from one stage to the next.

    Within the block, no job runs in this process, and workers outlive their stage, so each imports torch once.
    """
    _pool.keeps_workers = True
    try:
        yield
    finally:
        _pool.keeps_workers = False
        _close_idle_workers()


@contextmanager
def warming_up(stages: list[Stage], machine: params.Machine) -> Iterator[None]:
    """Starts up to two workers, which import these stages during the block. `keeping_workers` must follow.

    After an installation, Python compiles each module at its first import, which takes many seconds. The workers
    import the stages in opposite orders, so they mostly compile different modules.
    """
    orders = [stages[::-1], stages] if any(stage.clip_by_clip for stage in stages) else [stages]
    try:
        if stages and machine.task_runner == "local":
            for index, order in enumerate(orders[: machine.workers]):
                _pool.idle.append(Worker(visible_gpu(index, machine), Path.cwd()))
                _pool.idle[-1].submit(import_stages, order)
        yield
    except BaseException:
        _close_idle_workers()
        raise


def _close_idle_workers() -> None:
    while _pool.idle:
        _pool.idle.pop().close()


@contextmanager
def borrowed_worker(gpu: str | None, libraries: Collection[str], *, is_reusable: bool) -> Iterator[Worker]:
    """Yields a worker of this project that sees this GPU, preferably one that has imported the `libraries`."""
    with _pool.lock:
        suitable = [worker for worker in _pool.idle if (worker.gpu, worker.project) == (gpu, Path.cwd())]
        worker = max(suitable, key=lambda worker: len(worker.libraries.intersection(libraries)), default=None)
        if worker:
            _pool.idle.remove(worker)
    worker = worker or Worker(gpu, Path.cwd())
    try:
        yield worker
    finally:
        if _pool.keeps_workers and is_reusable and worker.is_running:
            worker.drop_networks()
            _pool.idle.append(worker)
        else:
            worker.close()


def num_idle_workers() -> int:
    return len(_pool.idle)


def compute_all(
    jobs: list[Job], machine: params.Machine, on_start: OnStart, is_cancelled: Callable[[], bool] = lambda: False
) -> Generator[Outcome, None, None]:
    """Yields the outcomes in the order in which the jobs end."""
    if not jobs:
        return
    if computes_here(jobs, machine):
        yield from (with_retry(compute, job, on_start) for job in jobs)
        return
    number, is_reusable, stopped = num_workers(jobs, machine), _can_reuse_worker(jobs[0]), Event()
    idle: SimpleQueue[Worker] = SimpleQueue()

    def compute_in_idle_worker(job: Job) -> Outcome:
        worker = idle.get()
        try:
            attempt = partial(worker.compute, machine.stall_seconds, lambda: stopped.is_set() or is_cancelled())
            return with_retry(attempt, job, on_start)
        finally:
            idle.put(worker)

    with ExitStack() as workers:
        for index in range(number):
            gpu = None if jobs[0].processes > 1 else visible_gpu(index, machine)
            idle.put(workers.enter_context(borrowed_worker(gpu, jobs[0].libraries, is_reusable=is_reusable)))
        threads = ThreadPoolExecutor(number)
        try:
            for future in as_completed([threads.submit(compute_in_idle_worker, job) for job in jobs]):
                if is_cancelled():
                    raise InputError("interrupted; finished work is kept")
                yield future.result()
        finally:
            stopped.set()
            threads.shutdown(cancel_futures=True)


def _can_reuse_worker(job: Job) -> bool:
    """Returns whether the job leaves its process fit for other stages.

    CUDA keeps memory on the GPU until the process ends. A user's back-end may change any setting of a library, and
    torchrun's launcher sets variables of the environment.
    """
    own_file = getattr(job.arguments.get("p"), "own_file", None)
    return not (job.uses_gpu or own_file or job.processes > 1)


def computes_here(jobs: list[Job], machine: params.Machine) -> bool:
    """Returns whether this process computes the jobs itself, without workers."""
    is_watched = jobs[0].stage.clip_by_clip and machine.stall_seconds
    return num_workers(jobs, machine) == 1 and not is_watched and not _pool.keeps_workers


def num_workers(jobs: list[Job], machine: params.Machine) -> int:
    job = jobs[0]
    if job.stage.per == "split":  # checking a split is mostly faster than starting a process
        return 1
    if job.processes > 1 or torchrun.this_process().world_size > 1:  # the processes of torchrun take each job together
        return 1
    # jobs with several threads take several cores
    limits = [len(jobs), machine.workers, max(2, machine.workers // job.threads)]
    if job.uses_gpu and machine.workers_per_gpu:
        # a training fills its GPU
        limits.append(machine.devices * (machine.workers_per_gpu if job.stage.clip_by_clip else 1))
    return min(limits)


def with_retry(attempt: Callable[[Job], Outcome], job: Job, on_start: OnStart) -> Outcome:
    """Tries a sequence or a clip once more, unless the error is in the input. A training resumes in the next run."""
    on_start(job.name)
    outcome = attempt(job)
    if outcome.trace and job.stage.clip_by_clip and not job.is_trial:
        log.warn(f"trying again after this error: {prefix_name(job.name, outcome.problem)}")
        on_start(job.name)
        outcome = attempt(job)
    return outcome


def visible_gpu(worker: int, machine: params.Machine) -> str | None:
    """Returns CUDA_VISIBLE_DEVICES for the worker with this index, or None if no GPU is used."""
    if machine.device != "cuda":
        return None
    visible = os.environ.get("CUDA_VISIBLE_DEVICES")
    gpus = list(map(str, range(machine.devices))) if visible is None else visible.split(",")[: machine.devices]
    return gpus[worker % len(gpus)].strip()
