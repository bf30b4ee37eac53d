"""Keypoints of body, hands and face by MediaPipe's networks, only of the people whom DETR finds."""

from collections.abc import Iterable, Iterator
from functools import partial
from math import sqrt
from pathlib import Path

import numpy as np
import torch
from jaxtyping import Float32, UInt8
from torch.nn import functional as F
from torchvision.ops import box_convert

from pipeline.io.images.pixels import Picture
from pipeline.preprocessing.backends.pose import Person, Poses, _hand_tracking, mediapipe
from pipeline.preprocessing.backends.pose._box_tracking import follow_people
from pipeline.preprocessing.segmenter import outlines
from pipeline.preprocessing.segmenter.network import normalise_frames
from pipeline.weights import cached_network

MACHINE_IN_KEY = True
GPU_SPEEDUP = 3  # DETR sees only some frames, and MediaPipe stays on the CPU
WEIGHTS = ("mediapipe-*", "detr-resnet-50")

DETR_PIXELS = 400 * 712
"""DETR sees frames of this area. Its time grows with the area, and with less it misses distant people."""
CONFIRM_SECONDS = 0.8
"""DETR's interval while it only confirms the tracked people. It is under a second, because somebody may enter."""

_detr = cached_network(outlines.load_detr)


def build(device: str, clips: Path | None = None) -> Poses:
    """Returns the poses of a clip, which it reads ahead. A camera has no `clips`, and gets MediaPipe alone."""
    if clips is None:
        return mediapipe.build()
    return mediapipe.read_ahead(clips, partial(with_tracked_hands, device=device))


def in_shot(frames: Iterable[Picture], device: str, confirmed_stride: int = 0) -> Iterator[list[Person]]:
    """Yields the people in each frame of a shot. `confirmed_stride`: see `follow_people`."""
    return follow_people(frames, partial(person_boxes, device=device), confirmed_stride)


def with_tracked_hands(frames: Iterable[Picture], frames_per_second: float, device: str) -> Iterator[list[Person]]:
    find = partial(in_shot, device=device, confirmed_stride=int(CONFIRM_SECONDS * frames_per_second))
    return _hand_tracking.track_hands(frames, find, frames_per_second)


def person_boxes(rgb: UInt8[np.ndarray, "h w 3"], device: str) -> Float32[np.ndarray, "n 5"]:
    """Returns all of DETR's boxes: left, top, right and bottom in pixels, and the probability of a person."""
    corners, scores = detect(rgb, device)
    return np.column_stack([corners, scores[:, outlines.class_names().index("person")]])


@torch.inference_mode()
def detect(
    rgb: UInt8[np.ndarray, "h w 3"], device: str
) -> tuple[Float32[np.ndarray, "n 4"], Float32[np.ndarray, "n k"]]:
    """Returns the corners of all of DETR's boxes in pixels, and the probability of each class."""
    height, width = rgb.shape[:2]
    scale = sqrt(DETR_PIXELS / (height * width))
    size = round(height * scale), round(width * scale)
    detected = _detr(device)(F.interpolate(normalise_frames(rgb[None], device), size, mode="bicubic", antialias=True))
    corners = box_convert(detected.pred_boxes[0], "cxcywh", "xyxy").cpu().numpy()
    scores = detected.logits[0].softmax(dim=-1)[:, :-1].cpu().numpy()
    return corners * np.array([width, height] * 2, np.float32), scores
