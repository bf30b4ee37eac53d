import numpy as np
import pytest
from PIL import Image

from pipeline.errors import InputError
from pipeline.io.annotations.instance_files import InstanceImages

CITYSCAPES = np.array([[7, 26, 26000, 26001], [7, 11, 24000, 33012]], np.uint16)


@pytest.mark.parametrize(
    ("ids", "expected"),
    [
        (np.array([[0, 1, 255, 9]], np.uint8), [[0, 1, 0, 9]]),
        (np.array([[0, 1, 255, 300, 1200]], np.uint16), [[0, 1, 255, 300, 1200]]),
        (CITYSCAPES, np.where(CITYSCAPES < 1000, 0, CITYSCAPES)),
    ],
)
def test_ids_of_objects(tmp_path, ids, expected):
    Image.fromarray(ids).save(tmp_path / "a.png")
    found = InstanceImages([tmp_path / "a.png"]).read(tmp_path / "a.png")
    assert found.dtype == np.uint16
    np.testing.assert_array_equal(found, expected)


def test_a_frame_without_objects_is_read_like_the_others(tmp_path):
    for n, ids in enumerate((CITYSCAPES, np.full((2, 4), 7, np.uint16))):
        Image.fromarray(ids).save(tmp_path / f"{n}.png")
    assert not InstanceImages([tmp_path / "0.png", tmp_path / "1.png"]).read(tmp_path / "1.png").any()


@pytest.mark.parametrize(
    ("image", "problem"),
    [
        (Image.new("RGB", (2, 2)), "no colours; this one has mode RGB"),
        (Image.fromarray(np.array([[1, 70000]], np.int32)), "this one has ids from 1 to 70000"),
    ],
)
def test_other_images_raise(tmp_path, image, problem):
    image.save(tmp_path / "a.tif")
    with pytest.raises(InputError, match=problem):
        InstanceImages([tmp_path / "a.tif"]).read(tmp_path / "a.tif")
