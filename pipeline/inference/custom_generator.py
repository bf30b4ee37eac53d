"""Gives a generator that is a file of the user's project the interface of VideoGenerator.

docs/guide/custom-code.md states the contract that this module checks.
"""

import random
import re
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path
from typing import Any

import numpy as np
import torch
from jaxtyping import Float
from torch import Tensor, nn

from models.generator import GeneratedFrame
from models.video_generator import Generated, State
from pipeline.errors import InputError
from pipeline.preprocessing.backends import _own_files


class CustomGenerator(nn.Module):
    """Wraps the module that `build` of a file returns.

    Training calls it with gradients. Without them, the module runs in `eval()`, and changes no random state.
    """

    sees_real_flow = False
    past_frames = 0
    foreground = False
    each_alone = False
    multiple = 1

    def __init__(self, file: Path, map_channels: int, options: dict[str, Any]) -> None:
        super().__init__()
        self.file = file
        self.arguments = {"map_channels": map_channels, "options": options}
        self.arguments |= {"file": file.name, "sha256": _own_files.sha256(file)}
        """They are saved with the weights. `file` and `sha256` only identify the code."""
        build = _own_files.bind_build(file, map_channels, options=options, where="train.generator")
        with _own_files.naming_the_line(file):
            module = build()
        if not isinstance(module, nn.Module):
            raise InputError(f"{file}: build must return a torch.nn.Module, not {_describe(module)}")
        if not any(parameter.requires_grad for parameter in module.parameters()):
            raise InputError(f"{file}: the module that build returns has no parameter to train")
        self.module: Any = module
        self.has_objective = hasattr(module, "loss")
        self.has_optimizer = hasattr(module, "optimizer")

    def forward(
        self, maps: Float[Tensor, "b t c h w"], foreground: None, past: State | None, **unused: object
    ) -> Generated:
        """Generates a video. Gradients pass through all of its frames."""
        frames, state = [], past or State(None)
        with self._mode():
            for now in maps.unbind(dim=1):
                frame, state = self._next(now, state)
                frames.append(frame)
        self._require_gradient([frame.image for frame in frames], "forward")
        return Generated.from_frames(frames, state)

    def step(self, maps: Float[Tensor, "b 1 c h w"], foreground: None, state: State) -> tuple[GeneratedFrame, State]:
        """Generates only the next frame. The caller chooses the random numbers: see `seeded`."""
        return self._next(maps[:, -1], state)

    def loss(self, maps: Float[Tensor, "b t c h w"], real: Float[Tensor, "b t 3 h w"]) -> dict[str, Tensor]:
        """Returns the terms of the module's own objective, by their columns in losses.csv."""
        with self._mode(), _own_files.naming_the_line(self.file):
            terms = self.module.loss(maps.contiguous(), real.contiguous())
        if not (isinstance(terms, dict) and terms):
            raise InputError(f'{self.file}: loss must return named terms, as in {{"l1": x}}, not {_describe(terms)}')
        for name, term in terms.items():
            if not re.fullmatch(r"[A-Za-z]\w*", str(name)):
                raise InputError(f"{self.file}: loss returns the term {name!r}: name it with letters, digits and _")
            if not isinstance(term, Tensor) or term.ndim:
                raise InputError(f"{self.file}: the term {name} is {_describe(term)}: reduce it, as with `x.mean()`")
        self._require_gradient(list(terms.values()), "loss")
        return {f"{name}_loss": term.float().to(real.device) for name, term in terms.items()}

    def optimizer(self) -> torch.optim.Optimizer:
        """Returns the module's own optimizer. Each group keeps its rate as `initial_lr`, which the schedule scales."""
        with _own_files.naming_the_line(self.file):
            optimizer = self.module.optimizer()
        if not isinstance(optimizer, torch.optim.Optimizer):
            raise InputError(f"{self.file}: optimizer must return a torch.optim.Optimizer, not {_describe(optimizer)}")
        for group in optimizer.param_groups:
            group["initial_lr"] = group["lr"]
        return optimizer

    def compile(self, *arguments: Any, **keywords: Any) -> None:
        """Compiles the module, but not the loop over frames."""
        self.module.compile(*arguments, **keywords)

    def _next(self, maps: Float[Tensor, "b c h w"], state: State) -> tuple[GeneratedFrame, State]:
        with _own_files.naming_the_line(self.file):
            result = self.module(maps.contiguous(), state.past)
        if not (isinstance(result, tuple) and len(result) == 2):
            raise InputError(f"{self.file}: forward must return (frame, state), not {_describe(result)}")
        frame, past = result
        shape = len(maps), 3, *maps.shape[-2:]
        if not (isinstance(frame, Tensor) and frame.shape == shape):
            raise InputError(
                f"{self.file}: for maps of the shape {tuple(maps.shape)}, "
                f"forward must return a frame of the shape {shape}, not {_describe(frame)}"
            )
        image = frame.float()
        optical_flow, mask = torch.zeros_like(image[:, :2]), torch.ones_like(image[:, :1])  # nothing is warped
        return GeneratedFrame(image, image, optical_flow, mask), self._checked_state(past, len(maps))

    def _checked_state(self, past: object, batch_size: int) -> State:
        if not isinstance(past, tuple | None):
            raise InputError(f"{self.file}: the state must be a tuple of tensors, as in (x,), not {_describe(past)}")
        for number, part in enumerate(past or ()):
            if not (isinstance(part, Tensor) and part.shape[:1] == (batch_size,)):
                raise InputError(
                    f"{self.file}: state[{number}] must be a tensor with the batch first, "
                    f"which is {batch_size} here, not {_describe(part)}"
                )
        return State(tuple(past) if past else None)

    def _require_gradient(self, results: list[Tensor], method: str) -> None:
        if torch.is_grad_enabled() and not any(result.requires_grad for result in results):
            raise InputError(f"{self.file}: the result of {method} has no gradient: remove no_grad() or detach()")

    def _mode(self) -> AbstractContextManager[None]:
        return nullcontext() if torch.is_grad_enabled() else self._evaluating()

    @contextmanager
    def _evaluating(self) -> Iterator[None]:
        modes = {layer: layer.training for layer in self.modules()}  # the user may keep some layers in eval()
        self.eval()
        try:
            with seeded(next(self.parameters()).device, 0):
                yield
        finally:
            for layer, is_training in modes.items():
                layer.training = is_training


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


def seeded_if_custom(network: nn.Module, *numbers: int) -> AbstractContextManager[None]:
    """Our own networks draw no random numbers."""
    if isinstance(network, CustomGenerator):
        return seeded(next(network.parameters()).device, *numbers)
    return nullcontext()


def _describe(value: object) -> str:
    if isinstance(value, Tensor):
        return f"a tensor of the shape {tuple(value.shape)}"
    return "None" if value is None else f"a value of the type {type(value).__name__}"
