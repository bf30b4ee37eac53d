"""Frames of the street, and what must be true of any exact rendering."""

from functools import cache

import cv2
import numpy as np
import pytest

from pipeline.io import palettes
from pipeline.sample_world import RenderedFrame, labels, render, street

WIDTH, HEIGHT = 128, 64
STRIDES = (1, 3, 9)


@cache
def clip(seed: int, num_frames: int = 12) -> list[RenderedFrame]:
    return list(render(city=2, seed=seed, num_frames=num_frames, width=WIDTH, height=HEIGHT, strides=STRIDES))


def warp(picture: np.ndarray, optical_flow: np.ndarray, interpolation: int) -> np.ndarray:
    rows, columns = np.mgrid[:HEIGHT, :WIDTH].astype(np.float32)
    return cv2.remap(picture, columns + optical_flow[..., 0], rows + optical_flow[..., 1], interpolation)


@pytest.mark.slow
def test_a_frame_is_the_same_in_a_shorter_clip():
    for short, long in zip(clip(0, num_frames=4), clip(0), strict=False):
        for name in ("rgb", "label", "instance"):
            np.testing.assert_array_equal(getattr(short, name), getattr(long, name))
        for stride in STRIDES:
            np.testing.assert_array_equal(short.optical_flow[stride], long.optical_flow[stride])
            np.testing.assert_array_equal(short.visible[stride], long.visible[stride])
    assert not np.array_equal(clip(0)[0].rgb, clip(1)[0].rgb)


@pytest.mark.parametrize("seed", [0, 1])
@pytest.mark.parametrize(("stride", "mean"), [(1, 3.5), (3, 5.5), (9, 9.0)])
def test_warping_the_earlier_frame_reproduces_what_is_visible(seed, stride, mean):
    """Mean error in grey levels. Labels and instances are compared at the nearest pixel, so outlines differ."""
    now, then = clip(seed)[-1], clip(seed)[-1 - stride]
    visible, optical_flow = now.visible[stride], now.optical_flow[stride]
    error = np.abs(warp(then.rgb.astype(np.float32), optical_flow, cv2.INTER_CUBIC) - now.rgb).mean(axis=-1)
    assert visible.mean() > 0.8
    assert error[visible].mean() < mean < error[~visible].mean()
    for name in ("label", "instance"):
        earlier = warp(getattr(then, name), optical_flow, cv2.INTER_NEAREST)
        assert (earlier == getattr(now, name))[visible].mean() > 0.9


def test_the_first_frames_have_no_optical_flow():
    for time, frame in enumerate(clip(0)):
        assert (
            [frame.visible[k].any() for k in STRIDES]
            == [frame.optical_flow[k].any() for k in STRIDES]
            == [time >= k for k in STRIDES]
        )


def test_no_two_things_of_a_long_clip_share_an_id():
    panels = street.build_world(2, 0, 4000).panels
    ids, starts = panels["instance"], panels["start"]
    assert len(np.unique(ids)) > 900 and ids.max() < 2**16
    assert len(np.unique(np.column_stack([ids, starts])[ids > 0], axis=0)) == len(np.unique(ids[ids > 0]))


def test_an_instance_shows_the_parts_of_one_object():
    wholes = [
        {"building", "window", "door", "shop sign", "roof"},
        {"car", "car glass", "wheel", "car light"},
        {"person"},
    ]
    names = palettes.load("sample_street").names()
    for frame in clip(0)[::4] + clip(1)[::4]:
        for instance in np.unique(frame.instance):
            shown = {names[label] for label in np.unique(frame.label[frame.instance == instance]).tolist()}
            assert any(shown <= whole for whole in wholes) if instance else not shown & set().union(*wholes)


def test_the_labels_are_those_of_the_palette():
    names = palettes.load("sample_street").names()
    assert {name.upper().replace(" ", "_"): id_ for id_, name in names.items()} == {
        k: v for k, v in vars(labels).items() if k.isupper()
    }


@pytest.mark.slow
def test_a_size_that_is_odd_and_upright():
    *_, frame = render(city=0, seed=1, num_frames=3, width=17, height=36, strides=(2,))
    assert frame.rgb.shape == (36, 17, 3)
    assert frame.visible[2].any()
