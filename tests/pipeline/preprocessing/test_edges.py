from itertools import islice
from pathlib import Path

import cv2
import dlib
import numpy as np
import pytest

from pipeline import params
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.io import arrays, video
from pipeline.maps.keypoints.face_sketch import draw
from pipeline.preprocessing import edges
from pipeline.preprocessing.backends.edges import LandmarkDetector
from pipeline.preprocessing.backends.edges.face_sketch import build as face_sketch
from pipeline.preprocessing.backends.edges.face_sketch_dlib import build as face_sketch_dlib
from tests.support import stand_ins
from tests.support.face_landmarks import face

RGB = np.random.default_rng(0).integers(0, 256, (12, 96, 128, 3)).astype(np.uint8)


def made(
    folder: Path, landmarks: np.ndarray, backend: str = "face_sketch_given", **changes: object
) -> arrays.ArrayFile:
    arrays.write(folder / "frames.zip", {}, rgb=RGB)
    arrays.write(folder / "edges.zip", {}, landmarks=landmarks)
    (folder / "out").mkdir()
    values = {"options": {}, "carry": 2, "missing": "cut", "smooth": 0.0, **changes}
    edges.run_clip(folder, params.Edges(backend=backend, **values), StageContext(folder / "out"))
    return arrays.reading(folder / "out" / "edges.zip")


def going_right(*missing: int) -> np.ndarray:
    """Landmarks of a face that moves by 2 pixels per frame."""
    points = np.stack([face(60.3 + 2 * t, 50.3, 30) for t in range(len(RGB))])
    points[list(missing)] = np.nan
    return points


def test_short_gaps_are_interpolated_and_longer_ones_listed(tmp_path):
    result = made(tmp_path, going_right(2, 3, 6, 7, 8, 11))
    assert result.attributes == {"missing": [6, 7, 8], "carried": [2, 3, 11]}
    np.testing.assert_allclose(result["landmarks"][:6], going_right()[:6], rtol=1e-5)
    np.testing.assert_array_equal(result["landmarks"][11], going_right()[10])
    assert np.isnan(result["landmarks"][6:9]).all() and not result["edge"][6:9].any()
    np.testing.assert_array_equal(result["edge"][5], draw(RGB[5], going_right()[5]))


def test_a_clip_with_a_long_gap_can_be_refused(tmp_path):
    with pytest.raises(
        InputError, match=r"no face or person was found in frames 0-2, 7-10, and edges.missing is refuse: [^\n]*$"
    ):
        made(tmp_path, going_right(0, 1, 2, 5, 7, 8, 9, 10), missing="refuse")


@pytest.fixture(scope="module")
def talking(shared_data: Path) -> list[np.ndarray]:
    """Every third frame of a talking face."""
    return list(islice(video.frames(shared_data / "clips/face/face_talk_512x480.mp4"), 0, 36, 3))


@pytest.fixture(scope="module")
def face_mesh() -> LandmarkDetector:
    return face_sketch()


@pytest.mark.slow
def test_the_largest_face_is_found_in_the_frames_that_show_it(talking, face_mesh):
    """The frames also show a smaller face."""
    frames = []
    for t, rgb in enumerate(talking[:5]):
        frames.append(np.zeros((480, 700, 3), np.uint8))
        frames[-1][:160, :170] = cv2.resize(rgb, (170, 160), interpolation=cv2.INTER_AREA)
        if t not in (2, 4):
            frames[-1][:, 220:] = rgb
    points = face_mesh.locate(frames)
    assert np.isfinite(points).all(axis=(1, 2)).tolist() == [True, True, False, True, False]
    assert (points[[0, 1, 3], :, 0] > 220).all()


@pytest.mark.slow
def test_a_dlib_predictor_finds_the_landmarks_that_it_was_trained_on(talking, face_mesh, tmp_path):
    """It is trained on landmarks of the face mesh in every second frame."""
    truth = face_mesh.locate(talking)
    detector, options = dlib.get_frontal_face_detector(), dlib.shape_predictor_training_options()
    options.cascade_depth, options.tree_depth, options.num_trees_per_cascade_level, options.oversampling_amount = (
        6,
        2,
        40,
        20,
    )
    options.random_seed = "0"
    shapes = [
        [dlib.full_object_detection(detector(rgb)[0], [dlib.point(*map(round, point)) for point in points.tolist()])]
        for rgb, points in zip(talking[::2], truth[::2], strict=True)
    ]
    dlib.train_shape_predictor(talking[::2], shapes, options).save(str(tmp_path / "points.dat"))
    frames = [*talking, np.zeros_like(talking[0])]
    found = face_sketch_dlib(str(tmp_path / "points.dat")).locate(frames)
    assert np.isnan(found[-1]).all()
    eyes = np.linalg.norm(truth[:, 36] - truth[:, 45], axis=-1).mean()
    assert np.linalg.norm(found[:-1] - truth, axis=-1).mean() < 0.06 * eyes


@pytest.mark.slow
def test_only_dlib_predictors_with_68_points_are_accepted(tmp_path, talking):
    (tmp_path / "none.dat").write_bytes(b"no predictor" * 50)
    with pytest.raises(InputError, match=r"none\.dat is not a dlib shape predictor"):
        face_sketch_dlib(str(tmp_path / "none.dat"))
    with pytest.raises(InputError, match=r"two\.dat predicts 2 points; 68 are needed"):
        face_sketch_dlib(str(stand_ins.shape_predictor(tmp_path / "two.dat", 2))).locate(talking[:1])
