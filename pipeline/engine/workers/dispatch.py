"""Sends jobs to this machine's workers or to Dask, and shows their progress."""

import os
import re
import time
from collections.abc import Generator, Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from threading import Event

from pipeline import params, paths
from pipeline.engine.checks.disk_space import DiskForecast
from pipeline.engine.plan import Job
from pipeline.engine.workers import multi_gpu, pool
from pipeline.engine.workers.worker import Outcome, SubjobsMissing
from pipeline.runtime import gpu_checks, progress, torchrun
from pipeline.runtime.machine_variables import setting_name


class Observer:
    """Keeps the progress of a stage, for the Prefect UI, and tells the stage when it is cancelled."""

    def __init__(self, run_cancelled: Event | None = None) -> None:
        self._run_cancelled = run_cancelled or Event()
        self.jobs: list[Job] = []
        self.finished: list[str] = []
        """The names of the jobs that have ended, except those that have failed."""

    def planned(self, jobs: list[Job]) -> None:
        """Is called with the jobs that will be computed."""
        self.jobs += jobs

    def ended(self, outcome: Outcome) -> None:
        if outcome.state != "failed" or outcome.is_bad_footage:
            self.finished.append(outcome.name)

    def is_cancelled(self) -> bool:
        """Returns whether the stage is to end without its remaining jobs."""
        return self._run_cancelled.is_set()


def compute(
    title: str, jobs: list[Job], machine: params.Machine, observer: Observer, reused: int, out: Path | None = None
) -> list[Outcome]:
    """Computes the jobs, and first the subjobs that they ask for. Returns the outcomes, sorted by name.

    `reused`: the number of further jobs, for the progress bar. `out`: where the results will be linked to.
    """
    if jobs:
        observer.planned(jobs)
    ended: dict[str, Outcome] = {}
    while remaining := [job for job in jobs if job.name not in ended]:
        outcomes = _compute(title, remaining, machine, observer, reused, out)
        waiting = {outcome.name: outcome.subjobs for outcome in outcomes if outcome.subjobs}
        ended |= {outcome.name: outcome for outcome in outcomes if not outcome.subjobs}
        for failure in _compute_subjobs(waiting, machine, observer):
            observer.ended(failure)
            ended[failure.name] = failure
    return [ended[name] for name in sorted(ended)]


def _compute_subjobs(
    waiting: dict[str, SubjobsMissing], machine: params.Machine, observer: Observer
) -> Iterator[Outcome]:
    """Computes the subjobs of all jobs that wait. Yields an outcome for each of these jobs that has failed by them."""
    subjobs = [subjob for missing in waiting.values() for subjob in missing.subjobs]
    if not subjobs:
        return
    observer.planned(subjobs)
    title = ", ".join(dict.fromkeys(missing.title for missing in waiting.values()))
    outcomes = {outcome.name: outcome for outcome in _compute(title, subjobs, machine, observer, 0, None)}
    for name, missing in waiting.items():
        failed = [outcomes[subjob.name] for subjob in missing.subjobs if outcomes[subjob.name].state == "failed"]
        if bad := [outcome for outcome in failed if outcome.is_bad_footage]:
            yield replace(bad[0], name=name)
        elif failed:
            yield Outcome(name, "failed", "\n".join(map(str, failed)))


def _compute(
    title: str, jobs: list[Job], machine: params.Machine, observer: Observer, reused: int, out: Path | None
) -> list[Outcome]:
    forecast = DiskForecast(title, jobs, out) if out and jobs[0].stage.clip_by_clip else None
    tracebacks = paths.RUNS / f"{time.strftime('%Y%m%d-%H%M%S')}-{re.sub('[@ ]', '-', title)}-{os.getpid()}"
    outcomes = []
    num_failed = num_bad = 0
    with closing(start(jobs, machine, observer)) as running, progress.Bar(title, len(jobs)) as bar:
        for outcome in running:
            outcomes.append(outcome)
            if outcome.subjobs:
                continue
            observer.ended(outcome)
            if outcome.trace:
                _write_traceback(tracebacks, outcome)
            num_bad += outcome.is_bad_footage
            num_failed += outcome.state == "failed" and not outcome.is_bad_footage
            note = f"{reused} reused, {num_failed} failed"
            bar.advance(f"{note}, {num_bad} unusable" if num_bad else note)
            if forecast:
                forecast.add(outcome.name)
    return outcomes


def start(jobs: list[Job], machine: params.Machine, observer: Observer) -> Generator[Outcome]:
    """Hands the jobs to Dask or to the local pool, and yields the outcomes in the order in which the jobs end."""
    if jobs[0].processes > 1:
        jobs = [multi_gpu.wrap_in_torchrun(job, machine.stall_seconds) for job in jobs]
    process = torchrun.this_process()
    stays_here = jobs[0].key_fields or jobs[0].processes > 1 or process.world_size > 1
    if machine.task_runner == "dask" and not stays_here:
        from pipeline.engine.workers import cluster  # Dask is optional

        return cluster.compute_all(jobs, machine, observer.is_cancelled)
    if machine.task_runner != "dask" and (address := os.environ.get("DASK_SCHEDULER_ADDRESS")):
        progress.notice(
            f"warning: the Dask cluster at {address} is not used, because {setting_name('task_runner')} is "
            f"{machine.task_runner}: set it to dask"
        )
    if jobs[0].uses_gpu and "torch" in jobs[0].libraries and not jobs[0].key_fields:
        require = gpu_checks.require_gpus if pool.computes_here(jobs, machine) else gpu_checks.require_gpus_for_others
        require(max(process.local_world_size, min(machine.devices, pool.num_workers(jobs, machine))))
    if jobs[0].uses_gpu and machine.workers < min(machine.devices, len(jobs)):
        progress.notice(f"only {machine.workers} of {machine.devices} GPUs have a worker: raise machine.workers")
    return pool.compute_all(jobs, machine, observer.is_cancelled)


def _write_traceback(folder: Path, outcome: Outcome) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    (folder / f"{Path(outcome.name).name.replace('*', 'all')}.traceback.txt").write_text(outcome.trace)
