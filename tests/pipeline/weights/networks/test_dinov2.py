from functools import partial

import pytest
import torch
from torch.nn import functional as F

from pipeline.weights.networks import dinov2
from pipeline.weights.networks.libraries import from_transformers


@pytest.mark.slow
def test_features_equal_those_of_transformers_with_antialiased_positions(monkeypatch):
    from transformers import Dinov2Config, Dinov2Model

    config = Dinov2Config(hidden_size=384, num_attention_heads=6, image_size=518, patch_size=14)
    other = from_transformers(Dinov2Model, config, "dinov2-small", "cpu")
    image = torch.randn(1, 3, 70, 112, generator=torch.Generator().manual_seed(0))
    found = dinov2.DinoV2()(image, layers=(8, 11))
    monkeypatch.setattr(F, "interpolate", partial(F.interpolate, antialias=True))
    expected = other(image, output_hidden_states=True)
    for features, layer in zip(found.split(dinov2.WIDTH, dim=1), (9, 12), strict=True):
        known = other.layernorm(expected.hidden_states[layer])[:, 1:].mT.reshape(1, dinov2.WIDTH, 5, 8)
        torch.testing.assert_close(features, known, rtol=1e-3, atol=1e-3)
