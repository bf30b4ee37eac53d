"""A red square with a texture crosses the wall of scene.py, 12 pixels in each frame."""

import numpy as np

from tests.support.scene import HEIGHT, WIDTH, passing, wall

LENGTH, SIDE = 8, 30
EMPTY = passing(wall(0, LENGTH), LENGTH)
FILMED, MASKS = [rgb.copy() for rgb in EMPTY], [np.zeros((HEIGHT, WIDTH), np.uint8) for _ in EMPTY]
for t in range(LENGTH):
    box = np.s_[40 : 40 + SIDE, 20 + 12 * t : 20 + 12 * t + SIDE]
    FILMED[t][box] = np.uint8([170, 0, 0]) + np.random.default_rng(0).integers(
        0, 60, (SIDE // 3, SIDE // 3, 1), np.uint8
    ).repeat(3, 0).repeat(3, 1)
    MASKS[t][box] = 255
