"""What is done with things, and how they mix with keyframes. Each frame has its true mask."""

import weakref
from dataclasses import replace
from unittest.mock import Mock

import cv2
import numpy as np
import pytest
from PIL import Image
from pydantic import ValidationError

from pipeline import params
from pipeline.errors import InputError
from pipeline.io.annotations.mask_files import read_mask, read_masks
from pipeline.vision.boxes import Box
from pipeline.vision.masks import within_distance
from tests.support.square import EMPTY, FILMED, LENGTH, MASKS
from vid2vid_apps.edit.edit import ShotEdit
from vid2vid_apps.edit.keyframes.keyframe import Keyframe
from vid2vid_apps.edit.keyframes.strokes import with_strokes
from vid2vid_apps.edit.layers import ALWAYS
from vid2vid_apps.edit.things.thing import FollowedThing, MarkedThing
from vid2vid_apps.edit.things.warnings import Warnings
from vid2vid_apps.shared.cut_outs import as_rgba
from vid2vid_apps.shared.shots import Shot
from vid2vid_apps.shared.tracking.coarse_mask import CoarseMask


def edited(settings, keyframes=None, frames=ALWAYS, masks=None, filmed=FILMED, absent=()):
    shot = Shot(range(LENGTH), lambda span: (filmed[t] for t in span))
    thing = MarkedThing(
        "square",
        params.Thing.model_validate(settings),
        dict(enumerate(MASKS)) if masks is None else masks,
        frames,
        absent,
    )
    keyframes = {
        t: Keyframe(filmed[t], rgb, Keyframe.from_saved(filmed[t], rgb).changed, "auto")
        for t, rgb in (keyframes or {}).items()
    }
    edit = ShotEdit.from_keyframes(keyframes, shot, things=[FollowedThing(thing, shot)])
    return edit, [drawn.rgb for drawn in edit.render(lambda rgb: np.zeros(rgb.shape, np.float32), shot.frames)]


def blue(t):
    return np.where(MASKS[t][..., None] > 0, FILMED[t][..., ::-1], FILMED[t])


def graded(rgb):
    return cv2.add(rgb, (-20, 10, 25, 0))


def detail(rgb, where):
    return np.abs(cv2.Laplacian(rgb, cv2.CV_32F))[where].mean()


PURPLE = (68, 1, 84)


def in_colours(mask, *colours):
    return Image.fromarray(np.array(colours, np.uint8)[np.unique(mask, return_inverse=True)[1]])


def halves(mask):
    return mask // np.uint8(1 + (np.arange(len(mask)) > 55))[:, None]


def test_a_keyframe_gives_its_colours_to_the_thing_alone():
    edit, made = edited("colour", {2: blue(2)})
    assert edit.describe_keyframe(2) == "the colours of square" and not edit.has_look
    assert cv2.PSNR(made[6], blue(6)) > 50


@pytest.mark.slow
def test_the_grade_in_such_a_keyframe_is_applied_once():
    edit, made = edited("colour", {2: graded(blue(2))})
    assert edit.describe_keyframe(2) == "the colours of square and a grade"
    assert cv2.PSNR(made[6], graded(blue(6))) > 45


def test_a_named_colour_keeps_the_shading():
    inside = MASKS[6] > 0
    made = edited("#20c040")[1][6]
    np.testing.assert_allclose(np.median(made[inside], axis=0), (32, 192, 64), atol=4)
    assert np.corrcoef(made[inside][:, 1], FILMED[6][inside][:, 1])[0, 1] > 0.9
    np.testing.assert_array_equal(made[~inside], FILMED[6][~inside])


@pytest.mark.parametrize("invert", [False, True])
def test_a_blur_has_a_strength(invert):
    where = (MASKS[3] > 0) != invert
    weak, usual = (edited({"do": "blur", "invert": invert, "strength": strength})[1][3] for strength in (0.3, 1.0))
    assert detail(FILMED[3], where) > detail(weak, where) > 1.5 * detail(usual, where)


