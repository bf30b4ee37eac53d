"""Trains the first scale of `cityscapes`, with narrow networks, on as many windows in batches of 1 and of 8.

The data are rendered streets of 64x32. Larger batches train with and without `train.learning_rate_scale`.
"""

import argparse
import json
from contextlib import chdir
from pathlib import Path
from typing import Any

from ruamel.yaml import YAML

from benchmarks.deployments import vid2vid
from benchmarks.measure import print_table
from pipeline import paths
from pipeline.params.file import load

NAME = "batches"
WINDOWS = 2000
CLIP = {"width": 64, "height": 32}
CLIP_FRAMES = 8
CASES = ((1, 1.0), (8, 1.0), (8, 2.8))
"""The batch size, and the scale of the learning rates."""
SCORES = {"psnr": "PSNR", "resnet_distance": "distance", "flow_distance": "flow distance", "sharpness": "sharpness"}


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.batch_size", description=__doc__)
    parser.add_argument("project", type=Path, help="folder for the project")
    project = parser.parse_args().project
    project.mkdir(parents=True, exist_ok=True)
    with chdir(project):
        if not paths.PARAMS.exists():
            vid2vid("new", "--like", "exact-street", "--name", NAME)
        rows = [[str(batch_size), f"{scale:g}", *scores(batch_size, scale)] for batch_size, scale in CASES]
    print_table(["batch size", "learning_rate_scale", *SCORES.values()], rows)


def scores(batch_size: int, scale: float) -> list[str]:
    settings = YAML().load(paths.PARAMS)
    settings["machine"].update(threads=1, workers=1)
    entry = settings["datasets"][NAME]
    entry["source"].update(CLIP, train_clips=150, test_clips=12, long_frames=0)
    entry["source"].update(train_frames=CLIP_FRAMES, test_frames=CLIP_FRAMES)
    entry["clips"] = CLIP | {"frames": CLIP_FRAMES}
    entry["synthesize"] = {"first_frame": "given"}
    entry["train"] = first_scale() | {"batch_size": batch_size, "step_share": 1 / batch_size}
    entry["train"]["learning_rate_scale"] = scale
    YAML().dump(settings, paths.PARAMS)
    vid2vid("run", NAME, "--stage", "evaluate")
    measured = json.loads((paths.stage(NAME, "evaluate") / "metrics.json").read_text())["vid2vid"]
    return [f"{measured[name]:.3g}" for name in SCORES]


def first_scale() -> dict[str, Any]:
    """Returns the section `train`: one phase of single windows, with the learning rate of the entry's first phase."""
    example = load(paths.PARAMS).example("cityscapes").train
    train = example.model_dump()
    train.update(earlier_phases=[], steps=WINDOWS, window_frames=3, sequence_frames=3)
    train.update(learning_rate=example.phases()[0].learning_rate, decay_from=0.5, decay_stairs=10, norm_groups=1)
    train.update(vgg_weights=None, precision="float32", checkpointing=False)
    train["generator"].update(width=16, blocks=3, downsamplings=2, scales=1)
    train["image_discriminator"].update(width=8, scales=1)
    train["video_discriminator"].update(width=8, scales=1, strides=[1])
    return train


if __name__ == "__main__":
    main()
