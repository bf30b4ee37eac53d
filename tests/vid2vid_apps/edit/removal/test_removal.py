"""Things are drawn over a known background, and removed again."""

import shutil
import tempfile
from collections import namedtuple
from collections.abc import Iterator
from dataclasses import replace
from itertools import starmap
from pathlib import Path

import cv2
import numpy as np
import pytest

from pipeline.io.store import Store
from tests.support.scene import HEIGHT, RED, WIDTH, passing, wall
from vid2vid_apps.edit.removal.background import Background, Hole
from vid2vid_apps.shared.shots import Shot

FRAMES = 10
FIRST = 5
"""The shot starts at this frame of the footage."""


def still(count: int = FRAMES) -> np.ndarray:
    return np.stack([wall(1, 0)] * count)


def pan() -> np.ndarray:
    return np.stack(passing(wall(1, FRAMES), FRAMES))


def square(left: int, speed: int, count: int = FRAMES) -> np.ndarray:
    masks = np.zeros((count, HEIGHT, WIDTH), np.uint8)
    for t, mask in enumerate(masks):
        mask[36:56, max(left + speed * t, 0) : left + speed * t + 20] = 255
    return masks


def with_thing(frames: np.ndarray, masks: np.ndarray, colour: tuple[int, int, int] = RED) -> np.ndarray:
    return np.where(masks[..., None] > 0, np.array(colour, np.uint8), frames)


def shot_of(filmed: np.ndarray) -> Shot:
    return Shot(range(FIRST, FIRST + len(filmed)), lambda frames: filmed[frames.start - FIRST : frames.stop - FIRST])


def hole_of(masks: np.ndarray, **more: object) -> Hole:
    return Hole(lambda t: masks[t - FIRST], **more)


Filled = namedtuple("Filled", "rgb invented")


def removed(background: np.ndarray, masks: np.ndarray, **more: object) -> list[Filled]:
    filmed = with_thing(background, masks)
    shot = shot_of(filmed)
    return list(starmap(Filled, map(Background(hole_of(masks, **more), shot).fill, shot.frames, filmed)))


def worst_error(result: list[Filled], right: np.ndarray, masks: np.ndarray) -> float:
    """The mean error in the hole of the worst frame, in levels."""
    return max(
        cv2.absdiff(frame.rgb, rgb)[mask > 0].mean() for frame, rgb, mask in zip(result, right, masks, strict=True)
    )


@pytest.mark.slow
@pytest.mark.parametrize(("left", "speed"), [(30, 8), (150, -8), (70, 2)])
def test_the_background_of_a_pan_comes_back(left: int, speed: int) -> None:
    masks = square(left, speed)
    result = removed(pan(), masks)
    assert worst_error(result, pan(), masks) < 2
    assert all(np.array_equal(frame.rgb[:28], rgb[:28]) for frame, rgb in zip(result, pan(), strict=True))


@pytest.mark.slow
def test_a_zoom_is_followed() -> None:
    zooms = [cv2.getRotationMatrix2D((WIDTH / 2, HEIGHT / 2), 0, 1.02**t) for t in range(FRAMES)]
    right = np.stack([cv2.warpAffine(wall(1, 0), zoom, (WIDTH, HEIGHT), flags=cv2.INTER_CUBIC) for zoom in zooms])
    assert worst_error(removed(right, square(30, 8)), right, square(30, 8)) < 2


@pytest.mark.slow
def test_the_fill_has_the_light_of_its_frame() -> None:
    right = (still() * np.linspace(1, 0.6, FRAMES)[:, None, None, None]).astype(np.uint8)
    assert worst_error(removed(right, square(30, 6)), right, square(30, 6)) < 2


@pytest.mark.slow
def test_a_mask_may_be_too_small() -> None:
    true = square(30, 8)
    masks = np.stack([cv2.erode(mask, np.ones((3, 3))) for mask in true])
    assert worst_error(removed(with_thing(pan(), true), masks), pan(), true) < 2


@pytest.mark.slow
def test_what_no_frame_shows_is_invented_once_and_has_texture() -> None:
    result = removed(still(), square(70, 0))
    fills = np.stack([frame.rgb[40:52, 74:86] for frame in result]).astype(float)
    assert [frame.invented for frame in result] == [1] * FRAMES
    assert np.ptp(fills, axis=0).max() <= 1
    assert np.abs(np.diff(fills, axis=2)).mean() > 0.6 * np.abs(np.diff(still().astype(float), axis=2)).mean()


@pytest.mark.slow
def test_what_is_invented_moves_with_the_background() -> None:
    result = removed(pan(), square(70, -2))
    fills = np.stack([frame.rgb[38:54, 72 - 2 * t : 88 - 2 * t] for t, frame in enumerate(result)])
    assert np.ptp(fills, axis=0).mean() < 2


