import numpy as np
import torch
from torch.nn import functional as F

from pipeline.preprocessing.segmenter import between_frames, patches


def test_scores_move_with_the_picture():
    """A bright square moves 6 pixels with each frame. Its place is the score."""
    panorama = np.random.default_rng(0).integers(0, 60, (96, 192, 3)).astype(np.uint8)
    video = np.stack([panorama] * 6)
    for t, frame in enumerate(video):
        frame[32:64, 24 + 6 * t : 56 + 6 * t] += 150
    asked = []

    def square(rgb: np.ndarray) -> torch.Tensor:
        asked.append(len(rgb))
        return F.interpolate(
            torch.from_numpy((rgb[:, None, ..., 0] >= 150).astype(np.float32)), patches.cells(96, 192), mode="area"
        )

    found, truth = between_frames.scores(video, square), square(video)
    assert asked == [3, 6] and found.shape == truth.shape
    assert (found - truth)[[0, 3, 5]].abs().max() < 1e-6
    still = (truth[0] + truth[3]) / 2
    assert (found - truth).abs().mean() < 0.4 * (still - truth[1]).abs().mean()


def test_a_single_frame_is_seen():
    frame = np.zeros((1, 20, 24, 3), np.uint8)
    torch.testing.assert_close(
        between_frames.scores(frame, lambda rgb: torch.ones(len(rgb), 2, 3, 4)), torch.ones(1, 2, 20, 24)
    )
