import cv2
import numpy as np
import pytest
import torch

from models.refiner import RefinedGenerator, Refiner, downscale, upscale
from models.video_generator import State, VideoGenerator
from pipeline.inference.step import step
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.pose import PoseCondition
from pipeline.training.networks import initial_refiner
from tests.support.settings import changed

SMALL = {"width": 4, "downsamplings": 1, "blocks": 1, "fine_blocks": 1, "scales": 1, "past_frames": 2}


def texture(height, width):
    noise = np.random.default_rng(0).random((height // 8, width // 8, 3), np.float32)
    return (
        torch.from_numpy(cv2.resize(noise, (width, height), interpolation=cv2.INTER_CUBIC)).movedim(-1, 0).clamp(0, 1)
    )


def test_the_residual_reaches_every_colour():
    refiner = Refiner(map_channels=1, width=4)
    white = torch.ones(1, 2, 1, 19, 21)
    assert torch.equal(refiner.refine(white, None, None).image, torch.ones(1, 3, 19, 21))
    refiner.network.head.bias.data.fill_(-2 / 0.3)
    torch.testing.assert_close(refiner.refine(white, None, None).image, -torch.ones(1, 3, 19, 21))


def test_the_previous_output_is_warped_by_the_flow_of_the_maps():
    scene, refiner = texture(96, 160), Refiner(map_channels=3, width=4)
    earlier, now = scene[None, ..., :128], scene[None, ..., 5:133]
    refiner.network.head.bias.data[-4:] = -20  # the mask takes only the warped frame
    frame = refiner.refine(torch.stack([earlier, now], dim=1), torch.zeros_like(now), previous=-earlier)
    assert frame.optical_flow[0, 0, 16:-16, 16:-16].median() == pytest.approx(5, abs=0.1)
    assert (frame.image + now)[..., 16:-16, 16:-16].abs().mean() < 0.01


@pytest.mark.parametrize("downsamplings", [1, 2, 3])
def test_tiles_give_the_result_of_the_whole_frame(monkeypatch, downsamplings):
    torch.manual_seed(0)
    refiner = Refiner(map_channels=3, width=4, downsamplings=downsamplings)
    torch.nn.init.normal_(refiner.network.head.weight, std=0.1)
    maps, previous = torch.rand(1, 2, 3, 187, 203), torch.rand(1, 3, 187, 203)
    whole = refiner.refine(maps, None, previous).image  # as in training
    monkeypatch.setattr("models.refiner.TILE", 70)
    with torch.inference_mode():
        assert (refiner.refine(maps, None, previous).image - whole).abs().max() < 1e-5
        monkeypatch.setattr("models.refiner.HALO", 2)
        assert (refiner.refine(maps, None, previous).image - whole).abs().max() > 1e-3


def test_a_pose_moves_the_body_but_not_the_scenery():
    pose = PoseCondition(layers=1)
    p = changed({}).example("street-2k").train
    drawn = torch.from_numpy(np.stack([pose.blank(96, 128)] * 2))
    drawn[0, 30:60, 40:46, :3] = drawn[1, 30:60, 43:49, :3] = 255
    maps, scene = drawn.movedim(-1, 1)[None] / 255, texture(96, 128)[None]
    flow = initial_refiner(p, MapKind(pose)).refine(maps, scene, scene).optical_flow[0]
    assert flow[0, 45, 46] == pytest.approx(-3, abs=0.5)
    assert not flow[..., 60:].any()


def test_a_crop_gives_the_pixels_of_the_whole_frame():
    torch.manual_seed(0)
    refiner, maps = Refiner(map_channels=3, width=4), texture(160, 160).expand(1, 2, -1, -1, -1)
    torch.nn.init.normal_(refiner.network.head.weight, std=0.1)
    whole, crop = (refiner.refine(x, None, None).image for x in (maps, maps[..., 16:144, 16:144]))
    torch.testing.assert_close(crop[..., 48:80, 48:80], whole[..., 64:96, 64:96])


def test_scaling_agrees_with_opencv():
    image = texture(48, 72)
    small = cv2.resize(image.movedim(0, -1).numpy(), (24, 16), interpolation=cv2.INTER_AREA)
    assert np.allclose(downscale(image[None], 3)[0].movedim(0, -1), small, atol=1e-5)
    large = upscale(torch.from_numpy(small).movedim(-1, 0)[None], 3, (47, 70))[0].movedim(0, -1)
    assert np.allclose(large, cv2.resize(small, (72, 48), interpolation=cv2.INTER_CUBIC)[:47, :70], atol=1e-4)


@pytest.mark.parametrize(("size", "coarse_size"), [((33, 47), (18, 24)), ((127, 65), (32, 18))])
def test_the_coarse_generator_runs_at_its_training_scale_for_any_size(size, coarse_size):
    coarse = VideoGenerator(map_channels=1, foreground=False, warping=True, **SMALL)
    network, state = RefinedGenerator(coarse, Refiner(map_channels=1, width=4), coarse_side=16), State(None)
    for _ in range(2):
        edges = torch.randint(256, (3, *size, 1), dtype=torch.uint8)
        rgb, state = step(network, MapKind(EdgeCondition()), {"edge": edges}, state)
    assert rgb.shape[:2] == size
    assert [tuple(frames.shape[-2:]) for frames in (state.refined, *state.past)] == [size, coarse_size]
