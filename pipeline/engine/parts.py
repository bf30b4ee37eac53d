"""Lets a stage for the whole data set, such as `evaluate`, work clip by clip. The parts are kept in the store alone.

The key of a part is that of the stage without the other clips. So one more test clip computes one more part.
"""

import json
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from pipeline import launch, params
from pipeline.engine import dispatch
from pipeline.engine.plan import Job
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError
from pipeline.fingerprint import key_of
from pipeline.io import manifest

FILE = "part.json"
FEW_PIXELS = 50_000_000
"""With fewer in all clips together, workers would take longer to start than they save."""


def with_parts(job: Job, dataset: str, machine: params.Machine, observer: dispatch.Observer) -> Job:
    """Adds the argument `for_clips`: see ForClips in pipeline/evaluation/scoring.py."""
    planned: list[dict[str, str]] = []

    def for_clips(title: str, calls: Mapping[str, Callable[[], Any]], pixels: int) -> list[Any]:
        parts = [_part(job, title, clip, call) for clip, call in calls.items()]
        planned.extend({"clip": part.name, "key": part.key} for part in parts)
        # `store prune` keeps these
        manifest.write(job.store.root / "planned" / f"{job.stage.name}@{dataset}.parts", planned)
        missing = [part for part in parts if not part.is_stored()]
        where = (
            machine.model_copy(update={"workers": 1, "devices": 1, "stall_seconds": None})
            if pixels < FEW_PIXELS
            else machine
        )
        outcomes = dispatch.compute(title, missing, where, observer, len(parts) - len(missing))
        launch.make_reproducible(job.device, job.threads)  # a part in this process has set one thread
        if failed := [outcome for outcome in outcomes if outcome.state == "failed"]:
            raise InputError("\n".join(map(str, failed)))
        return [json.loads((job.store.path(part.key) / FILE).read_text()) for part in parts]

    return replace(job, arguments={**job.arguments, "for_clips": for_clips})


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
    return Job(stage, clip, key, job.store, stage, {"call": call, "device": device}, job.libraries, device, threads=1)


def write(call: Callable[[], Any], device: str, out: Path) -> None:
    """`call` knows its device. The parameter tells the engine that the part may use a GPU."""
    (out / FILE).write_text(json.dumps(call()))
