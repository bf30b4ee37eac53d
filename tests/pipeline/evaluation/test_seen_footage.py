"""Which test it is, and which test clips are left out."""

import json
import shutil
from pathlib import Path

import cv2
import numpy as np
import pytest

from pipeline import paths
from pipeline.__main__ import main
from pipeline.evaluation import lookalikes
from pipeline.inference import provenance
from pipeline.io import video
from pipeline.project import create
from tests.conftest import IN_PROCESS, change_params
from tests.support.tiny_datasets import TINY_TRAINING
from tests.support.video_frames import pan


def thumbnails(frames, seed):
    noisy = frames[..., 1] + np.random.default_rng(seed).normal(0, 2, frames.shape[:3])
    return np.stack([cv2.resize(grey, (24, 24), interpolation=cv2.INTER_AREA) for grey in noisy]).astype(np.uint8)


def test_a_copy_is_found_but_no_other_footage_of_a_fixed_camera():
    def walk(row):
        frames = np.repeat(pan(1), 30, axis=0)
        for t, frame in enumerate(frames):
            frame[row : row + 6, 2 * t : 2 * t + 6] -= 40
        return frames

    training = {"walk": walk(10), "pan": pan(30, seed=1), "still": np.repeat(pan(1, seed=2), 30, axis=0)}
    tests = {"other walk": walk(30), "copy": training["pan"][7:20], "later": training["still"]}
    found = lookalikes.find_repeated(
        {name: thumbnails(frames, 0) for name, frames in tests.items()},
        {name: thumbnails(frames, 1)[:: lookalikes.STEP] for name, frames in training.items()},
    )
    assert found == {"copy": "pan"}


def write(name, frames, crf=18):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    video.write_mp4(Path(name), frames, "15/1", crf)


def run(name, source, **train):
    entry = {
        "source": {"kind": "videos", "path": name} | source,
        "clips": {"width": 64, "height": 32, "frames": 12, "max_left_out": 0.5},
        "edges": {"backend": "canny"},
        "optical_flow": {"strides": [1]},
        "train": TINY_TRAINING | train,
        "evaluate": {"pairs": 1},
    }
    change_params(paths.PARAMS, {"datasets": {name: entry}})
    main(["run", name])
    return json.loads((paths.stage(name, "evaluate") / "metrics.json").read_text())["test"]


@pytest.mark.slow
def test_copies_and_the_footage_of_initial_weights_are_not_scored(project):
    create.create_if_missing()
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    for seed, name in enumerate(["ann/1", "ann/2", "bob/1"]):
        write(f"first/{name}.mp4", pan(12 if seed else 48, seed))
    write("first/bob/copy.mp4", pan(48, 0)[2:12], crf=23)  # a whole copy would be left out of the training instead
    Path("first/bob/damaged.mp4").write_bytes(b"no video")
    test = run("first", {"group_by": "{group}", "test_groups": ["bob"]})
    assert (test["clips"], test["footage"]) == (1, "other videos of the training groups")
    assert test["left_out"].keys() == {"bob-damaged", "bob-copy_000000"}
    page = Path("reports/first/index.html").read_text()
    assert "It is tested on other videos of" in page and "repeats the training clip ann-1_000000" in page
    main(["export", "first", "start"])
    assert "12 frames: other videos of the training groups. Test footage" in Path("start/README.md").read_text()

    write("second/a.mp4", pan(12, 5))
    Path("second/test").mkdir()
    shutil.copy("first/ann/2.mp4", "second/test/renamed.mp4")
    assert run("second", {}, initial_weights="start")["footage"] == "training footage"
    assert len(provenance.trained_on(paths.networks(paths.stage("second", "train")))) == 3
    model = paths.manifest(paths.stage("second", "train")).read_text()
    write("second/test/new.mp4", pan(12, 6))
    test = run("second", {}, initial_weights="start")
    assert test["footage"] == "other videos" and [*test["left_out"]] == ["test-renamed_000000"]
    assert paths.manifest(paths.stage("second", "train")).read_text() == model
