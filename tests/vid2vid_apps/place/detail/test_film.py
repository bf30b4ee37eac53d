"""Films of a known panorama."""

from dataclasses import replace
from itertools import count, islice

import numpy as np
import pytest

from pipeline.errors import InputError
from tests.vid2vid_apps.place.detail.panorama import CAR, HEIGHT, SCALE, WIDTH, YELLOW, references, view
from vid2vid_apps.place.detail.background import Compositor
from vid2vid_apps.place.detail.film import KEYFRAME_EVERY, _mix_keyframes, render_film
from vid2vid_apps.place.detail.guides import SmallPlaceFrame, enlarged
from vid2vid_apps.place.detail.motion import LabelFlow
from vid2vid_apps.place.detail.references import PlaceReferences


@pytest.fixture(scope="module")
def street():
    """All references show a car at the same place."""
    return references(car=10)


def error(picture, other):
    return np.abs(picture.astype(float) - other).mean()


def is_red(rgb):
    return (rgb[..., 0] > 140) & (rgb[..., 1] < 60)


@pytest.mark.slow
@pytest.mark.parametrize("filmed", [True, False])
def test_a_known_place_gets_its_real_pixels_also_between_keyframes(filmed):
    truth, frames = zip(*(view(left, filmed=filmed) for left in range(21, 29)), strict=True)
    for made, real, frame in zip(render_film(references(), frames), truth, frames, strict=True):
        assert error(made, real) < 0.6 * error(enlarged(frame.rgb, real.shape[1::-1]), real)


@pytest.mark.parametrize("speed", [0, 1, 2, -1])
def test_labels_alone_give_the_speed_of_the_camera(street, speed):
    before, now = (street.layout(view(left)[1]) for left in (30, 30 + speed))
    assert np.median(LabelFlow(street.motion).flow(now, before), axis=(0, 1)) == pytest.approx([speed, 0], abs=0.2)


@pytest.mark.slow
def test_a_fast_car_is_sharp_where_its_label_is_and_nowhere_else(street):
    columns = range(2, 50, 8)
    truth, frames = zip(*(view(30, car=column) for column in columns), strict=True)
    for made, real in zip(render_film(street, frames), truth, strict=True):
        assert (is_red(made) & is_red(real)).sum() > 0.9 * (is_red(made) | is_red(real)).sum()
        assert error(made[is_red(real)], real[is_red(real)]) < 4  # without its stripes, it would be 10


@pytest.mark.slow
def test_an_erased_car_is_gone_although_all_references_show_it(street):
    assert not any(is_red(made).any() for made in render_film(street, [view(left)[1] for left in (26, 27, 28)]))


def test_a_class_that_no_reference_has_is_the_enlarged_frame(street):
    (made,) = render_film(street, [view(30, unseen=True)[1]])
    assert np.median(made[7 * SCALE : 13 * SCALE, 23 * SCALE : 37 * SCALE], axis=(0, 1)) == pytest.approx(YELLOW, abs=5)


def test_a_frame_that_is_all_car_and_a_film_without_frames(street):
    red = SmallPlaceFrame(np.full((HEIGHT, WIDTH, 3), (200, 30, 30), np.uint8), np.full((HEIGHT, WIDTH), CAR, np.uint8))
    assert all(is_red(made).mean() > 0.9 for made in render_film(street, [red] * 3))
    assert list(render_film(street, [])) == []


@pytest.mark.slow
def test_it_reads_no_further_than_the_next_keyframe(street):
    numbers = count()
    list(islice(render_film(street, (view(20 + t)[1] for t in numbers)), 2))
    assert next(numbers) == 1 + KEYFRAME_EVERY


@pytest.mark.slow
def test_stored_references_give_the_same_film_and_a_damaged_file_is_named(street, tmp_path):
    street.save(file := tmp_path / "references.npz")
    frames = [view(30, car=20)[1]]
    assert error(*render_film(PlaceReferences.load(file), frames), *render_film(street, frames)) < 2
    file.write_bytes(file.read_bytes()[:5000])
    with pytest.raises(InputError, match=r"references\.npz is damaged"):
        PlaceReferences.load(file)


@pytest.mark.slow
@pytest.mark.parametrize("contrast", [0.25, 1.0])
def test_an_unknown_place_is_wholly_the_enlarged_frames_at_any_contrast(street, contrast):
    def dimmed(frame, rows=slice(None)):
        return SmallPlaceFrame((frame.rgb[rows] * contrast).astype(np.uint8), frame.label[rows].copy())

    pictures = [(rgb * contrast).astype(np.uint8) for rgb in street.pictures]
    known = replace(street, pictures=pictures, frames=[*map(dimmed, street.frames)])
    for rows, is_enlarged in ((slice(None), False), (slice(None, None, -1), True)):  # upside down, it is another place
        frames = [dimmed(view(left)[1], rows) for left in (30, 31, 32)]
        for made, frame in zip(render_film(known, frames), frames, strict=True):
            assert np.array_equal(made, enlarged(frame.rgb, known.size)) == is_enlarged


def test_a_marking_that_the_flow_misses_gets_patches_but_a_railing_does_not(street):
    def layout(shift):
        rgb = np.full((HEIGHT, WIDTH, 3), 90, np.uint8)
        rgb[:, 8 + shift], rgb[:, 36 + shift :: 4] = 170, 170
        return street.layout(SmallPlaceFrame(rgb, np.zeros((HEIGHT, WIDTH), np.uint8)))

    side = Compositor(street).keyframe(layout(0)), np.zeros((HEIGHT, WIDTH, 2), np.float32), 0.5
    occlusion = _mix_keyframes(layout(2), side, side).occlusion
    assert occlusion[20, 10] == 1 and not occlusion[20, 44:58].any()
