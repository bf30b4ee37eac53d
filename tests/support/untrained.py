"""Generators with random weights, and a clip to synthesize with them."""

from pathlib import Path
from typing import Any

import numpy as np
import torch

from models.image_generator import FrameByFrame
from models.video_generator import VideoGenerator
from pipeline import params, paths
from pipeline.context import StageContext
from pipeline.inference import synthesize
from pipeline.inference.generator import TrainedGenerator, save_generator, update_description
from pipeline.io import arrays, manifest
from pipeline.maps.conditions.maps import MapKind
from pipeline.params.file import load
from pipeline.project import new_dataset
from tests.conftest import PARAMS_TEXT
from tests.support.mapped_clips import CAR, MappedClips

SMALL = {"width": 4, "downsamplings": 1, "blocks": 1, "fine_blocks": 1, "scales": 2, "past_frames": 2, "warping": True}
NO_LABELS = {"segmentation": {"backend": None, "weights_from": "mine"}, "instances": {"backend": None}}


def add_untrained(kind: MapKind, source: str = "videos", **sections: dict) -> None:
    """Adds the dataset `mine`, with an untrained model and the name of one training clip."""
    Path("params.yaml").write_text(PARAMS_TEXT)
    chosen = load(paths.PARAMS).entry(source).source.model_dump() | (
        {"test_share": 0.0} if source == "faceforensics" else {}
    )
    if "cut_bars" in chosen:  # tiny test videos may look like bars
        chosen["cut_bars"] = False
    new_dataset.add("mine", {"source": chosen, "clips": {"width": 48, "height": 32}, **NO_LABELS, **sections})
    save_untrained(paths.stage("mine", "train"), kind)
    manifest.write(paths.stage("mine", "clips"), [{"clip": "a", "split": "train", "key": "a"}])


class Street:
    """A dataset in `root` with the test clip `drive`, and generators for it."""

    def __init__(self, root: Path, num_frames: int) -> None:
        self.root, clips = root, MappedClips(root, {"labels"})
        clips.add("drive", "test", num_frames)
        self.maps = clips.maps().for_clip("drive")
        self.kind = self.maps.kind
        self.real = frames_in(root / "clips" / "drive")
        save_untrained(root / "train", self.kind)
        save_untrained_image_generator(root / "train_image_generator", self.kind)

    def generator(self) -> TrainedGenerator:
        return TrainedGenerator(paths.networks(self.root / "train"), "cpu")

    def synthesize(self, name: str = "video", first_frame: str = "itself") -> Path:
        """Runs the stage."""
        out = self.root / "out" / name
        out.mkdir(parents=True, exist_ok=True)
        synthesize.run_clip(
            self.root / "clips/drive",
            self.maps,
            train=self.root / "train",
            train_image_generator=self.root / "train_image_generator",
            p=params.Synthesize(first_frame=first_frame, crf=18),
            context=StageContext(out),
        )
        return out


def frames_in(folder: Path) -> np.ndarray:
    return arrays.reading(folder / "frames.zip")["rgb"][:]


def save_untrained(folder: Path, kind: MapKind, *, each_alone: bool = False, **changed: Any) -> None:
    torch.manual_seed(0)
    foreground = bool(kind.palette and kind.palette.foreground)
    arguments = {**SMALL, "map_channels": kind.channels, "foreground": foreground, "each_alone": each_alone, **changed}
    arguments["warping"] = not each_alone
    save_generator(paths.networks(folder), enlarge_weights(VideoGenerator(**arguments)), arguments, kind)


def save_untrained_with_looks(folder: Path, kind: MapKind) -> None:
    """Cars have one of two appearances, other things always the same."""
    save_untrained(folder, kind, appearance={"width": 2, "downsamplings": 1})
    nothing = [0.0] * 3
    mixture = {"weights": [0.5, 0.5], "means": [[-0.9] * 3, [0.9] * 3], "deviations": [nothing, nothing]}
    update_description(paths.networks(folder), mixtures={str(CAR): mixture})


def save_untrained_image_generator(folder: Path, kind: MapKind) -> None:
    torch.manual_seed(1)
    arguments = {
        "width": 4,
        "downsamplings": 1,
        "blocks": 1,
        "local_blocks": 1,
        "map_channels": kind.channels,
        "norm": "instance",
    }
    save_generator(paths.networks(folder), enlarge_weights(FrameByFrame(**arguments)), arguments, kind)


def enlarge_weights[N: torch.nn.Module](network: N) -> N:
    """Initial weights give uniform grey frames. Larger weights give colours and motion that tests can compare.

    Biases stay 0: otherwise the features of an empty past are constant, and normalization amplifies their rounding
    errors.
    """
    with torch.no_grad():
        for name, weight in network.named_parameters():
            if name.endswith("weight"):
                weight.add_(torch.randn_like(weight) * 0.04)
    return network
