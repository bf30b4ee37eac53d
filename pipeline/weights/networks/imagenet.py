"""Networks that were trained on ImageNet."""

from collections.abc import Sequence
from copy import deepcopy
from pathlib import Path
from typing import Any

import torch
from torch import nn

from pipeline.errors import as_input_error
from pipeline.io.torch_files import read_weights
from pipeline.params.preprocessing import GOOGLE_EFFICIENTNET
from pipeline.params.training import TORCHVISION_MOBILENET
from pipeline.weights import load_once, path_of
from pipeline.weights.networks import inverted_residuals

MOBILENET_V2_BLOCKS = 18
"""Including the stem."""


def mobilenet_v2(weights: str = TORCHVISION_MOBILENET) -> nn.Sequential:
    """Returns the feature layers of MobileNetV2, trained on ImageNet. They are frozen and in eval mode.

    `weights`: the name or path of a file from timm or torchvision.
    """
    loaded = load_once(_load_mobilenet_v2, path_of(weights), torch.get_default_dtype())
    return deepcopy(loaded)  # the caller may change them


def _load_mobilenet_v2(file: Path, dtype: torch.dtype) -> nn.Sequential:
    weights = read_weights(file)
    with as_input_error(f"{file} is not a MobileNetV2 from timm or torchvision"):
        if "conv_stem.weight" in weights:
            features = inverted_residuals.blocks(weights)
            if len(features) != MOBILENET_V2_BLOCKS:
                raise ValueError(f"it has {len(features)} blocks, not {MOBILENET_V2_BLOCKS}")
        else:
            import torchvision  # takes seconds to import

            network = torchvision.models.mobilenet_v2(weights=None)
            network.load_state_dict(weights)
            features = network.features
    return features.to(dtype).eval().requires_grad_(False)


def efficientnet_lite0(levels: Sequence[int] = (1, 2, 3, 4), weights: str = GOOGLE_EFFICIENTNET) -> nn.Module:
    """Returns the layers of EfficientNet-Lite0, trained on ImageNet. They are frozen and in eval mode.

    Their output has the features of these `levels`. Level 0 has half the size of the image, and level 4 a 32nd.
    `weights`: the name of timm's weights, or of Google's, which need TensorFlow's padding.
    """
    saved = read_weights(path_of(weights))
    if weights != GOOGLE_EFFICIENTNET:
        return inverted_residuals.FeaturePyramid(saved, levels).eval().requires_grad_(False)
    import timm  # takes seconds to import

    network: Any = timm.create_model("tf_efficientnet_lite0", features_only=True, out_indices=tuple(levels))
    # The file has other names, but in the same order. The classifier's weights, at its end, are left out.
    network.load_state_dict(dict(zip(network.state_dict(), saved.values(), strict=False)))
    network.blocks = network.blocks[: network.feature_info.get("stage")[-1]]  # timm would also run the later ones
    return network.eval().requires_grad_(False)
