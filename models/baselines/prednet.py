"""PredNet (Lotter et al., ICLR 2017): a baseline that predicts the next frame of a video.

Each layer predicts its input, and passes only its errors on to the next layer.
"""

from itertools import pairwise
from typing import Any

import torch
import torch.nn.functional as F
from einops import rearrange
from jaxtyping import Float
from torch import Tensor, nn

from models.baselines.frame_predictor import ConvLSTM, FramePredictor


class PredNet(FramePredictor):
    """The names are those of the paper: layer l predicts its input A as Ahat, from its representation R.
    E are the errors.

    Differences to the paper: the loss only counts predictions that follow the seen frames, and the first weights copy
    the last frame.
    """

    def __init__(self, *, past_frames: int, width: int = 48, **_unused: Any) -> None:
        """Builds the layers. The first has 3 channels, the second `width`, and each later one doubles them."""
        super().__init__(past_frames=past_frames)
        self.channels = (3, width, 2 * width, 4 * width)
        # R sees the errors of its layer (2 * c channels), and R of the layer above.
        self.r = nn.ModuleList(
            ConvLSTM(2 * c + above, c, nn.Hardsigmoid()) for c, above in pairwise((*self.channels, 0))
        )
        self.ahat = nn.ModuleList(nn.Conv2d(c, c, 3, padding=1) for c in self.channels)
        self.a = nn.ModuleList(nn.Conv2d(2 * c, above, 3, padding=1) for c, above in pairwise(self.channels))
        self._start_with_copies()

    def predict(self, past: Float[Tensor, "b past 3 h w"], num_frames: int) -> Float[Tensor, "b t 3 h w"]:
        levels = [
            past.new_zeros(len(past), c, past.shape[-2] >> n, past.shape[-1] >> n) for n, c in enumerate(self.channels)
        ]
        states = [(level, level) for level in levels]
        errors = [torch.cat([level, level], dim=1) for level in levels]
        predicted = []
        for t in range(past.shape[1] + num_frames):
            states = self._represent(errors, states)
            predicted.append(self._ahat(0, states[0][0]))
            errors = self.errors((past[:, t] + 1) / 2 if t < past.shape[1] else predicted[-1], [r for r, _ in states])
        return torch.stack(predicted[past.shape[1] :], dim=1) * 2 - 1

    def errors(self, frame: Float[Tensor, "b 3 h w"], representations: list[Tensor]) -> list[Float[Tensor, "b _ _ _"]]:
        """Returns the positive and negative errors of each layer, from the bottom to the top. `frame` is in [0, 1]."""
        a, errors = frame, []
        for layer, r in enumerate(representations):
            ahat = self._ahat(layer, r)
            errors.append(torch.cat([F.relu(ahat - a), F.relu(a - ahat)], dim=1))
            if layer < len(self.a):
                a = F.max_pool2d(F.relu(self.a[layer](errors[-1])), 2)
        return errors

    def _represent(self, errors: list[Tensor], states: list[tuple[Tensor, Tensor]]) -> list[tuple[Tensor, Tensor]]:
        """Updates R of each layer, from the top to the bottom."""
        new: list[tuple[Tensor, Tensor]] = []
        for r, error, state in reversed(list(zip(self.r, errors, states, strict=True))):
            above = [F.interpolate(new[0][0], scale_factor=2)] if new else []
            new.insert(0, r(torch.cat([error, *above], dim=1), *state))
        return new

    def _ahat(self, layer: int, r: Float[Tensor, "b c h w"]) -> Float[Tensor, "b c h w"]:
        ahat = F.relu(self.ahat[layer](r))
        return ahat.clamp(max=1) if layer == 0 else ahat  # colours are in [0, 1]

    @torch.no_grad()
    def _start_with_copies(self) -> None:
        """Sets the weights of the first layer so that R adds up its errors. Ahat is then nearly the last frame."""
        weight, bias = (rearrange(x, "(gate c) ... -> gate c ...", c=3) for x in self.r[0].parameters())
        weight.mul_(0.3)
        bias.copy_(torch.tensor([3.0, 2.0, 2.0, 0.0])[:, None])  # open gates
        colours = torch.arange(3)
        weight[3, :, :6] = 0
        weight[3, colours, colours, 1, 1], weight[3, colours, colours + 3, 1, 1] = -1.3, 1.3
        ahat, ahat_bias = self.ahat[0].parameters()
        ahat.mul_(0.05)[colours, colours, 1, 1] = 1.2
        ahat_bias.fill_(0.5)
