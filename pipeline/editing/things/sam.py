"""What SAM 2 does for things: it selects one by clicks, and recognises it in a window of another frame.

Import the files sam*.py only where SAM must run: they import PyTorch, which stored tracks do not need.
"""

import threading
from collections.abc import Sequence
from copy import copy
from dataclasses import dataclass
from functools import cache

import cv2
import numpy as np
import torch
from jaxtyping import Bool, Float
from safetensors.torch import load_file
from torch import Tensor
from torch.nn import functional as F

from pipeline import weights
from pipeline.editing.things.matte import Mask, matte, without_specks
from pipeline.editing.things.sam_network import POINTERS, Click, Features, Network
from pipeline.editing.things.sighting import Box, Sighting
from pipeline.io.images.pixels import Picture

SIDE = 384
"""In pixels: both sides of a window, as SAM sees it. SAM was trained with whole frames at 1024."""

RECENT = 2
"""How many recent frames are remembered, besides the marked one. SAM was trained with 6."""

SELECTION_PIXELS = 1024 * 576
"""The size at which SAM sees a frame for clicks. With less, it misses a distant face."""

PLAUSIBLE = 0.15
"""One click selects the largest answer whose expected IoU is at least this share of the best.

For a click on a shirt, SAM expects 0.9 for the shirt and 0.3 for the person. For a ball in a hand, it expects less than 0.1 for the person.
"""

ONE_PIECE = 0.8
"""An answer is in one piece if its largest part has this share of its area. All the skin of a person is not."""

_loading = threading.Lock()


def load(device: str = "cpu") -> Network:
    """Loads the network once for each device, also if several threads ask for it."""
    with _loading:
        return _load(device)


@cache
def _load(device: str) -> Network:
    return Network(load_file(weights.path_of("sam2.1-hiera-tiny")), device)


class Selector:
    """Selects a thing in one frame. Making it takes seconds, and each click a fraction of one."""

    @torch.inference_mode()
    def __init__(self, rgb: Picture, device: str = "cpu") -> None:
        self._rgb = rgb
        self._network = load(device)
        scale = (SELECTION_PIXELS / (rgb.shape[0] * rgb.shape[1])) ** 0.5
        height, width = (32 * max(round(side * scale / 32), 1) for side in rgb.shape[:2])
        self._features = self._network.encode(_resized(rgb, width, height))
        self._answers: dict[tuple[Click, ...], Tensor] = {}

    @torch.inference_mode()
    def __call__(self, points: Sequence[tuple[float, float, bool]]) -> Mask:
        """`points`: x and y in pixels, and whether the point is inside the thing, in the order of the clicks."""
        height, width = self._rgb.shape[:2]
        if not any(is_inside for _, _, is_inside in points):
            return np.zeros((height, width), np.uint8)
        clicks = tuple(((x + 0.5) / width, (y + 0.5) / height, is_inside) for x, y, is_inside in points)
        steps = [clicks[: count + 1] for count in range(len(clicks))]
        answers: dict[tuple[Click, ...], Tensor] = {}
        for step in steps:
            answers[step] = self._answers[step] if step in self._answers else self._answer(step, answers.get(step[:-1]))
        self._answers = answers
        logits = without_specks(answers[clicks].cpu().numpy(), [(x, y) for x, y, _ in clicks])
        return matte(self._rgb, Sighting.of(Box(0, 0, width, height), logits, 1.0))

    def _answer(self, clicks: tuple[Click, ...], before: Tensor | None) -> Float[Tensor, "h w"]:
        """Each click corrects the answer to the clicks before it."""
        answers = self._network.answer(self._features, clicks, before)
        if before is not None:
            return answers.logits[0]
        quality = answers.quality[1:].cpu().numpy()
        pixels = (answers.logits[1:] > 0).cpu().numpy()
        is_whole = (quality >= PLAUSIBLE * quality.max()) & np.array([*map(_is_one_piece, pixels)])
        is_whole[quality.argmax()] = True
        return answers.logits[1 + int((pixels.sum(axis=(1, 2)) * is_whole).argmax())]


@dataclass(frozen=True)
class Guess:
    """What SAM takes for the thing in a window."""

    logits: Float[np.ndarray, "h w"]
    presence: float
    """A logit: positive if the thing is visible."""
    quality: float
    """The IoU that SAM expects."""
    features: Features
    pointer: Tensor


class Memory:
    """What SAM knows of a thing: the marked frame, and the latest frames that it was told to remember."""

    @torch.inference_mode()
    def __init__(self, window: Picture, pixels: Bool[np.ndarray, "h w"], device: str) -> None:
        self._network = load(device)
        features = self._network.encode(_resized(window, SIDE, SIDE))
        mask = torch.from_numpy(_resized(pixels.astype(np.float32), SIDE, SIDE) > 0.5).to(device).float()
        self._marked = self._network.remember(features, mask)
        self._marked_pointer = self._network.pointer(features, mask)
        self._recent: tuple[Tensor, ...] = ()
        self._pointers: tuple[Tensor, ...] = ()

    @torch.inference_mode()
    def guess(self, window: Picture) -> Guess:
        features = self._network.encode(_resized(window, SIDE, SIDE))
        answers = self._network.recall(features, [self._marked, *self._recent], [self._marked_pointer, *self._pointers])
        best = 1 + int(answers.quality[1:].argmax())
        logits = answers.logits[best].contiguous().cpu().numpy()
        return Guess(logits, answers.presence, float(answers.quality[best]), features, answers.pointers[best])

    @torch.inference_mode()
    def after(self, guess: Guess) -> "Memory":
        """Returns a memory that also has this frame."""
        logits = torch.from_numpy(guess.logits).to(self._network.device)
        mask = F.interpolate(logits[None, None], (SIDE, SIDE), mode="bilinear")[0, 0].sigmoid()
        memory = copy(self)
        memory._recent = (self._network.remember(guess.features, mask), *self._recent)[:RECENT]
        memory._pointers = (guess.pointer, *self._pointers)[: POINTERS - 1]
        return memory


def _is_one_piece(pixels: Bool[np.ndarray, "h w"]) -> bool:
    areas = cv2.connectedComponentsWithStats(pixels.astype(np.uint8))[2][1:, cv2.CC_STAT_AREA]
    return bool(areas.max(initial=0) >= ONE_PIECE * areas.sum())


def _resized(image: np.ndarray, width: int, height: int) -> np.ndarray:
    """Resizes one side after the other, because OpenCV averages pixels only if no side grows."""
    smaller = cv2.resize(image, (min(width, image.shape[1]), min(height, image.shape[0])), interpolation=cv2.INTER_AREA)
    return cv2.resize(smaller, (width, height), interpolation=cv2.INTER_CUBIC)
