"""Loads SAM 2, and lets it recognize an object in a crop of another frame."""

import threading
from copy import copy
from dataclasses import dataclass

import cv2
import numpy as np
import torch
from jaxtyping import Bool, Float
from torch import Tensor
from torch.nn import functional as F

from pipeline import weights
from pipeline.io.images.pixels import Picture
from vid2vid_apps.shared.sam2.model import MAX_POINTERS, ImageFeatures, Sam2
from vid2vid_apps.shared.tracking.mask_track import WEIGHTS

SIDE = 384
"""In pixels: both sides of a window, as SAM sees it. SAM was trained with whole frames at 1024."""
RECENT = 2
"""How many recent frames are remembered, besides the marked one. SAM was trained with 6."""

_loading = threading.Lock()


def load(device: str = "cpu") -> Sam2:
    """Loads the network once for each device, also if several threads ask for it."""
    with _loading:
        return _load(device)


@weights.cached_network
def _load(device: str) -> Sam2:
    return Sam2(WEIGHTS, SIDE, device)


@dataclass(frozen=True)
class Prediction:
    """What SAM takes for the object in a crop."""

    logits: Float[np.ndarray, "h w"]
    object_score: float
    """A logit: positive if the object is visible."""
    iou: float
    """The IoU that SAM expects."""
    features: ImageFeatures
    pointer: Tensor
    """SAM's object pointer: a vector that describes the object to later frames."""


class MemoryBank:
    """What SAM knows of an object: the marked frame, and the latest frames that it was told to remember."""

    @torch.inference_mode()
    def __init__(self, crop: Picture, pixels: Bool[np.ndarray, "h w"], device: str) -> None:
        self._model = load(device)
        features = self._model.encode_image(resized_by_side(crop, SIDE, SIDE))
        mask = torch.from_numpy(resized_by_side(pixels.astype(np.float32), SIDE, SIDE) > 0.5).to(device).float()
        self._marked = self._model.encode_memory(features, mask)
        self._marked_pointer = self._model.object_pointer(features, mask)
        self._recent: tuple[Tensor, ...] = ()
        self._pointers: tuple[Tensor, ...] = ()

    @torch.inference_mode()
    def predict(self, crop: Picture) -> Prediction:
        features = self._model.encode_image(resized_by_side(crop, SIDE, SIDE))
        candidates = self._model.track(features, [self._marked, *self._recent], [self._marked_pointer, *self._pointers])
        best = int(candidates.iou.argmax())
        logits = candidates.logits[best].contiguous().cpu().numpy()
        return Prediction(
            logits, candidates.object_score, float(candidates.iou[best]), features, candidates.object_pointers[best]
        )

    @torch.inference_mode()
    def with_frame(self, prediction: Prediction) -> MemoryBank:
        """Returns a memory that also has this frame."""
        logits = torch.from_numpy(prediction.logits).to(self._model.device)
        mask = F.interpolate(logits[None, None], (SIDE, SIDE), mode="bilinear")[0, 0].sigmoid()
        memory = copy(self)
        memory._recent = (self._model.encode_memory(prediction.features, mask), *self._recent)[:RECENT]
        memory._pointers = (prediction.pointer, *self._pointers)[: MAX_POINTERS - 1]
        return memory


def resized_by_side(image: np.ndarray, width: int, height: int) -> np.ndarray:
    """First shrinks, then upscales, because OpenCV averages pixels only if no side grows."""
    smaller = cv2.resize(image, (min(width, image.shape[1]), min(height, image.shape[0])), interpolation=cv2.INTER_AREA)
    return cv2.resize(smaller, (width, height), interpolation=cv2.INTER_CUBIC)
