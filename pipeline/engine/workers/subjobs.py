"""Splits a job into subjobs. It stops where it needs their results, and is started again when they are stored.

A stage for the whole dataset, such as `evaluate`, has a subjob for each clip. Its key is that of the stage without
the other clips. So one more test clip computes one more subjob. Their results are kept only in the store.

A long video has a subjob for each part. Their results are in the job's folder `work`, and are removed with it.
"""

import json
import pickle
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

from pipeline.context import StageContext
from pipeline.engine.plan import Job
from pipeline.engine.stages import STAGES
from pipeline.engine.workers import pool, worker
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.io.manifest import Row
from pipeline.io.store import Store
from pipeline.runtime import determinism, progress
from pipeline.runtime.hashing import key_of

JSON_FILE, OTHER_FILE = "part.json", "part"
FEW_PIXELS = 50_000_000
"""With fewer in all clips together, one worker computes all subjobs, because starting others takes seconds."""
FEW_PIXELS_FOR_IDLE_WORKERS = 1_000_000
"""The same limit if several workers are running already."""


def with_subjobs(job: Job, dataset: str) -> Job:
    """Gives the job's context an `in_parts`, or a `for_clips` and a `clip_files`, that use all workers."""
    if job.stage.per == "sequence":
        return replace(job, context=replace(job.context, in_parts=partial(_in_parts, job)))
    if not job.key_fields:
        return job
    split = f".{job.name}" if job.stage.per == "split" else ""
    planned = job.store.project / "planned" / f"{job.stage.name}@{dataset}{split}.parts"
    few_pixels = FEW_PIXELS_FOR_IDLE_WORKERS if pool.num_idle_workers() > 1 else FEW_PIXELS
    subjobs = ClipSubjobs(job, planned, few_pixels)
    return replace(job, context=replace(job.context, for_clips=subjobs.results, clip_files=subjobs.files))


@dataclass(frozen=True)
class ClipSubjobs:
    """Runs a subjob for each clip. Raises SubjobsMissing if the workers have to compute some first."""

    job: Job
    planned: Path
    few_pixels: int
    rows: list[Row] = field(default_factory=list)
    """The subjobs of all calls so far. `store prune` keeps them, because they are written to `planned`."""

    def results(self, title: str, calls: Mapping[str, Callable[[], Any]], pixels: int) -> list[Any]:
        subjobs = [
            _make_subjob(self.job, title, clip, partial(_write_json, call), JSON_FILE, _device(call))
            for clip, call in calls.items()
        ]
        files = self._compute(title, subjobs, pixels)
        if "torch" in sys.modules:  # a subjob has set one thread
            determinism.make_reproducible(self.job.device, self.job.threads)
        return [json.loads(file.read_text()) for file in files]

    def files(self, title: str, calls: Mapping[str, Callable[[Path], None]], pixels: int) -> list[Path]:
        subjobs = [_make_subjob(self.job, title, clip, call, OTHER_FILE, _device(call)) for clip, call in calls.items()]
        return self._compute(title, subjobs, pixels)

    def _compute(self, title: str, subjobs: list[Job], pixels: int) -> list[Path]:
        self.rows.extend({"clip": subjob.name, "key": subjob.key} for subjob in subjobs)
        manifest.write(self.planned, self.rows)
        self.job.store.claim(subjob.key for subjob in subjobs)
        missing = [subjob for subjob in subjobs if not subjob.is_stored()]
        if missing and pixels >= self.few_pixels:
            raise worker.SubjobsMissing(title, missing)
        outcomes = [worker.compute(subjob) for subjob in progress.track(missing, title, len(missing))]
        if failed := [outcome for outcome in outcomes if outcome.state == "failed"]:
            raise InputError("\n".join(f"{outcome.name}: {outcome.problem}" for outcome in failed))
        return [self.job.store.path(subjob.key) / subjob.stage.files[0] for subjob in subjobs]


def _device(call: Callable[..., Any]) -> str:
    return str(getattr(call, "keywords", {}).get("device", "cpu"))


def _make_subjob(job: Job, title: str, clip: str, call: Callable[[Path], None], file: str, device: str) -> Job:
    assert job.key_fields
    inputs = {}
    for read, keys in job.key_fields["inputs"].items():
        if read not in STAGES:  # the name of a split
            continue
        if STAGES[read].clip_by_clip:
            inputs[read] = keys.get(clip)
        else:  # the table of the test split changes with every new clip
            inputs[read] = {name: key for name, key in keys.items() if name != "test"}
    fields = {**job.key_fields, "inputs": inputs, "part": title}
    if job.stage.per == "split":  # its settings only choose the clips
        fields["parameters"] = {}
    stage = replace(job.stage, function=f"{__name__}:write", per="clip", files=(file,))
    arguments = {"call": pickle.dumps(call), "file": file}  # the driver passes it on, and must not import torch
    context, key = StageContext(Path(), device=device), key_of(fields)
    return Job(stage, clip, key, job.store, stage, arguments, context, job.libraries, device, threads=1, code=job.code)


def write(call: bytes, file: str, context: StageContext) -> None:
    """Runs the pickled call, which writes this file."""
    pickle.loads(call)(context.out / file)


def _write_json(call: Callable[[], Any], file: Path) -> None:
    file.write_text(json.dumps(call()))


def _in_parts(job: Job, title: str, calls: Sequence[Callable[[Path], None]]) -> list[Path]:
    """Returns the folder that each call has written. Raises SubjobsMissing until the workers have computed all."""
    store = Store(job.store.work(job.key))
    stage = replace(job.stage, function=f"{__name__}:write_part")
    keys = [key_of({"job": job.key, "part": [title, number, len(calls)]}) for number in range(len(calls))]
    missing = [
        replace(
            job,
            stage=stage,
            called=stage,
            name=f"{job.name} ({title}, part {number} of {len(calls)})",
            key=key,
            store=store,
            arguments={"call": pickle.dumps(call), "root": job.arguments["root"]},
        )
        for number, (key, call) in enumerate(zip(keys, calls, strict=True), start=1)
        if not store.has(key)
    ]
    if missing:
        raise worker.SubjobsMissing(title, missing)
    return list(map(store.path, keys))


def write_part(call: bytes, root: Path, context: StageContext) -> None:
    """Runs the pickled call. `root` only tells the engine that it reads the raw files."""
    pickle.loads(call)(context.out)
