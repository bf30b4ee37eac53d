import pytest
import torch
from safetensors.torch import load_file

from pipeline import weights
from pipeline.weights.networks import dinov2


@pytest.mark.slow
def test_features_equal_those_of_transformers():
    """They interpolate positions in a slightly different way, so the image has the size of the training: 37 x 37
    patches.
    """
    from transformers import Dinov2Config, Dinov2Model

    config = Dinov2Config(hidden_size=384, num_attention_heads=6, image_size=518, patch_size=14)
    other = Dinov2Model.from_pretrained(
        None, config=config, state_dict=load_file(weights.path_of("dinov2-small"))
    ).eval()
    image = torch.randn(1, 3, 518, 518, generator=torch.Generator().manual_seed(0))
    with torch.no_grad():
        expected = other(image, output_hidden_states=True)
        found = dinov2.dinov2_small()(image, layers=(8, 11))
    for features, layer in zip(found.split(dinov2.WIDTH, dim=1), (9, 12), strict=True):
        known = other.layernorm(expected.hidden_states[layer])[:, 1:].mT.reshape(1, dinov2.WIDTH, 37, 37)
        torch.testing.assert_close(features, known, rtol=1e-3, atol=1e-3)
