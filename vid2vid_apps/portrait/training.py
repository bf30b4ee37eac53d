"""The stage `train` of a portrait. A window has a frame, its landmarks, and the references that suit them."""

from functools import cached_property
from typing import Any

import numpy as np
from torch.utils.data import default_collate

from pipeline import paths
from pipeline.context import TrainingContext
from pipeline.io.images.pixels import resized
from pipeline.maps.keypoints import face_shape
from pipeline.runtime import torchrun
from pipeline.training import train
from pipeline.training.windows import Window, Windows, single_frames
from vid2vid_apps.portrait.network import PortraitNetwork
from vid2vid_apps.portrait.references import PortraitReferences
from vid2vid_apps.portrait.training_frames import TrainingFrames

SIDE = 192
"""The size at which frames are compared."""
LEAST_APART = 5
"""A frame may not use references of its own moment, or the network would have nothing to learn."""


def run(context: TrainingContext, **others: Any) -> None:
    """Trains the network, and stores the references beside its weights and beside each checkpoint."""
    windows = train.run(context=context, network=PortraitNetwork, reader=PortraitWindows, **others)
    assert isinstance(windows, PortraitWindows)
    if torchrun.this_process().rank == 0:
        for networks in (paths.networks(context.out), *paths.checkpoints(context.out).glob("*")):
            windows.references.save(networks)


class PortraitWindows(Windows):
    reads_test_clips = False

    @cached_property
    def footage(self) -> TrainingFrames:
        return TrainingFrames.select_clear(self.clips, self.maps, self.index)

    @cached_property
    def references(self) -> PortraitReferences:
        return PortraitReferences.from_frames(self.footage)

    @cached_property
    def _pictures(self) -> np.ndarray:
        return self.references.scaled(SIDE)

    def __getitem__(self, number: int) -> Window:
        random = np.random.Generator(np.random.Philox(key=[self.p.seed, number]))
        frames = [self._frame(random) for _ in range(self.schedule[number].phase.batch_size)]
        return single_frames(default_collate(self.own_share(frames)))

    def _frame(self, random: np.random.Generator) -> dict[str, np.ndarray]:
        t = int(random.integers(len(self.footage)))
        points = self.footage.points[t]
        apart = random.integers(LEAST_APART, LEAST_APART + 1 + len(self.footage) // 8)
        distances = self.references.distances(points) + 1e3 * (np.abs(self.references.numbers - t) <= apart)
        nearest = np.argsort(distances, axis=1)[:, np.arange(3) % distances.shape[1]]
        values = np.take_along_axis(distances, nearest, axis=1)
        lead = np.abs(values[:, 2:] - values[:, :2]) + 1e-6  # of the two nearest over the third
        numbers = nearest[:, :2].ravel().tolist()
        return {
            "real": resized(self.footage.rgb(t), (SIDE, SIDE))[None],
            "landmarks": face_shape.masks(points, SIDE)[None],
            "extra/references": self._pictures[[*numbers, -1]],
            "extra/flows": face_shape.flows(points, self.references.points[numbers]),
            "extra/shares": (lead / lead.sum(axis=1, keepdims=True)).ravel().astype(np.float32),
            "extra/varies": self.references.varies,
        }
