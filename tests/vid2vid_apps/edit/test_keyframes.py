"""Keyframes as people save them."""

from pathlib import Path

import cv2
import numpy as np
import pytest
from PIL import Image

from pipeline.errors import InputError
from pipeline.io import folders, video
from pipeline.io.images.pixels import round_to_uint8
from pipeline.io.recording import read_frame, read_video
from tests.support.linear_light import save_linear
from tests.support.scene import HEIGHT, RED, WIDTH, painted, passing, save, wall
from vid2vid_apps.edit.keyframes.files import find_keyframes, read_keyframe
from vid2vid_apps.edit.keyframes.keyframe import TO_709, Keyframe
from vid2vid_apps.edit.look.segments import split_into_segments, worst_covered_frames

FRAMES = passing(wall(0, 8), 8)


def keyframe_in(path: Path, frame: np.ndarray = FRAMES[0]) -> Keyframe:
    return read_keyframe(path, read_video(save(path.parent / "frames", [frame])), 0).keyframe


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
    "other colours.png": lambda path, rgb: Image.fromarray(round_to_uint8(rgb @ TO_709.T + 1)).save(path),
    "layer.png": as_layer,
    "linear.png": save_linear,
    "stretched.png": lambda path, rgb: Image.fromarray(rgb).resize((WIDTH + 12, HEIGHT + 4)).save(path),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", WAYS)
def test_a_keyframe_has_the_edit_and_nothing_else(tmp_path, name):
    WAYS[name](tmp_path / name, FRAMES[0])
    assert not keyframe_in(tmp_path / name).changed.any()
    WAYS[name](tmp_path / name, painted(FRAMES[0]))
    keyframe = keyframe_in(tmp_path / name)
    np.testing.assert_allclose(
        keyframe.edited[35:45, 85:95].mean(axis=(0, 1)), RED, atol=22 if name.startswith("other") else 3
    )
    np.testing.assert_array_equal(keyframe.edited[:, :50], FRAMES[0][:, :50])


GENTLE = {
    "warmer": lambda rgb: rgb + np.array([2, 0, -2]),
    "one level brighter": lambda rgb: rgb + 1,
    "exposure": lambda rgb: rgb * 1.03,
    "contrast": lambda rgb: 128 + (rgb - 128) * 1.05,
    "saturation": lambda rgb: rgb + 0.2 * (rgb - rgb.mean(axis=-1, keepdims=True)),
    "sharper": lambda rgb: 1.5 * rgb - 0.5 * cv2.GaussianBlur(rgb, (0, 0), 2),
}


@pytest.fixture
def shot(tmp_path) -> video.Video:
    video.write_mp4(tmp_path / "shot.mp4", FRAMES, "25/1", 10)
    return video.Video(tmp_path / "shot.mp4")


@pytest.mark.slow
@pytest.mark.parametrize("edit", GENTLE)
def test_a_lossless_keyframe_is_used_as_it_is_however_gentle(tmp_path, shot, edit):
    saved = round_to_uint8(GENTLE[edit](read_frame(shot, 0).astype(np.float32)))
    Image.fromarray(saved).save(tmp_path / "0.png")
    np.testing.assert_array_equal(read_keyframe(tmp_path / "0.png", shot, 0).keyframe.edited, saved)


def test_a_keyframe_of_the_inaccurate_reader_does_not_darken_the_frame(tmp_path, shot):
    frame, dark = read_frame(shot, 0), read_frame(shot.with_other_reader(), 0)
    Image.fromarray(dark).save(tmp_path / "0.png")
    assert not read_keyframe(tmp_path / "0.png", shot, 0).keyframe.changed.any()
    Image.fromarray(painted(dark)).save(tmp_path / "0.png")
    edited, is_paint = read_keyframe(tmp_path / "0.png", shot, 0).keyframe.edited, (painted(dark) != dark).any(axis=-1)
    np.testing.assert_array_equal(edited[~is_paint], frame[~is_paint])
    assert np.abs(edited[is_paint] - np.array(RED)).max() <= 3


@pytest.mark.parametrize(
    ("scale", "shift", "said", "psnr"),
    [(1, (2, 1), "shifted by (2.0, 1.0) pixels", 60), (1.03, (-3, -1), "% in height", 45)],
)
def test_a_keyframe_beside_its_frame_is_aligned(tmp_path, scale, shift, said, psnr):
    matrix = np.array([[scale, 0, shift[0]], [0, scale, shift[1]]], np.float32)
    moved = cv2.warpAffine(
        painted(FRAMES[0]), matrix, (WIDTH, HEIGHT), flags=cv2.INTER_CUBIC, borderMode=cv2.BORDER_REFLECT
    )
    Image.fromarray(moved).save(tmp_path / "0.png")
    file = read_keyframe(tmp_path / "0.png", read_video(save(tmp_path / "frames", FRAMES)), 0)
    assert said in file.notices[0] and cv2.PSNR(file.keyframe.edited[55:], FRAMES[0][55:]) > psnr
    assert (np.abs(file.keyframe.edited[31:50, 81:100] - np.array(RED)) < 25).all()


