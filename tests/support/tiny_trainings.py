"""Trainings of tiny networks on clips of moving stripes."""

from collections.abc import Collection
from pathlib import Path
from typing import Any

import pandas as pd
import torch
from safetensors.torch import load_file

from pipeline import params, paths
from pipeline.context import StageContext, TrainingContext
from pipeline.io.split_table import read_index
from pipeline.preprocessing.dataset import dataset
from pipeline.training import train
from pipeline.training.windows import Windows
from tests.support.mapped_clips import TRAINING, MappedClips
from tests.support.training_runs import short_perceptual_network

SMALL = {"width": 4, "layers": 2, "scales": 2}
TINY: dict[str, Any] = {
    "generator": {
        **TRAINING.generator.model_dump(),
        "width": 4,
        "downsamplings": 1,
        "blocks": 2,
        "fine_blocks": 1,
        "foreground": True,
    },
    "image_discriminator": SMALL,
    "video_discriminator": {**SMALL, "strides": [1, 2]},
    **{"steps": 6, "window_frames": 2, "sequence_frames": 6, "save_every": 2, "log_every": 2, "preview_every": 3},
}
PHASES = {
    "generator": {**TINY["generator"], "scales": 2},
    "earlier_phases": [
        {"scales": 1, "steps": 3, "sequence_frames": 4, "double_every": 2},
        {"scales": 2, "only_finest": True, "steps": 2, "sequence_frames": 4},
    ],
    "steps": 4,
}
VALIDATION = {"every": 2, "clips": 1, "frames": 4, "measure": "temporal_warp", "take": "best"}
IMAGE = params.TrainImageGenerator(
    enabled=True,
    generator=params.ImageGenerator(width=8, downsamplings=2, blocks=1, local_blocks=1),
    **{"scales": 1, "steps": 2, "learning_rate": 0.001, "batch_size": 2},
)


def section(**changes: Any) -> params.Train:
    return params.Train.model_validate({**TRAINING.model_dump(), **TINY, **changes})


class Folder:
    """A dataset, and trainings with it."""

    def __init__(self, root: Path, has: Collection[str] = ("labels",), headless: str = "") -> None:
        """`headless`: names of the clips in which people have no head."""
        self.root, clips = root, MappedClips(root, set(has))
        for clip, num_frames in (("a", 12), ("b", 10), ("c", 11)):
            clips.add(clip, "train", num_frames, with_heads=clip not in headless)
        self.stages: dict[str, Any] = {
            "clips": clips.folder("clips"),
            "optical_flow": clips.folder("optical_flow"),
            "maps": clips.maps(),
        }
        clips.add("held_out", "test", 10)
        out = clips.folder("dataset")
        for split in ("train", "test"):
            dataset.run_split(
                split, **self.stages, p=params.Dataset(exclude=[], min_frames=6), context=StageContext(out)
            )
        self.stages["dataset"] = out
        self.index, self.kind = read_index(out, "train"), clips.maps().for_clip("a").kind

    def windows(self, p: params.Train) -> Windows:
        return Windows(
            self.stages["clips"], self.stages["optical_flow"], self.stages["maps"], self.index, p, past_frames=2
        )

    def train(self, name: str, stage: str = "train", phases: Path | None = None, **changes: Any) -> Path:
        """Returns the folder of the result. Another call with the same name resumes the training."""
        p, image = section(**changes), None
        if stage == "train_image_generator":
            p, image = IMAGE.apply_to(p), IMAGE
        out, work = self.root / name, self.work(name)
        for folder in (out, work):
            folder.mkdir(exist_ok=True)
        context = TrainingContext(out, work=work, watch=self.root / f"{name}.watch", title=stage, phases=phases)
        with short_perceptual_network():
            train.run(**self.stages, p=p, context=context, image=image)
        return out

    def work(self, name: str) -> Path:
        return self.root / f"{name}.work"

    def saved_step(self, name: str) -> int:
        return torch.load(paths.training_state(self.work(name)))["step"]


def weights(out: Path) -> dict[str, torch.Tensor]:
    return load_file(paths.networks(out) / "generator.safetensors")


def terms(out: Path) -> set[str]:
    return {
        name for name in pd.read_csv(paths.losses(out)).columns if not name.endswith(("step", "_total", "_gradient"))
    }
