"""Tiny video generators and their inputs."""

import torch

from models.maps import instance_edges, one_hot
from models.video_generator import VideoGenerator


def tiny(**changes) -> VideoGenerator:
    parts = {
        "map_channels": 3,
        "width": 8,
        "downsamplings": 2,
        "blocks": 2,
        "fine_blocks": 1,
        "scales": 2,
        "past_frames": 2,
    }
    return VideoGenerator(**{**parts, "foreground": True, "warping": True, **changes})


def tiny_inputs(*, num_frames: int, height: int = 24, width: int = 32) -> tuple:
    maps = torch.rand(2, 2 + num_frames, 3, height, width)
    return maps, maps[:, :, :1], torch.rand(2, 2, 3, height, width) * 2 - 1


def reference_maps(file, chunk: str) -> torch.Tensor:
    label, instance = (file.under("input")[f"{chunk}.{kind}"][:, :, 0] for kind in ("labels", "instances"))
    return torch.cat([one_hot(label.byte(), 4), instance_edges(instance.int())], dim=2).float()
