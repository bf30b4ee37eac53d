"""Computes jobs on a Dask cluster whose machines share the folders of the project.

Each thread of a Dask worker watches a process of its own, as in pool.py.
So retries, time limits and GPUs work as on one machine.
"""

import json
import logging
import multiprocessing
import os
import socket
import threading
import time
from collections.abc import Callable, Generator, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from queue import SimpleQueue
from tempfile import NamedTemporaryFile
from typing import Any

import dask
import distributed

from pipeline import params, paths
from pipeline.engine.plan import Job
from pipeline.engine.workers import pool
from pipeline.engine.workers.worker import Outcome
from pipeline.engine.workers.worker_process import Worker
from pipeline.errors import InputError, Interrupted, one_line
from pipeline.io.store import InUse
from pipeline.params.file import load
from pipeline.runtime import fingerprint, hashing, log, source_code
from pipeline.runtime.progress import notice

IDLE_SECONDS = 10.0
"""A process that gets no job for this long ends, which frees its GPU."""

NO_WEB_PAGES = {f"distributed.{role}.http.routes": list[str]() for role in ("scheduler", "worker")}
"""Dask's web servers have no login, and show logs and call stacks even without the dashboard."""


@dataclass(frozen=True)
class ClusterRun:
    """What the workers must know of the stage that sends them jobs."""

    machine: params.Machine
    project: Path
    marker: Path
    """A file in the store that exists while the stage runs.
    A worker that sees it has the same store, and not a copy."""
    variables: dict[str, str]
    code: str
    """A hash of the pipeline's code."""

    @property
    def notices(self) -> str:
        """The Dask topic for notices from workers."""
        return f"{self.marker.name}-notices"


def compute_all(
    jobs: list[Job], machine: params.Machine, is_cancelled: Callable[[], bool] = lambda: False
) -> Generator[Outcome]:
    """Yields the outcomes in the order in which the jobs end. If a worker is killed, Dask gives its jobs to others."""
    folder = jobs[0].store.temporary
    folder.mkdir(exist_ok=True)
    variables = {name: value for name, value in os.environ.items() if name.startswith("V2V_") or name == "DVC_ROOT"}
    with NamedTemporaryFile(dir=folder) as marker, _client(pool.num_workers(jobs, machine)) as client:
        run = ClusterRun(machine, Path.cwd(), Path(marker.name), variables, _code_hash())
        client.subscribe_topic(run.notices, lambda event: notice(event[1]))
        job_of = {
            client.submit(partial(_compute, job, run), key=f"{job.stage.name}-{job.key}-{run.marker.name}"): job
            for job in jobs
        }
        for future in _as_completed(list(job_of), is_cancelled):
            try:
                outcome = future.result()
                if outcome.state in ("computed", "reused"):
                    job_of[future].store.wait_for(job_of[future].key)
                yield outcome
            except distributed.KilledWorker:
                yield Outcome(
                    job_of[future].name, "failed", "every Dask worker that had it was killed (out of memory?)"
                )
            except InputError:
                raise
            except Exception as error:
                raise InputError(
                    f"the Dask cluster has failed ({one_line(error)}): finished work is kept, so run again"
                ) from None


def _as_completed(futures: list[Any], is_cancelled: Callable[[], bool]) -> Iterator[Any]:
    """Yields the futures as they end.

    Raises Interrupted if the stage is cancelled. Dask then cancels its tasks, because their client ends.
    """
    ended: SimpleQueue[Any] = SimpleQueue()
    for future in futures:
        future.add_done_callback(ended.put)
    for _ in futures:
        while ended.empty():
            if is_cancelled():
                raise Interrupted
            time.sleep(0.05)
        yield ended.get()


@contextmanager
def _client(num_workers: int) -> Iterator[Any]:
    """Connects to the scheduler in Dask's settings. If they name none, starts one on this machine."""
    address = dask.config.get("scheduler-address", None)
    logging.getLogger("distributed").setLevel(logging.CRITICAL)  # it logs errors that it also raises
    with dask.config.set(NO_WEB_PAGES):
        client = _connect(address) if address else _start_cluster(num_workers)
    with client:
        if not client.nthreads():
            notice(f"waiting for a worker to join the Dask scheduler at {address}")
        yield client
        if not address:
            client.run(_IdleTimer.fire_all)  # else Dask waits four seconds for these processes, and then kills them


def _connect(address: str) -> Any:
    if not address.startswith("tls://") and dask.config.get("distributed.comm.require-encryption") is not False:
        raise InputError(
            f"the Dask scheduler at {address} would run anybody's code: "
            "start it with the certificate of `vid2vid dask-config`, and use its tls:// address"
        )
    try:
        return distributed.Client(address)
    except (OSError, ValueError, TypeError) as error:  # TypeError: there is no certificate
        raise InputError(
            f"no Dask scheduler accepts this run at {address} ({one_line(error)}): "
            "start it, or correct DASK_SCHEDULER_ADDRESS and DASK_CONFIG"
        ) from None


