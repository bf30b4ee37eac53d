"""`vid2vid new --task pairs`, and what its model does with a video."""

import json
import shutil
from pathlib import Path

import cv2
import numpy as np
import pytest

import vid2vid
from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine import raw_scan, runner
from pipeline.engine.unused_stages import skip_if_unused
from pipeline.io import arrays, manifest, video
from pipeline.params.file import load
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params
from tests.gpu_cases import in_order


@pytest.fixture(autouse=True)
def settings(project):
    paths.PARAMS.write_text(PARAMS_TEXT)


def colour(seed, num_frames=20):
    noise = np.random.default_rng(seed).integers(40, 215, (8, 20), np.uint8)
    texture = cv2.resize(noise, (80, 32))[..., None] + np.array([20, 0, -20])
    return [texture[:, t : t + 48].astype(np.uint8) for t in range(num_frames)]


def grey(seed, num_frames=20):
    return [rgb[..., 1] for rgb in colour(seed, num_frames)]


def thermal(seed):
    """Inverted, of half the size, and in a narrow band of 16 bits."""
    return [8000 - cv2.resize(frame, (24, 16)).astype(np.uint16) for frame in grey(seed)]


def save(name, frames):
    path = Path("raw", name)
    (path.parent if path.suffix else path).mkdir(parents=True, exist_ok=True)
    if path.suffix:
        return video.write_mp4(path, [np.atleast_3d(x) * np.ones(3, np.uint8) for x in frames], "10/1", 10)
    for t, frame in enumerate(frames):
        cv2.imwrite(str(path / f"{t:04d}.png"), np.atleast_3d(frame)[..., ::-1])


def save_splits(inputs, targets=colour):
    for seed, split in enumerate(["train", "test"]):
        save(f"{split}_A/s", inputs(seed))
        save(f"{split}_B/s", targets(seed))


def new(options="--task pairs --quick"):
    main(f"new raw --name mine {options}".split())
    return load(paths.PARAMS).entry("mine")


def run(last, **train):
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"mine": {"train": train}}})
    raw_scan.scan("mine")
    for stage in in_order([last]):
        assert skip_if_unused(stage, "mine") or not runner.run(stage, "mine").failed


@pytest.mark.slow
@pytest.mark.parametrize(
    ("layout", "options"),
    [
        ("train_{}", ""),
        ("{}/s.mp4", "--input A/ --target raw/B"),
        ("{}/s.mp4", "--input raw/../raw/A --target B/*.mp4"),
        ("{}.mp4", "--input A.mp4 --target B.mp4"),
        ("day/{}", "--input A --target B"),
        ("s-{}.mp4", "--input {name}-A.mp4 --target {name}-B.mp4"),
    ],
)
def test_each_frame_gets_its_input(layout, options):
    save(layout.format("A"), grey(0))
    save(layout.format("B"), colour(0))
    assert new(f"--task pairs --quick {options}").train.generator.residual
    run("extra_maps")
    (test,) = manifest.clips(paths.stage("mine", "clips"), "test")
    stored = arrays.reading(paths.stage("mine", "extra_maps") / "input_video" / test["clip"] / "input_video.zip")
    assert abs(stored["input_video"][:][..., 0] - np.array(grey(0)[10:], float)).mean() < 3


def test_grey_targets_and_inverted_inputs_are_recognised(capsys):
    save_splits(thermal, grey)
    save("test_A/alone", thermal(2))
    generator = new().train.generator
    assert (generator.residual, generator.grey, generator.flow_from_maps) == (False, True, True)
    printed = capsys.readouterr()
    assert "1 for testing, published as test: test/s" in printed.out
    assert "have no target, and are not used: test_A/alone" in printed.err


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ("--task pairs", "these targets have no input: train_B/s/0003.png;"),
        ("--task pairs --input a.mp4 --target b.mp4", "a.mp4: has 18 frames, but b.mp4 has 20"),
        ("--task pairs --input c", "raw has no c: .* it has a.mp4"),
        ("--task edges --input a.mp4", "only work with --task pairs"),
        ("--like paired", "not a label image: use --task pairs"),
    ],
)
def test_wrong_pairs_are_named(options, problem):
    save_splits(grey)
    Path("raw/train_A/s/0003.png").unlink()
    save("a.mp4", grey(0, 18))
    save("b.mp4", colour(0))
    with pytest.raises(SystemExit, match=problem):
        new(options)
    assert paths.PARAMS.read_text() == PARAMS_TEXT


@pytest.mark.slow
def test_a_residual_model_begins_with_the_score_of_its_input():
    save_splits(grey)
    new()
    run("report", earlier_phases=[], steps=1, learning_rate=1e-9, generator={"warping": False})
    scores = json.loads((paths.stage("mine", "evaluate") / "metrics.json").read_text())
    expected = pytest.approx(10 * np.log10(255**2 / np.mean(np.square([20, 0, 20]))), abs=0.01)
    assert scores["vid2vid"]["psnr"] == expected and scores["unchanged_input"]["psnr"] == expected
    assert "unchanged input" in (paths.stage("mine", "report") / "index.html").read_text()


@pytest.mark.slow
def test_an_export_takes_a_video_of_16_bits_and_begins_anew_at_its_cut(capsys):
    save_splits(thermal, grey)
    new()
    run("synthesize", earlier_phases=[], steps=2)
    (file,) = paths.stage("mine", "synthesize").glob("*/frames.zip")
    expected = arrays.reading(file)["rgb"][:].astype(int)
    assert np.ptp(expected) > 30 and not np.ptp(expected, axis=-1).any()
    main(["export", "mine", "model"])
    assert "input frames with 1 channel: uint16 from 7" in Path("model/README.md").read_text()
    shutil.rmtree(paths.DATA)
    save("cut", thermal(0) + thermal(1))
    for frames in ("raw/cut", thermal(0) + thermal(1)):
        assert abs(list(vid2vid.load("model").translate(frames))[20:] - expected).max() <= 2

    save("large.mp4", [cv2.resize(frame, (96, 64)) for frame in grey(0, 3)])
    for options, height in {"--video": 32, "--scale-maps --maps": 32, "--maps": 64}.items():
        main(f"synthesize --model model {options} raw/large.mp4 --out out.mp4".split())
        assert video.properties(Path("out.mp4")) == video.VideoProperties(3, height, height * 3 // 2, "10/1")
        assert ("was trained at 48x32" in capsys.readouterr().err) == (height == 64)
