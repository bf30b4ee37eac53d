"""Networks that were trained on ImageNet."""

from collections.abc import Sequence
from copy import deepcopy
from pathlib import Path
from typing import Any

import torch
from torch import nn

from pipeline.weights import load_once, path_of


def mobilenet_v2() -> nn.Sequential:
    """Returns the feature layers of torchvision's MobileNetV2, trained on ImageNet.

    They are frozen and in eval mode.
    """
    loaded = load_once(_load_mobilenet_v2, path_of("mobilenet_v2-imagenet"), torch.get_default_dtype())
    return deepcopy(loaded)  # the caller may change them


def _load_mobilenet_v2(file: Path, dtype: torch.dtype) -> nn.Sequential:
    import torchvision  # takes seconds to import

    network = torchvision.models.mobilenet_v2(weights=None)
    network.load_state_dict(torch.load(file, map_location="cpu", weights_only=True))
    features: nn.Sequential = network.features.to(dtype).eval().requires_grad_(False)
    return features


def efficientnet_lite0(levels: Sequence[int] = (1, 2, 3, 4)) -> nn.Module:
    """Returns the layers of EfficientNet-Lite0, trained on ImageNet. They are frozen and in eval mode.

    Their output has the features of these `levels`. Level 0 has half the size of the image, and level 4 a 32nd.
    """
    import timm  # takes seconds to import

    network: Any = timm.create_model("tf_efficientnet_lite0", features_only=True, out_indices=tuple(levels))
    weights = torch.load(path_of("efficientnet_lite0-imagenet"), map_location="cpu", weights_only=True)
    # The file has other names, but in the same order. The classifier's weights, at its end, are left out.
    network.load_state_dict(dict(zip(network.state_dict(), weights.values(), strict=False)))
    network.blocks = network.blocks[: network.feature_info.get("stage")[-1]]  # timm would also run the later ones
    return network.eval().requires_grad_(False)
