"""pix2pixHD, and COVST: Coherent Online Video Style Transfer (Chen et al., ICCV 2017).

As in the vid2vid paper, COVST has pix2pixHD in place of its style network. It warps the previous frame's features by
the real optical flow, which vid2vid has to predict.
"""

from typing import Any

import torch
import torch.nn.functional as F
from jaxtyping import Float
from torch import Tensor, nn

from models.blocks import ResidualBlock, checkpointed, initialize
from models.generator import GeneratedFrame
from models.image_generator import FrameByFrame
from models.maps import halve_size, pad_to_multiple
from models.video_generator import Generated, State
from models.warp import warp


class Pix2pixHD(FrameByFrame):
    """As a method of the tables, it is saved like a video generator."""

    def step(self, maps: Float[Tensor, "b 1 c h w"], foreground: None, state: State) -> tuple[GeneratedFrame, State]:
        return GeneratedFrame.without_warping(self(maps).image[:, 0]), state


class Covst(FrameByFrame):
    each_alone = False
    is_replayable = False
    sees_real_flow = True

    def __init__(self, *, width: int, downsamplings: int, **arguments: Any) -> None:
        """Takes the arguments of FrameByFrame."""
        super().__init__(width=width, downsamplings=downsamplings, **arguments)
        self.mask = nn.Sequential(
            *(nn.Conv2d(width * 2**downsamplings, width, 3, padding=1), nn.ReLU(inplace=True)),
            *(nn.Conv2d(width, width, 3, padding=1), nn.ReLU(inplace=True)),
            *(nn.Conv2d(width, 1, 3, padding=1), nn.Sigmoid()),
        )
        initialize(self.mask)

    def forward(  # type: ignore[override]
        self,
        maps: Float[Tensor, "b t c h w"],
        foreground: None,
        past: State | None,
        *,
        optical_flow: Float[Tensor, "b t 2 h w"],
        scales: int | None = None,
        only_finest: bool = False,
        **_unused: Any,
    ) -> Generated:
        state, frames = past or State(None), []
        for t in range(maps.shape[1]):
            frame, state = self.step(
                maps[:, t : t + 1], None, state.detached(), optical_flow[:, t], scales, only_finest
            )
            frames.append(frame)
        return Generated.from_frames(frames, state)

    def step(
        self,
        maps: Float[Tensor, "b 1 c h w"],
        foreground: None,
        state: State,
        optical_flow: Float[Tensor, "b 2 h w"],
        scales: int | None = None,
        only_finest: bool = False,
    ) -> tuple[GeneratedFrame, State]:
        """Generates the next frame. `optical_flow` leads to the previous one, in pixels."""
        height, width = maps.shape[-2:]
        network: Any = self.network
        is_enhanced = self.has_enhancer and not self.is_global_alone(scales)
        padded, flow = (pad_to_multiple(x, self.multiple)[:, 0] for x in (maps, optical_flow[:, None]))
        trunk = network.trunk if self.has_enhancer else network.layers
        blocks = [number for number, layer in enumerate(trunk) if isinstance(layer, ResidualBlock)]
        middle = blocks[(len(blocks) - 1) // 2] + 1
        with torch.set_grad_enabled(torch.is_grad_enabled() and not (only_finest and is_enhanced)):
            features = self._run(trunk[:middle], halve_size(padded) if is_enhanced else padded)
            if state.past:
                warped = warp(state.past[0], _resize_flow(flow, features))
                kept = self.mask((features - warped).abs())
                features = (1 - kept) * features + kept * warped
            image = self._run(trunk[middle:], features)
        if is_enhanced:
            image = self._run(network.layers, self._run(network.stem, padded) + image)
        elif self.global_head:
            image = self.global_head(image)
        return GeneratedFrame.without_warping(image.float()[..., :height, :width]), State((features,))

    def _run(self, layers: nn.Module, x: Tensor) -> Tensor:
        return checkpointed(layers, x) if self.checkpointing else layers(x)


def _resize_flow(
    optical_flow: Float[Tensor, "b 2 h w"], features: Float[Tensor, "b _ _ _"]
) -> Float[Tensor, "b 2 _ _"]:
    """Returns the optical flow at the size of the features, in their pixels."""
    scale = features.shape[-1] / optical_flow.shape[-1]
    return F.interpolate(optical_flow, size=features.shape[-2:], mode="area") * scale