@pytest.mark.slow
def test_a_plate_is_exact_in_its_frame_and_is_carried_to_the_others() -> None:
    masks = square(70, -2)
    result = removed(pan(), masks, plates={FIRST + 4: (pan()[4], masks[4])})
    assert np.array_equal(result[4].rgb, pan()[4])
    assert worst_error(result, pan(), masks) < 2
    assert max(frame.invented for frame in result) == 0


@pytest.mark.slow
def test_a_plate_may_cover_a_part_of_the_hole() -> None:
    masks = square(70, 0)
    painted = masks[0] & square(60, 0)[0]
    result = removed(still(), masks, plates={FIRST: (still()[0], painted)})
    assert worst_error(result, still(), np.stack([painted] * FRAMES)) < 4
    assert 0.4 < result[-1].invented < 0.6


@pytest.mark.slow
@pytest.mark.parametrize("marked", [True, False])
def test_another_moving_thing_is_not_copied(marked: bool) -> None:
    masks, follower = square(45, 8), square(17, 8)
    others = (lambda t: follower[t - FIRST]) if marked else None
    result = removed(with_thing(still(), follower, (20, 20, 230)), masks, others=others)
    assert worst_error(result, still(), masks) < 2


@pytest.mark.slow
def test_a_shadow_is_not_copied_and_stays_outside_the_hole() -> None:
    masks, shadow = square(45, 8), square(35, 8)
    filmed = np.where(shadow[..., None] > 0, still() // 2, still())
    result = removed(filmed, masks)
    assert worst_error(result, still(), masks) < 3
    assert np.array_equal(result[0].rgb[:, :40], filmed[0, :, :40])


@pytest.mark.slow
def test_any_range_has_the_pixels_of_the_whole() -> None:
    masks = square(30, 8)
    masks[3] = 0
    filmed = with_thing(pan(), masks)
    background = Background(hole_of(masks), shot_of(filmed))
    part = [Filled(*background.fill(FIRST + n, filmed[n])) for n in range(3, 6)]
    assert np.array_equal([frame.rgb for frame in part], [frame.rgb for frame in removed(pan(), masks)[3:6]])
    assert np.array_equal(part[0].rgb, filmed[3])


@pytest.mark.parametrize("count", [1, 2])
@pytest.mark.parametrize("hidden", [np.s_[:, 8:14, :6], np.s_[:0], np.s_[1:]])
def test_tiny_flat_shots(count: int, hidden: tuple | slice) -> None:
    right = np.full((count, 24, 32, 3), 90, np.uint8)
    masks = np.zeros((count, 24, 32), np.uint8)
    masks[hidden] = 255
    assert np.array_equal([frame.rgb for frame in removed(right, masks)], right)


def test_a_hole_over_everything_leaves_nothing_of_the_thing() -> None:
    result = removed(still(2), np.full((2, HEIGHT, WIDTH), 255, np.uint8))
    assert all(frame.invented == 1 and not frame.rgb.any() for frame in result)


def test_no_files_are_left(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def cancelled(frames: range) -> Iterator[np.ndarray]:
        yield still()[0]
        raise InterruptedError

    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    with pytest.raises(InterruptedError):
        Background(hole_of(square(30, 8)), Shot(range(FIRST, FIRST + 2), cancelled))
    removed(still(2), square(30, 8, 2))
    assert not list(tmp_path.iterdir())


@pytest.mark.slow
def test_a_stored_background_is_used_until_its_masks_or_plates_change(tmp_path: Path) -> None:
    masks, reads = square(30, 8), []
    filmed = with_thing(pan(), masks)

    def result(first: int, masks: np.ndarray, plates: dict) -> list[np.ndarray]:
        def read(frames: range) -> np.ndarray:
            reads.append(frames)
            return filmed[frames.start - first : frames.stop - first]

        reads.clear()
        shot = Shot(range(first, first + len(filmed)), read, store=Store(tmp_path / "store"), content="pan")
        background = Background(Hole(lambda t: masks[t - first], plates=plates), shot)
        return [background.fill(t, rgb)[0] for t, rgb in zip(shot.frames, filmed, strict=True)]

    expected = [frame.rgb for frame in removed(pan(), masks)]
    assert np.array_equal(result(FIRST, masks, {}), expected) and reads
    assert np.array_equal(result(0, masks, {}), expected) and not reads  # as in a trimmed copy
    assert not np.array_equal(result(0, np.roll(masks, 3, axis=1), {}), expected)
    assert not np.array_equal(result(0, masks, {2: (np.zeros_like(filmed[2]), masks[2])}), expected)


@pytest.mark.slow
def test_a_background_outlives_the_pruning_of_the_store(tmp_path: Path) -> None:
    masks = square(30, 8)
    filmed = with_thing(still(), masks)
    background = Background(hole_of(masks), replace(shot_of(filmed), store=Store(tmp_path / "store"), content="still"))
    shutil.rmtree(tmp_path / "store")
    assert np.array_equal(background.fill(FIRST, filmed[0])[0], removed(still(), masks)[0].rgb)
