"""`python -m pipeline score`, with videos of a moving texture."""

import json
import sys
from pathlib import Path
from urllib.parse import unquote

import cv2
import numpy as np
import pytest
from PIL import Image

from pipeline import __main__, paths
from pipeline.io import video
from pipeline.runtime.progress import notice
from tests.conftest import PARAMS_TEXT
from tests.support.reports import Page

pytestmark = pytest.mark.slow

FRAMES = 6
TEXTURE = cv2.GaussianBlur(np.random.default_rng(0).integers(0, 256, (64, 100, 3), np.uint8), (0, 0), 2)
TEXTURE = cv2.normalize(TEXTURE, None, 0, 255, cv2.NORM_MINMAX)
MOVING = [np.ascontiguousarray(TEXTURE[:, 2 * t : 2 * t + 80]) for t in range(FRAMES)]


@pytest.fixture(autouse=True)
def videos(project: Path) -> None:
    notice.cache_clear()
    Path("params.yaml").write_text(PARAMS_TEXT.replace("  pairs: 5\n", "  pairs: 2\n"))
    noise = np.random.default_rng(1)
    kinds = {
        "real": MOVING,
        "blurred": [cv2.GaussianBlur(frame, (0, 0), 1) for frame in MOVING],
        "noise": [noise.permutation(frame.reshape(-1, 3)).reshape(frame.shape) for frame in MOVING],
        "small": [cv2.resize(frame, (40, 32), interpolation=cv2.INTER_AREA) for frame in MOVING[:4]],
    }
    for name, frames in kinds.items():
        video.write_mp4(Path(f"{name}.mp4"), frames, "15/1", crf=10)
    Path("damaged.mp4").write_bytes(Path("real.mp4").read_bytes()[:-900])


def run(monkeypatch: pytest.MonkeyPatch, *arguments: str) -> None:
    monkeypatch.setattr(sys, "argv", ["pipeline", "score", *arguments])
    __main__.main()


def test_scores_put_the_same_video_before_a_blurred_one_and_noise(monkeypatch, capsys):
    found = []
    for fake in ("real", "blurred", "noise"):
        run(monkeypatch, "real.mp4", f"{fake}.mp4")
        found.append(json.loads(capsys.readouterr().out)["fake"])
    same, blurred, noise = found
    assert same == {**same, "resnet_distance": 0, "flow_distance": 0, "sharpness": 1, "psnr": None}
    for key in ("resnet_distance", "flow_distance"):
        assert same[key] < blurred[key] < noise[key]
    assert same["warping_error"] < noise["warping_error"]
    assert blurred["psnr"] > noise["psnr"]


@pytest.mark.parametrize("terminal", [True, False])
def test_people_read_the_names_of_the_report(monkeypatch, capsys, terminal):
    monkeypatch.setattr("sys.stdout.isatty", lambda: terminal)
    run(monkeypatch, "real.mp4", "real.mp4")
    output = capsys.readouterr()
    assert ["ResNet", "distance", "↓", "0"] in [
        line.split()[:4] for line in (output.out if terminal else output.err).splitlines()
    ]
    assert ("resnet_distance" in output.out) != terminal


def test_scores_need_no_project(monkeypatch, capsys):
    paths.PARAMS.unlink()
    run(monkeypatch, "real.mp4", "real.mp4")
    assert json.loads(capsys.readouterr().out)["fake"]["resnet_distance"] == 0


def test_videos_of_other_sizes_and_lengths_are_compared_with_a_notice(monkeypatch, capsys):
    run(monkeypatch, "real.mp4", "small.mp4", "--out", "page", "--common-frames")
    output = capsys.readouterr()
    assert "0 to 3 of 4 with real frames 0 to 3 of 6; 40x32 is compared at 80x64" in output.err
    scores = json.loads((Path("page") / "metrics.json").read_text())
    assert json.loads(output.out) == {key: values for key, values in scores.items() if key != "clips"}
    page = Page((Path("page") / "index.html").read_text())
    assert page.files == {f"media/{path.name}" for path in (Path("page") / "media").iterdir()}
    assert "How different the frames look to a trained network" in page.words()


