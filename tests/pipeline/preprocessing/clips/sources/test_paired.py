import numpy as np
import pytest

from pipeline import params
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.preprocessing.clips.clips import run_sequence
from pipeline.preprocessing.clips.sources import open_sequence
from tests.support.raw_folder import (
    HEIGHT,
    WIDTH,
    footage,
    grey,
    ids,
    sequences_by_name,
    split_of,
    write,
    write_openpose,
)

ROAD, CAR, VOID = 3, 8, 11  # of the palette camvid


def source(palette: str | None = "camvid", test_frames: int = 0) -> params.Paired:
    return params.Paired(kind="paired", path=".", palette=palette, test_frames=test_frames, frames_per_second=17.0)


def test_label_maps_and_instances_are_matched_by_order(tmp_path):
    label = ids(CAR)
    label[0, 0] = VOID
    for t in range(11):
        instance = ids(t)
        instance[1] = 255
        write(
            tmp_path,
            {f"train_B/s/{t}.png": grey(t), f"train_A/s/map{t:03d}.png": label, f"train_inst/s/{t}.png": instance},
        )
    write(tmp_path, {"test_B/0.png": grey(0), "test_A/0.png": label})
    found = footage(source(), tmp_path)
    assert split_of(source(), tmp_path) == {"train-s": 0, "test": "all"}
    for t, frame in enumerate(found["train-s"].frames):
        assert frame.rgb[0, 0, 0] == t
        assert frame.label[0, :2].tolist() == [255, CAR]
        assert frame.instance[:2, :2].tolist() == [[0, t + 1], [0, 0]]  # neither void nor 255 is an object
    assert next(found["test"].frames).instance is None


def test_instances_of_16_bits(tmp_path):
    """As in the sample data of pix2pixHD. Objects of 8 bits begin at 0, and these at 1."""
    instance = ids(ROAD, np.uint16)
    instance[0, :2] = 1000 * CAR, 1000 * CAR + 1
    write(tmp_path, {"train_B/0.png": grey(0), "train_A/0.png": ids(CAR), "train_inst/0.png": instance})
    (found,) = footage(source(), tmp_path).values()
    assert next(found.frames).instance[0, :3].tolist() == [1000 * CAR, 1000 * CAR + 1, 0]


def test_without_test_frames_the_end_of_each_sequence_is_for_testing(tmp_path):
    """NVIDIA's sample of Cityscapes has only label maps in its test folders."""
    for t in range(3):
        write(tmp_path, {f"train_B/s/{t}.png": grey(t), f"train_A/s/{t}.png": ids(0), f"test_A/drive/{t}.png": ids(0)})
    assert split_of(source(test_frames=1), tmp_path) == {"train-s": 1}


@pytest.mark.parametrize(
    ("missing", "problem"),
    [
        (["train_A/s/1.png"], "train_A/s has 2 files for 3 frames: each frame needs one"),
        (["train_B/s/0.png", "train_B/s/1.png", "train_B/s/2.png"], "train_A/s has 3 files for 0 frames"),
        (
            ["train_A/s/1.png", "train_B/s/2.png"],
            "train_A/s: its file names do not match those of the frames, for example 1",
        ),
    ],
)
def test_missing_files_are_a_problem_if_files_are_paired_by_order(tmp_path, missing, problem):
    for sequence in ("s", "t"):
        for t in range(3):
            write(tmp_path, {f"train_B/{sequence}/{t}.png": grey(t), f"train_A/{sequence}/{t}.png": ids(0)})
    for file in missing:
        (tmp_path / file).unlink()
    found = sequences_by_name(source().model_copy(update={"use_numbers": False}), tmp_path)
    assert problem in found["train-s"].problem
    assert found["train-t"].problem == ""


def test_other_folder_names_raise(tmp_path):
    write(tmp_path, {"frames/0.png": grey(0)})
    with pytest.raises(InputError, match="there is no train_B, test_B, train_img or test_img with images"):
        sequences_by_name(source(), tmp_path)


def test_landmarks_and_poses(tmp_path):
    face, people = np.full((68, 2), 2.5, np.float32), np.zeros((2, 137, 3), np.float32)
    people[1, 4] = 1.5, 3.5, 0.75
    surface = grey(0)
    surface[2, 4] = 200, 100, 3  # V, U, part
    for t in range(2):
        write(
            tmp_path,
            {f"train_img/{t}.png": grey(t), f"train_densepose/{t}.png": surface, f"train_keypoints/{t}.txt": ""},
        )
        np.savetxt(tmp_path / f"train_keypoints/{t}.txt", face + t, delimiter=",")
        write(tmp_path, {f"train_openpose/{t}_keypoints.json": ""})
        write_openpose(tmp_path / f"train_openpose/{t}_keypoints.json", people[: 2 * t])
    (sequence,) = sequences_by_name(source(None), tmp_path).values()
    p = params.Clips.model_construct(width=WIDTH, height=HEIGHT, crop=None, frames=2, stride=None)
    run_sequence(sequence, tmp_path, p, StageContext(tmp_path))
    edges, pose = (arrays.reading(tmp_path / "train_000000" / f"{name}.zip") for name in ("edges", "pose"))
    np.testing.assert_array_equal(edges["landmarks"][:], [face, face + 1])
    np.testing.assert_array_equal(pose["keypoints"][:], [0 * people, people])  # nobody in the first frame
    assert pose["iuv"][1][2, 4].tolist() == [3, 100, 200] and np.count_nonzero(pose["iuv"][1]) == 3


def test_densepose_image_of_wrong_size_raises(tmp_path):
    write(tmp_path, {"train_img/0.png": grey(0), "train_densepose/0.png": grey(0)[1:]})
    (sequence,) = sequences_by_name(source(None), tmp_path).values()
    with pytest.raises(InputError, match=r"0\.png: is 8x5, but the frame is 8x6"):
        list(open_sequence(sequence, tmp_path).frames)
