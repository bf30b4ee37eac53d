"""From `vid2vid new --task portrait` to a video that another face drives, with real faces and a few steps
of training.
"""

import json
from contextlib import chdir
from pathlib import Path

import cv2
import numpy as np
import pytest
from starlette.testclient import TestClient

import vid2vid
from pipeline import paths, weights
from pipeline.__main__ import main
from pipeline.engine import runner
from pipeline.errors import InputError
from pipeline.inference.face_crops import find_face_crops
from pipeline.io import arrays, manifest, video
from pipeline.maps.conditions.landmarks import Landmarks
from pipeline.maps.conditions.preprocessing import FaceCrop
from pipeline.preprocessing.clips.fit import with_bars
from pipeline.runtime import progress
from pipeline.web import local_page
from tests.conftest import IN_PROCESS, change_params
from tests.gpu_cases import in_order, run
from vid2vid_apps.portrait.training_frames import _has_hand

pytestmark = pytest.mark.slow

CROP = FaceCrop(every=2, enlarge=2.0, follow=None)


def faces(frames: range) -> list[np.ndarray]:
    """From the video of the demos, at half its size."""
    return [rgb[::2, ::2].copy() for rgb in video.Video(weights.path_of("demo-face")).read(frames)]


def width_of_face(rgb: np.ndarray) -> float:
    return float(np.ptp(Landmarks.find_in_largest_face(rgb)[:, 0]) / len(rgb))


def test_a_hand_before_the_face_is_seen():
    assert [
        _has_hand(rgb, Landmarks.find_in_largest_face(rgb)) for t in (180, 280) for rgb in faces(range(t, t + 1))
    ] == [
        True,
        False,
    ]


def test_a_cut_to_a_closer_view_keeps_the_size_of_the_face():
    far = [
        cv2.copyMakeBorder(rgb, 180, 180, 320, 320, cv2.BORDER_CONSTANT, value=(0, 90, 0))
        for rgb in faces(range(280, 286))
    ]
    near = [cv2.resize(rgb[90:450, 160:800], (960, 540)) for rgb in far]
    frames = [*[0 * far[0]] * 6, *far, *near]
    crops = find_face_crops(frames, CROP, None)
    cropped = [crops.crop(t, rgb) for t, rgb in enumerate(frames)]
    assert (
        crops.cuts == (6, 12)
        and not cropped[0].any()
        and width_of_face(cropped[12]) == pytest.approx(width_of_face(cropped[6]), rel=0.2)
    )


@pytest.mark.parametrize(("face", "number"), [(None, 2), (1, 1)])
def test_one_of_two_faces_is_chosen_and_named(capsys, face, number):
    (rgb,) = faces(range(280, 281))
    both = np.hstack(
        [cv2.resize(np.pad(rgb, ((40, 40), (70, 70), (0, 0))), rgb.shape[1::-1]) * np.uint8([1, 1, 0]), rgb]
    )
    crop = find_face_crops([both] * 3, CROP, face).crop(0, both)
    assert f"shows 2 faces; number {number} from the left is tracked" in capsys.readouterr().err
    assert crop[len(crop) // 2, len(crop) // 2, 2].any() == (number == 2)  # the left one has no blue
    with pytest.raises(InputError, match="--face is 3, but the video shows 2 faces"):
        find_face_crops([both], CROP, 3)


@pytest.fixture(scope="module")
def trained(tmp_path_factory) -> Path:
    project = tmp_path_factory.mktemp("portrait")
    with chdir(project), pytest.MonkeyPatch.context() as patch:
        patch.setenv("V2V_STORE", str(project / ".store"))
        filmed = faces(range(250, 310))
        two_shots = [*[255 - rgb[::-1] for rgb in filmed[:8]], *filmed]
        video.write_mp4(Path("anna.mp4"), [with_bars(rgb, (16, 8, 0, 0)) for rgb in two_shots], "30/1", 14)
        video.write_mp4(Path("driver.mp4"), [*[0 * filmed[0]] * 3, *faces(range(330, 340))], "50/1", 14)
        main(["new", "anna.mp4", "--task", "portrait", "--name", "anna", "--quick"])
        changes = {"train": {"steps": 2}, "evaluate": {"pairs": 1}}
        change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"anna": changes}})
        run("anna", *in_order(["report"]))
        main(["export", "anna", "model"])
    return project


def test_the_longest_shot_is_stored_with_one_crop_and_landmarks_alone(trained):
    data = trained / "data/anna"
    rows = manifest.clips(data / "clips")
    assert sum(row["num_frames"] for row in rows) == 60 and not manifest.read(data / "optical_flow")
    assert {
        tuple(arrays.reading(data / "clips" / row["clip"] / "frames.zip").attributes["box"][2:]) for row in rows
    } == {(180, 180)}
    assert arrays.reading(data / "edges" / rows[0]["clip"] / "edges.zip").names() == ["landmarks"]
    scores = json.loads((data / "evaluate/metrics.json").read_text())
    assert scores["vid2vid"]["sharpness"] > 0.6 and scores["vid2vid"]["psnr"] > scores["copy_first_frame"]["psnr"] - 3
    assert scores["copy_first_frame"]["own_flicker"] == 0 < scores["real"]["own_flicker"]
    assert "photographs" in (trained / "model/README.md").read_text()


def test_an_exported_portrait_follows_a_video_and_a_camera(trained, project, monkeypatch, capsys):
    model, driver = str(trained / "model"), trained / "driver.mp4"
    made = list(vid2vid.load(model).translate(driver))
    assert len(made) == 13 and np.array_equal(made[0], made[3]) and width_of_face(made[-1]) > 0.3
    monkeypatch.setenv(progress.LOG_INTERVAL, "0")
    main(["synthesize", "--model", model, "--video", str(driver), "--whole-frame", "--out", "whole.mp4"])
    assert video.properties(Path("whole.mp4")) == video.VideoProperties(13, 204, 320, "50/1")
    assert "finding face landmarks" in capsys.readouterr().err

    def visit(application, listener, *_):
        listener.close()
        client, rgba = (
            TestClient(application, base_url="http://localhost"),
            cv2.cvtColor(list(video.Video(driver))[5], cv2.COLOR_RGB2RGBA),
        )
        frame, _ = np.frombuffer(
            client.post("/picture?video=1&height=180", content=rgba.tobytes()).content, np.uint8
        ).reshape(2, 180, 180, 3)
        made.append(frame)
        assert client.get("/model.json").json()["frames_per_second"] == 30

    monkeypatch.setattr(local_page, "serve", visit)
    main(["play", model, "--port", "0"])
    assert width_of_face(made[13]) == pytest.approx(width_of_face(made[5]), rel=0.1)


def test_what_a_portrait_cannot_do_names_the_task_face(trained, monkeypatch):
    monkeypatch.chdir(trained)
    for command in (
        "export anna web --onnx",
        "synthesize --model anna --video driver.mp4 --first-frames . --out x.mp4",
    ):
        with pytest.raises(SystemExit, match="is a portrait.* face"):
            main(command.split())
    with pytest.raises(InputError, match="is a portrait.* --task face"):
        runner.run("methods", "anna")
