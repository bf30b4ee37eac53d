"""A pan over coloured rectangles, whose edges show the motion."""

import cv2
import numpy as np


def textured_pan(num_frames, seed=0, width=96, height=64, speed=2):
    random = np.random.default_rng(seed)
    wide = np.full((height, width + speed * num_frames, 3), random.integers(256, size=3), np.uint8)
    for _ in range(wide.shape[1] // 2):
        corner = random.integers([-5, -5], wide.shape[1::-1])
        cv2.rectangle(wide, corner, corner + random.integers(6, 16, size=2), random.integers(256, size=3).tolist(), -1)
    return np.stack([wide[:, speed * t : speed * t + width] for t in range(num_frames)])


def canny(rgb):
    return cv2.Canny(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), 100, 200)[..., None]
