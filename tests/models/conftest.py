"""Fixtures for tests that compare networks with NVIDIA's published code ("the reference")."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest
import torch
from safetensors.torch import load_file
from torch import Tensor

from tests.conftest import SHARED


@dataclass(frozen=True)
class Parity:
    """Inputs and outputs of a reference network. `about` is the entry in index.json."""

    about: dict
    tensors: dict[str, Tensor]

    def under(self, prefix: str) -> dict[str, Tensor]:
        return {name.removeprefix(f"{prefix}."): x for name, x in self.tensors.items() if name.startswith(f"{prefix}.")}


@pytest.fixture(scope="session")
def parity() -> Callable[[str], Parity]:
    """Reads the inputs and outputs of a reference network by their name in index.json.

    The repository has the losses, a sequence and three networks, all with random weights. The others are optional.
    """

    def read(name: str) -> Parity:
        for folder in filter(Path.is_dir, [Path(__file__).with_name("parity"), SHARED / "reference" / "parity"]):
            index = json.loads((folder / "index.json").read_text())
            if name in index:
                path = folder / f"{name}.safetensors"
                return Parity(index[name], load_file(path) if path.exists() else {})
        pytest.skip(f"no outputs of {name}; SHARED_DIR names the folder that holds reference/parity")

    return read


@pytest.fixture(scope="session")
def relative_error() -> Callable[[Tensor, Tensor], float]:
    """Returns max|a - b| / max|b|."""
    return lambda ours, reference: ((ours - reference).abs().max() / reference.abs().max()).item()


@pytest.fixture(autouse=True)
def _seeded() -> None:
    torch.manual_seed(0)
