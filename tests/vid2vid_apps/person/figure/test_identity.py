from dataclasses import replace

import numpy as np
import pytest

from pipeline.errors import InputError
from tests.support.puppet import drawn, keypoints, pose
from vid2vid_apps.person.figure.identity import Marked, Sighting, identify_person

SHAPE = 240, 700


def seen(x, *, other_clothes=False, size=1.0, light=1.0):
    person = pose(x=0.0).moved(size, x)
    rgb = (drawn(person, SHAPE)[..., :3] * light).astype(np.uint8)
    return Sighting.from_keypoints(keypoints(person), rgb[..., ::-1].copy() if other_clothes else rgb)


def places(everybody, marked=None):
    return {t: round(sighting.body.points[1].real) for t, sighting in identify_person(everybody, marked).items()}


@pytest.mark.slow
@pytest.mark.parametrize("other_clothes", [True, False])
def test_a_bystander_does_not_take_the_place_of_a_person_who_is_missed(other_clothes):
    everybody = {
        t: [seen(540, other_clothes=other_clothes, size=0.8), *([] if t == 4 else [seen(100 + t)])] for t in range(12)
    }
    assert places(everybody, Marked(0, drawn(pose(x=100.0), SHAPE)[..., 3])) == {
        t: 100 + t for t in range(12) if t != 4
    }


def test_the_person_is_known_minutes_later_also_in_the_shade():
    nearer = seen(100, other_clothes=True, size=1.1)
    everybody = {
        0: [seen(100)],
        2000: [nearer, seen(500, light=0.7)],
        4000: [nearer],
        6000: [seen(300)],
        8000: [],
        9000: [seen(200)],
    }
    assert places(everybody) == {0: 100, 2000: 500, 6000: 300, 9000: 200}


def test_a_mask_chooses_the_smaller_person():
    everybody = {t: [seen(100), seen(500, other_clothes=True, size=0.8)] for t in range(3)}
    mask = drawn(everybody[1][1].body, SHAPE)[..., 3]
    assert set(places(everybody).values()) == {100} and set(places(everybody, Marked(1, mask)).values()) == {500}
    with pytest.raises(InputError, match="no person was found inside source.mask"):
        places(everybody, Marked(1, np.roll(mask, -200)))


def test_somebody_who_steps_before_the_person_is_left_out():
    everybody = {t: [seen(100, other_clothes=t in (3, 4))] for t in range(8)}
    everybody[0].append(seen(500, other_clothes=True))
    assert list(places(everybody)) == [0, 1, 2, 5, 6, 7]


@pytest.mark.slow
def test_a_pose_that_slides_onto_somebody_else_is_left_out():
    own, other = seen(100), seen(100, other_clothes=True)
    shares = np.interp(range(60), [20, 30, 40], [0, 1, 0]).astype(np.float32)
    everybody = {
        t: [replace(own, clothes=own.clothes + share * (other.clothes - own.clothes))] for t, share in enumerate(shares)
    }
    assert len(places(everybody)) == 60, "nobody else was seen"
    kept = places(everybody | {0: [own, seen(500, other_clothes=True)]})
    assert {*range(20), *range(40, 60)} <= kept.keys() and kept.keys().isdisjoint(range(25, 36))
