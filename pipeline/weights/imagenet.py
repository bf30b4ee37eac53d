"""Networks that were trained on ImageNet."""

from copy import deepcopy
from pathlib import Path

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


def efficientnet_lite0() -> nn.Module:
    """Returns the layers of EfficientNet-Lite0, trained on ImageNet. They are frozen and in eval mode.

    Their output is a list of the features at a quarter, an eighth, a 16th and a 32nd of the size.
    """
    import timm  # takes seconds to import

    network: nn.Module = timm.create_model("tf_efficientnet_lite0", features_only=True, out_indices=(1, 2, 3, 4))
    weights = torch.load(path_of("efficientnet_lite0-imagenet"), map_location="cpu", weights_only=True)
    # The file has other names, but in the same order. The classifier's weights, at its end, are left out.
    network.load_state_dict(dict(zip(network.state_dict(), weights.values(), strict=False)))
    return network.eval().requires_grad_(False)
