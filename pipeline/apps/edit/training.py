"""The result of a training of zero steps. An edit gets it if its keyframes have only paint and grades, which need no network."""

import json
from pathlib import Path

from safetensors.numpy import save_file

from pipeline import params, paths
from pipeline.conditions.maps import MapKind
from pipeline.conditions.picture import InputVideo


def write(out: Path, p: params.Train) -> None:
    """Writes all files of the stage `train`. The network has no stored weights: as it is built, it changes nothing."""
    description = {
        "class": "EditNetwork",
        "generator": p.generator.model_dump(),
        "maps": MapKind(InputVideo()).as_attributes(),
        "untrained": True,
    }
    for folder in (paths.networks(out), paths.previews(out)):
        folder.mkdir()
    (paths.networks(out) / "generator.json").write_text(json.dumps(description, indent=1, sort_keys=True))
    save_file({}, paths.networks(out) / "generator.safetensors")
    paths.losses(out).write_text("step,generator_total\n")
    (paths.previews(out) / "none.txt").write_text("Nothing was trained.\n")  # DVC needs the folder
    print("train: the keyframes have no look, so there is nothing to train", flush=True)
