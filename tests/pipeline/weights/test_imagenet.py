import timm
import torch
from skimage import data
from torch.nn import functional as F

from pipeline import weights
from pipeline.weights import imagenet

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
