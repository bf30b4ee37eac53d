"""Warps a reference along the motion of maps."""

import cv2
import numpy as np
import pytest

from pipeline.io import palettes
from pipeline.maps.conditions import reference
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.conditions.maps import MapKind
from tests.support.textured_pan import canny, textured_pan

MAPS = {
    "edge": (EdgeCondition(), canny),
    "label": (LabelCondition(palettes.load("cityscapes_train")), lambda rgb: rgb[..., 0] % 19),
    "depth": (ExtraMapCondition("depth", inverse=True), lambda rgb: 1 + rgb[..., :1].astype(np.float32) / 64),
}


def last_guidance(frames, name="edge"):
    condition, extract = MAPS[name]
    tracker = reference.MapTracker()
    *_, motion = (tracker.advance(reference.outline({name: extract(rgb)}, MapKind(condition))) for rgb in frames)
    return reference.guidance(frames[0], motion), motion


@pytest.mark.parametrize("name", MAPS)
def test_the_reference_follows_a_pan(name):
    frames = textured_pan(11)
    guidance, motion = last_guidance(frames, name)
    assert np.median(motion.flow[:, :70], axis=(0, 1)) == pytest.approx([20, 0], abs=0.25)
    assert np.abs(guidance[:, :70, :3].astype(int) - frames[-1, :, :70]).mean() < 4
    assert guidance[2:-2, :70, 3].mean() > 240


def test_the_reference_covers_nothing_beyond_its_border():
    motion = reference.MapMotion(np.full((4, 10, 2), (3, 0), np.float32), np.zeros((4, 10), np.uint8))
    assert reference.guidance(np.zeros((4, 10, 3), np.uint8), motion)[0, :, 3].tolist() == [255] * 7 + [0] * 3


def test_large_frames_keep_the_detail_of_the_reference():
    frames = textured_pan(5, width=320, height=240, speed=4)
    guidance, motion = last_guidance(frames)
    assert motion.flow.shape == (120, 160, 2)
    assert np.abs(guidance[:, :290, :3].astype(int) - frames[-1, :, :290]).mean() < 2


@pytest.mark.parametrize(("stretch", "expected"), [(1, 255), (2.25, 128), (4, 0), (1 / 4, 0)])
def test_a_distorted_reference_covers_less(stretch, expected):
    flow = np.zeros((9, 9, 2), np.float32)
    flow[..., 0] = (np.arange(9) - 4) * (1 / stretch - 1)
    motion = reference.MapMotion(flow, np.zeros((9, 9), np.uint8))
    assert reference.guidance(np.zeros((9, 9, 3), np.uint8), motion)[4, 4, 3] == pytest.approx(expected, abs=1)


def test_the_background_returns_behind_an_object():
    frames = np.repeat(textured_pan(1), 40, axis=0)
    for t, rgb in enumerate(frames):
        cv2.circle(rgb, (4 * t - 20, 32), 14, (255, 255, 255), -1)
    assert np.array_equal(frames[0], frames[-1])
    assert np.abs(last_guidance(frames)[0][..., :3].astype(int) - frames[0]).mean() < 1
