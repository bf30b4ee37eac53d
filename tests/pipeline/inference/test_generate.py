"""Generates videos frame by frame, and compares them with the network's forward pass over the whole video."""

from typing import Any

import numpy as np
import pytest
import torch

from models.baselines.covst import Covst
from pipeline import paths
from pipeline.errors import InputError
from pipeline.inference.first_frames import SingleFrames
from pipeline.inference.generate import generate, read_frame_maps, require_suitable
from pipeline.inference.generator import TrainedImageGenerator, save_generator
from pipeline.inference.step import OPTICAL_FLOW
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.tensors import foreground_from_maps, frames_to_tensor, tensor_to_frames
from tests.support.mapped_clips import maps_to_tensor
from tests.support.untrained import Street, enlarge_weights, save_untrained, save_untrained_image_generator

FRAMES, PAST = 7, 2


@pytest.fixture(scope="module")
def street(tmp_path_factory) -> Street:
    return Street(tmp_path_factory.mktemp("street"), FRAMES)


def frames_of(
    street: Street, num_frames: int, first_frames: np.ndarray | None = None, optical_flow: Any = None
) -> list[np.ndarray]:
    generator = street.generator()
    maps = read_frame_maps(street.maps, range(num_frames), generator)
    if optical_flow is not None:
        maps = (one | {OPTICAL_FLOW: flow} for one, flow in zip(maps, optical_flow, strict=True))
    return list(generate(generator.maker, maps, first_frames))


@torch.no_grad()
def forward(street: Street, past: np.ndarray | None = None) -> np.ndarray:
    """Returns the frames after `past`."""
    shown = [*([0] * PAST if past is None else []), *range(FRAMES)]
    maps = maps_to_tensor(street.maps, shown)[None]
    before = None if past is None else frames_to_tensor(past)[None]
    return tensor_to_frames(street.generator().network(maps, foreground_from_maps(maps, street.kind), before).image[0])


@pytest.mark.slow
@pytest.mark.parametrize("given", [False, True])
def test_frames_equal_the_forward_pass(street, given):
    first = street.real[:PAST] if given else None
    expected = np.concatenate([first, forward(street, first)]) if given else forward(street)
    np.testing.assert_array_equal(frames_of(street, FRAMES, first), expected)
    assert expected.std() > 20


def test_a_video_may_be_shorter_than_the_given_frames_of_longer_videos(street):
    np.testing.assert_array_equal(frames_of(street, 1, street.real[:1]), street.real[:1])


def test_an_image_generator_makes_each_first_frame_from_its_own_maps(street, tmp_path):
    image_generator = TrainedImageGenerator(paths.networks(street.root / "train_image_generator"), "cpu")
    with torch.no_grad():
        expected = tensor_to_frames(image_generator.network(maps_to_tensor(street.maps, [3, 4])[None]).image[0])
    np.testing.assert_array_equal(SingleFrames(image_generator)([*street.maps.read_each_frame(range(3, 5))]), expected)
    save_untrained_image_generator(tmp_path, MapKind(FaceCondition()))
    with pytest.raises(InputError, match="maps are labels .* but the generator was trained on face sketches"):
        require_suitable(street.maps, TrainedImageGenerator(paths.networks(tmp_path), "cpu"), "image generator")


def test_the_per_frame_generator_makes_each_frame_alone(tmp_path):
    street = Street(tmp_path, FRAMES)
    save_untrained(tmp_path / "train", street.kind, each_alone=True)
    # forward makes all frames as one batch
    assert np.abs(np.subtract(frames_of(street, FRAMES), forward(street), dtype=int)).max() <= 1


def test_covst_gets_the_optical_flow_of_each_frame(tmp_path):
    street = Street(tmp_path, FRAMES)
    torch.manual_seed(0)
    arguments = {
        "map_channels": street.kind.channels,
        "width": 4,
        "downsamplings": 1,
        "blocks": 2,
        "local_blocks": 0,
    }
    covst = enlarge_weights(Covst(**arguments))
    save_generator(paths.networks(tmp_path / "train"), covst, arguments, street.kind)
    optical_flow = np.random.default_rng(0).integers(-6, 7, (FRAMES, 1, 1, 2)) * np.ones((1, 32, 48, 1), np.float16)
    frames = frames_of(street, FRAMES, None, optical_flow.astype(np.float16))
    with torch.no_grad():
        maps, flow = (
            maps_to_tensor(street.maps, range(FRAMES))[None],
            torch.from_numpy(optical_flow).movedim(-1, 1)[None].float(),
        )
        expected = tensor_to_frames(covst(maps, None, None, optical_flow=flow).image[0])
    assert np.abs(np.subtract(frames, expected, dtype=int)).max() <= 1  # rounding
