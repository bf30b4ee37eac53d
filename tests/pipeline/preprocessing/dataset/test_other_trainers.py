"""`vid2vid.open_dataset`, and `export-dataset --for`.

The rules that are checked are those of each trainer's own loader.
"""

import json
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import numpy as np
import pytest
import torch
from PIL import Image

import vid2vid
from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine import raw_scan, runner
from pipeline.errors import InputError
from pipeline.io import video
from pipeline.io.annotations import keypoint_files
from pipeline.preprocessing.dataset.export import dwpose
from tests.conftest import REPOSITORY
from tests.support.documents import examples
from tests.support.small_datasets import build, face_with_irises, make, person, street  # noqa: F401
from tests.support.streets import frame, label, objects, write

# ruff: noqa: F811


@pytest.mark.slow
def test_windows_have_the_raw_values_and_read_only_their_maps(make, tmp_path):
    make(street)
    assert {"rgb", "label", "instance", "edge", "optical_flow_1", "confidence_3"} < vid2vid.open_dataset("x")[0].keys()
    shutil.rmtree("raw")
    folder = shutil.move("data/x", tmp_path / "elsewhere")
    windows = vid2vid.open_dataset(folder, split="test", frames=4, step=3, maps=["rgb", "instance"])
    shutil.rmtree(folder / "optical_flow")
    assert (len(windows), windows.locate(-1), windows.palette.name, windows.clips["split"].tolist()) == (
        3,
        (0, 6),
        "cityscapes",
        ["test"],
    )
    np.testing.assert_array_equal(windows[1]["rgb"], [frame(t) for t in range(3, 7)])
    assert torch.equal(list(windows)[2]["instance"][0] == 1001, torch.tensor(objects(6) == 1))


@pytest.mark.slow
def test_wrong_arguments_and_stale_maps_are_refused(make):
    make(street)
    for options, sentence in [
        ({"frames": 11}, "longest clip .* has 10"),
        ({"maps": ["pose"]}, "no map 'pose'"),
        ({"split": "val"}, "or test"),
    ]:
        with pytest.raises(InputError, match=sentence):
            vid2vid.open_dataset("x", **options)
    write("raw/train_B/a/{}.png", lambda t: frame(t + 1), [3])
    raw_scan.scan("x")
    runner.run("clips", "x")
    with pytest.raises(InputError, match="out of date"):
        vid2vid.open_dataset("x")


TRAINER = """
import sys, torch, vid2vid
from models.generator import OWN

if __name__ == "__main__":
    windows = vid2vid.open_dataset("x", frames=8)
    expected = torch.stack([window["rgb"] for window in windows])
    loader = torch.utils.data.DataLoader(windows, batch_size=2, num_workers=1, multiprocessing_context=sys.argv[1])
    print(torch.equal(torch.cat([batch["rgb"] for batch in loader]), expected), {"prefect", "dvc"} & {*sys.modules})
"""


@pytest.mark.parametrize(("start", "files"), [("fork", ["generator"]), ("spawn", ["generator", "__init__"])])
@pytest.mark.slow
def test_workers_of_a_trainer_with_its_own_models(make, start, files):
    make(street)
    Path("models").mkdir()
    for name in files:
        Path(f"models/{name}.py").write_text("OWN = 1")
    Path("train.py").write_text(TRAINER)
    done = subprocess.run(
        [sys.executable, "train.py", start], capture_output=True, text=True, env={"PYTHONPATH": str(REPOSITORY)}
    )
    assert done.stdout == "True set()\n", done.stderr


def for_nvidia(capsys, *options):
    main(["export-dataset", "x", "out", "--for", "nvidia", *options])
    return capsys.readouterr().out


def first(folder):
    return min(Path("out", folder).glob("*/*"))


@pytest.mark.slow
def test_nvidia_has_a_channel_for_every_id_and_edges_in_colour(make, capsys):
    def with_unlabelled_sky(split):
        like, settings = street(split)
        write(
            f"raw/{split}_A/a/{{}}.png",
            lambda t: np.where(label(t) == 23, 255, label(t, "cityscapes_train")),
            range(10),
        )
        return like, settings | {"source": {"palette": "cityscapes_train"}}

    make(with_unlabelled_sky)
    assert "--label_nc 20 --loadSize 128 --use_instance --fg --fg_labels 13 " in for_nvidia(capsys)
    np.testing.assert_array_equal(
        Image.open(first("train_A")), np.where(label(0) == 23, 19, label(0, "cityscapes_train"))
    )
    shutil.rmtree("out")
    assert "--label_nc 0 --input_nc 3" in for_nvidia(capsys, "--control", "edges")
    assert Image.open(first("train_A")).mode == "RGB"


@pytest.mark.slow
def test_nvidia_crops_two_and_a_half_faces_and_cannot_read_nan(make, capsys):
    def hidden_at_first(split):
        like, _ = face_with_irises(split)
        np.savetxt(f"raw/{split}_keypoints/a/0.txt", np.full((68, 2), np.nan), delimiter=",")
        return like, {"edges": {"carry": 0, "smooth": 0.0, "options": {"irises": True}}}

    make(hidden_at_first)
    assert "source.face_enlarge" in for_nvidia(capsys)
    points = np.array([np.loadtxt(file, delimiter=",") for file in sorted(first("train_keypoints").parent.iterdir())])
    rgb = np.asarray(Image.open(first("train_img")))
    assert points.shape == (9, 68, 2) and 2.5 * np.ptp(points[..., 0], axis=1).max() <= min(rgb.shape[:2])
    top = (len(rgb) - 48) // 2
    np.testing.assert_array_equal(rgb[top : top + 48], frame(1))
    np.testing.assert_allclose(points - (0, top), vid2vid.open_dataset("x", frames=9)[0]["landmarks"], atol=1e-4)


