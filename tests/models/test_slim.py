import torch

from models.slim import factorize, slim_weights
from models.video_generator import VideoGenerator
from tests.support.tiny_generators import tiny


def generator(architecture: str) -> VideoGenerator:
    return tiny(foreground=False, architecture=architecture)


def simplified(weight, channels):
    """The nearest convolution that needs only `channels` different mixtures of its inputs."""
    first, second = factorize(weight, channels)
    return torch.einsum("ochw,ci->oihw", second, first[..., 0, 0])


def test_what_is_lost_is_the_smallest_singular_value():
    weight = torch.randn(3, 8, 3, 3)
    torch.testing.assert_close(simplified(weight, 8), weight)
    smallest = torch.linalg.svdvals(weight.movedim(1, -1).flatten(0, 2))[-1]
    torch.testing.assert_close((simplified(weight, 7) - weight).norm(), smallest)


def test_a_slim_generator_makes_the_same_first_frame_if_the_layers_of_the_unet_are_simple_enough():
    unet, slim = generator("unet"), generator("slim")
    for name, weight in unet.state_dict().items():
        if name.endswith("maps_encoder.0.weight"):
            weight.copy_(simplified(weight, len(weight)))
        elif ".ups." in name and weight.ndim == 4:
            upsampled = weight[:, : 2 * len(weight)]
            upsampled.copy_(simplified(upsampled, len(weight)))
    slim.load_state_dict(slim_weights(unet.state_dict(), slim.state_dict()))
    maps = torch.rand(1, 3, 3, 32, 40)
    with torch.no_grad():
        theirs, ours = (network(maps, None, None).image for network in (unet, slim))
    assert theirs.std() > 0.01
    torch.testing.assert_close(ours, theirs, rtol=0, atol=1e-4)
