"""Makes the frames of a portrait from landmarks, one after the other, at the size of its footage."""

from collections.abc import Iterable, Iterator

import cv2
import numpy as np
import torch
from jaxtyping import Float, Float32

from pipeline.io.images.pixels import Picture, resized, round_to_uint8
from pipeline.maps.conditions.tensors import frames_to_tensor
from pipeline.maps.keypoints import face_shape
from pipeline.runtime.prefetch import read_ahead
from pipeline.vision.boxes import Box, Slices
from pipeline.vision.warping import pixel_grid, sample_at
from vid2vid_apps.portrait.network import SIDE, PortraitNetwork
from vid2vid_apps.portrait.references import PortraitReferences

Choice = Float[np.ndarray, "3 3"]
"""For each region: the old reference, the new one, and the share of the new one."""
FADE = np.array([0.15, 0.5, 0.5])
"""How much that share grows in each frame. Lips and eyelids are fast."""
NEARER = np.array([0.55, 0.7, 0.65])
"""A reference is kept until another one has only this share of its distance.
Always taking the nearest would flicker."""
FAINT = 0.004
"""A picture is left out where its weight is lower."""
Layers = tuple[list[int], np.ndarray, np.ndarray, np.ndarray]
"""The numbers of the references, and the flows, weights and added colours of a `Mix`, with the channels last."""


class Animation:
    def __init__(self, network: PortraitNetwork, references: PortraitReferences) -> None:
        self.network, self.references, self.side = network, references, len(references.still)
        self._device = next(network.parameters()).device
        self._small = frames_to_tensor(references.scaled(SIDE)).contiguous().to(self._device)

    def frames(self, landmarks: Iterable[Float[np.ndarray, "68 2"]]) -> Iterator[Picture]:
        """Yields a frame for each set of landmarks, which run from -1 to 1.

        A thread runs the network for the next frame while this one is put together.
        """

        def mixes() -> Iterator[Layers]:
            choice = None
            for points in landmarks:
                choice = self.choose_references(points, choice)
                yield self.predict_mix(points, choice)

        return (self.compose(*layers) for layers in read_ahead(mixes()))

    def choose_references(self, points: Float[np.ndarray, "68 2"], before: Choice | None) -> Choice:
        """Returns the references for these landmarks. `before` is the choice of the frame before."""
        distances = self.references.distances(points)
        nearest = distances.argmin(axis=1)
        if before is None:
            return np.stack([nearest, nearest, np.ones(3)], axis=1)
        old, new, share = before.T
        changes = (share == 1) & (distances.min(axis=1) < NEARER * distances[range(3), new.astype(int)])
        return np.where(changes, [new, nearest, FADE], [old, new, np.minimum(share + FADE, 1)]).T

    @torch.inference_mode()
    def predict_mix(self, points: Float[np.ndarray, "68 2"], choice: Choice) -> Layers:
        """Runs the network, which says how to warp and weigh the chosen references."""
        numbers = choice[:, :2].astype(int).ravel().tolist()
        shares = np.stack([1 - choice[:, 2], choice[:, 2]], axis=1).ravel()
        flows = face_shape.flows(points, self.references.points[numbers]).transpose(0, 3, 1, 2)
        given = (
            face_shape.masks(points, SIDE).transpose(2, 0, 1) / np.float32(255),
            flows,
            shares,
            self.references.varies[None],
        )
        masks, *others = (torch.from_numpy(values).float().to(self._device)[None] for values in given)
        mix = self.network.mix(masks, self._small[[*numbers, -1]][None], *others)
        flows, weights, added = (
            output[0].movedim(-3, -1).contiguous().cpu().numpy() for output in (mix.flows, mix.weights, mix.added)
        )
        return numbers, flows, weights[..., 0], added

    def compose(self, numbers: list[int], flows: np.ndarray, weights: np.ndarray, added: np.ndarray) -> Picture:
        """Does what `PortraitNetwork.forward` does, but warps bicubically, and each reference only where it shows."""
        size = self.side, self.side
        frame, covered = self.references.still.astype(np.float32), resized(weights[-1], size) + np.float32(1e-6)
        for number, flow, small in zip(numbers, flows, weights, strict=False):
            if (window := self._window_of(small)) is not None:
                weight, places = resized(small, size)[window], self._source_pixels(flow)[window]
                moved = sample_at(self.references.rgb[number], places, cv2.INTER_CUBIC)
                frame[window] = cv2.blendLinear(
                    frame[window], moved.astype(np.float32), 1000 * covered[window], 1000 * weight
                )
                covered[window] += weight
        return round_to_uint8(frame + resized(127.5 * added, size))

    def _window_of(self, weight: Float32[np.ndarray, "s s"]) -> Slices | None:
        """Returns the rows and columns of the frame in which a weight counts."""
        left, top, width, height = Box.around_mask(weight > FAINT)
        rows, columns = (
            slice(start * self.side // SIDE, -(-(start + length) * self.side // SIDE))
            for start, length in ((top, height), (left, width))
        )
        return (rows, columns) if width else None

    def _source_pixels(self, flow: Float32[np.ndarray, "s s 2"]) -> Float32[np.ndarray, "side side 2"]:
        return cv2.scaleAdd(resized(flow, (self.side, self.side)), self.side / 2, pixel_grid(self.side, self.side))
