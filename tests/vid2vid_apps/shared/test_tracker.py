"""Windows, the search and the coverage. A stand-in for SAM takes all red pixels of a window for the thing."""

from collections.abc import Sequence

import cv2
import numpy as np
import pytest
import torch

from vid2vid_apps.shared.sam2.model import ImageFeatures
from vid2vid_apps.shared.shots import LOST
from vid2vid_apps.shared.tracking import memory_bank
from vid2vid_apps.shared.tracking.coarse_mask import CoarseMask
from vid2vid_apps.shared.tracking.tracker import LOOK_BACK, MaskTracker

HEIGHT, WIDTH, SIDE = 180, 320, 10
Place = tuple[int, int] | None


@pytest.fixture(autouse=True)
def red_is_the_thing(monkeypatch: pytest.MonkeyPatch) -> None:
    def predict(_: memory_bank.MemoryBank, window: np.ndarray) -> memory_bank.Prediction:
        is_red = window[..., 0] > 127
        features = ImageFeatures(*(torch.zeros(1, channels, 1, 1) for channels in (32, 64, 256)))
        return memory_bank.Prediction(
            np.where(is_red, 5.0, -5.0), 5.0 if is_red.any() else -5.0, 0.9, features, torch.zeros(256)
        )

    monkeypatch.setattr(memory_bank.MemoryBank, "__init__", lambda *_: None)
    monkeypatch.setattr(memory_bank.MemoryBank, "predict", predict)
    monkeypatch.setattr(memory_bank.MemoryBank, "with_frame", lambda memory, _: memory)


def frame(place: Place) -> np.ndarray:
    """With a red square whose top left corner is at this place."""
    rgb = np.zeros((HEIGHT, WIDTH, 3), np.uint8)
    return cv2.rectangle(rgb, (*place, SIDE, SIDE), (255, 0, 0), cv2.FILLED) if place else rgb


def unsure_frames(places: Sequence[Place]) -> list[int]:
    """Also checks that the square is found in all frames that show it."""
    first, *frames = map(frame, places)
    tracker = MaskTracker(first, first[..., 0] > 0, "cpu")
    masks: list[CoarseMask] = [coarse for rgb in frames for coarse in tracker.step(rgb)] + tracker.finish()
    for rgb, coarse in zip(frames, masks, strict=True):
        assert np.array_equal(coarse.pixels(rgb.shape), rgb[..., 0] > 0)
    return [t for t, coarse in enumerate(masks, 1) if coarse.coverage < LOST]


def test_a_thing_that_has_left_the_picture_is_surely_absent() -> None:
    assert unsure_frames([(x, 90) for x in range(14, -30, -5)]) == []


@pytest.mark.parametrize("place", [(150, 90), (150, HEIGHT - SIDE)], ids=["in the middle", "at the border"])
def test_a_thing_that_vanishes_is_unsure(place: Place) -> None:
    assert unsure_frames([place, place, None, None]) == [2, 3]


@pytest.mark.slow
def test_a_thing_that_comes_back_elsewhere_is_found_from_its_first_frame() -> None:
    leaving = [(x, 150) for x in range(9, -5 * (LOOK_BACK + 4), -5)]
    coming = [(x, 100) for x in range(WIDTH - 2, WIDTH - 50, -4)]
    unsure = unsure_frames([*leaving, *coming])
    assert unsure[0] == len(leaving)
    assert len(unsure) < len(coming)


def test_a_jump_is_unsure() -> None:
    assert unsure_frames([(150, 90), (150, 90), (162, 90)]) == [2]
