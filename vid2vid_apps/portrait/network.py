"""The network of portraits, which are models of one person's face.

It generates few pixels itself: it says how to shift and mix real frames that have been moved to the landmarks.

As in equation 4 of the paper, a mask combines warped pictures with a generated one.
Here they are frames of the footage, two each for the head, the mouth and the eyes, and the still background.
The network works small, and its `Mix` fits pictures of any size.
"""

from dataclasses import dataclass
from typing import Any

import torch
import torch.nn.functional as F
from jaxtyping import Float, UInt8
from torch import Tensor

from models.frame_generator import FrameGenerator
from models.plain_unet import UNet
from models.video_generator import Generated

SIDE = 128
"""The size at which the network works."""
REGIONS = 3
INPUTS = 30
"""The number of channels that the U-Net takes."""
OUTPUTS = 14
"""The number of channels that the U-Net returns."""
SHIFT_FACTOR = 0.03
"""The factor of the outputs that shift the references. It is small, so that the first steps change little."""
ADDED_COLOUR_FACTOR = 0.3
"""The factor of the outputs that add colours. It is small for the same reason."""
FLOW_GAIN = 10
"""Flows are a few hundredths of the picture. The U-Net gets them about as large as its other inputs."""
MAX_PREFERENCE = 3
"""How far the network can shift the logit of a region from its prior."""
LOGIT_GAIN = 4
"""The factor of the outputs that are added to the logits of "stays in its place" and "is background"."""


@dataclass(frozen=True)
class Mix:
    """A frame is the sum of each warped reference and of the background, times their weights, plus `added`."""

    flows: Float[Tensor, "b 6 2 s s"]
    """In coordinates from -1 to 1."""
    weights: Float[Tensor, "b 7 1 s s"]
    """The last is that of the background."""
    added: Float[Tensor, "b 3 s s"]


class PortraitNetwork(FrameGenerator):
    each_alone = True

    def __init__(self, *, width: int, downsamplings: int, blocks: int, **_unused: Any) -> None:
        """Takes the arguments of VideoGenerator."""
        super().__init__()
        self.network = UNet(INPUTS, OUTPUTS, width=width, downsamplings=downsamplings, blocks=blocks)

    def mix(
        self,
        masks: Float[Tensor, "b 6 s s"],
        references: Float[Tensor, "b 7 3 s s"],
        flows: Float[Tensor, "b 6 2 g g"],
        shares: Float[Tensor, "b 6"],
        varies: Float[Tensor, "b 1 s s"],
    ) -> Mix:
        """Predicts how to shift and weigh the references for one frame.

        `masks`: see face_shape.MASKS.
        `references`: two for each region, then the background; colours are in [-1, 1].

        `flows` lead to the references. The `shares` of a region add up to 1.
        `varies` is 1 where the footage is not still.
        """
        flows, shares, still = _resize(flows, SIDE), shares[..., None, None, None], references[:, -1:]

        def by_region(x: Float[Tensor, "b 6 c s s"]) -> Float[Tensor, "b 3 c s s"]:
            return (x * shares).reshape(len(x), REGIONS, 2, *x.shape[2:]).sum(dim=2)

        unmoved = by_region(references[:, :-1])[:, :1] - still
        moved = by_region(_warp(references[:, :-1], flows)) - still
        pictures = [x.flatten(1, 2) for x in (still, unmoved, moved, FLOW_GAIN * by_region(flows))]
        seen = torch.cat(
            [*pictures, masks, varies, _pixel_coordinates(SIDE, masks.device).expand(len(masks), -1, -1, -1)], dim=1
        )
        outputs = self.network(seen).float()
        shifts, preferred, added, follows, behind = outputs.split([2 * REGIONS, REGIONS, 3, 1, 1], dim=1)

        # Untrained, the network takes each region from its own references, and the background where the footage is
        # still.
        face, mouth, eyes = masks[:, :1], masks[:, 4:5], masks[:, 5:6] * (1 - masks[:, 4:5])
        prior = torch.cat([1 - mouth - eyes, mouth, eyes], dim=1) + 1e-4
        regions = (prior.log() + MAX_PREFERENCE * preferred.tanh()).softmax(dim=1)
        # A wall does not move with the head.
        # The face always does, and hides the background, which has a blurred face in it.
        face = F.avg_pool2d(face, 5, stride=1, padding=2)
        # Untrained, 95 % of a still pixel stays in its place, and 88 % of it is background.
        # Where the footage varies, both are below 1 %.
        stays_logit = 3 - LOGIT_GAIN * follows - 8 * varies
        background_logit = LOGIT_GAIN * behind - 10 * varies + 2
        follows = 1 - (1 - face) * stays_logit.sigmoid()
        behind = (1 - face) * background_logit.sigmoid()
        shift_by_region = shifts.reshape(-1, REGIONS, 2, SIDE, SIDE)
        flows = flows * follows[:, None] + SHIFT_FACTOR * shift_by_region.repeat_interleave(2, dim=1)
        weights = (regions * (1 - behind))[:, :, None].repeat_interleave(2, dim=1) * shares
        return Mix(flows, torch.cat([weights, behind[:, None]], dim=1), ADDED_COLOUR_FACTOR * added)

    def forward(
        self,
        maps: Float[Tensor, "b 1 6 h h"],
        *_past: Any,
        references: UInt8[Tensor, "b 7 h h 3"],
        flows: Float[Tensor, "b 6 g g 2"],
        shares: Float[Tensor, "b 6"],
        varies: Float[Tensor, "b s s"],
        **_unused: Any,
    ) -> Generated:
        """Generates one frame at the size of the references."""
        pictures, side = references.movedim(-1, -3).float() / 127.5 - 1, maps.shape[-1]
        mix = self.mix(
            _resize(maps, SIDE)[:, 0], _resize(pictures, SIDE), flows.movedim(-1, -3), shares, varies[:, None]
        )
        layers = torch.cat([_warp(pictures[:, :-1], _resize(mix.flows, side)), pictures[:, -1:]], dim=1)
        frame = (layers * _resize(mix.weights, side)).sum(dim=1, keepdim=True) + _resize(mix.added[:, None], side)
        return Generated.without_warping(frame)


def _resize(x: Float[Tensor, "b n c _ _"], side: int) -> Float[Tensor, "b n c s s"]:
    return F.interpolate(x.flatten(0, 1), side, mode="bilinear").reshape(*x.shape[:3], side, side)


def _warp(pictures: Float[Tensor, "b n 3 s s"], flows: Float[Tensor, "b n 2 s s"]) -> Float[Tensor, "b n 3 s s"]:
    grid = (_pixel_coordinates(flows.shape[-1], flows.device) + flows.flatten(0, 1)).movedim(1, -1)
    sampled = F.grid_sample(pictures.flatten(0, 1), grid, padding_mode="border", align_corners=False)
    return sampled.reshape(pictures.shape)


def _pixel_coordinates(side: int, device: torch.device) -> Float[Tensor, "2 s s"]:
    axis = (torch.arange(side, device=device) + 0.5) / side * 2 - 1
    return torch.stack(torch.meshgrid(axis, axis, indexing="xy"))
