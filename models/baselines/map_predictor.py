"""Predicts the next maps of a video from the last ones. vid2vid can then turn them into frames.

The paper predicts label maps in this way, but does not describe the network. This one works like vid2vid's generator:
it warps the last maps by a predicted optical flow, and replaces what cannot be warped.
"""

from typing import Any

import torch
from jaxtyping import Float
from torch import Tensor, nn

from models.blocks import generator_decoder, generator_encoder, head, initialize
from models.frame_generator import FrameGenerator
from models.generator import FLOW_PIXELS, MotionBranch
from models.maps import pad_to_multiple
from models.video_generator import Generated, State
from models.warp import warp


class MapPredictor(FrameGenerator):
    def __init__(self, *, map_channels: int, past_frames: int, width: int, downsamplings: int, **_unused: Any) -> None:
        """Builds a network that sees the maps of `past_frames` frames."""
        super().__init__()
        self.past_frames, self.multiple = past_frames, 2**downsamplings
        shared: dict[str, Any] = {"width": width, "blocks": 1, "norm": "instance"}
        self.encoder = generator_encoder("unet", map_channels * past_frames, downsamplings=downsamplings, **shared)
        decoder = generator_decoder("unet", upsamplings=downsamplings, **shared)
        self.motion = MotionBranch(decoder, width=width, pixels=FLOW_PIXELS, mask="soft", architecture="unet")
        self.new_maps = head(width, map_channels, nn.Sigmoid(), architecture="unet")
        initialize(self)
        # so that the first predictions are nearly copies
        nn.init.zeros_(self.motion.flow_head.get_parameter("0.weight"))
        nn.init.constant_(self.motion.mask_head.get_parameter("0.bias"), -3)

    def forward(
        self,
        maps: Float[Tensor, "b past_and_t c h w"],
        foreground: None,
        past: Float[Tensor, "b past 3 h w"],
        **_unused: Any,
    ) -> Generated:
        """Predicts the maps after the first `past_frames` ones, and sees no others.

        The frames in the result are the last one of `past`, warped by the same optical flow.
        """
        height, width = maps.shape[-2:]
        known = list(pad_to_multiple(maps[:, : self.past_frames], self.multiple).unbind(1))
        frames, flows, masks = [pad_to_multiple(past, self.multiple)[:, -1]], [], []
        for _ in range(maps.shape[1] - self.past_frames):
            features, optical_flow, mask = self.motion(*self.encoder(torch.cat(known[-self.past_frames :], dim=1)))
            known.append(mask * self.new_maps(features).float() + (1 - mask) * warp(known[-1], optical_flow))
            frames.append(warp(frames[-1], optical_flow))
            flows.append(optical_flow)
            masks.append(mask)
        outputs = (frames[1:], flows, masks, known[self.past_frames :])
        image, flow, mask, predicted = (torch.stack(by_frame, dim=1)[..., :height, :width] for by_frame in outputs)
        return Generated(image, image, flow, mask, State(None), predicted)
