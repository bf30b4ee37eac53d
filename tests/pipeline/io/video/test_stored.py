"""Clips whose frames are stored as video."""

import hashlib
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import cv2
import numpy as np
import pytest

from pipeline.errors import InputError
from pipeline.io import arrays, video
from pipeline.preprocessing.clips import clip_files
from pipeline.preprocessing.clips.sources import Footage, SourceFrame
from tests.support.video_frames import as_older_readers, pan

KEPT = Path(__file__).with_name("stored_clip")
"""`pan(10, width=48, height=32)` in BT.709, as version 1 of the stage `clips` could store it."""
COLOURS = [(255, 0, 0), (0, 255, 0), (0, 0, 255), (40, 160, 60)]


def write(folder, rgb):
    footage = Footage(iter(()), len(rgb), "16/1")
    clip_files.write(map(SourceFrame, rgb), folder, footage, {"a": 1}, as_video=True)
    return arrays.reading(folder / "frames.zip")


def test_a_stored_clip_always_decodes_to_the_same_pixels():
    rgb = arrays.reading(KEPT / "frames.zip")["rgb"][:]
    assert hashlib.sha256(rgb).hexdigest() == "8342cbcf5a4a79f756ef73789b058c135f886e7d695e6aa69e4446f17b9f699f"


def test_frames_are_close_to_the_original_and_those_of_any_player(tmp_path):
    clip = write(tmp_path / "a", pan(19))
    assert (clip.names(), clip["rgb"].shape, clip.attributes) == (["rgb"], (19, 48, 96, 3), {"a": 1})
    assert cv2.PSNR(clip["rgb"][:].ravel(), pan(19).ravel()) > 38
    played = list(video.frames(tmp_path / "a/frames.mp4"))
    np.testing.assert_allclose(clip["rgb"][:].astype(int), played, atol=4)  # FFmpeg interpolates chroma bicubically


def test_old_and_new_readers_get_pure_colours(tmp_path):
    rgb = np.uint8([np.full((16, 16, 3), colour) for colour in COLOURS])
    clip = write(tmp_path / "a", rgb)
    for read in (clip["rgb"][:], as_older_readers(clip.video.path)):
        np.testing.assert_allclose(read.astype(int), rgb, atol=2)


def test_colour_stays_in_its_place(tmp_path):
    rgb = np.full((1, 16, 32, 3), 128, np.uint8)
    rgb[:, :, 12:20] = (180, 100, 128)
    red = write(tmp_path / "a", rgb)["rgb"][0][8, :, 0] - 128.0
    assert np.average(range(32), weights=red) == pytest.approx(15.5, abs=0.1)


def test_any_order_and_any_thread_give_the_same_frames(tmp_path):
    rgb = write(tmp_path / "a", pan(41))["rgb"]
    orders = np.random.default_rng(0).integers(-41, 41, (6, 9)).tolist()
    with ThreadPoolExecutor(3) as threads:
        np.testing.assert_array_equal(list(threads.map(rgb.take, orders)), rgb[:][orders])


def test_equal_frames_give_equal_files(tmp_path):
    for name in "ab":
        write(tmp_path / name, pan(12, width=50, height=34))
    for file in ("frames.mp4", "frames.zip"):
        assert (tmp_path / "a" / file).read_bytes() == (tmp_path / "b" / file).read_bytes()


@pytest.mark.parametrize("damage", ["bit", "cut", "missing"])
def test_damage_is_an_error_that_names_the_file(tmp_path, damage):
    file = shutil.copytree(KEPT, tmp_path / "a") / "frames.mp4"
    content = bytearray(file.read_bytes())
    content[-9] ^= 1
    file.write_bytes(content if damage == "bit" else content[:-20])
    if damage == "missing":
        file.unlink()
    clip = arrays.reading(file.with_suffix(".zip"))
    for read in (lambda: clip["rgb"][:], clip.video.require_whole):
        with pytest.raises(InputError, match=f"{file}: is damaged"):
            read()
