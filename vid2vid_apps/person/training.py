"""The stage `train` of a person. With `source.real_pixels`, it also collects their references."""

from pathlib import Path
from typing import Any

from pipeline import params, paths
from pipeline.context import TrainingContext
from pipeline.inference.folder import REFERENCES
from pipeline.io.split_table import read_index
from pipeline.runtime import torchrun
from pipeline.training import train
from pipeline.training.validation import hold_out
from vid2vid_apps.person.references import PersonReferences


def run(clips: Path, dataset: Path, p: params.Train, context: TrainingContext, **others: Any) -> None:
    train.run(clips, dataset=dataset, p=p, context=context, **others)
    training_clips, _ = hold_out(read_index(dataset, "train"), p.validation)
    if torchrun.this_process().rank != 0:
        return
    if references := PersonReferences.from_clips([clips / name for name in training_clips["clip"]]):
        references.save(paths.networks(context.out) / REFERENCES)
