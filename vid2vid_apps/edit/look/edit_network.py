"""The network of edits: it predicts how each pixel of a frame changes."""

from typing import Any

import torch.nn.functional as F
from jaxtyping import Float
from torch import Tensor

from models.frame_generator import FrameGenerator
from models.plain_unet import UNet
from models.video_generator import Generated

GAIN = 0.3
"""The output is multiplied by it, so that the first steps change the picture only a little."""


class EditNetwork(UNet, FrameGenerator):
    """Works on squares of 2x2 pixels. Untrained, it changes nothing."""

    each_alone = True

    def __init__(self, *, width: int, downsamplings: int, blocks: int, **_unused: Any) -> None:
        """Takes the arguments of VideoGenerator."""
        super().__init__(12, 12, width=width, downsamplings=downsamplings, blocks=blocks)
        self.multiple = 2 ** (downsamplings + 1)

    def change(self, image: Float[Tensor, "b 3 h w"]) -> Float[Tensor, "b 3 h w"]:
        """Returns what to add to an image with colours in [-1, 1]."""
        height, width = image.shape[-2:]
        padded = F.pad(image, (0, -width % self.multiple, 0, -height % self.multiple), mode="replicate")
        return GAIN * F.pixel_shuffle(super().forward(F.pixel_unshuffle(padded, 2)), 2)[..., :height, :width].float()

    def forward(self, maps: Float[Tensor, "b t 3 h w"], *_past: Any, **_unused: Any) -> Generated:  # type: ignore[override]
        """Returns the changed frames, in [-1, 1]. `maps` are frames with colours in [0, 1]."""
        image = 2 * maps.flatten(0, 1) - 1
        frames = (image + self.change(image)).reshape(maps.shape)
        return Generated.without_warping(frames)
