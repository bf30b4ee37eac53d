"""Draws arrays as images: objects with outlines, optical flow in colours, frames side by side."""

from collections.abc import Sequence
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Float, UInt8, UInt16
from PIL import Image

from pipeline.io.arrays import CONFIDENT


def save(path: Path, picture: UInt8[np.ndarray, "h w *c"]) -> None:
    """Saves a grey, RGB or RGBA image."""
    path.parent.mkdir(parents=True, exist_ok=True)
    Image.fromarray(picture).save(path, compress_level=6)


def side_by_side(frames: Sequence[UInt8[np.ndarray, "h w 3"]], gap: int = 4) -> UInt8[np.ndarray, "h width 4"]:
    """Puts frames in a row, with `gap` transparent columns between them."""
    opaque = [
        np.pad(np.dstack([frame, np.full(frame.shape[:2], 255, np.uint8)]), ((0, 0), (0, gap), (0, 0)))
        for frame in frames
    ]
    row: np.ndarray = np.concatenate(opaque, axis=1)
    return row[:, : row.shape[1] - gap]


def draw_objects(rgb: UInt8[np.ndarray, "h w 3"], instance: UInt16[np.ndarray, "h w"]) -> UInt8[np.ndarray, "h w 3"]:
    """Draws the objects in different colours over a grey frame. An id has the same colour in all frames."""
    grey = np.repeat(rgb.mean(axis=2, keepdims=True) * 0.6, 3, axis=2)
    hue = instance * 0.618034 % 1.0  # golden ratio: neighbouring ids get very different colours
    colours = _colours(hue, np.full(hue.shape, 0.75))
    border = np.zeros(instance.shape, bool)
    border[:, :-1] |= instance[:, :-1] != instance[:, 1:]
    border[:-1] |= instance[:-1] != instance[1:]
    painted = np.where(border[..., None], 255, 0.35 * rgb + 0.65 * colours)
    return np.where(instance[..., None] > 0, painted, grey).round().astype(np.uint8)


def optical_flow_colours(optical_flow: Float[np.ndarray, "h w 2"], full: int) -> UInt8[np.ndarray, "h w 3"]:
    """Shows the direction as hue and the length as saturation.

    Vectors of `full` or more pixels have full saturation.
    """
    dx, dy = optical_flow[..., 0].astype(np.float64), optical_flow[..., 1].astype(np.float64)
    hue = np.arctan2(dy, dx) / (2 * np.pi) % 1.0
    return _colours(hue, np.minimum(np.hypot(dx, dy) / full, 1))


def saturation_length(optical_flow: Float[np.ndarray, "h w 2"], confidence: UInt8[np.ndarray, "h w"]) -> int:
    """Returns the 98th percentile of the lengths of reliable flow, as `full` for `optical_flow_colours`."""
    reliable = optical_flow[confidence >= CONFIDENT].astype(np.float64)
    lengths = np.hypot(reliable[:, 0], reliable[:, 1])
    return max(1, int(np.ceil(np.quantile(lengths, 0.98)))) if lengths.size else 1


def _colours(hue: np.ndarray, saturation: np.ndarray) -> UInt8[np.ndarray, "h w 3"]:
    """Returns bright RGB colours. `hue` and `saturation` are in [0, 1]."""
    hsv = np.dstack([360 * hue, saturation, np.ones_like(hue)]).astype(np.float32)
    return np.rint(255 * cv2.cvtColor(hsv, cv2.COLOR_HSV2RGB)).astype(np.uint8)
