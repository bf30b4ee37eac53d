"""What PredNet and MCNet share: they see a few frames of a video and predict the next ones, without maps."""

from abc import ABC, abstractmethod
from typing import Any

import torch
from jaxtyping import Float
from torch import Tensor, nn

from models.frame_generator import FrameGenerator
from models.maps import pad_to_multiple
from models.video_generator import Generated


class FramePredictor(ABC, FrameGenerator):
    """Implements `forward` for a subclass with `predict`."""

    multiple = 8

    def __init__(self, *, past_frames: int) -> None:
        """Sets up a network that sees `past_frames` frames before it predicts."""
        super().__init__()
        self.past_frames = past_frames

    @abstractmethod
    def predict(self, past: Float[Tensor, "b past 3 h w"], num_frames: int) -> Float[Tensor, "b t 3 h w"]:
        """Predicts the next `num_frames` frames. From the second one on, the network sees its own predictions."""

    def forward(
        self,
        maps: Float[Tensor, "b past_and_t c h w"],
        foreground: None,
        past: Float[Tensor, "b past 3 h w"],
        **_unused: Any,
    ) -> Generated:
        """Predicts the frames after `past`. `maps` only tells how many."""
        height, width = past.shape[-2:]
        predicted = self.predict(pad_to_multiple(past, self.multiple), maps.shape[1] - self.past_frames)
        frames = predicted[..., :height, :width].float()
        return Generated.without_warping(frames)


class ConvLSTM(nn.Module):
    """An LSTM with 3x3 convolutions in place of matrix products (Shi et al., NeurIPS 2015)."""

    def __init__(self, inputs: int, channels: int, gate: nn.Module) -> None:
        """Builds the cell, whose three gates have the activation function `gate`."""
        super().__init__()
        self.convolution = nn.Conv2d(inputs + channels, 4 * channels, 3, padding=1)
        self.gate = gate

    def forward(
        self, x: Float[Tensor, "b inputs h w"], hidden: Float[Tensor, "b c h w"], cell: Float[Tensor, "b c h w"]
    ) -> tuple[Float[Tensor, "b c h w"], Float[Tensor, "b c h w"]]:
        """Returns the new hidden state, which is also the output, and the new cell state."""
        forget, add, output, new = self.convolution(torch.cat([x, hidden], dim=1)).chunk(4, dim=1)
        cell = self.gate(forget) * cell + self.gate(add) * new.tanh()
        return self.gate(output) * cell.tanh(), cell