def _start_cluster(num_workers: int) -> Any:
    local = {"host": "127.0.0.1", "dashboard_address": "127.0.0.1:0", "scheduler_kwargs": {"dashboard": False}}
    return distributed.Client(n_workers=1, threads_per_worker=num_workers, security=True, **local)


def write_config() -> None:
    """Writes Dask's settings with a new certificate to a file that only this user can read, and prints its path."""
    security = distributed.Security.temporary()
    tls = {role: security.get_tls_config_for_role(role) for role in ("scheduler", "worker", "client")}
    comm = {"require-encryption": True, "default-scheme": "tls", "tls": {"ca-file": security.tls_ca_file, **tls}}
    settings: dict[str, Any] = {}
    dask.config.set({"distributed.comm": comm, **NO_WEB_PAGES}, config=settings)
    load(paths.PARAMS)  # in a project, git and DVC ignore runs/
    paths.RUNS.mkdir(exist_ok=True)
    with NamedTemporaryFile("w", dir=paths.RUNS.resolve(), prefix="dask-", suffix=".json", delete=False) as file:
        json.dump(settings, file)
    print(file.name)


class _IdleTimer(threading.Timer):
    """Ends the process of a thread that gets no further job."""

    @classmethod
    def fire_all(cls) -> None:
        for timer in threading.enumerate():
            if isinstance(timer, cls):
                timer.cancel()
                timer.join()
                timer.function()


class _ThreadWorker(threading.local):
    """The process of one thread of a Dask worker."""

    def __init__(self) -> None:
        self.claim = ExitStack()
        self.run: ClusterRun | None = None
        self.key = ""
        self.closing: _IdleTimer | None = None
        self.worker: Worker
        self.retries: pool.Retries

    def compute(self, job: Job, run: ClusterRun) -> Outcome:
        dask_worker = distributed.get_worker()
        self.key = dask_worker.get_current_task()
        if self.closing:
            self.closing.cancel()
            self.closing.join()
        if run != self.run:
            if self.run:
                self.worker.close()
            _require_project(job, run)
            os.environ[log.SPOOL] = run.variables.get(log.SPOOL, "")  # for the warning of `Retries`
            index = self._claim_index(job) if job.uses_gpu else 0
            if problem := _shared_gpu_notice(index, run.machine.devices):
                dask_worker.log_event(run.notices, problem)
            self.worker = Worker(pool.visible_gpu(index, run.machine), run.project, run.variables)
            self.retries = pool.Retries()
            self.run = run
        try:
            attempt = partial(self.worker.compute, run.machine.stall_seconds, self._is_cancelled)
            return self.retries.run(attempt, job)
        finally:
            self.closing = _IdleTimer(IDLE_SECONDS, self.worker.close)
            self.closing.start()

    def _claim_index(self, job: Job) -> int:
        """Returns the lowest number that no other thread or process with the same GPUs has. It selects the GPU."""
        self.claim.close()
        gpus = f"{socket.gethostname()} {os.environ.get('CUDA_VISIBLE_DEVICES')}"
        index = 0
        while True:
            with suppress(InUse):
                self.claim.enter_context(job.store.locked(f"{gpus} {index}", wait_seconds=0))
                return index
            index += 1

    def _is_cancelled(self) -> bool:
        """Returns whether Dask has cancelled the task. It does so when a stage ends, but does not interrupt it."""
        task = distributed.get_worker().state.tasks.get(self.key)
        return task is None or task.state == "cancelled"


_thread_worker = _ThreadWorker()


def _shared_gpu_notice(index: int, devices: int) -> str:
    """Returns a notice if the worker with this index shares a GPU, although it may see free ones."""
    visible = os.environ.get("CUDA_VISIBLE_DEVICES")
    if index < devices or (visible is not None and len(visible.split(",")) <= devices):
        return ""
    return f"Dask workers on {socket.gethostname()} share GPUs: if it has more than {devices}, raise machine.devices"


def _compute(job: Job, run: ClusterRun) -> Outcome:
    multiprocessing.current_process().daemon = False  # Dask's workers are daemons, which may not start processes
    return _thread_worker.compute(job, run)


def _require_project(job: Job, run: ClusterRun) -> None:
    """Raises InputError unless this machine has the same folders and the same code as the one that runs the stage."""
    worker = f"the Dask worker on {socket.gethostname()}"
    signs = {run.project: run.project / paths.PARAMS, job.store.root: run.marker}
    if root := job.arguments.get("root"):
        signs[root] = root
    for folder, sign in signs.items():
        if not sign.exists():
            raise InputError(
                f"{worker} does not see {folder}: put it on a shared file system, at the same path on all machines"
            )
    if _code_hash() != run.code:
        raise InputError(
            f"{worker} has other code of vid2vid than this machine: "
            "install the same version, and start the worker again"
        )


def _code_hash() -> str:
    released = hashing.file_sha256(fingerprint.RELEASED)
    return hashing.key_of({"released": released, "edited": fingerprint.edited_modules(source_code.all_modules())})
