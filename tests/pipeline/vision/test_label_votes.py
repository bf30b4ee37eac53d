import cv2
import numpy as np
import pytest

from pipeline import params
from pipeline.context import StageContext
from pipeline.inference.video_maps import write_frames
from pipeline.io import arrays, palettes
from pipeline.preprocessing import backends, segmentation
from pipeline.preprocessing.backends.segmentation import Labels
from pipeline.vision.label_votes import steady_labels

PALETTE = palettes.load("camvid")


def pan(num_frames, width=96, speed=2):
    """Returns frames of a moving texture, and labels of stripes that move with it."""
    noise = np.random.default_rng(0).integers(0, 255, (12, width // 2, 3), np.uint8)
    texture = cv2.resize(noise, (2 * width, 48), interpolation=cv2.INTER_CUBIC) // 2
    stripes = np.tile(np.arange(2 * width) // 12 % 3, (48, 1)).astype(np.uint8)
    return [np.stack([x[:, speed * t : speed * t + width] for t in range(num_frames)]) for x in (texture, stripes)]


@pytest.mark.parametrize("width", [96, 720])  # the flow of wide frames is smaller than they are
def test_flicker_is_voted_away_along_the_motion(width):
    rgb, true = pan(9, width)
    noisy = np.where(np.random.default_rng(1).random(true.shape) < 0.1, np.uint8(7), true)
    assert (np.stack(list(steady_labels(zip(rgb, noisy, strict=True), 4))) != true).mean() < 0.015


def test_a_small_fast_ball_keeps_its_label_and_leaves_no_trail():
    rgb, label = pan(7, speed=0)
    for t in range(7):
        cv2.circle(rgb[t], (8 + 13 * t, 10 + 28 * (t % 2)), 2, (240, 200, 30), -1)
    label[rgb[..., 0] == 240] = 9
    np.testing.assert_array_equal(np.stack(list(steady_labels(zip(rgb, label, strict=True), 6))) == 9, label == 9)


@pytest.mark.parametrize(("num_frames", "expected"), [(1, [0]), (2, [0, 0]), (6, [3, 2, 1, 0, 0, 0])])
def test_only_the_frames_that_vote_are_read_ahead(num_frames, expected):
    frames = iter(list(zip(*pan(num_frames), strict=True)))
    assert [frames.__length_hint__() for _ in steady_labels(frames, 2)] == expected


def test_a_narrow_strip_of_a_frame_has_votes():
    rgb, label = pan(3, 1600, speed=0)
    np.testing.assert_array_equal(list(steady_labels(zip(rgb[:, :16], label[:, :16], strict=True), 2)), label[:, :16])


@pytest.mark.parametrize(
    ("cuts", "settings", "expected"),
    [
        ((), {}, [1, 1, 1, 1, 1]),
        ((4,), {}, [1, 1, 1, 1, 2]),
        ((), {"backend": "given"}, [1, 1, 1, 1, 2]),
        ((), {"keep_given": True}, [1, 5, 1, 1, 1]),
    ],
)
def test_the_stage_votes_neither_across_cuts_nor_on_true_labels(tmp_path, monkeypatch, cuts, settings, expected):
    rgb, label = pan(5, speed=0)
    write_frames(((frame, t in cuts) for t, frame in enumerate(rgb)), tmp_path)
    about = {"palette": PALETTE.as_attributes(), "labelled_frames": [1]}
    arrays.write(tmp_path / "segmentation.zip", about, label=np.full_like(label, 5))
    found = (np.full_like(label[0], id_) for id_ in (1, 1, 1, 1, 2))
    monkeypatch.setattr(backends, "load", lambda p, **_: Labels(PALETTE, lambda rgb: [next(found) for _ in rgb]))
    p = params.Segmentation(backend="trained", options={}, weights_from="a", batch_size=3, votes=3, keep_given=False)
    (out := tmp_path / "out").mkdir()
    segmentation.run_clip(tmp_path, tmp_path, p.model_copy(update=settings), StageContext(out))
    assert arrays.reading(out / "segmentation.zip")["label"][:].mean(axis=(1, 2)).tolist() == expected
