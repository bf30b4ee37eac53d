"""All textures of a city in one picture, each at every combination of halved widths and heights (a ripmap).

Surfaces seen at a grazing angle must be blurred along one axis only. Looking up the right level keeps
distant surfaces from flickering.
"""

from collections.abc import Mapping
from dataclasses import dataclass

import cv2
import numpy as np
from jaxtyping import Bool, Int, UInt8

from pipeline.sample_world.canvas import Texture

_WIDTH = 2048


@dataclass(frozen=True)
class Atlas:
    rgb: UInt8[np.ndarray, "h w 3"]
    alpha: UInt8[np.ndarray, "h w"]
    shares: UInt8[np.ndarray, "h w 3"]
    """How much of each texel belongs to each of the texture's details, 0 to 255.
    A detail has a label of its own, such as a window."""
    names: list[str]
    """Names of the textures, in the order of the arrays below."""
    first: Int[np.ndarray, "textures 2"]
    """Column and row where the texture's ripmap begins."""
    size: Int[np.ndarray, "textures 2"]
    """Width and height of the texture."""
    has_holes: Bool[np.ndarray, " textures"]
    """Whether the texture has transparent texels."""
    detail_labels: Int[np.ndarray, "textures 3"]
    """Labels of the texture's details; -1 = none."""


def pack(textures: Mapping[str, Texture]) -> Atlas:
    """Places the ripmaps in rows, the highest first. Widths and heights of textures are powers of two, up to 1024."""
    names = sorted(textures, key=lambda name: (-len(textures[name]), name))
    size = np.array([textures[name].shape[1::-1] for name in names])
    first, detail_labels = np.zeros_like(size), np.full((len(names), 3), -1)
    x = y = row_height = 0
    for number, (width, height) in enumerate((2 * size).tolist()):  # a ripmap is twice as wide and high as its texture
        if x + width > _WIDTH:
            y += row_height
            x = row_height = 0
        first[number] = x, y
        x, row_height = x + width, max(row_height, height)
    rgb = np.zeros((y + row_height, _WIDTH, 3), np.uint8)
    alpha, shares = np.full(rgb.shape[:2], 255, np.uint8), np.zeros_like(rgb)
    for number, name in enumerate(names):
        texture, (x, y) = textures[name], first[number]
        labels = np.setdiff1d(texture[..., 4], 0)
        detail_labels[number, : labels.size] = labels
        _write_ripmap(texture[..., :3], rgb[y:, x:])
        _write_ripmap(texture[..., 3], alpha[y:, x:])
        if labels.size:
            _write_ripmap(np.where(texture[..., 4:] == detail_labels[number], 255, 0).astype(np.uint8), shares[y:, x:])
    has_holes = np.array([bool((textures[name][..., 3] < 255).any()) for name in names])
    return Atlas(rgb, alpha, shares, names, first, size, has_holes, detail_labels)


def _write_ripmap(
    texture: UInt8[np.ndarray, "h w *channels"], target: UInt8[np.ndarray, "rows columns *channels"]
) -> None:
    """Writes the texture in all sizes.

    Level (i, j) has 1 / 2**i of the width w and 1 / 2**j of the height h.
    It begins at column 2w(1 - 2**-i) and row 2h(1 - 2**-j).
    Halving by linear interpolation gives the mean of two texels.
    """
    levels = [np.ascontiguousarray(texture)]
    while (width := levels[-1].shape[1]) > 1:
        levels.append(cv2.resize(levels[-1], (width // 2, len(texture)), interpolation=cv2.INTER_LINEAR))
    level, row = np.concatenate(levels, axis=1), 0
    while (height := len(level)) > 1:
        target[row : row + height, : level.shape[1]] = level
        row += height
        level = cv2.resize(level, (level.shape[1], height // 2), interpolation=cv2.INTER_LINEAR)
    target[row, : level.shape[1]] = level[0]