@pytest.mark.parametrize("strength", [0.9, 1.0])
def test_a_weak_blur_gets_a_warning(strength):
    edit, _ = edited({"do": "blur", "strength": strength})
    warnings = Warnings(edit.things.followed)
    warnings.check(next(edit.render(np.zeros_like, range(1))), 0, 0)
    assert any("too weak to hide a face" in line for line in warnings) == (strength < 1)


def test_a_blur_hides_all_of_the_thing_in_its_range_of_frames():
    made, inside = edited("blur", frames=range(2, 5))[1], MASKS[3] > 0
    assert detail(made[3], inside) < 0.1 * detail(FILMED[3], inside)
    np.testing.assert_array_equal(
        made[3][within_distance(MASKS[3], 5) == 0], FILMED[3][within_distance(MASKS[3], 5) == 0]
    )
    np.testing.assert_array_equal(made[5], FILMED[5])


def test_a_blur_hides_a_part_that_the_tracker_misses_in_one_frame(monkeypatch):
    upper = (np.arange(len(MASKS[0])) < np.nonzero(MASKS[0])[0].mean())[:, None]
    tracked = (MASKS[0] * upper if t == 3 else MASKS[0] for t in range(1, LENGTH))
    masks = (CoarseMask.from_logits(Box(0, 0, 160, 96), mask - np.float32(128), 1.0) for mask in tracked)
    tracker = Mock(step=lambda rgb: [next(masks)], finish=list)
    monkeypatch.setattr("vid2vid_apps.shared.tracking.mask_track.start_tracker", lambda *_: tracker)
    made, missed = edited("blur", masks={0: MASKS[0]}, filmed=[FILMED[0]] * LENGTH)[1], (MASKS[0] > 0) & ~upper
    assert detail(made[3], missed) < 0.1 * detail(FILMED[0], missed)


def track_with(monkeypatch, coverages):
    """The tracker has the true masks, but misses the frames without a coverage."""

    def step(rgb):
        t = next(t for t, filmed in enumerate(FILMED) if filmed is rgb)
        coverage = coverages.get(t, 0.9)
        logits = MASKS[t] - np.float32(128)
        return [CoarseMask.from_logits(Box(0, 0, 160, 96), logits, coverage) if coverage else CoarseMask.absent(1.0)]

    tracker = Mock(step=step, finish=list)
    monkeypatch.setattr("vid2vid_apps.shared.tracking.mask_track.start_tracker", lambda *_: tracker)


@pytest.mark.parametrize("settings", ["blur", "remove", {"do": "cut_out", "invert": True}])
@pytest.mark.parametrize(
    ("coverages", "masks", "absent", "frames"),
    [
        pytest.param({3: None, 4: None}, {0: MASKS[0]}, [], "s 3-7", id="leaves and returns"),
        pytest.param({5: 0.25}, {0: MASKS[0]}, [], "s 5-7", id="jumps"),
        pytest.param({}, {0: MASKS[0]}, [range(3, 5)], "s 5-7", id="a declaration ends"),
        pytest.param({}, {0: MASKS[0], 6: 0 * MASKS[0]}, [], " 7", id="an empty mask is of one frame"),
        pytest.param({}, {}, [range(7)], " 7", id="no mask in the shot"),
    ],
)
def test_hiding_has_no_result_where_its_mask_is_not_sure(monkeypatch, settings, coverages, masks, absent, frames):
    track_with(monkeypatch, coverages)
    with pytest.raises(InputError, match=f"square has no sure mask in frame{frames}: "):
        edited(settings, masks=masks, absent=absent)


@pytest.mark.parametrize("settings", ["blur", "#20c040", {"do": "blur", "still": True}])
def test_nothing_is_done_exactly_where_a_thing_is_absent(monkeypatch, settings):
    track_with(monkeypatch, {})
    made = edited(settings, masks={0: MASKS[0], 7: MASKS[7]}, absent=[range(5, 7)])[1]
    assert [t for t in range(LENGTH) if np.array_equal(made[t], FILMED[t])] == [5, 6]


