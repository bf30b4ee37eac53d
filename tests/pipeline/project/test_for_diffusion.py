"""`new --for diffusion`, and datasets whose frames are stored as video."""

import re
import shlex
import shutil
from collections import Counter
from pathlib import Path

import cv2
import numpy as np
import pytest

import vid2vid
from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine import runner
from pipeline.engine.checks.disk_space import folder_bytes
from pipeline.errors import InputError
from pipeline.io import arrays, manifest
from pipeline.io.store import Store
from pipeline.io.video import decoding, stored
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files, telecine
from pipeline.project import storage
from tests.conftest import IN_PROCESS, change_params
from tests.support.new_project import empty_project, new  # noqa: F401
from tests.support.raw_videos import write
from tests.support.small_datasets import build
from tests.support.tiny_datasets import TINY_TRAINING
from tests.support.video_frames import SOFT_EDGES, as_older_readers, pan

pytestmark = pytest.mark.slow

SMALL = "--task edges --for diffusion --size 96x48 --clip-frames 9"
CLIPS = paths.stage("x", "clips")


def cut(name="x"):
    """Like `dvc repro`, without a scan. Returns the names of the clips."""
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    assert not runner.run("clips", name).failed
    return [*manifest.keys(paths.stage(name, "clips"))]


@pytest.fixture
def decoded(monkeypatch):
    """Counts how often each frame is decoded."""
    counts, decode = Counter(), decoding.decode

    def counting(*arguments):
        for frame in decode(*arguments):
            counts[round(frame.time * 16)] += 1
            yield frame

    monkeypatch.setattr(decoding, "decode", counting)
    return counts


def test_new_reads_a_header_and_the_stage_decodes_twice(decoded):
    rgb = pan(20, width=192, height=108)
    write("a", rgb)
    new(SMALL)
    assert decoded == {0: 1} and raw_files.read(paths.files_table("x")) == {"a.mp4": ""}
    assert cut() == ["a_000000", "a_000009", "a_000011"]
    assert {decoded[t] for t in range(telecine.PADDING_PERIOD + 1, 20)} == {2}  # the first are searched for repeats
    expected = np.stack([cv2.resize(one, (96, 54), interpolation=cv2.INTER_AREA)[3:51] for one in rgb[11:]])
    assert cv2.PSNR(arrays.reading(CLIPS / "a_000011/frames.zip")["rgb"][:].ravel(), expected.ravel()) > 36


def test_one_pass_finds_bars_black_frames_and_cuts_and_lists_short_shots():
    shots = [0 * pan(3), pan(9, seed=1), pan(6, seed=2), pan(9, seed=3)]
    write("a", np.pad(np.concatenate(shots), ((0, 0), (64, 64), (0, 0), (0, 0))))
    for seed, name in enumerate("bcd", start=2):
        write(name, pan(6, seed=1), pan(6, seed=seed))
    new(SMALL)
    assert cut() == ["a_000003", "a_000018"]
    assert cv2.PSNR(arrays.reading(CLIPS / "a_000018/frames.zip")["rgb"][:].ravel(), shots[3].ravel()) > 33
    left_out = {row["clip"]: row["num_frames"] for row in manifest.read_left_out(CLIPS)}
    assert left_out == {"a_000012": 6} | {f"{name}_{t:06d}": 6 for name in "bcd" for t in (0, 6)}


def test_the_size_follows_most_footage_and_only_poses_are_made():
    write("wide", pan(81))
    write("tall", pan(90, width=48, height=96))
    new("--task person --for diffusion")
    entry = load(paths.PARAMS).entry("x")
    assert (entry.clips.width, entry.clips.height, entry.clips.frames) == (480, 832, 81)
    assert (entry.source.frames_per_second, entry.optical_flow.backend, entry.pose.skeleton) == (16, None, "dwpose")
    assert entry.pose.backend == "detr_mediapipe"


