"""Where an object is in one frame: a window, and SAM's logits in it."""

from collections.abc import Sequence
from dataclasses import dataclass

import cv2
import numpy as np
from jaxtyping import Bool, Float, Int8

from pipeline.vision.boxes import Box
from vid2vid_apps.shared.shots import Track

STEPS = 8
"""Logits are stored in steps of 1/8. So int8 holds up to 16, which is far from any edge."""


@dataclass(frozen=True)
class CoarseMask:
    window: Box
    logits: Int8[np.ndarray, "_ _"]
    """They cover the window at a low resolution, and are positive in the object."""
    coverage: float
    """The confidence, from 0 to 1: see `shots.LOST`."""

    @classmethod
    def from_logits(cls, window: Box, logits: Float[np.ndarray, "_ _"], coverage: float) -> CoarseMask:
        return cls(window, np.clip(np.round(logits * STEPS), -127, 127).astype(np.int8), coverage)

    @classmethod
    def absent(cls, coverage: float) -> CoarseMask:
        return cls(Box(0, 0, 1, 1), np.full((1, 1), -127, np.int8), coverage)

    @property
    def is_visible(self) -> bool:
        return bool(self.logits.max() > 0)

    def enlarged(self) -> Float[np.ndarray, "h w"]:
        """Returns the logit of each pixel of the window."""
        return cv2.resize(
            self.logits.astype(np.float32) / STEPS,
            (self.window.width, self.window.height),
            interpolation=cv2.INTER_CUBIC,
        )

    def pixels(self, shape: Sequence[int]) -> Bool[np.ndarray, "h w"]:
        pixels = np.zeros(shape[:2], bool)
        pixels[self.window.slices] = self.enlarged() > 0
        return pixels


def pack_masks(masks: Sequence[CoarseMask]) -> Track:
    return {
        "windows": np.array([mask.window for mask in masks], np.int32),
        "shapes": np.array([mask.logits.shape for mask in masks], np.int32),
        "logits": np.concatenate([mask.logits.ravel() for mask in masks]),
        "coverage": np.array([mask.coverage for mask in masks]),
    }


def unpack_masks(track: Track) -> list[CoarseMask]:
    logits = np.split(track["logits"], np.cumsum(track["shapes"].prod(axis=1))[:-1])
    fields = zip(track["windows"].tolist(), logits, track["shapes"], track["coverage"].tolist(), strict=True)
    return [CoarseMask(Box(*window), values.reshape(shape), coverage) for window, values, shape, coverage in fields]