@pytest.mark.slow
def test_nvidia_keeps_the_middle_half_of_poses(make, capsys):
    make(person)
    assert "--input_nc 6 --resize_or_crop scaleHeight --loadSize 128" in for_nvidia(capsys)
    width, height = Image.open(first("train_img")).size
    x = np.array(json.loads(first("train_openpose").read_text())["people"][0]["pose_keypoints_2d"][::3])
    assert np.abs(x - width / 2).max() * 128 / height < int(width * 128 / height / 4) // 32 * 32
    assert np.asarray(Image.open(first("train_densepose")))[30, x.round().astype(int), 2].tolist() == [5] * 25


@pytest.mark.slow
def test_videos_with_captions_become_clips_for_diffusion_without_a_test(make, capsys):
    Path("raw").mkdir()
    video.write_mp4(Path("raw/a.mp4"), map(frame, range(40)), "32/1", crf=10)
    Path("raw/a.txt").write_text("a car")
    main(["new", "raw/a.mp4", "--task", "edges", "--name", "x", "--size", "96x48", "--clip-frames", "9", "--fps", "16"])
    build("x", {"optical_flow": {"backend": None}})
    windows = vid2vid.open_dataset("x", frames=9, maps=["rgb", "caption"])
    assert windows.clips["first_frame"].tolist() == [0, 9, 11] and windows[0]["caption"] == "a car"
    np.testing.assert_array_equal(windows[2]["rgb"], list(video.frames(Path("raw/a.mp4")))[22::2])
    with pytest.raises(InputError, match="x has no test clips"):
        runner.run("synthesize", "x")

    before = raw_scan.scan("x"), paths.manifest(paths.stage("x", "clips")).read_text()
    Path("raw/a.txt").write_text("ağaç", encoding="cp1254")
    with pytest.raises(InputError, match=r"a\.txt: .* save it as UTF-8"):
        runner.run("clips", "x")
    Path("raw/a.txt").write_text('- a "café",\r\nat night\r\n', encoding="utf-8-sig")
    assert raw_scan.scan("x") != before[0] and runner.run("clips", "x").computed == 0
    assert paths.manifest(paths.stage("x", "clips")).read_text() == before[1]  # later stages depend only on this
    main(["export-dataset", "x", "out", "--for", "diffusion"])
    assert "--width 96 --height 48 --num_frames 9" in capsys.readouterr().out and not Path("out/test").exists()
    row = json.loads(Path("out/train/metadata.jsonl").read_text().splitlines()[2])
    assert [*row][:4] == ["video", "control_video", "prompt", "file_name"]
    (config,) = tomllib.loads(Path("out/train/dataset.toml").read_text())["datasets"]
    assert row["prompt"] == Path(config["video_directory"], "a_000011.txt").read_text() == '- a "café", at night'
    control = np.stack(list(video.frames(Path("out/train", row["control_video"]))))
    np.testing.assert_array_equal(control[..., :1], vid2vid.open_dataset("x", frames=9)[2]["edge"])


@pytest.mark.parametrize(("missing", "length"), [("cut", 8), ("keep", 10)])
@pytest.mark.slow
def test_frames_without_the_person_can_be_kept(make, missing, length):
    def enters_late(split):
        like, _ = person(split)
        shutil.rmtree(f"raw/{split}_densepose")
        for t in (0, 1):
            keypoint_files.write_openpose(Path(f"raw/{split}_openpose/a/{t}.json"), np.zeros((0, 137, 3), np.float32))
        return like, {"pose": {"carry": 0, "missing": missing}}

    make(enters_late)
    windows = vid2vid.open_dataset("x", frames=1)
    assert [bool(window["keypoints"].any()) for window in windows] == [False] * (length - 8) + [True] * 8


@pytest.mark.slow
def test_the_example_of_the_guide(make):
    make(person)
    Path("data/x").rename("data/mine")
    names = {}
    exec(examples("docs/guide/export.md", "python")[0], names)
    assert names["batch"]["keypoints"].shape == (3, 8, 1, 137, 3)
    assert names["video"].shape == (3, 8, 3, 48, 96)


@pytest.mark.slow
@pytest.mark.parametrize(("setting", "options"), [("openpose", ["--skeleton", "dwpose"]), ("dwpose", [])])
def test_control_videos_can_have_the_skeleton_of_dwpose(make, setting, options):
    make(person)
    build("x", {"pose": {"skeleton": setting}})
    main(["export-dataset", "x", "out", "--for", "diffusion", *options])
    expected = [dwpose.draw(people, 48, 96) for people in vid2vid.open_dataset("x", frames=10)[0]["keypoints"].numpy()]
    np.testing.assert_array_equal(list(video.frames(next(Path("out/train/pose").iterdir()))), expected)
