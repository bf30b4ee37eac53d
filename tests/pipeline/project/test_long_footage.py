"""`new` on footage that it only samples, and datasets whose training clips are stored as video."""

from collections import Counter
from pathlib import Path

import cv2
import numpy as np
import pytest

import vid2vid
from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine import runner
from pipeline.engine.stages import STAGES
from pipeline.io import arrays, manifest, video
from pipeline.io.video import decoding
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files
from pipeline.project import storage
from pipeline.project.raw_data import footage_sample
from tests.conftest import IN_PROCESS, change_params
from tests.support.new_project import empty_project, new  # noqa: F401
from tests.support.raw_videos import write
from tests.support.video_frames import SOFT_EDGES, as_older_readers, pan

pytestmark = pytest.mark.slow

EDGES = "--task edges --quick"


@pytest.fixture(autouse=True)
def small_sample(monkeypatch):
    for name, value in {"WHOLE_PIXELS": 0, "EXCERPT_FRAMES": 12, "EXCERPTS": 3}.items():
        monkeypatch.setattr(footage_sample, name, value)


def run(*stages):
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    for stage in stages:
        assert not runner.run(stage, "x").failed
    return manifest.read(paths.stage("x", "clips"))


def test_new_decodes_a_sample_and_neither_hashes_nor_reads_timestamps(monkeypatch, capsys):
    write("a", pan(600))
    decoded, decode = Counter(), decoding.decode

    def counting(*arguments):
        for frame in decode(*arguments):
            decoded[frame.time] += 1
            yield frame

    monkeypatch.setattr(decoding, "decode", counting)
    monkeypatch.setattr(decoding, "read_times", lambda path: pytest.fail("it reads the whole file"))
    entry = new(EDGES)
    assert decoded.total() < 40 and raw_files.read(paths.files_table("x")) == {"a.mp4": ""}
    assert entry.clips.fit_to_shots and not entry.train.generator.grey
    assert "about 600 frames" in capsys.readouterr().out


@pytest.mark.parametrize(("brightness", "is_grey"), [(1, True), (0, False)])
def test_only_a_sample_with_content_shows_that_footage_is_grey(brightness, is_grey):
    write("a", brightness * pan(80)[..., [0, 0, 0]])
    assert new(EDGES).train.generator.grey == is_grey


def test_the_sample_gives_the_size_between_black_bars():
    write("a", np.pad(pan(80, height=64), ((0, 0), (16, 16), (0, 0), (0, 0))))
    p = new(EDGES).clips
    assert (p.width, p.height) == (96, 64)


@pytest.mark.parametrize(("shot_frames", "has_labels"), [(160, True), (10, False)])
def test_the_sampled_cuts_decide_whether_a_street_gets_labels(shot_frames, has_labels):
    write("a", *(pan(shot_frames, seed) for seed in range(160 // shot_frames)))
    entry = new("--task street --gpus 1")
    assert entry.source.single_pass and bool(entry.segmentation.backend) == has_labels


def test_an_application_reads_its_footage_whole():
    write("a", pan(60))
    assert not new("--task street --quick").source.single_pass


def test_test_frames_come_from_before_the_credits():
    write("a", pan(100), pan(6, seed=1), 0 * pan(40))
    entry = new(EDGES)
    *train, test = run("clips")
    assert (test["split"], test["num_frames"]) == ("test", max(entry.source.test_frames, entry.clips.frames))
    assert train and train[-1]["first_frame"] + entry.clips.frames <= test["first_frame"] == 100 - test["num_frames"]


def test_large_footage_is_stored_as_video_unless_it_is_asked_to_be_lossless(monkeypatch):
    write("a", pan(60))
    monkeypatch.setattr(storage, "MANY_BYTES", 1000)
    assert new(EDGES).clips.stores_video("train")
    main(["new", "raw", "--name", "y", *EDGES.split(), "--storage", "lossless"])
    assert load(paths.PARAMS).entry("y").clips.storage == "lossless"


def test_compact_training_clips_read_and_export_as_lossless_ones_do():
    rgb = pan(60, width=128, height=64)
    write("a", rgb)
    new(f"{EDGES} --storage video")
    change_params(
        paths.PARAMS, {"datasets": {"x": {"optical_flow": {"scale": 0.5, "store_scaled": True}} | SOFT_EDGES}}
    )
    first, *_, test = run("clips", *STAGES["dataset"].reads()[1:], "dataset")

    source = np.stack([*video.frames(Path("raw/a.mp4"))])
    stored = arrays.reading(paths.stage("x", "clips") / test["clip"] / "frames.zip")
    np.testing.assert_array_equal(stored["rgb"][:], source[test["first_frame"] :])
    assert (paths.stage("x", "clips") / first["clip"] / "frames.mp4").is_file() and stored.video is None

    train, tested = (vid2vid.open_dataset("x", split=split, frames=4)[0] for split in ("train", "test"))
    assert {name: (x.shape, x.dtype) for name, x in train.items()} == {n: (x.shape, x.dtype) for n, x in tested.items()}
    assert cv2.PSNR(train["rgb"].numpy().ravel(), rgb[:4].ravel()) > 36
    assert np.median(train["optical_flow_1"][1:].numpy(), axis=(0, 1, 2)) == pytest.approx([1, 0], abs=0.15)

    main(["export-dataset", "x", "out", "--for", "diffusion"])
    exported = as_older_readers(Path(f"out/train/video/{first['clip']}.mp4"))
    assert np.abs(exported[:4].astype(int) - rgb[:4]).mean() < 2.5
