"""Networks of transformers get all their weights from the file."""

import pytest
from safetensors.torch import save_file

from pipeline.errors import InputError
from pipeline.weights.networks.libraries import from_transformers


@pytest.mark.slow
def test_a_missing_weight_is_not_filled_at_random(tmp_path):
    from transformers import ResNetConfig, ResNetModel

    config = ResNetConfig(embedding_size=4, hidden_sizes=[4], depths=[1])
    weights, file = ResNetModel(config).state_dict(), str(tmp_path / "tiny.safetensors")
    save_file(weights, file)
    name = "embedder.embedder.convolution.weight"
    assert from_transformers(ResNetModel, config, file, "cpu").state_dict()[name].equal(weights.pop(name))
    save_file(weights, file)
    with pytest.raises(InputError, match=f"has no weights for {name}"):
        from_transformers(ResNetModel, config, file, "cpu")
