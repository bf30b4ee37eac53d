"""Synthetic shots, and transitions between them."""

import cv2
import numpy as np


def scene(seed: int, num_frames: int, speed: int) -> list[np.ndarray]:
    """Returns frames of a camera that moves over coloured blocks. With an odd seed they are dark."""
    blocks = np.random.default_rng(seed).integers(0, 90 if seed % 2 else 256, (9, 200, 3)).astype(np.uint8)
    picture = blocks.repeat(8, axis=0).repeat(8, axis=1)
    return [picture[:, speed * t : speed * t + 128] for t in range(num_frames)]


def joined(kind: str, length: int, speed: int) -> list[np.ndarray]:
    """Returns two shots. The frames from 40 to `40 + length - 1` show both."""
    pictures = (np.random.default_rng(seed).integers(0, 256, (30, 125, 3), np.uint8) for seed in (2, 4))
    textures = [cv2.resize(picture, (300, 72), interpolation=cv2.INTER_CUBIC) for picture in pictures]
    first, second = ([picture[:, speed * t : speed * t + 128] for t in range(80 + length)] for picture in textures)
    shares = np.interp(range(80 + length), [39, 40 + length], [0, 1])
    if kind == "wipe":
        shares = [(np.arange(128) < 128 * share)[:, None] for share in shares]
    return [(a * (1 - share) + b * share).astype(np.uint8) for a, b, share in zip(first, second, shares, strict=True)]
