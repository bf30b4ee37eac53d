"""Shares the jobs of a stage among worker processes on this machine, and keeps these for the next stage."""

import os
from collections import deque
from collections.abc import Callable, Collection, Generator, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from itertools import count
from pathlib import Path
from queue import Empty, SimpleQueue
from threading import Event, Lock

from pipeline import params
from pipeline.engine.declaration import Stage
from pipeline.engine.plan import Job
from pipeline.engine.workers import shares
from pipeline.engine.workers.worker import Outcome, compute
from pipeline.engine.workers.worker_process import Worker
from pipeline.errors import Interrupted, prefix_name
from pipeline.runtime import log, torchrun

HEAD_START_SECONDS = 2.0
"""Workers that have not imported torch join a stage after this delay, because the import outlasts a short stage."""
SHARE_SECONDS = 0.1
"""How often a stage asks for a share of `machine.workers`."""
MAX_FAILED_RETRIES = 3
"""If this many jobs in a row fail twice, the error is not transient, so further failures in a row get no retry."""


class _Pool:
    """The workers that wait for a stage. Stages that run side by side take them from several threads."""

    def __init__(self) -> None:
        self.keeps_workers = False
        self.idle: list[Worker] = []
        self.lock = Lock()
        self.stage_numbers = count()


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
    """Starts up to two workers, which import stages during the block. `keeping_workers` must follow.

    The second worker imports only the first per-clip stage, because it may never need torch.
    """
    shared = [stage for stage in stages if stage.clip_by_clip]
    try:
        if machine.task_runner == "local":
            for index, imported in enumerate(filter(None, [stages, shared[:1]][: machine.workers])):
                worker = Worker(visible_gpu(index, machine), Path.cwd())
                _pool.idle.append(worker)
                worker.preload(imported)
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

    def readiness(worker: Worker) -> tuple[bool, int]:
        imported = worker.libraries.intersection(libraries)
        return "torch" in imported, len(imported)

    with _pool.lock:
        suitable = [worker for worker in _pool.idle if (worker.gpu, worker.project) == (gpu, Path.cwd())]
        worker = max(suitable, key=readiness, default=None)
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
    jobs: list[Job], machine: params.Machine, is_cancelled: Callable[[], bool] = lambda: False
) -> Generator[Outcome]:
    """Yields the outcomes in the order in which the jobs end."""
    if not jobs:
        return
    if computes_here(jobs, machine):
        retries = Retries()
        yield from (retries.run(compute, job) for job in jobs)
        return
    team, number = _Team(jobs, machine, is_cancelled), num_workers(jobs, machine)
    with ThreadPoolExecutor(number) as threads:
        try:
            for rank in range(number):
                threads.submit(team.work, rank).add_done_callback(team.report_error)
            for _ in jobs:
                yield team.next_outcome()
        finally:
            team.stop()


class _Team:
    """The workers of a stage. Each is watched by a thread, which calls `work`."""

    def __init__(self, jobs: list[Job], machine: params.Machine, is_cancelled: Callable[[], bool]) -> None:
        self._first_job, self._waiting, self._stage_number = jobs[0], deque(jobs), next(_pool.stage_numbers)
        self._machine, self._is_cancelled = machine, is_cancelled
        self._ended: SimpleQueue[Outcome | BaseException] = SimpleQueue()
        self._stopped, self._all_begun = Event(), Event()
        self._retries = Retries()
        prefers_torch = "torch" in self._first_job.libraries and not self._first_job.uses_gpu
        self._num_with_torch = sum("torch" in worker.libraries for worker in list(_pool.idle)) if prefers_torch else 0

    def work(self, rank: int) -> None:
        """Computes jobs until none is left. Pauses, and frees its worker, while another stage needs its share."""
        if 0 < self._num_with_torch <= rank:
            self._all_begun.wait(HEAD_START_SECONDS)
        request = shares.WorkerRequest(rank, self._stage_number)
        gpu = None if self._first_job.processes > 1 else visible_gpu(rank, self._machine)
        with nullcontext() if self._first_job.uses_gpu else shares.requesting(request):
            while not self._all_begun.is_set():
                if self._may_work(request):
                    with borrowed_worker(
                        gpu, self._first_job.libraries, is_reusable=_can_reuse_worker(self._first_job)
                    ) as worker:
                        while self._compute_next(worker) and self._may_work(request):
                            continue
                self._all_begun.wait(SHARE_SECONDS)

    def _may_work(self, request: shares.WorkerRequest) -> bool:
        return self._first_job.uses_gpu or shares.may_work(request, self._machine.workers)

    def _compute_next(self, worker: Worker) -> bool:
        """Returns False if no job is left."""
        try:
            job = self._waiting.popleft()
        except IndexError:
            return False
        finally:
            if not self._waiting:
                self._all_begun.set()
        attempt = partial(worker.compute, self._machine.stall_seconds, self._is_stopped)
        self._ended.put(self._retries.run(attempt, job))
        return True

    def _is_stopped(self) -> bool:
        return self._stopped.is_set() or self._is_cancelled()

    def report_error(self, work: Future[None]) -> None:
        if error := work.exception():
            self._ended.put(error)

    def next_outcome(self) -> Outcome:
        """Waits for a job to end. Raises Interrupted if the stage is cancelled, and any error of a thread."""
        ended = None
        while ended is None:
            with suppress(Empty):
                ended = self._ended.get(timeout=1)
            if self._is_cancelled():
                raise Interrupted
        if isinstance(ended, BaseException):
            raise ended
        return ended

    def stop(self) -> None:
        self._waiting.clear()
        self._stopped.set()
        self._all_begun.set()


def _can_reuse_worker(job: Job) -> bool:
    """Returns whether the job leaves its process fit for other stages.

    CUDA keeps memory on the GPU until the process ends. A user's backend may change any setting of a library, and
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


class Retries:
    """Retries the jobs of one stage, unless they keep failing."""

    def __init__(self) -> None:
        self._failures_in_a_row = 0

    def run(self, attempt: Callable[[Job], Outcome], job: Job) -> Outcome:
        """Tries a sequence or a clip once more, unless the error is in the input. Training resumes in the next run."""
        outcome = attempt(job)
        may_retry = job.stage.clip_by_clip and not job.is_trial and self._failures_in_a_row < MAX_FAILED_RETRIES
        if outcome.trace and may_retry:
            log.warn(f"trying again after this error: {prefix_name(job.name, outcome.problem)}")
            outcome = attempt(job)
        self._failures_in_a_row = self._failures_in_a_row + 1 if outcome.trace else 0
        return outcome


def visible_gpu(worker: int, machine: params.Machine) -> str | None:
    """Returns CUDA_VISIBLE_DEVICES for the worker with this index, or None if no GPU is used."""
    if machine.device != "cuda":
        return None
    visible = os.environ.get("CUDA_VISIBLE_DEVICES")
    gpus = list(map(str, range(machine.devices))) if visible is None else visible.split(",")[: machine.devices]
    return gpus[worker % len(gpus)].strip()
