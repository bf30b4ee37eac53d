"""Paint on a wall whose motion is known. The right result is the same shot of a wall that really has the paint."""

from collections.abc import Callable, Sequence
from dataclasses import replace

import cv2
import numpy as np
import pytest

from pipeline import params
from vid2vid_apps.edit.layers import Drawn, render
from vid2vid_apps.edit.paint.decal import hidden_area
from vid2vid_apps.edit.paint.layer import Paint, Region
from vid2vid_apps.edit.paint.surface import SurfaceFrame, SurfaceTracker
from vid2vid_apps.edit.paint.tracks import follow_regions, is_surface
from vid2vid_apps.edit.things.thing import FollowedThing, MarkedThing
from vid2vid_apps.shared import shots
from vid2vid_apps.shared.shots import Shot

HEIGHT, WIDTH = 96, 160
RED, BLUE = (230, 20, 20), (20, 20, 230)
SLOW = [2 * t for t in range(7)]
Frames = list[np.ndarray]


def wall(seed: int = 0) -> np.ndarray:
    noise = np.random.default_rng(seed).random((HEIGHT, 3 * WIDTH), np.float32)
    grey = cv2.normalize(cv2.GaussianBlur(noise, (0, 0), 2), noise, 60, 190, cv2.NORM_MINMAX)
    return (grey[..., None] * (1, 0.9, 0.8)).astype(np.uint8)


def with_dot(picture: np.ndarray, x: int = 80, colour: tuple[int, int, int] = RED) -> np.ndarray:
    return cv2.circle(picture.copy(), (x, 48), 8, colour, -1, cv2.LINE_AA)


def panned(picture: np.ndarray, shifts: Sequence[float] = SLOW) -> Frames:
    return [
        cv2.warpAffine(picture, np.array([[1.0, 0, -x], [0, 1, 0]]), (WIDTH, HEIGHT), flags=cv2.INTER_CUBIC)
        for x in shifts
    ]


def shot_of(frames: Frames, first: int = 0) -> Shot:
    return Shot(range(first, first + len(frames)), lambda span: frames[span.start - first : span.stop - first])


def region_of(filmed: Frames, right: Frames, t: int = 0) -> Region:
    return Region(
        f"keyframe {t}", t, filmed[t], filmed[t], right[t], (filmed[t] != right[t]).any(axis=-1).astype(np.uint8) * 255
    )


def drawn(filmed: Frames, *regions: Region) -> list[Drawn]:
    shot = shot_of(filmed)
    return list(render([Paint(regions, follow_regions(regions, shot), shot)], shot, shot.frames))


def worst_error(result: list[Drawn], right: Frames) -> float:
    """The largest mean error of 5 x 5 pixels, in levels. A missing dot has about 100."""
    return max(
        cv2.blur(cv2.absdiff(one.rgb, rgb).mean(axis=-1), (5, 5)).max() for one, rgb in zip(result, right, strict=True)
    )


def coverage(result: list[Drawn]) -> list[float]:
    return [min(one.coverage.values()) for one in result]


@pytest.mark.slow
def test_paint_follows_both_ways_equals_its_keyframe_and_touches_nothing_else() -> None:
    filmed, right = panned(wall()), panned(with_dot(wall()))
    result = drawn(filmed, region_of(filmed, right, 3))
    assert np.array_equal(result[3].rgb, right[3])
    assert worst_error(result, right) < 3
    assert coverage(result) == [1] * len(filmed)
    assert all(np.array_equal(one.rgb[:, 95:], rgb[:, 95:]) for one, rgb in zip(result, filmed, strict=True))
    assert np.array_equal(filmed, panned(wall()))


@pytest.mark.slow
def test_a_track_depends_only_on_footage_frame_and_mask(monkeypatch: pytest.MonkeyPatch) -> None:
    filmed = panned(wall(), SLOW[:4])
    region, other = region_of(filmed, panned(with_dot(wall())), 2), region_of(filmed, panned(with_dot(wall(), 120)), 3)
    alone = follow_regions([region], shot_of(filmed))[region.name]
    monkeypatch.setattr(shots, "CHUNK", 2)
    _, together = follow_regions(
        [replace(other, t=13), replace(region, t=12, edited=filmed[0])], shot_of(filmed, first=10)
    ).values()
    assert all(alone[name].tobytes() == together[name].tobytes() for name in alone)


@pytest.mark.slow
def test_paint_on_a_grade_takes_the_light_in_any_range_of_frames() -> None:
    def dimmed(frames: Frames) -> Frames:
        return [(rgb * (1 - 0.05 * t)).astype(np.uint8) for t, rgb in enumerate(frames)]

    graded = wall()[..., ::-1].copy()
    filmed, below, right = (dimmed(panned(one)) for one in (wall(), graded, with_dot(graded)))
    regions, shot = [replace(region_of(below, right), source=filmed[0])], shot_of(filmed)
    layer = Paint(regions, follow_regions(regions, shot), shot)
    assert worst_error([layer.draw(t, Drawn(filmed[t], below[t])) for t in range(4, 7)], right[4:]) < 6


