"""With a network that changes nothing, the optical flow must carry an edit to where it truly is."""

import cv2
import numpy as np
import pytest
import torch

from tests.support.scene import painted, passing, wall
from vid2vid_apps.edit.keyframes.keyframe import Keyframe
from vid2vid_apps.edit.layers import render
from vid2vid_apps.edit.look.edit_network import EditNetwork
from vid2vid_apps.edit.look.layer import Look
from vid2vid_apps.edit.look.network import LookNetwork
from vid2vid_apps.shared.shots import Shot

LENGTH = 12
FILMED, TRUE = (passing(picture, LENGTH) for picture in (wall(0, LENGTH), painted(wall(0, LENGTH))))


def rendered(
    keyframes: list[int], network: EditNetwork, side: int = 160, frames: range = range(LENGTH)
) -> list[np.ndarray]:
    shot = Shot(range(LENGTH), lambda span: FILMED[span.start : span.stop])
    look = Look(LookNetwork(network, side), {t: Keyframe.from_saved(FILMED[t], TRUE[t]) for t in keyframes}, shot)
    return [drawn.rgb for drawn in render([look], shot, frames)]


def network(tint: float = 0.0) -> EditNetwork:
    made = EditNetwork(width=4, downsamplings=2, blocks=1)
    torch.nn.init.constant_(made.head.bias, tint / 127.5 / 0.3)
    return made


@pytest.mark.slow
@pytest.mark.parametrize("keyframes", [[0], [6], [11], [0, 11]], ids=str)
@pytest.mark.parametrize(("tint", "side"), [(0, 160), (9, 80)], ids=["idle network", "wrong and small network"])
def test_a_painted_square_follows_the_wall_and_the_rest_stays(keyframes, tint, side):
    made = rendered(keyframes, network(tint), side)
    assert all(np.array_equal(made[t], TRUE[t]) for t in keyframes)
    for rgb, true in zip(made, TRUE, strict=True):
        assert cv2.PSNR(rgb[25:55, 50:105], true[25:55, 50:105]) > 30  # the unedited frames have 12 dB
        assert cv2.PSNR(rgb[70:, 30:130], true[70:, 30:130]) > 45


def test_without_keyframes_the_network_alone_changes_the_frames():
    np.testing.assert_allclose(rendered([], network(tint=9)), np.array(FILMED) + 9.0, atol=1)
    np.testing.assert_array_equal(rendered([], network(tint=0.6)), FILMED)  # too little to be an edit


@pytest.mark.slow
def test_any_frames_are_those_of_the_whole_shot():
    tinting = network(tint=9)
    np.testing.assert_array_equal(rendered([3, 9], tinting, frames=range(5, 11)), rendered([3, 9], tinting)[5:11])
