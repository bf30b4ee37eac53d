import torch

from models.feature_encoder import FeatureEncoder, instance_means
from tests.models.nvidia_weights import global_image_generator_weights


def test_features_are_those_of_the_reference(parity, relative_error):
    file = parity("feature_encoder")
    encoder = FeatureEncoder(**{name: file.about[name] for name in ("width", "downsamplings", "norm")})
    encoder.load_state_dict(global_image_generator_weights(file.under("weights")), strict=True)
    features = encoder(file.tensors["input.image"][:, None], file.tensors["input.instances"].int())
    assert relative_error(features[:, 0], file.tensors["train.0"]) < 1e-4


def test_instances_of_different_videos_are_averaged_separately():
    # 2 videos of 3 frames
    features = torch.tensor([[[[[1.0]]], [[[3.0]]], [[[5.0]]]], [[[[2.0]]], [[[4.0]]], [[[6.0]]]]])
    instance = torch.tensor([[[[7]], [[7]], [[0]]], [[[7]], [[0]], [[0]]]])
    assert instance_means(features, instance).flatten().tolist() == [2, 2, 5, 2, 5, 5]


def test_an_instance_has_the_mean_of_its_features_in_all_frames_of_a_video():
    encoder, frames = FeatureEncoder(width=2, downsamplings=1), torch.rand(2, 3, 3, 8, 10)
    instance = torch.randint(0, 3, (2, 3, 8, 10))
    pixels = encoder.layers(frames.flatten(0, 1)).unflatten(0, (2, 3)).movedim(2, -1)  # b t h w c
    found = encoder(frames, instance).movedim(2, -1)
    for video in range(2):
        for number in range(3):
            shown = instance[video] == number
            expected = pixels[video][shown].mean(dim=0).expand(int(shown.sum()), -1)
            torch.testing.assert_close(found[video][shown], expected)
    assert encoder(frames[..., :7, :9], instance[..., :7, :9]).shape == (2, 3, 3, 7, 9)
