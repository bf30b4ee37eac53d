"""COVST: Coherent Online Video Style Transfer (Chen et al., ICCV 2017), with vid2vid's layers in place of its style
network.

It warps the previous frame's features by the real optical flow, which vid2vid has to predict.
"""

from typing import Any

import torch.nn.functional as F
from jaxtyping import Float
from torch import Tensor, nn

from models.blocks import Architecture, Norm, generator_decoder, generator_encoder, head, initialize
from models.frame_generator import FrameGenerator
from models.generator import GeneratedFrame
from models.maps import pad_to_multiple
from models.video_generator import Generated, State
from models.warp import warp


class Covst(FrameGenerator):
    sees_real_flow = True

    def __init__(
        self,
        *,
        map_channels: int,
        width: int,
        downsamplings: int,
        blocks: int,
        architecture: Architecture,
        norm: Norm,
        **_unused: Any,
    ) -> None:
        """Builds the network from the arguments of VideoGenerator, and ignores those that are not listed."""
        super().__init__()
        self.multiple = 2**downsamplings
        before = blocks - blocks // 2
        self.encoder = generator_encoder(
            architecture, map_channels, width=width, downsamplings=downsamplings, blocks=before, norm=norm
        )
        self.decoder = generator_decoder(
            architecture, width=width, upsamplings=downsamplings, blocks=blocks - before, norm=norm
        )
        self.head = head(width, 3, nn.Tanh(), architecture=architecture)
        deep = width * self.multiple
        self.mask = nn.Sequential(
            *(nn.Conv2d(deep, width, 3, padding=1), nn.ReLU(inplace=True)),
            *(nn.Conv2d(width, width, 3, padding=1), nn.ReLU(inplace=True)),
            *(nn.Conv2d(width, 1, 3, padding=1), nn.Sigmoid()),
        )
        initialize(self)

    def forward(
        self,
        maps: Float[Tensor, "b t c h w"],
        foreground: None,
        past: State | None,
        *,
        optical_flow: Float[Tensor, "b t 2 h w"],
        **_unused: Any,
    ) -> Generated:
        state, frames = past or State(None), []
        for t in range(maps.shape[1]):
            frame, state = self.step(maps[:, t : t + 1], None, state.detached(), optical_flow[:, t])
            frames.append(frame)
        return Generated.from_frames(frames, state)

    def step(
        self, maps: Float[Tensor, "b 1 c h w"], foreground: None, state: State, optical_flow: Float[Tensor, "b 2 h w"]
    ) -> tuple[GeneratedFrame, State]:
        """Generates the next frame. `optical_flow` leads to the previous one, in pixels."""
        height, width = maps.shape[-2:]
        deep, skips = self.encoder(pad_to_multiple(maps, self.multiple)[:, 0])
        features = [deep, *skips]
        if state.past:
            features = self._blend(features, state.past, pad_to_multiple(optical_flow[:, None], self.multiple)[:, 0])
        image = self.head(self.decoder(features[0], features[1:])).float()[..., :height, :width]
        return GeneratedFrame.without_warping(image), State(tuple(features))

    def _blend(
        self, features: list[Tensor], past: tuple[Tensor, ...], optical_flow: Float[Tensor, "b 2 h w"]
    ) -> list[Tensor]:
        """Keeps the warped features of the previous frame where `kept` is 1."""
        warped = [warp(earlier, _resize_flow(optical_flow, earlier)) for earlier in past]
        kept = self.mask((features[0] - warped[0]).abs())
        keeps = [F.interpolate(kept, size=new.shape[-2:], mode="bilinear") for new in features]
        return [(1 - keep) * new + keep * old for keep, new, old in zip(keeps, features, warped, strict=True)]


def _resize_flow(
    optical_flow: Float[Tensor, "b 2 h w"], features: Float[Tensor, "b _ _ _"]
) -> Float[Tensor, "b 2 _ _"]:
    """Returns the optical flow at the size of the features, in their pixels."""
    scale = features.shape[-1] / optical_flow.shape[-1]
    return F.interpolate(optical_flow, size=features.shape[-2:], mode="area") * scale
