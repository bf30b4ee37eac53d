"""Keys as people save them."""

from pathlib import Path

import cv2
import numpy as np
import pytest
from PIL import Image

from pipeline.clips.edits.keys import TO_709, read_key, read_keys
from pipeline.clips.edits.parts import between, worst_covered
from pipeline.clips.edits.recording import Recording, files_of
from pipeline.errors import InputError
from pipeline.io import folders, video
from pipeline.io.images.pixels import as_levels
from tests.pipeline.clips.edits.scene import HEIGHT, RED, WIDTH, painted, passing, save, wall

FRAMES = passing(wall(0, 8), 8)


def as_layer(path: Path, rgb: np.ndarray) -> None:
    opacity = 255 * (rgb != FRAMES[0]).any(axis=-1, keepdims=True)
    Image.fromarray(np.dstack([np.where(opacity, rgb, 255), opacity]).astype(np.uint8)).save(path)


WAYS = {
    "plain.png": lambda path, rgb: Image.fromarray(rgb).save(path),
    "opaque.png": lambda path, rgb: Image.fromarray(rgb).convert("RGBA").save(path),
    "photo.jpg": lambda path, rgb: Image.fromarray(rgb).save(path, quality=85),
    "deep.png": lambda path, rgb: cv2.imwrite(str(path), rgb[..., ::-1].astype(np.uint16) * 257),
    "deep.tif": lambda path, rgb: cv2.imwrite(str(path), rgb[..., ::-1].astype(np.uint16) * 257),
    "larger.png": lambda path, rgb: Image.fromarray(rgb).resize((2 * WIDTH, 2 * HEIGHT)).save(path),
    "smaller.png": lambda path, rgb: Image.fromarray(rgb).resize((WIDTH // 2, HEIGHT // 2)).save(path),
    "other colours.png": lambda path, rgb: Image.fromarray(as_levels(rgb @ TO_709.T + 1)).save(path),
    "layer.png": as_layer,
}


@pytest.mark.parametrize("name", WAYS)
def test_a_key_has_the_edit_and_nothing_else(tmp_path, name):
    WAYS[name](tmp_path / name, FRAMES[0])
    assert not read_key(tmp_path / name, FRAMES[0]).changed.any()
    WAYS[name](tmp_path / name, painted(FRAMES[0]))
    key = read_key(tmp_path / name, FRAMES[0])
    np.testing.assert_allclose(key.edited[35:45, 85:95].mean(axis=(0, 1)), RED, atol=22 if name.startswith("other") else 3)
    np.testing.assert_array_equal(key.edited[:, :50], FRAMES[0][:, :50])


def test_a_dark_grey_key_of_16_bits_stays_dark(tmp_path):
    cv2.imwrite(str(tmp_path / "0.png"), np.full((HEIGHT, WIDTH), 20 * 257, np.uint16))
    assert read_key(tmp_path / "0.png", FRAMES[0]).edited.max() == 20


def keys_of(root: Path, keys: dict[int, np.ndarray], first: int = 0) -> tuple[list[int], str]:
    recording = Recording(root / "shot", files_of(folders.files(save(root / "shot", FRAMES, first))))
    found, notices = read_keys(root / "keys", folders.files(save(root / "keys", keys)), recording)
    return sorted(found), " | ".join(notices)


def test_keys_count_as_the_files_of_the_frames_do(tmp_path):
    assert keys_of(tmp_path, {1001: painted(FRAMES[0]), 1004: 255 - FRAMES[3]}, first=1001) == ([0, 3], "")


@pytest.mark.parametrize(
    ("keys", "used", "said"),
    [
        ({0: FRAMES[0], 5: painted(FRAMES[5])}, [5], "not edited: take2_0000.png"),
        ({3: painted(FRAMES[2])}, [3], "take2_0003.png fits frame 2 better than 3"),
        ({3: wall(1, 0)}, [3], "does not look like frame 3"),
        ({8: painted(FRAMES[7])}, [], "take2_0008.png is left out: the last number in its name must be a frame, 0 to 7"),
    ],
)
def test_notices_name_doubtful_keys(tmp_path, keys, used, said):
    found, notices = keys_of(tmp_path, keys)
    assert found == used and said in notices


def test_a_cropped_key_is_refused(tmp_path):
    with pytest.raises(InputError, match="is 100x96, but the frames are 160x96"):
        keys_of(tmp_path, {0: FRAMES[0][:, :100]})


def test_parts_end_at_keys_and_cuts():
    found = [(span.start, span.stop, *keys) for span, *keys in between([range(10), range(10, 15), range(15, 20)], {3, 9, 10})]
    assert found == [(0, 3, None, 3), (3, 9, 3, 9), (9, 10, 9, None), (10, 15, 10, None), (15, 20, None, None)]


def test_the_worst_covered_frames_are_far_from_keys_and_from_each_other():
    coverage = dict.fromkeys(range(100), 0.9) | dict.fromkeys(range(20, 25), 0.2) | {75: 0.5}
    assert worst_covered(coverage, [0, 50, 99], 2) == [24, 75]


def test_any_frames_of_a_video_are_those_of_the_whole(tmp_path):
    video.write_mp4(tmp_path / "shot.mp4", passing(wall(0, 40), 40), "30000/1001", 18)
    shot = video.Video(tmp_path / "shot.mp4")
    for span in (range(3), range(14, 17), range(30, 31), range(33, 40)):
        np.testing.assert_array_equal(list(shot.read(span)), list(shot)[span.start : span.stop])
