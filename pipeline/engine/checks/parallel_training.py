"""Finds how many processes can train together with the batch sizes and the normalization of a dataset."""

from pipeline import params
from pipeline.engine.stages import STAGES
from pipeline.params.file import Params
from pipeline.runtime.progress import notice


def training_processes(stage: str, dataset: str, all_params: Params) -> int:
    """Returns how many of `machine.devices` can train together. Prints why if these are not all."""
    entry, devices = all_params.entry(dataset), all_params.machine.devices
    processes = next(number for number in range(devices, 0, -1) if not why_not_parallel(number, stage, entry))
    if processes < devices:
        notice(
            f"{stage}@{dataset} uses only {processes} of {devices} devices: {why_not_parallel(devices, stage, entry)}"
        )
    return processes


def why_not_parallel(processes: int, stage: str, entry: params.Entry) -> str:
    """Returns the setting that keeps this many processes from training together, or an empty string."""
    is_image_model = params.TrainImageGenerator in STAGES[stage].settings.values()
    if not is_image_model and any(phase.batch_size % processes for phase in entry.train.phases()):
        others = "earlier_phases and refiner" if entry.train.refiner else "earlier_phases"
        return f"train.batch_size must be a multiple of {processes}, the number of processes, also in {others}"
    image_model = entry.train_image_generator
    if is_image_model and image_model.enabled and image_model.batch_size % processes:
        return f"{stage}.batch_size must be a multiple of {processes}, the number of processes"
    if entry.train.generator.norm == "batch" and processes > 1:
        return f"train.generator.norm must be instance or paper when {processes} processes train together"
    return ""
