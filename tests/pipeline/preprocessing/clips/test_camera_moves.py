import cv2
import numpy as np
import pytest

from pipeline import params
from pipeline.evaluation.frame_metrics import gradient_energy
from pipeline.preprocessing.clips.camera_moves import animate_if_still, camera_move
from pipeline.preprocessing.clips.sources import Footage, SourceFrame, SourceSequence


def animate(still, width, height, name="a"):
    p = params.Clips(width=width, height=height, frames=8, crop=None, stride=None)
    sequence = SourceSequence("x", "frames", ("a.png",), {"still": name})
    return list(animate_if_still(Footage(iter([still]), 1, "15/1"), sequence, p).frames)


@pytest.mark.parametrize("size", [(16, 16), (480, 360), (30, 4000)])
def test_every_view_lies_inside_the_image_and_each_name_has_its_own_move(size):
    moves = np.array([camera_move(f"straße {n}", size, 8) for n in range(200)])
    last = np.subtract(size, 1)
    assert (moves @ [0, 0, 1] >= 0).all() and (moves @ [*last, 1] <= last).all()
    assert len(np.unique(moves, axis=0)) == 200
    assert np.array_equal(moves[7], camera_move("straße 7", size, 8))


@pytest.mark.parametrize("size", [(320, 240), (80, 60)])
def test_frame_labels_and_instances_move_together(size):
    box = np.zeros((240, 320), np.uint8)
    box[40:90, 50:120] = 1
    frames = animate(SourceFrame(np.dstack([200 * box] * 3), 26 * box, 26001 * box.astype(np.uint16)), *size)
    for frame in frames:
        assert {*np.unique(frame.label)} == {0, 26}
        assert np.array_equal(frame.instance == 26001, frame.label == 26)
        assert frame.rgb[frame.label == 26].min() > 40 and frame.rgb[frame.label == 0].max() < 110
    assert not np.array_equal(frames[0].label, frames[-1].label)


def test_all_frames_are_about_equally_sharp():
    noise = np.random.default_rng(0).integers(0, 256, (120, 160, 3), np.uint8)
    still = SourceFrame(cv2.GaussianBlur(noise, (0, 0), 0.7))
    for name in "abcdef":
        sharpness = [gradient_energy(frame.rgb) for frame in animate(still, 160, 120, name)]
        assert min(sharpness) > 0.8 * max(sharpness)
