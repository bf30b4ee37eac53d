import cv2
import numpy as np
import pytest

from vid2vid_apps.edit.removal import cast_shadows
from vid2vid_apps.edit.removal.background import Background, Hole
from vid2vid_apps.shared.shots import Shot

LENGTH, TREE, BIRD = 16, np.s_[76:88, 60:100], np.s_[2:12]
GROUND = cv2.resize(
    np.random.default_rng(0).integers(130, 170, (12, 20, 3), np.uint8), (160, 90), interpolation=cv2.INTER_CUBIC
)
GROUND[TREE] //= 2


def scene(t, gap):
    """Returns the frame, the right result, and the mask.

    A runner casts a shadow, that of a bird goes the other way, and somebody in dark grey runs along.
    """
    right, mask, x = GROUND.copy(), np.zeros(GROUND.shape[:2], np.uint8), 8 + 7 * t
    right[BIRD, 130 - 7 * t : 150 - 7 * t] //= 2
    right[20:46, x + 40 : x + 50] //= 2
    rgb = right.copy()
    rgb[52 + gap : 61 + gap, x + 4 : x + 34] //= 2
    rgb[24:54, x : x + 16], mask[24:54, x : x + 16] = (220, 40, 30), 255
    return rgb, right, mask


@pytest.mark.parametrize("gap", [0, 9], ids=["at the feet", "apart"])
@pytest.mark.slow
def test_a_thing_takes_its_shadow_along_and_other_shadows_stay(gap, monkeypatch):
    monkeypatch.setattr(cast_shadows, "SIDE", 160)
    filmed, right, masks = map(np.stack, zip(*(scene(t, gap) for t in range(LENGTH)), strict=True))
    shot = Shot(range(LENGTH), lambda frames: filmed[frames.start : frames.stop])
    background = Background(Hole(masks.__getitem__, casting=[masks.__getitem__]), shot)
    for t in (0, 7, LENGTH - 1):
        result, _ = background.fill(t, filmed[t])
        shadow = (filmed[t] != right[t]).any(axis=-1) & (masks[t] == 0)
        assert cv2.PSNR(result[shadow], right[t][shadow]) > 30
        assert background.shadow(t, (160, 90))[shadow].all() and not background.shadow(t, (160, 90))[:40].any()
        assert cv2.PSNR(result[TREE], right[t][TREE]) > 35


@pytest.mark.slow
def test_only_frames_near_the_thing_are_searched(tmp_path, monkeypatch):
    monkeypatch.setattr(cast_shadows, "SIDE", 160)
    monkeypatch.setattr(cast_shadows, "STEPS", (2, 4, 6))
    monkeypatch.setattr(cast_shadows, "ALONG", (-6, 6))
    empty = [(GROUND, np.zeros(GROUND.shape[:2], bool))] * 100
    frames = [*empty, *((rgb, mask > 0) for rgb, _, mask in (scene(t, 0) for t in range(LENGTH))), *empty]
    shadows = cast_shadows.CastShadows(range(len(frames)), tmp_path)
    shadows.find(((rgb, [mask], mask) for rgb, mask in frames), iter)
    assert len([*(tmp_path / "small").iterdir()]) == LENGTH + 12 and len([*(tmp_path / "dark").iterdir()]) == LENGTH
    assert shadows.area(107)[56, 65:85].all() and not shadows.area(99).any()
