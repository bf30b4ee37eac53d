import numpy as np

from pipeline import paths
from pipeline.io import arrays, manifest
from pipeline.io.keypoints import BODY, POINTS
from pipeline.maps.conditions.body_fit import body_points, find_fit
from pipeline.maps.conditions.pose import PoseCondition
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.maps.keypoints import pose_map
from pipeline.params.file import load_or_released
from pipeline.preprocessing import backends
from pipeline.preprocessing.backends.pose import Person, Poses
from pipeline.preprocessing.camera import camera_for
from tests.support.poses import standing, write_pose

SECTION = {"backend": "mediapipe", "options": {}, "people": 1, "batch_size": 1, "carry": 0, "missing": "cut"}
PREPROCESSING = Preprocessing(width=128, height=128, face_crop=None, stages={"pose": SECTION})


def test_a_person_gets_the_height_and_position_of_the_one_in_the_training(project):
    rows = [
        {"clip": clip, "split": split, "key": clip} for clip, split in (("a", "train"), ("b", "train"), ("c", "test"))
    ]
    manifest.write(paths.stage("dance", "clips"), rows)
    for clip, x in (("a", 28), ("b", 28), ("c", 500)):
        write_pose(paths.stage("dance", "pose") / clip, standing(x, feet=80, height=60))
    write_pose(project / "new", standing(10, feet=40, height=30))
    (project / "moved").mkdir()
    arrays.write(project / "moved/frames.zip", {"cuts": []})
    statistics = PoseCondition(1).training_statistics("dance", load_or_released().example("dance").source)
    assert "scaled by 2.00" in PoseCondition(1).fit(
        arrays.reading(project / "new/pose.zip"), PREPROCESSING, statistics, project / "moved/pose.zip"
    )
    file = arrays.reading(project / "moved/pose.zip")
    moved = body_points(file["keypoints"][:][:, 0])
    np.testing.assert_allclose(moved[2, [0, 8, 14]], [[30, 20], [30, 50], [30, 80]])
    assert np.isnan(moved[:, 2]).all()  # points that were not found stay so
    assert file.attributes == {"width": 128, "height": 128, "missing": [1]}
    assert find_fit(np.full((4, 25, 2), np.nan), moved) is None


def test_the_person_before_a_camera_is_moved_to_where_the_one_in_the_training_stood(monkeypatch):
    points = np.ones((POINTS, 3), np.float32)
    points[:, :2] = np.random.default_rng(0).integers(10, 50, (POINTS, 2))
    poses = Poses(lambda rgb: [[Person(points, None, 1.0)]], keypoints=True, surface=False)
    monkeypatch.setattr(backends, "load", lambda section, device: poses)
    moved = points * (2, 2, 1) + (5, 7, 0)
    maps, _ = camera_for(PoseCondition(1), PREPROCESSING, {"body_points": moved[None, BODY, :2].astype(np.float64)})(
        np.zeros((128, 128, 3), np.uint8)
    )
    np.testing.assert_array_equal(
        maps["pose"][..., :3], pose_map.draw_keypoints(moved[None].astype(np.float32), 128, 128)
    )
    assert maps["pose"].shape[-1] == 15