@pytest.mark.slow
def test_a_thing_hides_paint_without_lowering_its_coverage() -> None:
    def behind_a_board(frames: Frames) -> Frames:
        return [
            cv2.rectangle(rgb, (20 * t - 60, 0), (20 * t, HEIGHT), (30, 160, 60), -1) for t, rgb in enumerate(frames)
        ]

    filmed, right = (behind_a_board(panned(one, [0] * 10)) for one in (wall(), with_dot(wall())))
    result = drawn(filmed, region_of(filmed, right))
    assert worst_error(result, right) < 15
    assert min(coverage(result)) > 0.95


@pytest.mark.slow
def test_a_growing_highlight_makes_no_hole() -> None:
    spot = cv2.GaussianBlur(
        cv2.circle(np.zeros((HEIGHT, WIDTH, 3), np.uint8), (80, 48), 4, (255, 255, 255), -1), (0, 0), 1.5
    )
    filmed = [cv2.addWeighted(rgb, 1, spot, 0.05 * t, 0) for t, rgb in enumerate(panned(wall(), [0] * 9))]
    assert drawn(filmed, region_of(filmed, [with_dot(filmed[0])]))[-1].rgb[45:52, 77:84, 1].max() < 40


@pytest.mark.slow
def test_paint_leaves_the_picture_and_returns() -> None:
    shifts = [0, 10, 25, 45, 65, 85, 105, 120, 120, 105, 85, 65, 45]
    filmed, right = panned(wall(), shifts), panned(with_dot(wall()), shifts)
    result = drawn(filmed, region_of(filmed, right))
    assert worst_error(result[-2:], right[-2:]) < 5
    assert min(coverage(result)) > 0.95


@pytest.mark.parametrize("returns", [False, True])
@pytest.mark.slow
def test_lost_paint_goes_with_its_coverage_until_its_surface_is_found(returns: bool) -> None:
    end = [wall(), with_dot(wall())] if returns else [wall(1)] * 2
    filmed, right = (
        panned(one, [0, 0]) + panned(wall(1), [0] * 6) + panned(last, [45])
        for one, last in zip([wall(), with_dot(wall())], end, strict=True)
    )
    result = drawn(filmed, region_of(filmed, right))
    assert coverage(result)[4:] == [0, 0, 0, 0, returns]
    assert worst_error(result[4:], right[4:]) < 5


@pytest.mark.slow
def test_paint_turns_away_with_its_surface() -> None:
    def turned(picture: np.ndarray) -> Frames:
        return [
            cv2.warpAffine(picture, np.array([[0.9**t, 0, 80 * (1 - 0.9**t)], [0, 1, 0]]), (WIDTH, HEIGHT))
            for t in range(8)
        ]

    filmed, right = turned(wall()), turned(with_dot(wall()))
    assert worst_error(drawn(filmed, region_of(filmed, right)), right) < 15


def half_transparent(picture: np.ndarray) -> np.ndarray:
    return cv2.addWeighted(picture, 0.5, with_dot(picture), 0.5, 0)


@pytest.mark.parametrize(("painted", "limit"), [(with_dot, 2), (half_transparent, 4)])
def test_the_footage_shows_through_soft_paint(painted: Callable[[np.ndarray], np.ndarray], limit: float) -> None:
    """The footage gets fine stripes that the keyframe does not have."""
    striped = wall() + (np.arange(HEIGHT) % 2 * 20).astype(np.uint8)[:, None, None] - 10
    filmed, right = (
        panned(one, [0]) + panned(other, [0]) for one, other in ((wall(), striped), (painted(wall()), painted(striped)))
    )
    assert worst_error(drawn(filmed, region_of(filmed, right)), right) < limit


def test_an_erased_mark_leaves_no_ghost() -> None:
    shifts = [0, 0.5, 1.3, 2.6]
    filmed, right = panned(with_dot(wall(), colour=(255, 255, 255)), shifts), panned(wall(), shifts)
    assert worst_error(drawn(filmed, region_of(filmed, right)), right) < 4


@pytest.mark.slow
def test_two_keyframes_are_met_without_a_jump_or_a_double_image() -> None:
    filmed = panned(wall())
    first, last = region_of(filmed, panned(with_dot(wall()))), region_of(filmed, panned(with_dot(wall(), 86)), 6)
    result = drawn(filmed, first, last)
    assert np.array_equal(result[0].rgb, first.edited) and np.array_equal(result[6].rgb, last.edited)
    assert worst_error(result, [panned(with_dot(wall(), 80 + t))[t] for t in range(7)]) < 8