def test_the_printed_command_makes_a_data_set_of_the_other_videos(capsys):
    write("wide", pan(9))
    write("tall", pan(9, width=48, height=96))
    new(SMALL)
    main(shlex.split(re.search(r"  vid2vid (new .*)", capsys.readouterr().out)[1]))
    assert (cut(), cut("x-upright")) == (["wide_000000"], ["tall_000000"])
    assert "--size 48x96" in manifest.read_left_out(CLIPS)[0]["reason"]


@pytest.mark.parametrize("is_old", [False, True])
def test_the_export_has_the_stored_file_unless_older_readers_get_its_colours_wrong(monkeypatch, is_old):
    write("a", pan(9))
    new(SMALL)
    if is_old:  # format 1, in the footage's BT.709
        build_index = stored._build_index
        monkeypatch.setattr(stored, "_build_index", lambda *arguments: build_index(*arguments) | {"format": 1})
    else:  # RGB frames are stored in BT.601
        monkeypatch.setattr("pipeline.preprocessing.clips.clips._count_leading_yuv_frames", lambda *_: 0)
    build("x", SOFT_EDGES)
    main(["export-dataset", "x", "out", "--for", "diffusion"])
    exported = Path("out/train/video/a_000000.mp4")
    assert (exported.read_bytes() == (CLIPS / "a_000000/frames.mp4").read_bytes()) != is_old
    frames = arrays.reading(CLIPS / "a_000000/frames.zip")["rgb"][:]
    np.testing.assert_allclose(as_older_readers(str(exported)).mean((0, 1, 2)), frames.mean((0, 1, 2)), atol=4)


@pytest.mark.parametrize("storage", ["video", "lossless"])
def test_older_readers_get_the_colours_of_an_export(storage):
    frames = np.full((9, 48, 96, 3), (40, 160, 60), np.uint8)
    frames[:, 20:23, 40:43] = 255  # or there would be no edges
    write("a", frames)
    new(SMALL)
    clips = {"storage": storage, "max_repeated": None}
    build("x", {"source": {"skip_fades": False}, "clips": clips})
    main(["export-dataset", "x", "out", "--for", "diffusion"])
    colour = as_older_readers("out/train/video/a_000000.mp4").mean((0, 1, 2))
    np.testing.assert_allclose(colour, (40, 160, 60), atol=4)


def test_the_frames_of_another_encoder_get_new_maps(monkeypatch):
    write("a", pan(9))
    new(SMALL)
    build("x", SOFT_EDGES)
    (before,) = manifest.read(CLIPS)
    Store(paths.store()).remove(before["item_key"])
    monkeypatch.setattr(stored, "CRF", 30)
    cut()
    assert manifest.read(CLIPS)[0]["item_key"] == before["item_key"]
    with pytest.raises(InputError, match="out of date"):
        vid2vid.open_dataset("x")
    assert runner.run("edges", "x").computed == 1


def test_new_says_how_much_lossless_frames_will_need(monkeypatch, capsys):
    write("a", pan(27))
    monkeypatch.setattr(storage, "MANY_BYTES", 1000)
    monkeypatch.setattr(storage, "choose", lambda *_: {})  # lossless without being asked, as for pairs and --like
    new(SMALL.replace("--for diffusion", ""))
    kilobytes = re.search(r"about (\S+) kB.*datasets.x.clips.storage", capsys.readouterr().err)[1]
    cut()
    assert float(kilobytes) * 1000 == pytest.approx(folder_bytes(CLIPS), rel=0.1)


def test_two_runs_train_the_same_model():
    write("a", pan(20))
    new(SMALL.replace("frames 9", "frames 10"))
    models = []
    for _ in range(2):
        build("x", {"optical_flow": {"backend": "opencv_dis"}, "train": TINY_TRAINING, **SOFT_EDGES})
        assert runner.run("train", "x").computed == 1
        models.append(Path("data/x/train/networks/generator.safetensors").read_bytes())
        shutil.rmtree("data/x")
        shutil.rmtree(paths.store())
    assert models[0] == models[1]
