import cv2
import numpy as np
import pytest

from pipeline.vision.boxes import Box
from vid2vid_apps.shared.tracking.coarse_mask import CoarseMask
from vid2vid_apps.shared.tracking.matte import matte, without_specks

HEIGHT, WIDTH, CELL = 120, 960, 8
THING, WALL = np.array([220, 40, 40]), np.array([30, 90, 200])


def left_of(x: float) -> CoarseMask:
    """SAM's outline of a thing that fills the picture up to this column."""
    centres = (np.arange(WIDTH // CELL) + 0.5) * CELL
    return CoarseMask.from_logits(Box(0, 0, WIDTH, HEIGHT), np.tile((x - centres) / 4, (HEIGHT // CELL, 1)), 1.0)


def filmed(blur: float, wall: np.ndarray = WALL) -> tuple[np.ndarray, np.ndarray]:
    """The thing ends at column 100. Returns the frame and the true alpha."""
    alpha = cv2.GaussianBlur(np.tile(np.arange(WIDTH) < 100, (HEIGHT, 1)).astype(float), (0, 0), blur)
    return (wall + alpha[..., None] * (THING - wall)).round().astype(np.uint8), alpha


@pytest.mark.parametrize("x", [98.0, 102.0])
def test_the_matte_moves_to_the_real_edge(x: float) -> None:
    rgb, alpha = filmed(0.5)
    assert np.abs(matte(rgb, left_of(x)) / 255 - alpha).max() < 0.3


def test_the_matte_is_as_soft_as_the_footage() -> None:
    mattes = [matte(filmed(blur)[0], left_of(100.0))[0] for blur in (0.3, 3.0)]
    sharp, blurred = (np.count_nonzero((row > 25) & (row < 230)) for row in mattes)
    assert sharp == 0
    assert blurred >= 4


def test_the_outline_counts_where_the_colours_are_alike() -> None:
    rgb, _ = filmed(0.5, wall=THING)
    assert np.array_equal(matte(rgb, left_of(96.0)) > 127, left_of(96.0).pixels(rgb.shape))


def test_an_absent_thing_has_an_empty_matte() -> None:
    assert not matte(filmed(0.5)[0], CoarseMask.absent(1.0)).any()


def test_specks_go_unless_they_were_clicked() -> None:
    square = np.full((40, 40), -5, np.float32)
    square[:20, :20] = 5
    logits = square.copy()
    logits[5, 5], logits[30, 30] = -5, 5
    assert np.array_equal(without_specks(logits) > 0, square > 0)
    assert without_specks(logits, [(0.76, 0.76)])[30, 30] > 0