@pytest.mark.slow
def test_a_keyframe_that_shows_half_of_the_paint_does_not_cut_it() -> None:
    filmed, right = panned(wall(), [0] * 4), panned(with_dot(wall()), [0] * 4)
    filmed[1][:, 80:110] = right[1][:, 80:110] = (30, 160, 60)
    assert worst_error(drawn(filmed, region_of(filmed, right), region_of(filmed, right, 1))[1:], right[1:]) < 10


@pytest.mark.parametrize("softness", [0.5, 4], ids=["hard", "soft"])
def test_a_shadow_darkens_paint_and_does_not_hide_it(softness: float) -> None:
    light = 1 - cv2.GaussianBlur((np.arange(WIDTH) > 78).astype(np.float32)[None], (0, 0), softness)[..., None] * (
        0.55,
        0.5,
        0.45,
    )
    filmed, right = (
        [rgb, (rgb * light).astype(np.uint8)] for rgb in (wall()[:, :WIDTH].copy(), with_dot(wall()[:, :WIDTH]))
    )
    assert worst_error(drawn(filmed, region_of(filmed, right)), right) < 8


@pytest.mark.parametrize("is_on_the_thing", [False, True])
def test_the_matte_of_a_thing_hides_paint_that_is_not_on_it(is_on_the_thing: bool) -> None:
    """The thing looks exactly like the wall."""
    filmed, right = panned(wall(), [0, 0]), panned(with_dot(wall()), [0, 0])
    regions, shot, matte = [region_of(filmed, right)], shot_of(filmed), np.zeros((HEIGHT, WIDTH), np.uint8)
    matte[:, 80:] = 255
    thing = FollowedThing(MarkedThing("board", params.Thing(do="blur"), {0: matte * is_on_the_thing}), shot)
    result = Paint(regions, follow_regions(regions, shot), shot, [thing]).draw(
        1, Drawn(filmed[1], filmed[1], mattes={"board": matte})
    )
    assert worst_error([result], [right[1] if is_on_the_thing else np.where(matte[..., None], filmed[1], right[1])]) < 3


def with_door(picture: np.ndarray) -> np.ndarray:
    """Plain, with two long lines and a handle."""
    picture[26:70] = 150
    picture[34:37] = picture[60:64] = picture[40:43, 95:105] = 60
    return picture


def test_paint_does_not_slide_along_a_door_that_the_camera_follows() -> None:
    rgb = with_door(wall()[:, :WIDTH])
    follower = SurfaceTracker(rgb, region_of([rgb], [with_dot(rgb)]).mask)
    follower.step(SurfaceFrame(1, rgb), camera=np.array([[1.0, 0, 40], [0, 1, 0], [0, 0, 1]]))
    assert np.abs(follower.last.warp.mesh - follower.patch.nodes).max() < 1


def test_paint_on_a_door_does_not_jump_to_the_background() -> None:
    filmed = [with_door(rgb) for rgb in panned(wall(), [0, 8])]
    right = [with_dot(rgb) for rgb in filmed]
    assert worst_error(drawn(filmed, region_of(filmed, right)), right) < 15


@pytest.mark.slow
def test_a_repainted_region_fades_and_other_regions_last() -> None:
    filmed = panned(wall(), SLOW[:5])
    red, blue, far = (panned(with_dot(wall(), x, colour)) for x, colour in ((80, RED), (80, BLUE), (130, RED)))
    result = drawn(filmed, region_of(filmed, red), region_of(filmed, blue, 4), region_of(filmed, far, 1))
    assert result[2].rgb[48, 76].tolist() == pytest.approx((125, 20, 125), abs=3)
    assert all(one.rgb[48, 130 - 2 * t].tolist() == pytest.approx(RED, abs=3) for t, one in enumerate(result))


@pytest.mark.slow
@pytest.mark.parametrize("is_rigid", [True, False])
def test_a_tinted_thing_is_a_surface_only_if_it_keeps_its_shape(is_rigid: bool) -> None:
    filmed = panned(wall(), [0] * 6)
    for t, rgb in enumerate(filmed):
        rgb[35:60, 60:90] = wall(1 if is_rigid else 1 + t)[:25, :30]
    tinted = filmed[0].copy()
    tinted[35:60, 60:90, 0] //= 2
    region = region_of(filmed, [tinted])
    assert is_surface(region, follow_regions([region], shot_of(filmed))[region.name], shot_of(filmed)) == is_rigid


@pytest.mark.parametrize(
    ("in_the_hole", "is_hidden"), [(0.03, True), (0.0, False)], ids=["of the surface's colour", "a real gap"]
)
def test_a_hole_in_a_thing_shows_paint_only_if_it_shows_the_surface(in_the_hole, is_hidden):
    differs = np.zeros((100, 100), np.float32)
    differs[25:75, 25:75] = 1
    differs[38:62, 38:62] = in_the_hole
    assert hidden_area(differs, np.ones_like(differs), 3)[50, 50] == is_hidden
