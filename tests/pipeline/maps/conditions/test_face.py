import cv2
import numpy as np
import pytest

from pipeline import paths
from pipeline.errors import InputError
from pipeline.io import arrays, manifest, video
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.conditions.preprocessing import FaceCrop, Preprocessing
from pipeline.maps.keypoints import face_sketch
from pipeline.params.file import load_or_released
from pipeline.preprocessing.backends.edges import face_sketch as landmarks
from pipeline.preprocessing.camera import camera_for

RANDOM = np.random.default_rng(0)
TRAINED, NEW = RANDOM.uniform(20, 60, (2, 68, 2))
"""The faces of two people."""
MOVEMENTS = np.linspace(-1, 1, 9)[:, None, None] * np.stack([np.full(68, 8.0), RANDOM.uniform(0, 2, 68)], axis=-1)
"""The head moves to the right, and the face changes."""


def square(side: int, enlarge: float) -> Preprocessing:
    return Preprocessing(width=side, height=side, face_crop=FaceCrop(every=1, enlarge=enlarge, follow=None), stages={})


def write(folder, landmarks, **attributes) -> None:
    folder.mkdir(parents=True)
    arrays.write(folder / "edges.zip", attributes, landmarks=landmarks.astype(np.float32))


def test_a_face_makes_the_movements_of_another_one(project):
    rgb = RANDOM.integers(0, 255, (9, 80, 80, 3)).astype(np.uint8)
    manifest.write(paths.stage("anna", "clips"), [{"clip": "a", "split": "train", "key": "a"}])
    write(paths.stage("anna", "edges") / "a", TRAINED + MOVEMENTS)
    (paths.stage("anna", "clips") / "a").mkdir()
    arrays.write(paths.stage("anna", "clips") / "a" / "frames.zip", {}, rgb=rgb)
    scale = np.ptp(TRAINED[:, 0]) / np.ptp(NEW[:, 0])
    found = 300 + NEW + MOVEMENTS[::-1] / scale
    found[4] = np.nan  # no face
    write(project / "new", found, missing=[4])
    (project / "fitted").mkdir()
    arrays.write(project / "fitted/frames.zip", {"cuts": []})
    source = load_or_released().example("faceforensics").source
    assert source.test_share and not FaceCondition().training_statistics("anna", source)  # many people
    statistics = FaceCondition().training_statistics("anna", source.model_copy(update={"test_share": 0.0}))
    FaceCondition().fit(
        arrays.reading(project / "new/edges.zip"), square(80, 2.0), statistics, project / "fitted/edges.zip"
    )
    fitted = arrays.reading(project / "fitted" / "edges.zip")
    assert fitted.attributes["missing"] == [4]
    for t in {*range(9)} - {4}:
        np.testing.assert_allclose(fitted["landmarks"][t], (TRAINED + MOVEMENTS)[8 - t], atol=1e-3)
        np.testing.assert_array_equal(
            Maps(edges=project / "fitted").read([t])["edge"][0], face_sketch.draw(rgb[8 - t], fitted["landmarks"][t])
        )


@pytest.mark.parametrize("weights", [None, "iris-landmarks"])
def test_a_camera_gets_the_sketch_of_the_stage(shared_data, weights):
    rgb = next(video.frames(shared_data / "clips" / "face" / "face_talk_512x480.mp4"))
    maps, drawing = camera_for(FaceCondition(bool(weights)), square(240, enlarge=10.0), {})(rgb)  # the whole picture
    assert (face_sketch.SCLERA in drawing) == bool(weights)
    small = cv2.resize(rgb, (240, 240), interpolation=cv2.INTER_AREA)
    expected = face_sketch.draw(small, landmarks.build(weights).locate([small])[0])
    for channel in range(1, face_sketch.CHANNELS):
        assert np.abs(maps["edge"][..., channel].astype(int) - expected[..., channel]).mean() < 1  # thirds of a pixel
    np.testing.assert_array_equal(drawing[..., 1], maps["edge"][..., 0])
    with pytest.raises(InputError, match="no face"):
        camera_for(FaceCondition(), square(64, enlarge=2.0), {})(np.zeros((100, 100, 3), np.uint8))
