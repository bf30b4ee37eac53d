from unittest.mock import patch

import cv2
import numpy as np
import pytest

from pipeline.io import video
from pipeline.preprocessing.clips import scene_cuts, transitions
from tests.support.shots import joined, scene


def find_transitions(frames, threshold=3.0, *, confirm=True) -> list[range]:
    greys = [transitions.shrink(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY)) for rgb in frames]
    with patch.object(transitions, "_is_confirmed", transitions._is_confirmed if confirm else lambda *_: True):
        return transitions.find(greys, threshold)


def hard_cuts(frames, threshold) -> tuple[int, ...]:
    found = find_transitions(frames, threshold)
    assert not any(found), "a hard cut loses no frame"
    return tuple(one.start for one in found)


@pytest.fixture(params=[scene_cuts.find_cuts, hard_cuts], ids=["reading 1", "reading 2"])
def find_cuts(request):
    return request.param


@pytest.mark.slow
@pytest.mark.parametrize("speed", [0, 3])
@pytest.mark.parametrize("cut", [1, 30, 59])
def test_cut_is_found(find_cuts, speed, cut):
    assert find_cuts([*scene(1, cut, speed), *scene(2, 60 - cut, speed)], 3.0) == (cut,)


@pytest.mark.parametrize("speed", [0, 6, 40])
def test_moving_camera_is_not_a_cut(find_cuts, speed):
    assert find_cuts(scene(2, 30, speed), 3.0) == ()


def test_two_cuts_close_together(find_cuts):
    assert find_cuts([*scene(1, 20, 1), *scene(2, 5, 1), *scene(3, 20, 1)], 3.0) == (20, 25)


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
def test_a_flash_is_not_a_cut(find_cuts, levels):
    frames = flashed(scene(2, 20, 0), levels)
    assert find_cuts(frames, 3.0) == ()


def test_a_flash_in_a_dark_room_is_not_a_cut(find_cuts):
    assert find_cuts([rgb if t == 9 else rgb // 8 for t, rgb in enumerate(scene(2, 20, 1))], 3.0) == ()


@pytest.mark.parametrize("levels", [{8: 120}, {9: 255}, {10: -40}, {11: 255}])
def test_a_cut_beside_a_flash_is_found(levels):
    frames = flashed([*scene(2, 10, 1), *scene(1, 10, 1)], levels)
    assert scene_cuts.find_cuts(frames, 3.0) == (10,)
    (found,) = find_transitions(frames)
    assert found.start <= 10 <= found.stop


@pytest.mark.parametrize("times", [2, 3, 4])
def test_held_animation_has_only_its_real_cut(find_cuts, times):
    assert find_cuts(held([*scene(2, 6, 4), *scene(4, 6, 4)], times), 3.0) == (6 * times,)


@pytest.mark.parametrize("length", [1, 2, 3])
def test_a_short_insert_has_two_cuts(length):
    shot = scene(1, 20, 1)
    frames = [*shot[:9], *scene(2, length, 1), *shot[9 + length :]]
    assert scene_cuts.find_cuts(frames, 3.0) == (9, 9 + length)
    assert find_transitions(frames) == [range(9, 9 + length)]


def test_a_slide_show_has_a_cut_at_each_picture(find_cuts):
    assert find_cuts(held([scene(seed, 1, 0)[0] for seed in range(5)], 5), 3.0) == (5, 10, 15, 20)


def test_a_jump_in_the_same_place_is_a_cut():
    assert scene_cuts.find_cuts(held(scene(2, 2, 4), 10), 3.0) == (10,)


def test_shots_lie_between_cuts():
    assert scene_cuts.shot_ranges((3, 5), 9) == [range(3), range(3, 5), range(5, 9)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "length", "speed"),
    [("dissolve", 1, 1), ("dissolve", 8, 0), ("dissolve", 8, 1), ("dissolve", 24, 0), ("wipe", 12, 0), ("wipe", 12, 1)],
)
def test_the_frames_of_a_transition_are_found_with_few_others(kind, length, speed):
    (found,) = find_transitions(joined(kind, length, speed))
    assert found.start <= 40 and found.stop >= 40 + length and len(found) <= length + 28


def test_a_cut_in_dim_grey_footage_is_found():
    dim = [np.repeat(rgb[..., :1] // 8 + 20, 3, axis=2) for rgb in joined("dissolve", 0, 1)]
    assert hard_cuts(dim, 3.0) == (40,)
    assert scene_cuts.find_cuts(dim, 3.0) == ()


@pytest.mark.parametrize(("kind", "length"), [("dissolve", 0), ("dissolve", 8), ("wipe", 12)])
def test_a_transition_between_similar_pans_is_confirmed(kind, length):
    (found,) = find_transitions(joined(kind, length, 1))
    assert found.start <= 40 and found.stop >= 40 + length


def test_a_dissolve_between_similar_scenes_is_confirmed_at_the_start_of_a_video():
    frames = joined("dissolve", 8, 0)[36:]
    assert find_transitions(frames) == find_transitions(frames, confirm=False) != []


def test_a_wipe_between_moving_scenes_is_confirmed(shared_data):
    first, second = (video.frames(shared_data / "things" / name / "video.mp4") for name in ("libby", "blackswan"))
    edges = np.interp(range(49), [18, 31], [0, 854])
    frames = [np.where(np.arange(854)[:, None] < x, b, a) for a, b, x in zip(first, second, edges, strict=False)]
    assert find_transitions(frames) == find_transitions(frames, confirm=False) != []


def test_sudden_motion_is_not_confirmed(shared_data):
    shot = [rgb[170:314, 130:386] for rgb in video.frames(shared_data / "things/horsejump-high/video.mp4")]
    frames = [shot[0]] * 20 + shot
    assert any(find_transitions(frames, confirm=False))
    assert find_transitions(frames) == []


def test_a_change_of_exposure_is_not_confirmed(shared_data):
    shot = [cv2.pyrDown(rgb) for rgb in video.frames(shared_data / "things/libby/video.mp4")]
    take = shot + shot[-2:6:-1]
    frames = [cv2.convertScaleAbs(rgb, alpha=np.interp(t, [36, 54], [1, 0.3])) for t, rgb in enumerate(take)]
    assert any(find_transitions(frames, confirm=False))
    assert find_transitions(frames) == []
