"""Bad input to a stage or command: a non-zero exit status and a one-line message. Other clips are still processed."""

import os
import re
import subprocess
import sys
from pathlib import Path

import av
import numpy as np
import pytest
import torch
from PIL import Image

from flows import environment, stage
from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine import raw_scan
from pipeline.params.file import load
from pipeline.project import new_dataset
from tests.conftest import IN_PROCESS, PARAMS_TEXT, REPOSITORY, change_params

FOUR_FRAMES = {
    "source": {"test_frames": 4, "skip_fades": False},  # the frames are plain
    "clips": {"width": 32, "height": 24, "frames": 4, "max_left_out": 0.0},
    "train": {
        "window_frames": 3,
        "sequence_frames": 3,
        "generator": {"past_frames": 1},
        "video_discriminator": {"strides": [1]},
    },
}
"""Settings for clips of four frames."""


@pytest.fixture(autouse=True)
def settings(project: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(environment.API_URL, "")
    paths.PARAMS.write_text(PARAMS_TEXT)
    change_params(paths.PARAMS, {"machine": IN_PROCESS})


@pytest.fixture
def frames() -> None:
    """Adds the dataset `mine`, which has the sequences `good` and `bad`."""
    for sequence in ("good", "bad"):
        write_frames(sequence)
    new_dataset.run("mine", Path("raw"), like="frames")
    change_params(paths.PARAMS, {"datasets": {"mine": FOUR_FRAMES}})


def write_frames(sequence: str) -> None:
    for kind in ("frames", "labels"):
        folder = Path("raw", kind, sequence)
        folder.mkdir(parents=True, exist_ok=True)
        for t in range(8):
            level = len(sequence) + 10 * t  # or the sequences would be copies
            image = np.full((24, 32, 3), level, np.uint8) if kind == "frames" else np.full((24, 32), 3, np.uint8)
            Image.fromarray(image).save(folder / f"{t:03d}.png")


def error(capsys: pytest.CaptureFixture[str], name: str, dataset: str) -> str:
    """Runs a stage that must fail. Returns the only line of its error output, besides the name of the log."""
    assert stage.run_command(name, dataset) == 1
    (line,) = (line for line in capsys.readouterr().err.splitlines() if "The log is runs/" not in line)
    return line


def test_wrong_settings_and_names_are_found_before_any_work(capsys):
    assert error(capsys, "clips", "smok") == "params.yaml: there is no dataset smok; did you mean smoke?"
    change_params(paths.PARAMS, {"evaluate": {"stride": 9}})
    assert "evaluate.stride is 9: it must be one of optical_flow.strides" in error(capsys, "clips", "smoke")
    assert not Path("data/smoke/clips").exists()


def test_a_reader_may_stop_reading():
    """As in `vid2vid catalog | head`."""
    reader, writer = os.pipe()
    os.close(reader)
    command = [sys.executable, "-m", "pipeline", "catalog"]
    done = subprocess.run(
        command, stdout=writer, stderr=subprocess.PIPE, env={**os.environ, "PYTHONPATH": str(REPOSITORY)}
    )
    assert (done.returncode, done.stderr) == (1, b"")


@pytest.mark.slow
def test_other_sequences_are_processed_and_only_the_bad_one_is_computed_again(frames, capsys):
    Path("raw/frames/bad/003.png").write_bytes(b"")
    raw_scan.scan("mine")
    assert stage.run_command("clips", "mine") == 1
    printed = capsys.readouterr()
    assert "1 computed, 0 reused, 1 failed" in printed.out
    assert re.search(r"^bad: .*frames/bad/003\.png: ", printed.err, re.MULTILINE) and "Traceback" not in printed.err
    write_frames("bad")
    raw_scan.scan("mine")
    assert stage.run_command("clips", "mine") == 0
    assert "1 computed, 1 reused, 0 failed" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.skipif(torch.cuda.is_available(), reason="there is a GPU")
def test_a_missing_gpu_is_found_before_any_work(frames, capsys):
    raw_scan.scan("mine")
    assert stage.run_command("clips", "mine") == 0
    capsys.readouterr()
    change_params(paths.PARAMS, {"machine": {"device": "cuda"}})
    assert "torch finds no GPU with a working driver" in error(capsys, "segmentation_model", "mine")


@pytest.mark.parametrize(
    ("old", "new", "sentence"),
    [
        ("steps: 4, batch_size", "steps: 10,000, batch_size", r"line \d+ has 10,000: write numbers without a comma"),
        ("{min_pixels: 4,", "{options: {a: 0,5, b: 1,5},", r"line \d+ has 0,5: write numbers without a comma"),
        ("  decay_from: 0.5", "  decay_from: 0,5", "decay_from is '0,5': write numbers without a comma"),
        ("imagenet_norm: false", "imagenet_norm: off", "imagenet_norm is 'off': YAML reads this as text: write false"),
        ("  compile: false", "  compile: off", "must be true, false or auto"),
        ("    pose: {}", "    pose: {options: }", "datasets.smoke.pose.options is None: write {} to keep the defaults"),
        ("  stride: null", "  stride: None", "stride is 'None': YAML reads this as text: write null"),
        ("  backend: components", "  backend: None", "instances: backend is None, which YAML reads as text"),
        ("  vgg_weights: null", "  vgg_weights: ${HOME}/vgg.pth", "vgg.pth, but variables are not expanded"),
    ],
)
def test_a_typed_value_is_refused_with_its_cause(old, new, sentence):
    paths.PARAMS.write_text(PARAMS_TEXT.replace(old, new))
    with pytest.raises(SystemExit, match=sentence):
        main(["check", "smoke"])


def test_a_count_may_have_an_exponent():
    paths.PARAMS.write_text(PARAMS_TEXT.replace("      steps: 4\n", "      steps: 1e3\n"))
    assert repr(load(paths.PARAMS).entry("smoke").train.steps) == "1000"


def test_new_refuses_a_video_with_huge_frames():
    with av.open("huge.avi", "w") as container:  # only the header says so, which saves seconds
        stream = container.add_stream("mjpeg", rate=10, width=16_000, height=16_000)
        stream.codec_context.pix_fmt = "yuvj420p"
        container.start_encoding()
        packet = av.Packet(bytes(100))
        packet.stream, packet.pts, packet.dts = stream, 0, 0
        container.mux(packet)
    with pytest.raises(SystemExit, match=r"huge\.avi: has 16000x16000 pixels, more than 100,000,000: scale it down$"):
        main(["new", "huge.avi", "--task", "edges", "--name", "huge"])


@pytest.mark.parametrize(
    ("section", "name"), [("source", "train_clips"), ("train", "batch_size"), ("segmentation_model", "batch_size")]
)
def test_a_count_that_would_hang_a_run_is_refused(section, name):
    change_params(paths.PARAMS, {"datasets": {"smoke": {section: {name: 10**9}}}})
    with pytest.raises(SystemExit, match=f"{section}.{name} is 1000000000: .* less than or equal to 10000"):
        main(["run", "smoke", "--dry"])
