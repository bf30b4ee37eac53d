import json

import numpy as np
import pytest
from PIL import Image

from pipeline.errors import InputError
from pipeline.io.annotations import keypoint_files
from pipeline.io.annotations.keypoint_files import DensePoseImages, OpenPoseFiles


def test_real_openpose_file(shared_data):
    path = shared_data / "frames/openpose_ref/test_keypoints.json"
    keypoints = keypoint_files.read_openpose(path)
    bodies = [person["pose_keypoints_2d"] for person in json.loads(path.read_text())["people"]]
    assert keypoints.shape == (3, 137, 3)
    np.testing.assert_allclose(keypoints[:, :25].reshape(3, 75), bodies)


def test_order_of_body_face_and_hands(tmp_path):
    groups = {"pose": (25, 1), "face": (70, 2), "hand_left": (21, 3), "hand_right": (21, 4)}
    person = {f"{name}_keypoints_2d": [value] * (3 * count) for name, (count, value) in groups.items()}
    (tmp_path / "a.json").write_text(json.dumps({"version": 1.3, "people": [person]}))
    (keypoints,) = keypoint_files.read_openpose(tmp_path / "a.json")
    assert keypoints[:, 2].tolist() == [1] * 25 + [2] * 70 + [3] * 21 + [4] * 21


def body(number: str, count: int) -> str:
    return f'{{"people": [{{"pose_keypoints_2d": [{", ".join([number] * count)}]}}]}}'


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("{", "is not a file of OpenPose"),
        ("[]", "is not a file of OpenPose"),
        ('{"people": [{}]}', "is not a file of OpenPose"),
        (body("1", 54), "pose_keypoints_2d has 54 numbers instead of 75"),  # COCO's 18 points
        (body("null", 75), "pose_keypoints_2d has values that are not numbers"),
    ],
)
def test_wrong_json_raises(tmp_path, text, problem):
    (tmp_path / "a.json").write_text(text)
    with pytest.raises(InputError, match=f"a.json: {problem}"):
        keypoint_files.read_openpose(tmp_path / "a.json")


def test_real_densepose_image(shared_data):
    path = shared_data / "frames/densepose_ref/demo_im_IUV.png"
    iuv = DensePoseImages([path]).read(path)
    assert iuv[..., 0].max() == 24
    np.testing.assert_array_equal(iuv[..., ::-1], np.asarray(Image.open(path)))


@pytest.mark.parametrize(
    ("image", "problem"),
    [(np.full((4, 4, 3), 25, np.uint8), r"parts are 0\.\.24"), (np.zeros((4, 4), np.uint8), "three channels")],
)
def test_wrong_densepose_image_raises(tmp_path, image, problem):
    Image.fromarray(image).save(tmp_path / "a.png")
    with pytest.raises(InputError, match=problem):
        DensePoseImages([tmp_path / "a.png"]).read(tmp_path / "a.png")


def test_densepose_images_with_red_parts(tmp_path):
    """OpenCV writes the first channel as blue, Pillow as red.

    A small person, as in the first image, does not show which one it is.
    """
    iuv = np.zeros((2, 4, 4, 3), np.uint8)
    iuv[0, 0, 0], iuv[1, :2] = (3, 20, 24), (24, 100, 200)
    files = {order: [tmp_path / f"{order}{n}.png" for n in range(2)] for order in ("rgb", "bgr")}
    for n in range(2):
        Image.fromarray(iuv[n]).save(files["rgb"][n])
        Image.fromarray(iuv[n, ..., ::-1].copy()).save(files["bgr"][n])
    for paths in files.values():
        np.testing.assert_array_equal([DensePoseImages(paths).read(path) for path in paths], iuv)


@pytest.mark.parametrize(
    "scale", [lambda xy: xy, lambda xy: xy / (79, 59), lambda xy: 2 * xy / (79, 59) - 1], ids=["0", "3", "4"]
)
def test_openpose_files_with_any_keypoint_scale(tmp_path, scale):
    """See --keypoint_scale of OpenPose. In the first file, all points are on the lower right."""
    Image.new("RGB", (80, 60)).save(tmp_path / "frame.png")
    files = [tmp_path / "0.json", tmp_path / "1.json"]
    xy = np.random.default_rng(0).uniform((40, 30), (79, 59), (2, 25, 2))
    xy[1] -= (40, 30)
    for path, points in zip(files, xy, strict=True):
        keypoints = np.column_stack([scale(points), np.ones(25)])
        keypoints[7] = 0  # not found
        hand = [*scale(np.array([-1.0, 5.0])).tolist(), 1.0] * 21  # a hand can lie outside the frame
        path.write_text(
            json.dumps({"people": [{"pose_keypoints_2d": keypoints.ravel().tolist(), "hand_left_keypoints_2d": hand}]})
        )
    found = np.stack([OpenPoseFiles(files, tmp_path / "frame.png").read(path)[0, :25] for path in files])
    assert not found[:, 7].any()
    np.testing.assert_allclose(np.delete(found[..., :2], 7, axis=1), np.delete(xy, 7, axis=1), atol=1e-4)


FACE = np.random.default_rng(0).uniform(0, 500, (68, 2)).astype(np.float32)
LINES = [f"{x},{y}" for x, y in FACE.tolist()]


@pytest.mark.parametrize(
    "raw",
    [
        "\n".join(LINES).encode(),
        "\r\n".join([*LINES, "", ""]).encode("utf-8-sig"),
        "\n".join([line.replace(",", ";").replace(".", ",") + ";;" for line in LINES]).encode(),
        "\n".join([line.replace(",", "\t") for line in LINES]).encode(),
        "\n".join([line.replace(",", "  ") for line in LINES]).encode(),
        "\n".join([line.replace(",", ", ") for line in LINES]).encode(),
    ],
)
def test_landmarks_saved_in_other_ways(tmp_path, raw):
    (tmp_path / "a.txt").write_bytes(raw)
    np.testing.assert_array_equal(keypoint_files.read_landmarks(tmp_path / "a.txt"), FACE)


@pytest.mark.parametrize("line", ["0,0", "0.000,0.000", "-1,-1", "nan,nan"])
def test_frame_without_a_face(tmp_path, line):
    (tmp_path / "a.txt").write_text(f"{line}\n" * 68)
    assert np.isnan(keypoint_files.read_landmarks(tmp_path / "a.txt")).all()


def test_landmarks(tmp_path):
    path = tmp_path / "a.txt"
    path.write_text("\n".join(f"{n}.5,{2 * n}" for n in range(67)) + "\nnan,nan")
    points = keypoint_files.read_landmarks(path)
    assert points[66].tolist() == [66.5, 132] and np.isnan(points[67]).all()
    for text, problem in (
        ("1,2\n3,4", "has 2 lines of 2 numbers; a face has 68"),
        ("1,a", "must have lines `x,y`"),
        ("0.2,0.9\n" * 67 + "nan,nan", "fractions of the frame"),
    ):
        path.write_text(text)
        with pytest.raises(InputError, match=problem):
            keypoint_files.read_landmarks(path)
