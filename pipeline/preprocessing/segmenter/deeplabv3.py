"""DeepLabV3 (Chen et al. 2017, arXiv:1706.05587), with which the paper labels the frames of Cityscapes.

The network is torchvision's. gradient_training.py trains it, and network.py runs it.
"""

from pathlib import Path

from torch import nn

from pipeline.errors import InputError, as_input_error
from pipeline.io.torch_files import read_weights

LAST_LAYER = "classifier.4."
"""It depends on the classes, so it always starts from random weights."""


def build(architecture: str, num_classes: int) -> nn.Module:
    """Returns the network with random weights, and with the submodules `backbone` and `classifier`."""
    import torchvision  # takes seconds

    make = getattr(torchvision.models.segmentation, architecture)
    return make(weights=None, weights_backbone=None, num_classes=num_classes, aux_loss=False)


def load_initial_weights(network: nn.Module, architecture: str, path: Path) -> None:
    """Loads the weights of another DeepLabV3, or of an image classifier with the same backbone."""
    saved = read_weights(path)
    if any(name.startswith("backbone.") for name in saved):
        weights = {name: saved[name] for name in saved if not name.startswith(("aux_classifier.", LAST_LAYER))}
    else:
        network = network.get_submodule("backbone")
        of_backbone = (name for name in saved if not name.startswith(("fc.", "classifier.")))
        weights = {name.removeprefix("features."): saved[name] for name in of_backbone}
    with as_input_error(f"{path} does not fit {architecture}"):  # if shapes differ
        missing, unexpected = network.load_state_dict(weights, strict=False)
    if wrong := [*unexpected, *(name for name in missing if not name.startswith(LAST_LAYER))]:
        raise InputError(f"{path} does not fit {architecture}: only one of them has {wrong[0]}")
