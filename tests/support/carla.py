"""The tag of each class of the renderer in CARLA since 0.9.14, and before."""

import numpy as np

NEW_TAGS = np.uint8([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 14, 24, 3, 3, 3, 3, 14, 14, 14])
OLD_TAGS = np.uint8([7, 8, 1, 11, 2, 5, 18, 12, 9, 22, 13, 4, 10, 6, 1, 1, 1, 1, 10, 10, 10])
