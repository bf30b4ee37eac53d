"""The training windows of an edit: small crops of its keyframes.

They are turned and scaled at random, so that few keyframes show many views.
"""

from functools import cached_property

import cv2
import numpy as np
import torch

from pipeline.io import arrays
from pipeline.training.windows import Window, Windows, single_frames

NEEDED_SHARE = 0.6
"""This share of the crops is taken where the network is needed most. The others are anywhere."""
MAX_ROTATION = 15.0
"""In degrees: the largest angle by which a crop is turned."""
MAX_ZOOM = 1.22
"""The largest factor by which a crop is upscaled or shrunk."""


class KeyframeCrops(Windows):
    reads_test_clips = False

    @cached_property
    def _keyframes(self) -> list[tuple[np.ndarray, ...]]:
        """The frame, its edit, and where the network is needed."""
        stored = {"picture": "picture", "frames": "rgb", "need": "need"}
        folders = [self.clips / clip for clip in self.index["clip"]]
        return [
            tuple(arrays.reading(folder / f"{file}.zip")[name][0] for file, name in stored.items())
            for folder in folders
        ]

    def __getitem__(self, number: int) -> Window:
        random = np.random.Generator(np.random.Philox(key=[self.p.seed, number]))
        crops = [self._random_crop(random) for _ in range(self.schedule[number].phase.batch_size)]
        picture, real = (
            torch.from_numpy(np.stack(images))[:, None] for images in zip(*self.own_share(crops), strict=True)
        )
        return single_frames({"picture": picture, "real": real})

    def _random_crop(self, random: np.random.Generator) -> list[np.ndarray]:
        *images, need = self._keyframes[random.integers(len(self._keyframes))]
        size = np.array(images[0].shape[1::-1])
        crop = np.minimum(self.p.augmentation.crop or size, size)
        centre = random.uniform(crop / 4, size - crop / 4)
        if random.random() < NEEDED_SHARE:
            cell = int(np.searchsorted(need.cumsum(dtype=np.float64), random.random() * need.sum()))
            row, column = divmod(cell, need.shape[1])
            centre = (np.array([column, row]) + random.uniform(-1, 2, 2)) * size / need.shape[::-1]
        matrix = cv2.getRotationMatrix2D(
            centre.tolist(), random.uniform(-MAX_ROTATION, MAX_ROTATION), MAX_ZOOM ** random.uniform(-1, 1)
        )
        matrix[:, 2] = matrix[:, 2] + crop / 2 - centre
        crops = [
            cv2.warpAffine(image, matrix, crop.tolist(), flags=cv2.INTER_CUBIC, borderMode=cv2.BORDER_REFLECT)
            for image in images
        ]
        return [image[:, ::-1] for image in crops] if random.random() < self.p.augmentation.flip else crops
