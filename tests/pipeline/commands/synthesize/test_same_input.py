"""Training, `synthesize --video`, `--maps` and Python read and scale their input alike."""

import runpy
from pathlib import Path

import cv2
import numpy as np
import pytest

import vid2vid
from pipeline import paths
from pipeline.__main__ import main
from pipeline.io import arrays, manifest
from tests.conftest import PARAMS_TEXT, SHARED, change_params
from tests.support.pairs import colour, new, run, save
from tests.support.tiny_transformers import save_tiny_model
from tests.support.video_frames import SOFT_EDGES

pytestmark = pytest.mark.slow

REFINER = {"single_frame_steps": 1, "steps": 1, "crop": 32, "width": 4, "discriminators": False}
GENERATOR = {"earlier_phases": [], "steps": 1, "window_frames": 2, "discriminators": False, "generator": {"width": 4}}


@pytest.fixture(autouse=True)
def settings(project):
    paths.PARAMS.write_text(PARAMS_TEXT)


def noisy(seed, size):
    noise = np.random.default_rng(seed).integers(0, 20, (10, *size[::-1], 1), np.uint8)
    return [cv2.resize(rgb, size) for rgb in colour(seed, 10)] + noise


def synthesize(source, name):
    main(f"synthesize --model mine {source} --out {name}.mp4 --lossless {name}".split())
    return np.array([*vid2vid.read_video(name)], int)


@pytest.mark.parametrize(
    ("task", "input_size", "single_pass"),
    [
        ("pairs", (152, 92), False),
        ("pairs --resolution 36p", (76, 46), False),
        ("edges --resolution low", None, True),
        ("depth --resolution low", None, False),
    ],
)
def test_the_footage_of_a_test_clip_gives_the_frames_that_were_scored(task, input_size, single_pass):
    for seed, split in enumerate(["train", "test"]):
        save(f"{split}{'_B' if input_size else ''}/s.mp4", noisy(seed, (76, 46) if input_size else (250, 146)))
        if input_size:
            save(f"{split}_A/s.mp4", noisy(seed, input_size) // 2)
    entry = new(f"--task {task} --quick")
    changes = {"source": {"single_pass": single_pass}}
    if "edges" in task:  # the upscaled footage is soft
        changes |= SOFT_EDGES
    if "depth" in task:
        changes["extra_maps"] = {"depth": {"options": {"weights": save_tiny_model("depth")}}}
    change_params(paths.PARAMS, {"datasets": {"mine": changes}})
    run("synthesize", **{"refiner": REFINER} if entry.train.refiner else GENERATOR)
    (test,) = manifest.clips(paths.stage("mine", "clips"), "test")
    scored = arrays.reading(paths.stage("mine", "synthesize") / test["clip"] / "frames.zip")["rgb"][:]
    footage = "raw/test_A/s.mp4" if input_size else "raw/test/s.mp4"
    results = [synthesize(f"--video {footage}", "video"), np.array([*vid2vid.load("mine").translate(footage)], int)]
    if input_size:
        results.append(synthesize(f"--maps {footage}", "maps"))
    for frames in results:
        assert frames.shape == scored.shape and np.abs(frames - scored).max() <= 1  # the stage has fewer threads


def test_deep_transparent_and_float_inputs_are_read_as_they_are_shown(shared_data, monkeypatch, capsys):
    monkeypatch.setenv("SHARED_DIR", str(SHARED))
    for name in ("ten-bit-input", "alpha-frames", "exr-frames"):
        if not (script := SHARED / "inputs" / name / "make.py").is_file():
            pytest.skip(f"needs {script}")
        runpy.run_path(str(script))
    new("--task pairs --input small --target large --quick")
    run("train", refiner=REFINER | {"steps": 0, "learning_rate": 1e-9})  # it returns its upscaled input
    for source in ("hdr.mp4", "anamorphic.mp4", "untagged.mp4", "cut-out"):
        shown = cv2.resize(next(iter(vid2vid.read_video(source))), None, fx=2, fy=2, interpolation=cv2.INTER_CUBIC)
        assert np.abs(synthesize(f"--video {source}", f"of-{Path(source).stem}")[0] - shown).max() <= 1
    said = capsys.readouterr().err
    assert all(words in said for words in ("is HDR", "has 10 bits", "read as black")) and "uint16" not in said
    for n, source in enumerate(["--video new/input_video", "--maps new", "--maps new/input_video"]):
        assert synthesize(f"{source} --frames-per-second 25", f"exr-{n}").shape == (6, 144, 256, 3)
