"""Adds the setting to change to the error of a job."""

from pipeline import params
from pipeline.engine.stages import STAGES
from pipeline.engine.workers.worker import Outcome
from pipeline.errors import mentions_memory, one_line
from pipeline.runtime.costs import CostEstimate


def with_advice(
    failed: Outcome, stage: str, name: str, *, part: CostEstimate | None, dataset: str, machine: params.Machine
) -> str:
    """Returns the message for a trial.

    `name`: that of the stage, or of its map or method. `part`: the part of a training that has not ended.
    """
    problem = one_line(failed.problem) if failed.trace else failed.problem
    is_too_large = mentions_memory(problem)
    if part and is_too_large and failed.trace and part.name.startswith("phase"):
        sizes = "batch_size" if stage == "train_image_generator" else "batch_size or window_frames"
        return f"{part.name}: {problem}; lower {sizes} in datasets.{dataset}.{part.settings}"
    if part:
        return f"{part.name}: {problem}; see datasets.{dataset}.{part.settings}"
    if not failed.trace:  # an error in the input names its setting
        return problem
    sections = [f"extra_maps.{name}"] if STAGES[stage].per == "map" else STAGES[stage].section_names()
    where = ".".join(["datasets", dataset, *sections[:1]])
    has_backend = stage in (*params.MAPS, "optical_flow", *params.OPTIONAL_SECTIONS)
    if is_too_large:
        workers = "machine.workers_per_gpu" if machine.device == "cuda" else "machine.workers"
        if stage == "edges" or not has_backend:
            return f"{problem}; lower {workers}, or the size of the clips"
        size = {"optical_flow": "scale", "captions": "frames"}.get(stage, "batch_size")
        return f"{problem}; lower {workers}, or {where}.{size}"
    return f"{problem}; fix the backend, or change {where}.backend" if has_backend else f"{problem}; see {where}"
