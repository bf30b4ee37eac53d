"""The exponential moving average of a generator's weights."""

from typing import Any

import torch
from torch import Tensor, nn
from torch.optim.swa_utils import AveragedModel

from pipeline.errors import as_input_error
from pipeline.inference import extra_state


class MovingAverage(AveragedModel):
    """Counts its steps on the CPU. AveragedModel would upload that number in each step, which waits for the GPU."""

    def __init__(self, generator: nn.Module, decay: float) -> None:
        """Corrects for its start, as Adam does: step k of n has the weight (1 - d) * d ** (n - k) / (1 - d ** n)."""
        for layer in generator.modules():  # weight_norm keeps a computed weight, which deepcopy refuses
            computed = {name: x for name, x in vars(layer).items() if isinstance(x, Tensor) and not x.is_leaf}
            vars(layer).update({name: x.detach() for name, x in computed.items()})
        with as_input_error("train.ema_decay needs a generator that deepcopy can copy: set it to 0"):
            super().__init__(generator)
        self.n_averaged = torch.tensor(0, device="cpu")
        self.decay = decay

    @torch.no_grad()
    def update_parameters(self, model: Any) -> None:
        self.n_averaged += 1
        steps = int(self.n_averaged)
        decay = max(0.0, 1 - (1 - self.decay) / (1 - self.decay**steps))
        pairs: list[tuple[Any, Any]] = list(zip(self.module.parameters(), model.parameters(), strict=True))
        averaged = [pair for pair in pairs if pair[0].is_floating_point() and steps > 1]
        copied = [pair for pair in pairs if not (pair[0].is_floating_point() and steps > 1)]
        copied += zip(self.module.buffers(), model.buffers(), strict=True)
        if averaged:
            torch._foreach_lerp_([own for own, _ in averaged], [new for _, new in averaged], 1 - decay)
        if copied:
            torch._foreach_copy_([own for own, _ in copied], [new for _, new in copied])
        extra_state.copy(model, self.module)
