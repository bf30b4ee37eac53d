"""Computes the jobs of a sample with the workers of the whole run, and scales their costs up to that run."""

import time
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from itertools import cycle, islice
from math import ceil
from pathlib import Path
from statistics import mean

from pipeline import params
from pipeline.context import TrainingContext
from pipeline.engine.checks.disk_space import folder_bytes
from pipeline.engine.plan import Job
from pipeline.engine.trial.workload import FrameCounts, Workload
from pipeline.engine.workers import dispatch, pool
from pipeline.engine.workers.worker import Outcome
from pipeline.runtime import progress
from pipeline.runtime.costs import Cost, CostEstimate, read_parts
from pipeline.runtime.hashing import key_of


class JobFailed(Exception):
    def __init__(self, outcome: Outcome) -> None:
        super().__init__(outcome.problem)
        self.outcome = outcome


def measure_frame_jobs(name: str, jobs: list[Job], counts: FrameCounts, machine: params.Machine) -> CostEstimate:
    """Computes the jobs, and returns the costs of the whole run. Raises JobFailed.

    If that run is larger, the jobs are repeated until all of its workers have loaded their networks, and have run
    again without loading them. So a GPU is as full as in the run, and the time to start is not multiplied.
    """
    frames = counts.time_workload(jobs)
    workers = pool.num_workers(jobs[:1] * len(frames.whole_run), machine)
    num_copies = max(0, 2 * workers - len(jobs)) if frames.growth > 1 else 0
    frames_of = {job.name: count for job, count in zip(jobs, frames.sample, strict=True)}
    copies = []
    for number, job in enumerate(islice(cycle(jobs), num_copies)):
        copies.append(replace(job, name=f"{job.name} {number}", key=key_of({job.key: number})))
        frames_of[copies[-1].name] = frames_of[job.name]
    if workers < machine.workers and len(frames.whole_run) < len(frames_of):  # the copies must not add workers
        machine = machine.model_copy(update={"workers": workers, "devices": min(workers, machine.devices)})

    start = time.perf_counter()
    outcomes = list(compute_jobs(name, [*jobs, *copies], machine))
    elapsed = time.perf_counter() - start
    for copy in copies:
        copy.store.remove(copy.key)

    rates = sorted(outcome.cost.seconds / max(1, frames_of[outcome.name]) for outcome in outcomes)
    seconds = mean(rates[: max(1, len(rates) - workers)])  # without the first job of each worker
    to_start = max(0.0, elapsed - seconds * _frames_of_slowest_worker(list(frames_of.values()), workers))
    total = to_start + seconds * _frames_of_slowest_worker(frames.whole_run, workers)
    disk = counts.bytes_of_run(jobs)
    unit = "clip" if jobs[0].stage.per == "caption" else "frame"
    return CostEstimate(name, _with_peaks(seconds, [outcome.cost for outcome in outcomes]), unit, total, disk, workers)


def measure_training(
    name: str, job: Job, frames: FrameCounts, machine: params.Machine
) -> tuple[CostEstimate, list[CostEstimate]]:
    """Computes a training, which logs its own parts. Returns their sum, and the parts. Raises JobFailed."""
    start = time.perf_counter()
    (outcome,) = compute_jobs("", [job], machine)
    assert isinstance(job.context, TrainingContext) and job.context.trial
    elapsed, parts = time.perf_counter() - start, read_parts(job.context.trial)
    result = job.store.path(job.key)
    for part in parts:
        part.processes = job.processes
        if part.name == "videos":
            _scale_videos(part, result, frames.clip_workload("test"))
        elif part.name == "base frames":
            _scale_base_frames(part, job.arguments["p"].refiner.max_base_clips, frames.clip_workload("train"))
    to_start = max(0.0, elapsed - sum(part.seconds_in_trial for part in parts))
    total = to_start + sum(part.total_seconds for part in parts)
    disk = sum(file.stat().st_size for file in result.rglob("*.safetensors")) + sum(part.disk for part in parts)
    cost = _with_peaks(elapsed, [outcome.cost, *(part.cost for part in parts if part.cost)])
    return CostEstimate(name, cost, "", total, disk, job.processes), parts


def _scale_videos(part: CostEstimate, result: Path, test: Workload) -> None:
    """Fills in the estimate for the test clips that a method generates after its training."""
    assert part.cost
    seconds = part.cost.seconds / _frames_of_slowest_worker(test.sample, part.processes)
    part.total_seconds = seconds * _frames_of_slowest_worker(test.whole_run, part.processes)
    part.cost, part.unit = replace(part.cost, seconds=seconds), "frame"
    part.disk = sum(folder_bytes(file.parent) for file in result.glob("*/frames.zip")) * test.growth


def _scale_base_frames(part: CostEstimate, max_clips: int | None, training: Workload) -> None:
    """Fills in the estimate for the refiner's base frames, from the time of a clip of the sample."""
    assert part.cost
    clips_per_process = ceil(len(training.whole_run[:max_clips]) / part.processes)
    part.total_seconds = part.cost.seconds * clips_per_process * mean(training.whole_run) / mean(training.sample)


def compute_jobs(title: str, jobs: list[Job], machine: params.Machine) -> Iterator[Outcome]:
    """Yields the outcome of each job. Raises JobFailed at the first that fails, and ends the others."""
    with closing(dispatch.start(jobs, machine, dispatch.Observer())) as outcomes:
        for outcome in progress.track(outcomes, title, len(jobs)):
            if outcome.state == "failed":
                raise JobFailed(outcome)
            yield outcome


def _with_peaks(seconds: float, costs: list[Cost]) -> Cost:
    """Returns a cost with the most memory that any of these has needed."""
    return Cost(seconds, max(cost.memory for cost in costs), max(cost.gpu_memory for cost in costs))


def _frames_of_slowest_worker(frames_of_jobs: list[int], workers: int) -> float:
    return max(sum(frames_of_jobs) / workers, *frames_of_jobs)
