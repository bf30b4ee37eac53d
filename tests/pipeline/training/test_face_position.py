import numpy as np
import pytest

from pipeline.io import arrays
from pipeline.io.keypoints import POINTS
from pipeline.training.face_position import face_positions

NOSE, EYE, OTHER_EYE, EAR, WRIST, FACE, LAST_OF_FACE = 0, 15, 16, 17, 4, 25, 94


def people(main: dict[int, tuple[float, float, float]]) -> np.ndarray:
    """Keypoints of two people. The second one must be ignored."""
    keypoints = np.zeros((2, POINTS, 3), np.float32)
    for number, point in main.items():
        keypoints[0, number] = point
    keypoints[1, NOSE] = (55, 35, 1)
    return keypoints


def positions(tmp_path, **frame: np.ndarray) -> list[float]:
    with arrays.writing(tmp_path / "pose.zip", {"width": 60, "height": 40}) as writer:
        for name, values in frame.items():
            writer.append(name, values)
    return face_positions(arrays.reading(tmp_path / "pose.zip"), [0])[0].tolist()


@pytest.mark.parametrize(
    ("points", "expected"),
    [
        ({NOSE: (30, 20, 1), EYE: (26, 16, 1), OTHER_EYE: (32, 15, 1), EAR: (20, 17, 1)}, (26, 17.5)),
        ({FACE: (10, 12, 1), LAST_OF_FACE: (14, 22, 1)}, (12, 17)),
        ({NOSE: (30, 20, 1), WRIST: (50, 39, 1)}, (30, 20)),
        ({NOSE: (30, 20, 0.02), EYE: (10, 10, 0.005), FACE: (5, 5, 0.05)}, (30, 20)),
    ],
    ids=["head", "face", "no hands", "no unlikely points"],
)
def test_the_position_is_the_middle_of_head_and_face_keypoints(tmp_path, points, expected):
    assert positions(tmp_path, keypoints=people(points)) == pytest.approx(expected)


@pytest.mark.parametrize(("part", "expected"), [(23, (22.5, 9.5)), (20, (np.nan, np.nan))], ids=["head", "arm"])
def test_without_keypoints_the_position_is_the_middle_of_denseposes_head(tmp_path, part, expected):
    iuv, person = np.zeros((40, 60, 3), np.uint8), np.zeros((40, 60), np.uint8)
    iuv[5:15, 20:26, 0], person[5:15, 20:26] = part, 1
    iuv[20:25, 40:45, 0], person[20:25, 40:45] = 23, 2
    assert positions(tmp_path, keypoints=people({}), iuv=iuv, person=person) == pytest.approx(expected, nan_ok=True)
