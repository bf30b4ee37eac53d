"""The function of the stages train and train_image_generator. Importing torch takes seconds, so this file does it only to train."""

from pathlib import Path

from pipeline import launch, params
from pipeline.apps.edit import training as untrained
from pipeline.conditions.maps import Maps
from pipeline.io import manifest
from pipeline.params.tasks import Task


def run(
    clips: Path,
    maps: Maps,
    optical_flow: Path | None,
    dataset: Path,
    out: Path,
    work: Path,
    watch: Path,
    p: params.Train,
    device: str,
    stage: str,
    image: params.TrainImageGenerator | None = None,
    task: Task = "maps",
) -> None:
    """See `train.run`."""
    if task == "edit" and not manifest.clips(clips, "train"):
        return untrained.write(out, p)
    with launch.fast_imports():
        from pipeline.training import train

    train.run(clips, maps, optical_flow, dataset, out, work, watch, p, device, stage, image, task=task)
