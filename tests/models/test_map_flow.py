import pytest
import torch
import torch.nn.functional as F

from models.map_flow import map_flow, street_flow
from models.warp import warp


def label_map(generator, size):
    """Three channels with random blobs."""
    noise = F.interpolate(torch.randn(1, 3, 12, 16, generator=generator), size, mode="bicubic")
    return F.one_hot(noise.argmax(dim=1), 3).movedim(-1, 1).float()


@pytest.mark.parametrize("motion", [(0, 0), (3, -2), (-9, 6)])
@pytest.mark.parametrize("estimate", [map_flow, street_flow])
def test_maps_that_move_have_the_flow_of_their_motion(motion, estimate):
    """`motion` is in pixels to the right and down."""
    (right, down), large = motion, label_map(torch.Generator().manual_seed(1), (128, 160))
    before, now = large[..., 16:112, 16:144], large[..., 16 - down : 112 - down, 16 - right : 144 - right]
    flow = estimate(now, before)[0, :, 16:-16, 16:-16]
    expected = torch.tensor([-right, -down]).view(2, 1, 1).expand_as(flow)
    assert (flow - expected).abs().mean() < 0.3


def test_a_road_without_outlines_moves_with_the_facades():
    """A pinhole camera at a height of 1 drives between facades at a distance of 3."""
    y, x = torch.meshgrid(torch.arange(-48.0, 48), torch.arange(-64.0, 64), indexing="ij")
    focal_length, step = 100, 0.15
    depth = focal_length * torch.minimum(3 / x.abs(), 1 / y.clamp(min=0))
    expected = -torch.stack([x, y])[None] * step / (depth + step)
    before = label_map(torch.Generator().manual_seed(1), (96, 128)) * (y < x.abs() / 3)
    now = warp(before, expected)
    errors = [
        (estimate(now, before) - expected)[..., 80:, 40:88].norm(dim=1).mean() for estimate in (street_flow, map_flow)
    ]
    assert errors[0] < 0.4 and errors[1] > 1.5


def test_the_flow_is_computed_in_float32():
    before, now = (label_map(torch.Generator().manual_seed(seed), (64, 96)) for seed in (1, 2))
    with torch.autocast("cpu", torch.bfloat16):
        fast = map_flow(now, before)
    assert torch.equal(fast, map_flow(now, before))


def test_the_flow_has_the_size_of_the_maps():
    assert map_flow(torch.rand(2, 5, 37, 51), torch.rand(2, 5, 37, 51)).shape == (2, 2, 37, 51)
