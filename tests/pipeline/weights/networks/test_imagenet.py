import pytest
import timm
import torch
from safetensors.torch import load_file
from skimage import data
from torch.nn import functional as F

from models.perceptual import MOBILENET_V2_LAYERS
from pipeline import weights
from pipeline.errors import InputError
from pipeline.params.preprocessing import HUB_EFFICIENTNET
from pipeline.params.training import HUB_MOBILENET
from pipeline.weights.networks import imagenet
from pipeline.weights.networks.imagenet import centred

CAT = 285
"""The class `Egyptian cat` of ImageNet."""


def test_efficientnet_lite0_recognises_a_cat():
    """The file has no names that timm knows, so the classifier would be wrong if any layer had the weights
    of another.
    """
    network = timm.create_model("tf_efficientnet_lite0").eval()
    file = torch.load(weights.path_of("efficientnet_lite0-imagenet"), weights_only=True)
    classifier = dict(zip(network.state_dict(), file.values(), strict=True))
    network.load_state_dict(classifier | imagenet.efficientnet_lite0().state_dict())
    rgb = torch.from_numpy(data.chelsea()[:, 75:375]).movedim(-1, 0)[None] / 127.5 - 1
    assert network(F.interpolate(rgb, size=(224, 224), mode="bilinear", antialias=True)).argmax() == CAT


def timm_network(name, **options):
    network = timm.create_model(name.partition(".")[0], **options).eval()
    saved = load_file(weights.path_of(name))
    network.load_state_dict({key: saved[key] for key in network.state_dict()})
    return network


@pytest.mark.parametrize("levels", [(0, 1, 2), (1, 2, 3, 4)])
def test_the_efficientnet_of_the_hub_has_the_features_of_timm(levels):
    image = torch.randn(2, 3, 70, 96, generator=torch.Generator().manual_seed(0))
    theirs = timm_network(HUB_EFFICIENTNET, features_only=True, out_indices=levels)(image)
    theirs = [centred(features, 2 ** (level + 1)) for level, features in zip(levels, theirs, strict=True)]
    torch.testing.assert_close(imagenet.efficientnet_lite0(levels, HUB_EFFICIENTNET)(image), theirs, atol=1e-3, rtol=0)


def test_centred_features_belong_to_the_middle_of_their_cells():
    x_of_pixels = torch.arange(32.0).expand(1, 1, 32, 32)
    moved = centred(x_of_pixels[..., ::8, ::8], stride=8)
    torch.testing.assert_close(moved[..., :-1], F.avg_pool2d(x_of_pixels, 8)[..., :-1])


def test_the_mobilenet_of_the_hub_has_the_features_of_timm_at_the_indices_of_torchvision():
    image = torch.randn(2, 3, 70, 96, generator=torch.Generator().manual_seed(0))
    ours, torchvisions = imagenet.mobilenet_v2(HUB_MOBILENET), imagenet.mobilenet_v2()
    (theirs,) = timm_network(HUB_MOBILENET, features_only=True, out_indices=[4])(image)
    torch.testing.assert_close(ours(image), theirs, atol=1e-3, rtol=0)
    for layer in MOBILENET_V2_LAYERS:
        assert ours[: layer + 1](image).shape == torchvisions[: layer + 1](image).shape


@pytest.mark.parametrize("other", ["resnet50.a1_in1k", HUB_EFFICIENTNET])
def test_another_network_is_not_taken_for_a_mobilenet(other):
    with pytest.raises(InputError, match="is not a MobileNetV2"):
        imagenet.mobilenet_v2(other)
