"""The networks that vid2vid is compared with."""

import pytest
import torch

from models.baselines.covst import Covst
from models.baselines.map_predictor import MapPredictor
from models.baselines.mcnet import MCNet
from models.baselines.prednet import PredNet
from models.image_generator import FrameByFrame


@pytest.mark.parametrize(("local_blocks", "scales"), [(0, None), (1, None), (1, 2)])
def test_covst_makes_a_first_frame_as_pix2pix_hd_does(local_blocks, scales):
    sizes = {"map_channels": 3, "width": 4, "downsamplings": 1, "blocks": 3, "local_blocks": local_blocks, "scales": 3}
    covst, pix2pix_hd, maps = Covst(**sizes), FrameByFrame(**sizes), torch.rand(1, 1, 3, 16, 24)
    assert not pix2pix_hd.load_state_dict(covst.state_dict(), strict=False).missing_keys
    made = covst(maps, None, None, optical_flow=maps[:, :, :2], scales=scales).image
    torch.testing.assert_close(made, pix2pix_hd(maps, scales=scales).image)


@pytest.mark.parametrize(("blend", "expected"), [(-100.0, "each frame alone"), (100.0, "the previous frame, moved")])
def test_covst_blends_new_and_warped_features(blend, expected):
    covst = Covst(map_channels=3, width=4, downsamplings=1, blocks=1, local_blocks=0, norm="batch").eval()
    covst.mask[-2].bias.data.fill_(blend)
    maps, right = torch.rand(1, 2, 3, 16, 24), torch.tensor([4.0, 0.0])[:, None, None].expand(1, 2, 2, 16, 24)
    with torch.no_grad():
        video = covst(maps, None, None, optical_flow=right).image
        alone = [covst(maps[:, t : t + 1], None, None, optical_flow=right[:, :1]).image[:, 0] for t in (0, 1)]
    torch.testing.assert_close(video[:, 0], alone[0])
    if expected == "each frame alone":
        torch.testing.assert_close(video[:, 1], alone[1])
    else:  # the flow leads 4 pixels to the right, so the picture moves to the left
        torch.testing.assert_close(video[0, 1, :, 4:-4, 4:-8], alone[0][0, :, 4:-4, 8:-4])


@pytest.mark.parametrize(("network", "published"), [(PredNet, 6_915_948), (MCNet, 14_096_259)])
def test_networks_have_as_many_parameters_as_the_published_ones(network, published):
    assert sum(parameter.numel() for parameter in network(past_frames=4).parameters()) == published


@pytest.mark.parametrize("network", [PredNet, MCNet])
def test_first_predictions_are_nearly_copies_of_the_last_frame(network):
    video = torch.rand(1, 4, 3, 1, 1).expand(1, 4, 3, 20, 28) - 0.5  # each frame has one colour
    with torch.no_grad():
        predicted = network(past_frames=4, width=8)(torch.zeros(1, 6, 1, 20, 28), None, video).image
    assert predicted.shape == (1, 2, 3, 20, 28)
    assert (predicted[:, 0] - video[:, -1]).abs().mean() < 0.1 < (video[:, -1] - video[:, 0]).abs().mean()


def test_prednet_has_no_errors_where_the_prediction_is_right():
    network = PredNet(past_frames=1, width=4)
    representations = [torch.rand(1, c, 16 >> n, 16 >> n) - 0.5 for n, c in enumerate(network.channels)]
    right = network.errors(network._ahat(0, representations[0]), representations)
    wrong = network.errors(torch.rand(1, 3, 16, 16), representations)
    assert not right[0].any() and all((error >= 0).all() and error.any() for error in wrong)


def test_predicted_maps_move_with_the_optical_flow_and_ignore_later_maps():
    predictor = MapPredictor(map_channels=3, past_frames=2, width=4, downsamplings=2)
    # each frame moves 2 pixels to the left
    predictor.motion.flow_head[0].bias.data = torch.tensor([2 / predictor.motion.pixels, 0])
    predictor.motion.flow_head[0].weight.data.zero_()
    predictor.motion.mask_head[0].bias.data.fill_(-100)
    maps = torch.rand(1, 5, 3, 18, 22)
    with torch.no_grad():
        predicted = predictor(maps, None, torch.rand(1, 2, 3, 18, 22)).maps
    torch.testing.assert_close(predicted[0, 2, :, :, :14], maps[0, 1, :, :, 6:20])