@pytest.mark.slow
@pytest.mark.parametrize("name", ["frame_0005_v2.png", "0005 (1).png", "shot_5_00001_.png", "v2_0005.png"])
def test_of_several_numbers_the_content_decides(tmp_path, shot, name):
    Image.fromarray(painted(read_frame(shot, 5))).save(tmp_path / name)
    assert find_keyframes(tmp_path, [name], shot) == ({5: tmp_path / name}, [])


def test_a_keyframe_with_float_colours_is_refused_with_the_reason(tmp_path):
    cv2.imwrite(str(tmp_path / "0.tif"), FRAMES[0] / np.float32(255), [cv2.IMWRITE_TIFF_COMPRESSION, 1])
    with pytest.raises(InputError, match="floating-point colours.* save it with 8 or 16 bits"):
        keyframe_in(tmp_path / "0.tif")


def test_a_dark_grey_keyframe_of_16_bits_stays_dark(tmp_path):
    cv2.imwrite(str(tmp_path / "0.png"), np.full((HEIGHT, WIDTH), 20 * 257, np.uint16))
    assert keyframe_in(tmp_path / "0.png").edited.max() == 20


def keyframes_of(root: Path, keyframes: dict[int, np.ndarray], first: int = 0) -> tuple[list[int], str]:
    recording = read_video(save(root / "shot", FRAMES, first))
    found, notices = find_keyframes(root / "keys", folders.list_files(save(root / "keys", keyframes)), recording)
    return sorted(found), " | ".join(notices)


def test_keyframes_count_as_the_files_of_the_frames_do(tmp_path):
    assert keyframes_of(tmp_path, {1001: painted(FRAMES[0]), 1004: 255 - FRAMES[3]}, first=1001) == ([0, 3], "")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("keyframes", "used", "said"),
    [
        ({0: FRAMES[0], 5: painted(FRAMES[5])}, [5], "not edited: take2_0000.png"),
        ({5: painted(FRAMES[4])}, [5], "take2_0005.png fits frame 4 better than 5"),
        ({0: painted(FRAMES[7])}, [0], "take2_0000.png fits frame 7 better than 0"),
        ({3: wall(1, 0)}, [3], "does not look like frame 3"),
        ({8: painted(FRAMES[7])}, [], "take2_0008.png is left out: a number in its name must be a frame, 0 to 7"),
    ],
)
def test_notices_name_doubtful_keyframes(tmp_path, keyframes, used, said):
    found, notices = keyframes_of(tmp_path, keyframes)
    assert found == used and said in notices


def test_a_cropped_keyframe_is_refused(tmp_path):
    with pytest.raises(InputError, match="is 100x96, but the frames are 160x96"):
        keyframes_of(tmp_path, {0: FRAMES[0][:, :100]})


def test_segments_end_at_keyframes_and_cuts():
    shots = range(10), range(10, 15), range(15, 20)
    segments = [segment for shot in shots for segment in split_into_segments(shot, {3, 9, 10})]
    found = [
        (segment.frames.start, segment.frames.stop, segment.first_keyframe, segment.next_keyframe)
        for segment in segments
    ]
    assert found == [(0, 3, None, 3), (3, 9, 3, 9), (9, 10, 9, None), (10, 15, 10, None), (15, 20, None, None)]


def test_the_worst_covered_frames_are_far_from_keyframes_and_from_each_other():
    coverage = dict.fromkeys(range(100), 0.9) | dict.fromkeys(range(20, 25), 0.2) | {75: 0.5}
    assert worst_covered_frames(coverage, [0, 50, 99], 2) == [24, 75]


def test_any_frames_of_a_video_are_those_of_the_whole(tmp_path):
    video.write_mp4(tmp_path / "shot.mp4", passing(wall(0, 40), 40), "30000/1001", 18)
    shot = video.Video(tmp_path / "shot.mp4")
    for span in (range(3), range(14, 17), range(30, 31), range(33, 40)):
        np.testing.assert_array_equal(list(shot.read(span)), list(shot)[span.start : span.stop])
