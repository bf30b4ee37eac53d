"""Trains the discriminators for seconds, on textures that move."""

import pytest
import torch
import torch.nn.functional as F

from models.feature_discriminator import FrameDiscriminator, MotionDiscriminator
from models.losses import GAN_LOSSES, discriminator_terms
from models.perceptual import mobilenet_v2
from pipeline.weights.networks import imagenet

FRAMES = 6


def texture(random, size):
    """Has details of all sizes."""
    layers = [
        F.interpolate(torch.randn(1, 3, size // cell, size // cell, generator=random), size, mode="bicubic")
        for cell in (2, 4, 8, 16)
    ]
    return torch.tanh(sum(layers) / 3)


def video(random):
    """Returns frames that look at a moving part of a texture, and their optical flow."""
    right, down = torch.randint(-3, 4, (2,), generator=random).tolist()
    large = texture(random, 128)
    frames = [large[0, :, 32 + t * down :, 32 + t * right :][:, :64, :64] for t in range(FRAMES)]
    return torch.stack(frames)[None], torch.tensor([right, down]).view(1, 1, 2, 1, 1).expand(
        1, FRAMES - 1, 2, 64, 64
    ).float()


def boiling(frames, random, strength=0.3):
    """Like a generator whose details change in each frame."""
    noise = torch.randn(FRAMES, 3, 16, 16, generator=random)
    return blurred(frames) + strength * F.interpolate(noise, 64, mode="bilinear")[None]


def blurred(frames):
    return F.avg_pool2d(frames[0], 3, stride=1, padding=1, count_include_pad=False)[None]


@pytest.fixture(scope="module")
def network():
    return mobilenet_v2(imagenet.mobilenet_v2())


@pytest.mark.slow
def test_real_videos_score_above_changed_ones(network):
    random = torch.Generator().manual_seed(0)
    torch.manual_seed(0)
    discriminator = MotionDiscriminator(network.channels())
    optimizer = torch.optim.Adam(discriminator.parameters(), lr=1e-3, betas=(0.5, 0.999))

    def scores(frames, flow):
        return discriminator(frames, network(frames[0]), optical_flow=flow, confidence=torch.ones_like(flow[:, :, :1]))

    for _ in range(60):
        real, flow = video(random)
        terms = discriminator_terms([scores(boiling(real, random), flow)], scores(real, flow), GAN_LOSSES["hinge"])
        optimizer.zero_grad()
        (terms["real"] + terms["fake"]).backward()
        optimizer.step()

    means = dict.fromkeys(("real", "frozen", "shuffled", "flickering", "blurred"), 0.0)
    for _ in range(8):
        real, flow = video(random)
        changed = {
            "real": real,
            "frozen": real[:, :1].expand_as(real),
            "shuffled": real[:, [3, 0, 5, 2, 4, 1]],
            "flickering": real + 0.2 * torch.randn(1, FRAMES, 1, 1, 1, generator=random),
            "blurred": blurred(real),
        }
        for name, frames in changed.items():
            with torch.no_grad():
                means[name] += sum(scale[0].mean().item() for scale in scores(frames, flow))
    assert all(means["real"] > means[name] + 1 for name in means if name != "real"), means


@pytest.mark.slow
def test_single_frames_are_told_apart_after_a_few_steps(network):
    random = torch.Generator().manual_seed(0)
    torch.manual_seed(0)
    discriminator = FrameDiscriminator(network.channels())
    optimizer = torch.optim.Adam(discriminator.parameters(), lr=1e-3, betas=(0.5, 0.999))
    for _ in range(30):
        real, _ = video(random)
        terms = discriminator_terms(
            [discriminator(network(blurred(real)[0]))], discriminator(network(real[0])), GAN_LOSSES["hinge"]
        )
        optimizer.zero_grad()
        (terms["real"] + terms["fake"]).backward()
        optimizer.step()
    real, _ = video(random)
    with torch.no_grad():
        above = [
            (a[0].mean() > b[0].mean()).item()
            for a, b in zip(discriminator(network(real[0])), discriminator(network(blurred(real)[0])), strict=True)
        ]
    assert all(above)
