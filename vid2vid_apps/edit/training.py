"""The stage `train` of an edit. Only a look has training clips: paint and grades need no network."""

import json
from pathlib import Path
from typing import Any

from safetensors.numpy import save_file

from pipeline import params, paths
from pipeline.context import TrainingContext
from pipeline.io import manifest
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.picture import InputVideo
from pipeline.runtime import allocator, log


def run(clips: Path, p: params.Train, context: TrainingContext, **others: Any) -> None:
    """Trains the network of the look, or writes an untrained one if there is no look."""
    if not manifest.clips(clips, "train"):
        return _write_untrained(context.out, p)
    with allocator.fast_imports():  # torch takes seconds
        from pipeline.training import train
        from vid2vid_apps.edit.keyframe_crops import KeyframeCrops
        from vid2vid_apps.edit.look.edit_network import EditNetwork

    train.run(clips, p=p, context=context, network=EditNetwork, reader=KeyframeCrops, **others)


def _write_untrained(out: Path, p: params.Train) -> None:
    """Writes all files of the stage `train`. The network has no stored weights: as it is built, it changes nothing."""
    description = {
        "class": "EditNetwork",
        "generator": p.generator.arguments(),
        "maps": MapKind(InputVideo()).as_attributes(),
        "untrained": True,
    }
    for folder in (paths.networks(out), paths.previews(out)):
        folder.mkdir()
    (paths.networks(out) / "generator.json").write_text(json.dumps(description, indent=1, sort_keys=True))
    save_file({}, paths.networks(out) / "generator.safetensors")
    paths.losses(out).write_text("step,generator_total\n")
    (paths.previews(out) / "none.txt").write_text("Nothing was trained.\n")  # DVC needs the folder
    log.say("train: the keyframes have no look, so there is nothing to train")
