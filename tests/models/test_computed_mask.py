import pytest
import torch

from models.computed_mask import computed_mask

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
