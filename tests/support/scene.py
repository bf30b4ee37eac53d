"""Footage whose motion is known: a wall with a texture passes the camera, 2 pixels in each frame."""

from pathlib import Path

import cv2
import numpy as np

from pipeline.vision import visualize

HEIGHT, WIDTH, SPEED = 96, 160, 2
RED = (230, 20, 20)


def wall(seed: int, num_frames: int) -> np.ndarray:
    noise = np.random.default_rng(seed).random((HEIGHT, WIDTH + SPEED * num_frames, 3), np.float32)
    texture = cv2.GaussianBlur(noise, (0, 0), 2) * 0.3 + cv2.GaussianBlur(noise[..., :1], (0, 0), 3)[..., None]
    return cv2.normalize(texture, None, 40 * (seed % 2), 180 + 70 * (seed % 2), cv2.NORM_MINMAX).astype(np.uint8)


def passing(picture: np.ndarray, num_frames: int) -> list[np.ndarray]:
    return [picture[:, SPEED * t : SPEED * t + WIDTH].copy() for t in range(num_frames)]


def painted(picture: np.ndarray) -> np.ndarray:
    """With a red square."""
    return cv2.rectangle(picture.copy(), (80, 30), (100, 50), RED, -1)


def save(folder: Path, frames: list[np.ndarray] | dict[int, np.ndarray], first: int = 0) -> Path:
    for t, rgb in frames.items() if isinstance(frames, dict) else enumerate(frames):
        visualize.save(folder / f"take2_{first + t:04d}.png", rgb)
    return folder
