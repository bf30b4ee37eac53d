import pytest
import torch
import torch.nn.functional as F
import torchvision
from torch import nn
from torchvision.models import VGG19_Weights
from torchvision.models.vgg import cfgs, make_layers
from torchvision.transforms.v2.functional import normalize

from models.perceptual import IMAGENET_DEVIATION, IMAGENET_MEAN, MOBILENET_V2_LAYERS, VGG19_LAYERS, mobilenet_v2, vgg19
from pipeline import sample_world
from pipeline.maps.conditions.tensors import frames_to_tensor
from pipeline.weights.networks import imagenet


@pytest.mark.slow
@pytest.mark.parametrize("imagenet_norm", [True, False])
def test_vgg19_features_are_those_of_torchvision(relative_error, imagenet_norm):
    features, frames, seen = make_layers(cfgs["E"]).requires_grad_(False), torch.rand(2, 3, 32, 48) * 2 - 1, []
    hooks = [
        features[layer].register_forward_hook(lambda _, __, out: seen.append(out.clone())) for layer in VGG19_LAYERS
    ]
    transform = VGG19_Weights.IMAGENET1K_V1.transforms()
    features(normalize((frames + 1) / 2, mean=transform.mean, std=transform.std) if imagenet_norm else frames)
    for hook in hooks:
        hook.remove()
    ours = vgg19(features, imagenet_norm=imagenet_norm)(frames)
    assert max(relative_error(a, b) for a, b in zip(ours, seen, strict=True)) < 1e-5


def test_mobilenet_features_are_those_of_torchvision(relative_error):
    """The norms are a part of the convolutions, so they need values that change something."""
    torch.manual_seed(0)
    features, frames = torchvision.models.mobilenet_v2(weights=None).features.eval(), torch.rand(2, 3, 64, 96) * 2 - 1
    for norm in (module for module in features.modules() if isinstance(module, nn.BatchNorm2d)):
        for values in (norm.weight.data, norm.running_var, norm.running_mean, norm.bias.data):
            values.uniform_(0.5, 1.5)
    seen, layer = [], normalize((frames + 1) / 2, mean=IMAGENET_MEAN, std=IMAGENET_DEVIATION)
    with torch.no_grad():
        for number, part in enumerate(features[: MOBILENET_V2_LAYERS[-1] + 1]):
            layer = part(layer)
            if number in MOBILENET_V2_LAYERS:
                seen.append(layer.clone())
        ours = mobilenet_v2(features)(frames)
    assert not any(isinstance(module, nn.BatchNorm2d) for module in features[: MOBILENET_V2_LAYERS[-1] + 1].modules())
    assert max(relative_error(a, b) for a, b in zip(ours, seen, strict=True)) < 1e-5


@pytest.mark.slow
def test_blur_has_a_larger_perceptual_distance_than_a_shift():
    """The L1 distance is the same for both."""
    network = mobilenet_v2(imagenet.mobilenet_v2())
    rgb = next(sample_world.render(seed=3, city=2, num_frames=1, width=256, height=128)).rgb
    frame = frames_to_tensor(rgb)[None]
    shifted, blurred = frame.roll(1, -1), F.avg_pool2d(F.pad(frame, (4, 4, 4, 4), mode="reflect"), 9, stride=1)
    blurred = frame + (shifted - frame).abs().mean() / (blurred - frame).abs().mean() * (blurred - frame)
    same, to_shifted, to_blurred = (
        network.distance(network(x), network(frame)).item() for x in (frame, shifted, blurred)
    )
    assert same == 0 and to_blurred > 1.4 * to_shifted
