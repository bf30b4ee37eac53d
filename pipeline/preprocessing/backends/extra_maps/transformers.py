"""Depth by a model of the library transformers: relative inverse depth, from 0 (far) to 1 (near) in each clip."""

from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryFile
from typing import Any

import cv2
import numpy as np
import torch
from jaxtyping import Float32

from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.preprocessing.backends.extra_maps import WholeClip
from pipeline.preprocessing.backends.extra_maps._alignment import align_frames
from pipeline.preprocessing.segmenter.pretrained_network import from_folder
from pipeline.runtime.progress import track
from pipeline.weights import load_once, path_of

ARCHITECTURES = ("depth_anything", "dpt")
"""Others pad their input, or need to know the camera."""
NEAREST_METRES = 0.01
RAMP_FRAMES = 60
"""A change of the range is spread over this many frames, so that it is slower than the changes of the scene."""


def build(
    clips: Path, device: str, weights: str, smooth: bool = False, bar: str = "", carried: dict[str, Any] | None = None
) -> WholeClip:
    """Estimates the depth of each frame of the clip, and returns the maps one after the other.

    `weights`: OWNER/MODEL@COMMIT on the Hugging Face hub, or a folder that `save_pretrained` has written.

    `smooth`: scale the maps bilinearly, as the makers of the models do. Otherwise, the nearest pixel is taken.
    A dataset has true, unless it says otherwise.
    """
    network, processor = load_once(_load, path_of(weights), device)
    frames = arrays.reading(clips / "frames.zip")["rgb"]
    depths = (_inverse_depth(network, processor, rgb, device) for rgb in track(frames, bar, len(frames)))
    size = frames.shape[2], frames.shape[1]
    interpolation = cv2.INTER_LINEAR if smooth else cv2.INTER_NEAREST_EXACT
    carried = {} if carried is None else carried
    aligned = align_frames((cv2.resize(depth, size, interpolation=interpolation) for depth in depths), carried)
    return _scale_to_unit_range(aligned, carried)


def _load(folder: Path, device: str) -> tuple[Any, Any]:
    network, processor = from_folder(folder, "AutoModelForDepthEstimation", "depth")
    if network.config.model_type not in ARCHITECTURES:
        raise InputError(f"{folder} is a {network.config.model_type}: choose a Depth Anything or a DPT")
    if getattr(processor, "do_pad", False):
        raise InputError(
            f"{folder} pads its input, as the DPTs do that give distances: choose a Depth Anything, or another DPT"
        )
    return network.to(device), processor


@torch.inference_mode()
def _inverse_depth(network: Any, processor: Any, rgb: Picture, device: str) -> Float32[np.ndarray, "h w"]:
    image = processor(images=torch.from_numpy(rgb).movedim(-1, 0), return_tensors="pt")["pixel_values"]
    depth = network(pixel_values=image.to(device)).predicted_depth[0].cpu().numpy()
    if getattr(network.config, "depth_estimation_type", "") == "metric":
        depth = 1 / depth.clip(NEAREST_METRES)
    return depth


def _scale_to_unit_range(frames: Iterator[np.ndarray], carried: dict[str, Any]) -> WholeClip:
    """Scales the frames of a clip together to 0..1. They wait in a file until the range is known.

    In a later segment of a video, the range moves gradually from that of the previous segment to this one's.
    """
    with TemporaryFile() as file:
        ends = []
        for frame in frames:
            np.save(file, frame)
            ends.append((frame.min(), frame.max()))
        own = np.array([np.min(ends), np.ptp(ends) or 1], np.float32)
        previous = carried.get("range", own)
        file.seek(0)
        for t in range(len(ends)):
            carried["range"] = previous + (own - previous) * min(1, (t + 1) / RAMP_FRAMES)
            low, span = carried["range"]
            yield ((np.load(file) - low) / span).clip(0, 1).astype(np.float16)[..., None]
