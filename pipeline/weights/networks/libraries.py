"""Builds the networks of timm and transformers with given weights. Importing either library takes seconds."""

from collections.abc import Mapping
from typing import Any

import torch
from safetensors.torch import load_file
from torch import Tensor

from pipeline.errors import InputError
from pipeline.weights import path_of


def from_timm(architecture: str, weights: Mapping[str, Tensor], **options: Any) -> Any:
    """Returns a frozen network in eval mode. Weights that it lacks, such as a classifier's, are ignored."""
    import timm

    with torch.device("meta"):  # initializing takes time, and would change the caller's random numbers
        network: Any = timm.create_model(architecture, **options)
    network.load_state_dict({name: weights[name] for name in network.state_dict() if name in weights}, assign=True)
    # Frames have this layout, so no call has to convert the weights.
    return network.to(torch.get_default_dtype(), memory_format=torch.channels_last).eval().requires_grad_(False)


def from_transformers(network: Any, config: Any, name: str, device: str) -> Any:
    """Returns a network in eval mode. `network` is its class, and `name` that of its weights."""
    from transformers import logging

    logging.set_verbosity_error()
    logging.disable_progress_bar()
    state_dict = load_file(path_of(name))
    built, loaded = network.from_pretrained(
        None, config=config, state_dict=state_dict, use_kernels=False, output_loading_info=True
    )
    if missing := loaded["missing_keys"]:  # transformers has filled them at random
        raise InputError(
            f"{name} has no weights for {min(missing)}: install the version of transformers in requirements.txt"
        )
    return built.to(device).eval()
