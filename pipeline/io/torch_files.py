"""Reads and writes torch files. Only tensors and plain values are loaded, never code."""

from collections.abc import Callable
from io import BytesIO
from pathlib import Path
from typing import Any

import numpy as np
import torch
from safetensors.torch import load_file
from torch import nn
from torch.serialization import safe_globals

from pipeline.errors import as_input_error
from pipeline.io import outputs

NUMPY_NUMBERS: list[Any] = [np.float64().__reduce__()[0], np.dtype, *{type(np.dtype(code)) for code in "?ilfd"}]
"""What unpickles a NumPy scalar. A custom optimizer may have one as its learning rate."""


def read_weights(path: Path) -> dict[str, Any]:
    """Reads a state dict, from a file of torch or of safetensors."""
    with as_input_error(f"{path} is not a file with weights"):
        if path.suffix == ".safetensors":
            return load_file(path)
        return torch.load(path, map_location="cpu", weights_only=True)


def load_weights(network: nn.Module, path: Path, rename: Callable[[str], str] = str) -> None:
    """Loads weights saved by torch, Lightning or DataParallel.

    `rename` converts a name in the file to the name in the network. By default, names stay the same.
    """
    saved = read_weights(path)
    with as_input_error(f"{path} does not fit {type(network).__name__}"):
        weights = saved.get("state_dict", saved)
        network.load_state_dict({rename(name.removeprefix("module.")): tensor for name, tensor in weights.items()})


def read_state(path: Path, *, lazily: bool = False) -> dict[str, Any]:
    """Reads a file written by `save_state`. `lazily`: tensors are read only if they are used."""
    with as_input_error(f"{path}: this checkpoint is damaged; remove it to start again"):
        return load_plain(path, lazily=lazily)


def load_plain(file: Path | BytesIO, *, lazily: bool = False) -> Any:
    """Loads tensors, plain values and NumPy scalars."""
    with safe_globals(NUMPY_NUMBERS):
        return torch.load(file, map_location="cpu", weights_only=True, mmap=lazily)


def save_state(path: Path, state: dict[str, Any]) -> None:
    """Saves a state. If the process is killed before the end, the old file remains."""
    with outputs.replacing(path) as new, new.open("wb") as file:
        torch.save(state, file)
