import numpy as np
import pytest

from pipeline.maps.keypoints import face_shape
from tests.vid2vid_apps.portrait.faces import face, filmed
from vid2vid_apps.portrait.driving import EYES, GAP, Driving, measure_face

OTHER = {"size": 70.0, "long": 1.3}
"""Another person, in pixels."""


def driven(*changes: dict) -> tuple[np.ndarray, Driving]:
    """The driver mostly keeps still, and then makes these movements."""
    driving, theirs = (
        Driving(filmed()),
        measure_face(np.stack([face(**OTHER)] * 20 + [face(**OTHER | change) for change in changes])),
    )
    return driving.landmarks(theirs, theirs)[19:], driving


def test_the_portrait_keeps_its_own_shape_and_makes_the_movement():
    (still, tilted, moved), driving = driven({"roll": 0.04}, {"x": 7.0})
    np.testing.assert_allclose(face_shape.upright(still)[0], face_shape.upright(face())[0], atol=0.06)
    assert (measure_face(tilted) - measure_face(still))[3] == pytest.approx(0.04, abs=0.005)
    assert (moved - still)[:, 0].mean() == pytest.approx(7 * 0.4 / 70, rel=0.25) and driving.advice() is None


def test_the_mouth_closes_and_blinks_arrive():
    (closed, opened, blink), _ = driven({"gap": 0.1}, {"eyes": 0.45})
    assert measure_face(closed)[GAP] == pytest.approx(0, abs=0.005) and measure_face(opened)[GAP] > 0.12
    assert opened[8, 1] - closed[8, 1] == pytest.approx(0.4 * 0.1, rel=0.35)  # the chin follows
    assert measure_face(blink)[EYES] == pytest.approx(measure_face(filmed())[:, EYES].min(), abs=0.005)


def test_movements_stay_within_the_footage_and_a_notice_says_what_to_film():
    made, driving = driven(*[{"roll": 0.8}] * 3)
    assert 0.05 < measure_face(made)[-1, 3] <= 0.1
    assert driving.advice().startswith("in 3 of 23 frames") and driving.advice().endswith(
        "film the person tilting the head"
    )
