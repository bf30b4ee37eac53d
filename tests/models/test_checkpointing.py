"""Gradient checkpointing gives the same results with less memory."""

from collections.abc import Callable

import pytest
import torch
from torch import Tensor

from models.discriminator import MultiScaleDiscriminator
from models.image_generator import FrameByFrame
from tests.support.tiny_generators import tiny, tiny_inputs


def frame_by_frame(*, checkpointing: bool) -> FrameByFrame:
    return FrameByFrame(map_channels=3, width=8, downsamplings=2, blocks=2, local_blocks=1, checkpointing=checkpointing)


def saved_bytes(call: Callable[[], object]) -> int:
    """Size of all tensors that autograd keeps for the backward pass."""
    kept = {}

    def keep(x: Tensor) -> Tensor:
        kept[x.untyped_storage().data_ptr()] = x.untyped_storage()
        return x

    with torch.autograd.graph.saved_tensors_hooks(keep, lambda x: x):
        call()
    return sum(storage.nbytes() for storage in kept.values())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("build", "settings"),
    [(tiny, {"gradient_frames": 3}), (tiny, {"only_finest": True}), (frame_by_frame, {})],
    ids=["several frames", "finest scale", "image generator"],
)
def test_checkpointing_changes_neither_frames_nor_gradients(build, settings):
    inputs, results = tiny_inputs(num_frames=3), []
    for checkpointing in (False, True):
        torch.manual_seed(1)
        generator = build(checkpointing=checkpointing)
        video = generator(*inputs, **settings)
        loss = (
            video.image.square().mean() + video.raw.abs().mean() + video.optical_flow.abs().mean() + video.mask.mean()
        )
        results.append([video.image, *torch.autograd.grad(loss, list(generator.parameters()), allow_unused=True)])
    torch.testing.assert_close(*results, rtol=0, atol=0)


def test_checkpointing_reduces_the_memory_for_each_frame():
    def per_frame(*, checkpointing: bool) -> int:
        generator, two, four = tiny(checkpointing=checkpointing), tiny_inputs(num_frames=2), tiny_inputs(num_frames=4)
        return saved_bytes(lambda: generator(*four)) - saved_bytes(lambda: generator(*two))

    assert per_frame(checkpointing=True) < per_frame(checkpointing=False) / 5


def test_a_checkpointed_discriminator_allows_two_backward_passes():
    fake, results = torch.rand(2, 3, 32, 32, requires_grad=True), []
    for checkpointing in (False, True):
        torch.manual_seed(1)
        discriminator = MultiScaleDiscriminator(channels=3, scales=2, width=4, checkpointing=checkpointing)
        score = torch.stack([scale[-1].mean() for scale in discriminator(fake)]).sum()
        gradient = torch.autograd.grad(score, fake, retain_graph=True)
        results.append([*gradient, *torch.autograd.grad(-score, list(discriminator.parameters()))])
    torch.testing.assert_close(*results, rtol=0, atol=0)
