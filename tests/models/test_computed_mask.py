import pytest
import torch

from models.computed_mask import computed_mask
from models.generator import GeneratorScale
from models.refiner import stabilize

RAW, TEXTURE = torch.rand(2, 1, 3, 40, 60, generator=torch.Generator().manual_seed(0))
ROAD = torch.ones(1, 1, 40, 60)
STILL = torch.zeros(1, 2, 40, 60)
LEFT = (torch.arange(60) < 20).float()


@pytest.mark.parametrize(
    ("warped", "previous_maps", "flow"),
    [
        (TEXTURE * (1 - LEFT), ROAD, STILL),
        (TEXTURE, ROAD * (1 - LEFT), STILL),
        (TEXTURE, ROAD, STILL + torch.tensor([-20, 0]).view(2, 1, 1)),
    ],
    ids=["blurred", "another class", "enters the frame"],
)
def test_a_warped_texture_stays_unless_it_is_unusable(warped, previous_maps, flow):
    mask = computed_mask(RAW, warped, maps=ROAD, previous_maps=previous_maps, optical_flow=flow)[0, 0, 1:-1]
    assert mask[:, :10].min() > 0.8 and mask[:, 30:-1].max() < 0.1


def test_new_pixels_do_not_show_where_an_object_has_been():
    sizes = {"scale": 0, "map_channels": 1, "past_frames": 1, "width": 4, "downsamplings": 1, "blocks": 1}
    scale = GeneratorScale(**sizes, foreground=False, warping=True, computed_motion=True)
    empty, passed = (
        scale(torch.cat([before, ROAD], dim=1), TEXTURE, foreground_mask=None, previous=TEXTURE)[0]
        for before in (ROAD, ROAD * (1 - LEFT))
    )
    assert torch.equal(empty.raw, passed.raw) and not torch.equal(empty.mask, passed.mask)


def test_stabilizing_halves_flicker_along_the_motion_and_leaves_no_ghost():
    previous = TEXTURE.roll(2, dims=-1) - 0.1 - 0.8 * LEFT
    flow = torch.tensor([1.0, 0]).view(1, 2, 1, 1).expand(1, 2, 20, 30)
    error = stabilize(TEXTURE, TEXTURE, previous=previous, coarse_flow=flow, factor=2).image - TEXTURE
    assert not error[..., :18].any()
    assert (error[..., 30:50] + 0.05).abs().max() < 1e-4
