"""A thing is removed while it passes before a car, which is drawn over a known background."""

import cv2
import numpy as np
import pytest

from vid2vid_apps.edit.removal.background import Background, Hole
from vid2vid_apps.shared.shots import Shot

FRAMES, HEIGHT, WIDTH = 12, 144, 256


def texture(height: int, width: int, seed: int) -> np.ndarray:
    noise = np.random.default_rng(seed).integers(0, 256, (height // 4, width // 4, 3), np.uint8)
    return cv2.resize(noise, (width, height), interpolation=cv2.INTER_CUBIC)


@pytest.mark.slow
def test_a_car_behind_the_thing_comes_back() -> None:
    right = np.stack([texture(HEIGHT, WIDTH, seed=0)] * FRAMES)
    masks = np.zeros((FRAMES, HEIGHT, WIDTH), np.uint8)
    for t in range(FRAMES):
        right[t, 40:100, 100 - 3 * t : 200 - 3 * t] = texture(60, 100, seed=1)
        masks[t, 60:120, 85 + 5 * t : 100 + 5 * t] = 255
    filmed = np.where(masks[..., None] > 0, np.uint8(255), right)

    background = Background(
        Hole(masks.__getitem__), Shot(range(FRAMES), lambda frames: filmed[frames.start : frames.stop])
    )
    middle = FRAMES // 2
    error = cv2.absdiff(background.fill(middle, filmed[middle])[0], right[middle])

    on_car, on_road = np.s_[60:95], np.s_[108:120]
    assert error[on_car][masks[middle][on_car] > 0].mean() < 5
    assert error[on_road][masks[middle][on_road] > 0].mean() < 5
