"""Networks that were trained on ImageNet."""

from collections.abc import Sequence
from copy import deepcopy
from itertools import pairwise
from pathlib import Path
from typing import Any

import torch
from jaxtyping import Float
from torch import Tensor, nn
from torch.nn import functional as F
from torch.nn.utils.fusion import fuse_conv_bn_eval

from pipeline.errors import as_input_error
from pipeline.io.torch_files import read_weights
from pipeline.params.preprocessing import GOOGLE_EFFICIENTNET
from pipeline.params.training import TORCHVISION_MOBILENET
from pipeline.weights import load_once, path_of
from pipeline.weights.networks.libraries import from_timm

MOBILENETS = {16: "mobilenetv2_050", 32: "mobilenetv2_100", 48: "mobilenetv2_140"}
"""The names in timm, by the channels of the stem."""


def resnet50(device: str) -> nn.Module:
    """Returns ResNet-50, frozen and in eval mode. Its output has the features at a half to a 32nd of the size."""
    return load_once(_load_resnet50, path_of("resnet50.a1_in1k"), device, torch.get_default_dtype())


def _load_resnet50(file: Path, device: str, dtype: torch.dtype) -> nn.Module:
    return from_timm("resnet50", read_weights(file), features_only=True).to(device)


def mobilenet_v2(weights: str = TORCHVISION_MOBILENET) -> nn.Sequential:
    """Returns the feature layers of MobileNetV2, trained on ImageNet. They are frozen and in eval mode.

    `weights`: the name or path of a file from timm or torchvision. The layers have torchvision's indices.
    """
    loaded = load_once(_load_mobilenet_v2, path_of(weights), torch.get_default_dtype())
    return deepcopy(loaded)  # the caller may change them


def _load_mobilenet_v2(file: Path, dtype: torch.dtype) -> nn.Sequential:
    weights = read_weights(file)
    with as_input_error(f"{file} is not a MobileNetV2 from timm or torchvision"):
        if "conv_stem.weight" in weights:
            name = MOBILENETS.get(len(weights["conv_stem.weight"]), MOBILENETS[32])
            network = _fold_norms(from_timm(name, weights, features_only=True))
            stem = nn.Sequential(network.conv_stem, network.bn1)
            features = nn.Sequential(stem, *(block for stage in network.blocks for block in stage))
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
    options: dict[str, Any] = {"features_only": True, "out_indices": tuple(levels)}
    if weights == GOOGLE_EFFICIENTNET:
        import timm  # takes seconds to import

        network: Any = timm.create_model("tf_efficientnet_lite0", **options)
        # The file has other names, but in the same order. The classifier's weights, at its end, are left out.
        network.load_state_dict(dict(zip(network.state_dict(), saved.values(), strict=False)))
    else:
        network = _fold_norms(from_timm("efficientnet_lite0", saved, **options))
        strides = network.feature_info.reduction()
        network.register_forward_hook(lambda _network, _image, features: list(map(centred, features, strides)))
    network.blocks = network.blocks[: network.feature_info.get("stage")[-1]]  # timm would also run the later ones
    return network.eval().requires_grad_(False)


def centred(features: Float[Tensor, "b c h w"], stride: int) -> Float[Tensor, "b c h w"]:
    """Moves each feature to the centre of its cell of `stride` x `stride` pixels, where interpolation expects it.

    Strided convolutions with symmetric padding centre it on the top left pixel of the cell.
    """
    shift = (stride - 1) / 2 / stride  # in cells
    padded = F.pad(features, (0, 1, 0, 1), mode="replicate")
    rows = torch.lerp(padded[..., :-1, :], padded[..., 1:, :], shift)
    return torch.lerp(rows[..., :-1], rows[..., 1:], shift)


def _fold_norms(network: nn.Module) -> Any:
    """Moves each batch norm of timm into the convolution before it, and keeps its activation. This saves time."""
    for module in list(network.modules()):
        for (name, layer), (next_name, norm) in pairwise(list(module.named_children())):
            if isinstance(layer, nn.Conv2d) and isinstance(norm, nn.BatchNorm2d):
                setattr(module, name, fuse_conv_bn_eval(layer, norm))
                setattr(module, next_name, norm.act)
    return network
