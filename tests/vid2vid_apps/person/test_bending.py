from dataclasses import replace

import cv2
import numpy as np
import pytest

from pipeline.errors import InputError
from pipeline.io import arrays
from tests.support.puppet import HEIGHT, SHAPE, drawn, pose
from vid2vid_apps.person.bending import compose_frames
from vid2vid_apps.person.choice import choose_references
from vid2vid_apps.person.figure import ground, screen
from vid2vid_apps.person.references import PersonReferences

GREY = np.full((*SHAPE, 3), 128, np.uint8)


def filmed(folder, people, pictures=None, rate="1/1"):
    """The last second gives no references, so one more frame is added."""
    people, pictures = [*people, people[-1]], [*(pictures or map(drawn, people)), drawn(people[-1])]
    points = [np.stack([person.points.real, person.points.imag], axis=-1) for person in people]
    about = {"heights": [HEIGHT] * len(people), "is_whole": [True] * len(people)}
    shadows = np.zeros((len(people), *ground.SIZE[::-1]), np.uint8)
    arrays.write(folder / screen.PERSON_FILE, about, rgba=pictures, points=points, shadow=shadows)
    arrays.write(folder / "frames.zip", {"frames_per_second": rate})
    return PersonReferences.from_clips([folder])


def over(behind, rgba):
    return np.where(rgba[..., 3:] > 0, rgba[..., :3], behind)


def made(references, person, generated_pose=None):
    """Returns the result, the soft generated person, and the right picture."""
    scene = screen.Backdrop(GREY, screen.SCREENS[0], np.array([[89.5, 119.5, 240]]))
    generated = cv2.resize(over(scene.screen, drawn(generated_pose or person)), (60, 80), interpolation=cv2.INTER_AREA)
    (result,) = compose_frames(references, scene, [person], choose_references(references, [person]), [generated])
    return result, scene.whole(generated, 0), over(GREY, drawn(person))


def test_each_limb_comes_from_its_own_reference_and_the_face_stays_sharp(tmp_path):
    result, soft, right = made(filmed(tmp_path, [pose(arm=1.4), pose(leg=0.7)]), pose(arm=1.3, leg=0.6, x=85.0))
    assert cv2.PSNR(result[:190], right[:190]) > cv2.PSNR(soft[:190], right[:190]) + 1
    face = slice(24, 36), slice(79, 91)
    assert np.corrcoef(result[face].ravel(), right[face].ravel())[0, 1] > 0.95


@pytest.mark.slow
@pytest.mark.parametrize("leg", [0.5, 0.8, 1.4])
@pytest.mark.parametrize("generated_pose", [None, pose(x=70.0)], ids=["generated well", "generated badly"])
def test_a_pose_that_was_never_filmed_gives_no_third_leg(tmp_path, leg, generated_pose):
    references, person = filmed(tmp_path, [pose()]), pose(leg=leg)
    result, _, right = made(references, person, generated_pose)
    is_blue, is_leg = (rgb[..., 2].astype(int) - rgb[..., 0] > 60 for rgb in (result, right))
    assert not (is_blue & ~cv2.dilate(drawn(person)[..., 3], np.ones((9, 9))).astype(bool)).any()
    assert (is_blue & is_leg).sum() > 0.85 * is_leg.sum()
    assert choose_references(references, [person])[0].is_filmed == (leg < 0.7)


def test_a_mirrored_reference_serves_the_other_side(tmp_path):
    references = filmed(tmp_path, [pose(arm=2.0)])
    (choice,) = choose_references(references, [pose(arm=2.0).mirrored(SHAPE[1])])
    assert min(choice.weights) >= len(references) and choice.is_filmed


def test_a_reference_with_a_ball_before_it_is_avoided(tmp_path):
    people = [pose(leg=0.15 + 0.02 * n) for n in range(5)]
    pictures = [cv2.circle(drawn(people[0]), (103, 135), 12, (255,) * 4, -1), *map(drawn, people[1:])]
    (choice,) = choose_references(filmed(tmp_path, people, pictures), people[:1])
    assert choice.weights[1][-1] == pytest.approx(1)


def test_jitter_does_not_change_the_references(tmp_path):
    choices = choose_references(
        filmed(tmp_path, [pose(arm=0.5), pose(arm=2.0), pose(arm=0.7)]),
        [pose(arm=0.6 + 0.02 * (-1) ** t) for t in range(12)],
    )
    assert len({tuple(choice.weights) for choice in choices}) == 1


def test_the_last_second_gives_no_references(tmp_path):
    references = filmed(tmp_path, [pose(arm=0.1 * n) for n in range(11)], rate="4/1")
    assert len(references) == 8 and np.allclose(references.filmed[-1].points, pose(arm=0.7).points)


def test_references_are_stored_and_damage_is_reported(tmp_path):
    filmed(tmp_path, [pose()]).save(tmp_path / "references.npz")
    references = PersonReferences.load(tmp_path / "references.npz")
    assert cv2.PSNR(references.picture(0), drawn(pose())) > 35
    with pytest.raises(InputError, match="damaged"):
        replace(references, colours=[np.zeros(9, np.uint8)]).picture(0)