@pytest.mark.parametrize(("copies", "line"), [(2, "paired by time"), (1, "paired by number")])
def test_videos_of_other_frame_rates(monkeypatch, capsys, copies, line):
    """At twice the rate, a video with each frame twice shows the same. With as many frames, only the rate is wrong."""
    video.write_mp4(Path("fast.mp4"), [frame for frame in MOVING for _ in range(copies)], "30/1", crf=10)
    run(monkeypatch, "real.mp4", "fast.mp4")
    output = capsys.readouterr()
    assert line in output.err
    assert json.loads(output.out)["fake"]["psnr"] is None or json.loads(output.out)["fake"]["psnr"] > 40


def test_fid_is_shown_with_its_network_the_number_of_frames_and_that_of_the_real_video(monkeypatch, capsys):
    monkeypatch.setattr("pipeline.evaluation.video_scores.FRAMES_FOR_FID", FRAMES)
    run(monkeypatch, "real.mp4", "noise.mp4", "--fid")
    scores = json.loads(capsys.readouterr().out)
    assert (scores["test"]["video_fid_network"], scores["test"]["video_fid_windows"]) == ("ResNet-50", FRAMES)
    assert scores["fake"]["video_fid"] > 2 * scores["real"]["video_fid"] > 0


def test_images_with_the_same_name_are_compared(monkeypatch, capsys):
    for folder, frames in {"images": range(FRAMES), "generated": range(2, FRAMES)}.items():
        Path(folder).mkdir()
        for t in frames:
            Image.fromarray(MOVING[t]).save(f"{folder}/{t}.png")
    run(monkeypatch, "images", "generated", "--common-frames")
    output = capsys.readouterr()
    scores = json.loads(output.out)
    assert (scores["test"]["frames"], scores["fake"]["resnet_distance"]) == (FRAMES - 2, 0)
    assert "paired by name: images: fake frames 0 to 3 of 4 with real frames 2 to 5 of 6" in output.err


def test_folders_of_clips_are_compared_by_name(monkeypatch, capsys):
    """The stages write CLIP/video.mp4."""
    names = ["a<b> & 100%#?", "=1+1", "drive/2024"]
    for name in names:
        for path in (Path("reals", name, "video.mp4"), Path("fakes", f"{name}.mp4")):
            path.parent.mkdir(parents=True, exist_ok=True)
            path.symlink_to(Path("real.mp4").resolve())
    run(monkeypatch, "reals", "fakes", "--out", "new/page")
    assert json.loads(capsys.readouterr().out)["test"]["clips"] == 3
    scores = json.loads((Path("new/page") / "metrics.json").read_text())
    assert {row["clip"] for row in scores["clips"]} == {*names}
    files = {unquote(file) for file in Page((Path("new/page") / "index.html").read_text()).files}
    assert files == {
        f"media/{name}.{kind}.{ending}" for name in names for kind in ("real", "fake") for ending in ("mp4", "png")
    }
    assert all(Path("new/page", file).is_file() for file in files)
    Path("fakes/=1+1").mkdir()
    Path("fakes/=1+1/video.mp4").symlink_to(Path("real.mp4").resolve())
    with pytest.raises(
        SystemExit, match=r"fakes: has two videos of =1\+1, =1\+1\.mp4 and =1\+1/video\.mp4: remove one"
    ):
        run(monkeypatch, "reals", "fakes")


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [
        (("real.mp4", "damaged.mp4"), r"damaged\.mp4: is "),
        (("real.mp4", "none.mp4"), r"none\.mp4: file not found"),
        (("real.mp4", "real.mp4", "--fid"), r"--fid needs at least 2000 frames, but the videos have 6"),
        (("real.mp4", "."), r"real\.mp4 and \. must be two videos or two folders"),
        (("real.mp4", "real.mp4", "--out", "."), r"--out: \. exists already; choose a new folder"),
    ],
)
def test_bad_input_raises_one_sentence_and_leaves_no_files(arguments, problem, monkeypatch):
    before = sorted(Path().rglob("*"))
    with pytest.raises(SystemExit, match=f"^error: {problem}.*$"):
        run(monkeypatch, *arguments)
    assert sorted(Path().rglob("*")) == before
