"""What custom generators and discriminators share: they are built, seeded and optimized alike."""

import random
from collections.abc import Iterator
from contextlib import contextmanager
from copy import deepcopy
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

from pipeline.errors import InputError
from pipeline.runtime import user_code


@contextmanager
def seeded(device: torch.device, *numbers: int) -> Iterator[None]:
    """In the block, the global random numbers of torch, NumPy and Python depend only on `numbers`."""
    seed = int(np.random.SeedSequence(numbers).generate_state(1)[0])
    python_state, numpy_state = random.getstate(), np.random.get_state()
    with torch.random.fork_rng(devices=[device] if device.type == "cuda" else [], device_type="cuda"):
        torch.default_generator.manual_seed(seed)
        if device.type == "cuda":
            torch.cuda.manual_seed(seed)
        random.seed(seed)
        np.random.seed(seed)
        try:
            yield
        finally:
            random.setstate(python_state)
            np.random.set_state(numpy_state)


@contextmanager
def evaluating(network: nn.Module) -> Iterator[None]:
    """Puts all layers into eval() for the block. The user may keep some in that mode all the time."""
    modes = {layer: layer.training for layer in network.modules()}
    network.eval()
    try:
        yield
    finally:
        for layer, is_training in modes.items():
            layer.training = is_training


def build_module(file: Path, map_channels: int, options: dict[str, Any], seed: int, where: str) -> nn.Module:
    """Calls `build` of the file. `where` is the section that has the options."""
    with seeded(torch.device("cpu"), seed):  # the import has its own seed, because it runs once per process
        build = user_code.bind_build(file, map_channels, options=deepcopy(options), where=where)
    with seeded(torch.device("cpu"), seed), user_code.naming_the_line(file):
        module = build()
    if not isinstance(module, nn.Module):
        raise InputError(f"{file}: build must return a torch.nn.Module, not {describe(module)}")
    if not any(parameter.requires_grad for parameter in module.parameters()):
        raise InputError(f"{file}: the module that build returns has no parameter to train")
    return module


def own_optimizer(module: Any, file: Path, seed: int) -> tuple[torch.optim.Optimizer, Any] | None:
    """Returns the optimizer of the module's method `optimizer` and its scheduler or None, if it has that method."""
    if not hasattr(module, "optimizer"):
        return None
    with seeded(next(module.parameters()).device, seed), user_code.naming_the_line(file):
        result = module.optimizer()
    optimizer, scheduler = result if isinstance(result, tuple | list) and len(result) == 2 else (result, None)
    if not isinstance(optimizer, torch.optim.Optimizer) or not (scheduler is None or hasattr(scheduler, "step")):
        raise InputError(
            f"{file}: optimizer must return a torch.optim.Optimizer, or (optimizer, scheduler), not {describe(result)}"
        )
    if hasattr(scheduler, "param_groups"):
        raise InputError(
            f"{file}: optimizer returns two optimizers, but only one is saved and resumed: "
            "return one, with a parameter group for each part"
        )
    return optimizer, scheduler


def describe(value: object) -> str:
    if isinstance(value, Tensor):
        return f"a tensor of the shape {tuple(value.shape)}"
    return "None" if value is None else f"a value of the type {type(value).__name__}"
