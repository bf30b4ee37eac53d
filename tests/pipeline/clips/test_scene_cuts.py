import numpy as np
import pytest

from pipeline.clips import scene_cuts


def scene(seed: int, num_frames: int, speed: int) -> list[np.ndarray]:
    """Returns frames of a camera that moves over coloured blocks. With an odd seed they are dark."""
    blocks = np.random.default_rng(seed).integers(0, 90 if seed % 2 else 256, (9, 200, 3)).astype(np.uint8)
    picture = blocks.repeat(8, axis=0).repeat(8, axis=1)
    return [picture[:, speed * t : speed * t + 128] for t in range(num_frames)]


@pytest.mark.parametrize("speed", [0, 3])
@pytest.mark.parametrize("cut", [1, 30, 59])
def test_cut_is_found(speed, cut):
    assert scene_cuts.find_cuts([*scene(1, cut, speed), *scene(2, 60 - cut, speed)], 3.0) == (cut,)


@pytest.mark.parametrize("speed", [0, 6, 40])
def test_moving_camera_is_not_a_cut(speed):
    assert scene_cuts.find_cuts(scene(2, 30, speed), 3.0) == ()


def test_two_cuts_close_together():
    assert scene_cuts.find_cuts([*scene(1, 20, 1), *scene(2, 5, 1), *scene(3, 20, 1)], 3.0) == (20, 25)


def test_higher_threshold_finds_fewer_cuts():
    frames = [*scene(2, 20, 4), *scene(1, 20, 4)]
    assert (scene_cuts.find_cuts(frames, 3.0), scene_cuts.find_cuts(frames, 5.0)) == ((20,), ())


def flashed(frames: list[np.ndarray], levels: dict[int, int]) -> list[np.ndarray]:
    """Adds levels to some frames."""
    return [(rgb.astype(int) + levels.get(t, 0)).clip(0, 255).astype(np.uint8) for t, rgb in enumerate(frames)]


def held(frames: list[np.ndarray], times: int) -> list[np.ndarray]:
    """Repeats each frame with new noise."""
    repeated = np.repeat(frames, times, axis=0)
    return list((repeated + np.random.default_rng(0).normal(0, 1, repeated.shape)).clip(0, 255).astype(np.uint8))


@pytest.mark.parametrize(
    "levels", [{9: 90}, {9: -120, 10: -120}, {9: 255, 10: 255, 11: 255}, {9: 180, 10: 120, 11: 60}]
)
def test_a_flash_is_not_a_cut(levels):
    frames = flashed(scene(2, 20, 0), levels)
    assert scene_cuts.find_cuts(frames, 3.0) == () and 9 in scene_cuts.find_cuts(frames, 2.0, ignore_flashes=False)


def test_a_flash_in_a_dark_room_is_not_a_cut():
    assert scene_cuts.find_cuts([rgb if t == 9 else rgb // 8 for t, rgb in enumerate(scene(2, 20, 1))], 3.0) == ()


@pytest.mark.parametrize("levels", [{8: 120}, {9: 255}, {10: -40}, {11: 255}])
def test_a_cut_beside_a_flash_is_found(levels):
    (cut,) = scene_cuts.find_cuts(flashed([*scene(2, 10, 1), *scene(1, 10, 1)], levels), 3.0)
    assert cut == 10


@pytest.mark.parametrize("times", [2, 3, 4])
def test_held_animation_has_only_its_real_cut(times):
    assert scene_cuts.find_cuts(held([*scene(2, 6, 4), *scene(4, 6, 4)], times), 3.0) == (6 * times,)


@pytest.mark.parametrize("length", [1, 2, 3])
def test_a_short_insert_has_two_cuts(length):
    shot = scene(1, 20, 1)
    assert scene_cuts.find_cuts([*shot[:9], *scene(2, length, 1), *shot[9 + length :]], 3.0) == (9, 9 + length)


def test_a_slide_show_has_a_cut_at_each_picture():
    assert scene_cuts.find_cuts(held([scene(seed, 1, 0)[0] for seed in range(5)], 5), 3.0) == (5, 10, 15, 20)


def test_a_jump_in_the_same_place_is_a_cut():
    assert scene_cuts.find_cuts(held(scene(2, 2, 4), 10), 3.0) == (10,)


def test_shots_lie_between_cuts():
    assert scene_cuts.shot_ranges((3, 5), 9) == [range(3), range(3, 5), range(5, 9)]
