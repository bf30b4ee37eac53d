"""Handles what a layer's `get_extra_state` returns, which safetensors and torch's averaging of weights do not."""

from copy import deepcopy
from io import BytesIO
from typing import Any

import torch
from torch import Tensor, nn

from pipeline.errors import as_input_error
from pipeline.io.torch_files import load_plain

ENCODED = ".encoded"
"""In a state_dict, the name of a value that is stored as bytes ends with this."""


def encode(module: nn.Module, state: dict[str, Any], *_: object) -> None:
    """Replaces each value that is no tensor by a tensor of its bytes. It is a hook of `state_dict`."""
    for name in [name for name, value in state.items() if not isinstance(value, Tensor)]:
        torch.save(state.pop(name), buffer := BytesIO())
        state[name + ENCODED] = torch.frombuffer(bytearray(buffer.getvalue()), dtype=torch.uint8)


def decode(module: nn.Module, state: dict[str, Any], *_: object) -> None:
    """Reverses `encode`. It is a hook of `load_state_dict`."""
    for name in [name for name in state if name.endswith(f"_extra_state{ENCODED}")]:
        with as_input_error("get_extra_state may return only tensors, numbers and text, in lists and dictionaries"):
            state[name.removesuffix(ENCODED)] = load_plain(BytesIO(state.pop(name).cpu().numpy().tobytes()))


def copy(source: nn.Module, target: nn.Module) -> None:
    """Gives each layer of `target` the extra state of the same layer of `source`."""
    for layer, other in zip(source.modules(), target.modules(), strict=False):
        if type(layer).get_extra_state is not nn.Module.get_extra_state:
            other.set_extra_state(deepcopy(layer.get_extra_state()))
