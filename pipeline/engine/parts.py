"""Lets a stage for the whole data set, such as `evaluate`, work clip by clip. The parts are kept in the store alone.

The key of a part is that of the stage without the other clips. So one more test clip computes one more part.
"""

import json
import pickle
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from pipeline import launch, progress
from pipeline.engine import worker
from pipeline.engine.plan import Job
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError
from pipeline.fingerprint import key_of
from pipeline.io import manifest
from pipeline.io.manifest import Row

FILE = "part.json"
FEW_PIXELS = 50_000_000
"""With fewer in all clips together, one worker computes all parts."""


def with_parts(job: Job, dataset: str) -> Job:
    """Adds the argument `for_clips`: see ForClips in pipeline/evaluation/scoring.py."""
    planned = job.store.root / "planned" / f"{job.stage.name}@{dataset}.parts"
    return replace(job, arguments={**job.arguments, "for_clips": partial(_for_clips, job, planned, [])})


def _for_clips(
    job: Job, planned: Path, rows: list[Row], title: str, calls: Mapping[str, Callable[[], Any]], pixels: int
) -> list[Any]:
    """Returns the result of each call. Raises PartsMissing if the workers have to compute some first.

    `rows`: the parts of all calls so far. `store prune` keeps them, because they are written to `planned`.
    """
    parts = [_part(job, title, clip, call) for clip, call in calls.items()]
    rows.extend({"clip": part.name, "key": part.key} for part in parts)
    manifest.write(planned, rows)
    missing = [part for part in parts if not part.is_stored()]
    if missing and pixels >= FEW_PIXELS:
        raise worker.PartsMissing(title, missing)
    outcomes = [worker.compute(part) for part in progress.track(missing, title, len(missing))]
    launch.make_reproducible(job.device, job.threads)  # a part has set one thread
    if failed := [outcome for outcome in outcomes if outcome.state == "failed"]:
        raise InputError("\n".join(f"{outcome.name}: {outcome.problem}" for outcome in failed))
    return [json.loads((job.store.path(part.key) / FILE).read_text()) for part in parts]


def _part(job: Job, title: str, clip: str, call: Callable[[], Any]) -> Job:
    assert job.key_parts
    inputs = {
        stage: keys.get(clip)
        if STAGES[stage].clip_by_clip
        else {name: key for name, key in keys.items() if name != "test"}
        for stage, keys in job.key_parts["inputs"].items()
    }
    key = key_of({**job.key_parts, "threads": 1, "inputs": inputs, "part": title})
    stage = replace(job.stage, function="pipeline.engine.parts:write", per="clip", files=(FILE,))
    device = getattr(call, "keywords", {}).get("device", "cpu")
    arguments = {"call": pickle.dumps(call), "device": device}  # the driver passes it on, and must not import torch
    return Job(stage, clip, key, job.store, stage, arguments, job.libraries, device, threads=1, code=job.code)


def write(call: bytes, device: str, out: Path) -> None:
    """`call` knows its device. The parameter tells the engine that the part may use a GPU."""
    (out / FILE).write_text(json.dumps(pickle.loads(call)()))
