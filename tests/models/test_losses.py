"""Compares the loss terms with the reference and with closed forms."""

import pytest
import torch
from torch import nn

from models.discriminator import MultiScaleDiscriminator, video_input
from models.losses import (
    GAN_LOSSES,
    discriminator_terms,
    generator_terms,
    perceptual_term,
    reconstruction_term,
    shrink_for_perceptual,
    temporal_warp_term,
    total,
    warping_terms,
)
from models.perceptual import VGG19_LAYERS, vgg19
from tests.models.nvidia_weights import discriminator_weights


@pytest.mark.parametrize(("network", "channels"), [("D_I", 8), ("D_V0", 13)], ids=["image", "video"])
def test_adversarial_terms_are_those_of_the_reference(parity, network, channels):
    file = parity("losses")
    x = file.under("input")
    discriminator = MultiScaleDiscriminator(channels=channels, scales=2, width=8, layers=3, norm="batch")
    discriminator.load_state_dict(discriminator_weights(file.under(f"weights.{network}")), strict=True)
    if network == "D_I":
        reference, prefix = file.about["values"], ""
        real, *fakes = (torch.cat([x["maps"], x[name]], dim=1) for name in ("real", "fake", "fake_raw"))
    else:
        reference, prefix = file.about["temporal_values"], "T_"
        real, *fakes = (
            video_input(x[f"temporal_{name}"], [(0, 1, 2)], x["temporal_flow"][:, None]) for name in ("real", "fake")
        )
    features = [discriminator(fake) for fake in fakes], discriminator(real)
    terms = {**generator_terms(*features, GAN_LOSSES["lsgan"]), **discriminator_terms(*features, GAN_LOSSES["lsgan"])}
    terms["feature_matching"] *= 10
    names = {
        "gan": f"G_{prefix}GAN",
        "feature_matching": f"G_{prefix}GAN_Feat",
        "real": f"D_{prefix}real",
        "fake": f"D_{prefix}fake",
    }
    assert {name: term.item() for name, term in terms.items()} == pytest.approx(
        {n: reference[r] for n, r in names.items()}, rel=1e-4
    )


def test_motion_terms_are_those_of_the_reference(parity):
    file = parity("losses")
    x, reference = file.under("input"), file.about["values"]
    temporal = temporal_warp_term(x["fake"], x["fake_previous"], x["reference_flow"], x["confidence"])
    inputs = {name: x[name] for name in ("real", "real_previous", "mask", "confidence")}
    terms = warping_terms(**inputs, predicted=x["flow"], reference=x["reference_flow"], scales=1)
    assert 10 * temporal.item() == pytest.approx(reference["G_Warp"], rel=1e-4)
    assert 10 * terms["optical_flow"].item() == pytest.approx(reference["F_Flow"], rel=1e-4)
    assert 10 * terms["flow_warp"].item() == pytest.approx(reference["F_Warp"], rel=1e-4)


def test_lsgan_and_hinge_losses_of_a_few_scores():
    score = torch.tensor([-2.0, 0.0, 0.5, 3.0])
    values = {
        name: [f(score).mean().item() for f in (gan.real, gan.fake, gan.generator)] for name, gan in GAN_LOSSES.items()
    }
    assert values["lsgan"] == pytest.approx([(9 + 1 + 0.25 + 4) / 4, (4 + 0 + 0.25 + 9) / 4, (9 + 1 + 0.25 + 4) / 4])
    assert values["hinge"] == pytest.approx([(3 + 1 + 0.5 + 0) / 4, (0 + 1 + 1.5 + 4) / 4, -(-2 + 0 + 0.5 + 3) / 4])


def test_the_flow_term_does_not_depend_on_the_image_size():
    frame, flow, ones = torch.rand(1, 3, 4, 4), torch.rand(1, 2, 4, 4), torch.ones(1, 1, 4, 4)
    shared = {"real": frame, "real_previous": frame, "reference": 0 * flow, "mask": ones, "confidence": ones}
    coarse, fine = (
        warping_terms(**shared, predicted=flow * scales, scales=scales)["optical_flow"].item() for scales in (1, 2)
    )
    assert coarse == pytest.approx(fine)


def test_the_temporal_term_has_no_gradient_for_the_previous_frame():
    frames = torch.rand(2, 1, 3, 4, 4, requires_grad=True)
    temporal_warp_term(frames[0], frames[1], torch.zeros(1, 2, 4, 4), torch.ones(1, 1, 4, 4)).backward()
    assert frames.grad[0].any() and not frames.grad[1].any()


def test_reconstruction_and_perceptual_terms_are_summed_over_fakes():
    """Uses a network in which each compared layer adds 1 to the image."""

    class Add(nn.Module):
        def forward(self, x):
            return x + 1

    network = vgg19(nn.Sequential(*(Add() if layer in VGG19_LAYERS else nn.Identity() for layer in range(37))))
    widths = []
    network.register_forward_pre_hook(lambda _, images: widths.append(images[0].shape[-1]))
    real = torch.zeros(1, 3, 2, 2048)
    assert reconstruction_term([real + 0.25, real - 0.5], real).item() == pytest.approx(0.75)
    features = [network(shrink_for_perceptual(image)) for image in (real, real + 1, real + 2)]
    assert perceptual_term(network, features[1:], features[0]).item() == pytest.approx(
        3 * (1 / 32 + 1 / 16 + 1 / 8 + 1 / 4 + 1)
    )
    assert set(widths) == {1024}  # wider images are halved


def test_the_total_is_the_weighted_sum():
    terms = {"mask": torch.tensor(2.0), "video_gan/1": torch.tensor(2.0), "video_gan/9": torch.tensor(3.0)}
    assert total(terms, {"mask": 1.0, "video_gan": 10.0}).item() == 52.0
