"""Adapts the checkpoint of a training that an older release has begun."""

import torch


def match_memory_layouts(optimizer: torch.optim.Optimizer) -> None:
    """Copies the optimizer's state, in the memory layout of the weights. Fused Adam needs that, and does not check it.

    Older releases saved another layout.
    """
    for weight, state in optimizer.state.items():
        for name, value in state.items():
            if isinstance(value, torch.Tensor):
                state[name] = torch.empty_like(weight).copy_(value) if value.shape == weight.shape else value.clone()
