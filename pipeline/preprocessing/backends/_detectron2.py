"""Reads weights in the formats that detectron2 publishes.

This module replaces detectron2's own DetectionCheckpointer, which executes code in pickles and ignores missing weights.
"""

import pickle
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

from pipeline.errors import InputError, as_input_error
from pipeline.io.torch_files import read_weights

OPTIONAL = ("pixel_mean", "pixel_std", "proposal_generator.anchor_generator")
"""Prefixes of buffers that only some files have. The configuration sets them, too."""


def load_weights(model: nn.Module, file: Path) -> None:
    """Loads the weights into `model`. Raises InputError if they do not fit."""
    saved = _unpickle(file) if file.suffix == ".pkl" else read_weights(file)
    weights = {
        name: torch.as_tensor(value)
        for name, value in saved.get("model", saved).items()
        if isinstance(value, np.ndarray | Tensor)
    }
    with as_input_error(f"{file} does not fit the network"):  # if shapes differ
        result = model.load_state_dict(weights, strict=False)
    for what, names in (("lacks", result.missing_keys), ("has an unknown", result.unexpected_keys)):
        wrong = [name for name in names if not name.startswith(OPTIONAL) and not name.endswith("num_batches_tracked")]
        if wrong:
            raise InputError(f"{file} does not fit the network: it {what} {wrong[0]}")


def _unpickle(file: Path) -> dict[str, Any]:
    with as_input_error(f"{file} is not a file with weights"), file.open("rb") as content:
        return _ArraysOnly(content, encoding="latin1").load()  # for pickles of Python 2


class _ArraysOnly(pickle.Unpickler):
    """Only loads NumPy arrays and plain values, because other pickles can run code."""

    def find_class(self, module: str, name: str) -> Any:
        numpy = module == "numpy" or module.startswith(("numpy.core.", "numpy._core."))
        plain = (module, name) in (("_codecs", "encode"), ("collections", "OrderedDict"))
        if plain or (numpy and name in ("_reconstruct", "ndarray", "dtype", "scalar", "_frombuffer")):
            return super().find_class(module, name)
        raise pickle.UnpicklingError(f"{module}.{name} is not allowed in a file of weights")
