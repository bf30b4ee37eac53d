"""The optical flow of the background, from a frame to the one before it."""

from collections.abc import Iterable
from dataclasses import dataclass

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.io.images.pixels import Picture, resized
from pipeline.vision.inpainting import smooth_fill
from pipeline.vision.masks import Area, grown
from pipeline.vision.warping import Flow, optical_flow
from vid2vid_apps.place.detail import alignment
from vid2vid_apps.place.detail.guides import GuideLayout, blurred, enlarged

SMOOTHING = 2.0
"""In pixels. A rough flow would tear the picture."""
MEAN_SMOOTHING = 8.0
"""Asphalt has little texture, so its flow must come from further away."""
STIFFNESS = np.array([0.5, 0.3, 0.3])
"""L2 penalties, in squared levels: on the relative change of the speed, and on a shift in x and in y, in pixels."""
INERTIA = 0.6
"""The share of its speed and turn that the camera keeps from one frame to the next. Found labels flicker."""


def measure_flow(frame: Picture, before: Picture, objects: Area) -> Flow:
    """Returns the flow between two real frames, at the size of `objects`.

    Behind these, it is continued from the sides.
    """
    height, width = objects.shape
    doubled = (
        enlarged(resized(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), (width, height)), (2 * width, 2 * height))
        for rgb in (frame, before)
    )
    flow = resized(optical_flow(*doubled), (width, height)) / 2
    return blurred(smooth_fill(flow, ~grown(objects, 3)), SMOOTHING)


@dataclass(frozen=True)
class MeanFlow:
    """How each class moves at each pixel, on average over the references.

    In a drive, everything moves outwards, and near things faster.
    """

    classes: UInt8[np.ndarray, " n"]
    flows: Float32[np.ndarray, "n_and_all h w 2"]
    """The last one is for all other classes."""

    @classmethod
    def from_examples(cls, examples: Iterable[tuple[GuideLayout, Flow, Picture]]) -> MeanFlow:
        """Averages the flow of frames, each given with its flow and its real pixels.

        The flow counts where they have texture, which is where it can be seen.
        """
        sums: dict[int, np.ndarray] = {}
        for layout, flow, real in examples:
            grey = resized(cv2.cvtColor(real, cv2.COLOR_RGB2GRAY), layout.label.shape[::-1])
            texture = (np.sqrt(np.abs(cv2.cornerMinEigenVal(grey, 5))) + 1e-4) * ~layout.near_objects
            weighted = np.dstack([flow * texture[..., None], texture])
            for label in np.unique(layout.label).tolist():
                sums[label] = sums.get(label, 0) + weighted * (layout.label == label)[..., None]
        totals = [blurred(total, MEAN_SMOOTHING) for total in (*sums.values(), np.sum([*sums.values()], axis=0))]
        overall = totals[-1][..., :2] / (totals[-1][..., 2:] + 1e-9)
        prior = 0.1 * totals[-1][..., 2:] + 1e-9  # where a class was seldom, it moves as the others do
        flows = [(total[..., :2] + prior * overall) / (total[..., 2:] + prior) for total in totals]
        return cls(np.array([*sums], np.uint8), np.stack(flows).astype(np.float32))

    def for_labels(self, label: UInt8[np.ndarray, "h w"]) -> Flow:
        index = np.full(256, len(self.classes))
        index[self.classes] = np.arange(len(self.classes))
        return blurred(np.take_along_axis(self.flows, index[label][None, ..., None], axis=0)[0], SMOOTHING)


class LabelFlow:
    """Finds the flow from labels alone.

    It is the mean flow, at the speed and with the turn that the borders of the classes show.
    """

    def __init__(self, mean: MeanFlow) -> None:
        self._mean = mean
        self._change: np.ndarray | None = None

    def flow(self, frame: GuideLayout, before: GuideLayout) -> Flow:
        now, earlier = frame.background(), before.background()
        mean = self._mean.for_labels(now.label)
        visible = ~(frame.near_objects | before.near_objects)
        if np.array_equal(now.label, earlier.label) or not visible.any():
            return np.zeros_like(mean)  # the camera stands
        points = alignment.spread_points(visible)
        x, y = points.astype(int).T
        basis = np.concatenate([mean[y, x, :, None], np.broadcast_to(np.eye(2), (len(points), 2, 2))], axis=-1)
        change = alignment.fit(
            earlier.classes, now.classes, points=points, start=points + mean[y, x], basis=basis, stiffness=STIFFNESS
        )
        self._change = change if self._change is None else INERTIA * self._change + (1 - INERTIA) * change
        return (mean * (1 + self._change[0]) + self._change[1:]).astype(np.float32)