def test_the_advice_of_a_refusal_hides_a_thing_that_leaves_and_returns(monkeypatch):
    track_with(monkeypatch, {3: None, 4: None})
    with pytest.raises(InputError, match="in view, even in part, add a mask .* only the frames that show nothing"):
        edited("blur", masks={0: MASKS[0]})
    made = edited("blur", masks={0: MASKS[0], 5: MASKS[5]}, absent=[range(3, 5)])[1]
    for t in (0, 1, 2, 5, 6, 7):
        inside = cv2.erode(MASKS[t], np.ones((7, 7))) > 0
        assert detail(made[t], inside) < 0.2 * detail(FILMED[t], inside)


def test_a_removal_takes_no_background_from_unsure_frames(monkeypatch):
    track_with(monkeypatch, {5: None})
    with pytest.raises(InputError, match="in frames 5-7:"):
        edited("remove", masks={0: MASKS[0]}, frames=range(3))


def test_an_unsure_mask_spares_nothing_from_a_blur(monkeypatch):
    track_with(monkeypatch, {3: None, 4: None})
    with pytest.raises(InputError, match="in frames 5-7:"):
        edited({"do": "blur", "invert": True}, masks={0: MASKS[0]})


def test_everything_but_the_thing_is_all_of_a_shot_without_it():
    made, inside = edited({"do": "blur", "invert": True})[1], MASKS[3] > 0
    np.testing.assert_array_equal(made[3][inside], FILMED[3][inside])
    assert detail(made[3][:30], np.s_[:]) < 0.7 * detail(FILMED[3][:30], np.s_[:])
    assert detail(edited({"do": "blur", "invert": True}, masks={})[1][3], inside) < 0.3 * detail(FILMED[3], inside)


def test_a_still_mask_holds_across_a_cut():
    made = edited({"do": "colour", "colour": "#00ff00", "still": True}, masks={LENGTH + 5: MASKS[0]})[1]
    assert all(((rgb != filmed).any(axis=-1) == (MASKS[0] > 0)).all() for rgb, filmed in zip(made, FILMED, strict=True))


@pytest.mark.slow
def test_a_graded_keyframe_that_still_shows_a_removed_thing_does_not_bring_it_back():
    edit, made = edited("remove", {3: graded(FILMED[3])})
    assert edit.describe_keyframe(3) == "a grade"
    assert min(cv2.PSNR(rgb, graded(empty)) for rgb, empty in zip(made, EMPTY, strict=True)) > 34


@pytest.mark.slow
def test_the_keyframe_of_a_look_does_not_bring_it_back():
    edit, made = edited("remove", {3: cv2.filter2D(FILMED[3], -1, np.float32([[0, -1, 0], [-1, 5, -1], [0, -1, 0]]))})
    assert edit.has_look and cv2.PSNR(made[3][MASKS[3] > 0], EMPTY[3][MASKS[3] > 0]) > 28


@pytest.mark.slow
def test_a_keyframe_shows_what_no_frame_does():
    edit, made = edited(
        {"do": "remove", "still": True}, {3: EMPTY[0]}, masks={0: MASKS[0]}, filmed=[FILMED[0]] * LENGTH
    )
    assert edit.describe_keyframe(3) == "what is behind square" and cv2.PSNR(made[7], EMPTY[0]) > 40


@pytest.mark.parametrize("settings", ["blur", "#20c040", "remove"])
@pytest.mark.slow
def test_of_a_corrected_draft_only_the_correction_is_paint(settings):
    draft = cv2.circle(edited(settings)[1][3], (130, 15), 6, (250, 250, 0), -1)
    edit, _ = edited(settings, {3: draft})
    assert [region.name for region in edit.regions] == ["paint at (130, 15) in frame 3"] and not edit.has_look


def test_a_soft_edge_loses_the_colour_of_the_old_background():
    alpha = cv2.GaussianBlur(cv2.resize(MASKS[3], None, fx=6, fy=6), (0, 0), 1.5)
    share = alpha[..., None] / 255
    rgb = np.uint8(share * (200, 0, 0) + (1 - share) * (0, 200, 0))
    is_soft = (alpha > 60) & (alpha < 200)
    assert as_rgba(rgb, alpha)[is_soft][:, 1].mean() < 0.4 * rgb[is_soft][:, 1].mean()


@pytest.mark.parametrize(
    ("name", "image"),
    [
        ("grey.png", lambda mask: Image.fromarray(mask)),
        ("bits.png", lambda mask: Image.fromarray(mask).convert("1")),
        ("ones.png", lambda mask: Image.fromarray(mask // 255)),
        ("labels.png", lambda mask: Image.fromarray(mask // 255 * np.uint8(1 + np.arange(160) % 3))),
        ("deep.png", lambda mask: Image.fromarray(mask * np.uint16(257))),
        ("red.png", lambda mask: Image.fromarray(np.dstack([mask // 2, 0 * mask, 0 * mask])).quantize(2)),
        ("black on transparent.png", lambda mask: Image.fromarray(np.dstack([0 * FILMED[0], mask]))),
        ("cut out.png", lambda mask: Image.fromarray(np.dstack([FILMED[0], mask]))),
        ("opaque.png", lambda mask: Image.fromarray(mask).convert("RGBA")),
        ("larger.tif", lambda mask: Image.fromarray(mask.repeat(2, 0).repeat(2, 1))),
        ("lossy.jpg", lambda mask: Image.fromarray(mask)),
        ("grey.jpg", lambda mask: Image.fromarray(mask // 2)),
        ("two levels.png", lambda mask: in_colours(mask, (16,) * 3, (235,) * 3)),
        ("colour map.png", lambda mask: in_colours(mask, PURPLE, (253, 231, 36))),
        ("red on white.png", lambda mask: in_colours(mask, (255,) * 3, (255, 0, 0))),
        ("two objects.png", lambda mask: in_colours(halves(mask), (0,) * 3, (128, 0, 0), (255, 127, 14)).quantize(3)),
        ("border.png", lambda mask: Image.fromarray(mask - 254 * (cv2.erode(mask, np.ones((5, 5))) // 255))),
    ],
)
def test_masks_are_read_however_they_are_saved(tmp_path, name, image):
    image(MASKS[1]).save(tmp_path / name, **({"quality": 90} if name.endswith("jpg") else {}))
    np.testing.assert_array_equal(read_mask(tmp_path / name, (160, 96)), MASKS[1])


def test_settings_have_short_forms_and_other_spellings():
    assert params.Thing.model_validate("#2060ff") == params.Thing.model_validate({"do": "color", "color": "#2060ff"})
    assert params.Thing.model_validate("cut-out").do == "cut_out"
    for wrong, problem in ((None, "a colour in quotes"), ({"do": "remove", "invert": True}, "use `do: cut_out`")):
        with pytest.raises(ValidationError, match=problem):
            params.Thing.model_validate(wrong)


@pytest.mark.parametrize(
    "colours", [[(0, 0, 0), (128, 0, 0)], [PURPLE, (253, 231, 36)], [(0, 0, 0), (128, 0, 0), (255, 127, 14)]]
)
def test_coloured_jpeg_masks_are_opaque(tmp_path, colours):
    in_colours(halves(MASKS[1]) if len(colours) == 3 else MASKS[1], *colours).save(tmp_path / "a.jpg")
    mask = read_mask(tmp_path / "a.jpg", (160, 96))
    assert mask[within_distance(~MASKS[1], 1) == 0].min() == 255 and not mask[within_distance(MASKS[1], 2) == 0].any()


def test_a_soft_mask_stays_soft(tmp_path):
    for soft in (cv2.GaussianBlur(MASKS[1], (0, 0), 2), cv2.blur(MASKS[1], (2, 2))):
        Image.fromarray(soft).save(tmp_path / "a.png")
        np.testing.assert_array_equal(read_mask(tmp_path / "a.png", (160, 96)), soft)


def test_an_empty_mask_in_a_colour_map_is_empty(tmp_path):
    files = {0: tmp_path / "0.png", 1: tmp_path / "1.png"}
    in_colours(MASKS[0], PURPLE, (253, 231, 36)).save(files[0])
    in_colours(0 * MASKS[0], PURPLE).save(files[1])
    np.testing.assert_equal(read_masks(files, (160, 96)), {0: MASKS[0], 1: 0 * MASKS[0]})


def test_nothing_of_the_footage_stays_beside_a_cut_out():
    other = np.where(MASKS[3][..., None] > 0, FILMED[3], 255 - FILMED[3])
    assert cv2.absdiff(as_rgba(other, MASKS[3]), as_rgba(FILMED[3], MASKS[3])).max() <= 2


def test_a_translucent_stroke_lies_on_the_lower_layers_in_its_own_frame_too():
    filmed, everywhere = [FILMED[0]] * 3, cv2.rectangle(0 * MASKS[0], (60, 5), (150, 90), 255, -1)
    shot, strokes = Shot(range(3), lambda span: (filmed[t] for t in span)), np.zeros((*everywhere.shape, 4), np.uint8)
    strokes[30:60, 90:120] = 255, 255, 255, 69
    thing = FollowedThing(
        MarkedThing("wall", params.Thing(do="colour", colour="#2060ff", still=True), {0: everywhere}), shot
    )
    below = next(ShotEdit.from_keyframes({}, shot, things=[thing]).render(np.zeros_like, shot.frames)).rgb
    edit = ShotEdit.from_keyframes({1: replace(Keyframe.unedited(filmed[1]), strokes=strokes)}, shot, things=[thing])
    for drawn in edit.render(np.zeros_like, shot.frames):
        assert cv2.absdiff(drawn.rgb, with_strokes(below, strokes))[33:57, 93:117].max() <= 3


def test_few_frames_are_in_memory_at_once():
    alive, most = weakref.WeakValueDictionary(), 0

    def read(span):
        for t in span:
            alive[t] = frame = FILMED[0].copy()
            yield frame

    shot = Shot(range(70), read)
    thing = FollowedThing(MarkedThing("square", params.Thing(do="blur", still=True), {0: MASKS[0]}), shot)
    for _ in ShotEdit.from_keyframes({}, shot, things=[thing]).render(np.zeros_like, shot.frames):
        most = max(most, len(alive))
    assert most <= 5


def test_faint_residue_beside_a_white_thing_is_not_a_thing(tmp_path):
    faint = np.maximum(MASKS[1], np.uint8(3) * (np.arange(160) > 120).astype(np.uint8))
    for pixels in (faint, np.dstack([FILMED[0], faint])):
        Image.fromarray(pixels).save(tmp_path / "a.png")
        np.testing.assert_array_equal(read_mask(tmp_path / "a.png", (160, 96)), faint)


def test_the_lighter_of_two_greys_is_the_thing(tmp_path):
    for mask in (MASKS[1], ~MASKS[1]):
        pixels = np.where(mask, 255, 40).astype(np.uint8)
        Image.fromarray(pixels).save(tmp_path / "a.png")
        np.testing.assert_array_equal(read_mask(tmp_path / "a.png", (160, 96)), mask)


def test_a_soft_red_jpeg_keeps_its_size(tmp_path):
    soft = cv2.GaussianBlur(cv2.resize(MASKS[1], (640, 384)), (0, 0), 6)
    Image.fromarray(np.dstack([soft, 0 * soft, 0 * soft])).save(tmp_path / "a.jpg", quality=90)
    assert np.abs(read_mask(tmp_path / "a.jpg", (640, 384)) - soft.astype(int)).mean() < 1
