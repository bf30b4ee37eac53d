"""From `vid2vid new --task person` to a video that another person drives, with real footage and a few steps of
training.
"""

import json
from functools import cache
from hashlib import sha256
from itertools import count
from pathlib import Path

import cv2
import numpy as np
import pytest
from starlette.testclient import TestClient

import vid2vid
from pipeline import paths, weights
from pipeline.__main__ import main
from pipeline.io import arrays, manifest, video
from pipeline.params.file import load
from pipeline.preprocessing.clips.fit import with_bars
from pipeline.project import check_data
from pipeline.vision.body_tracking import People
from pipeline.web import local_page
from pipeline.web.play import play
from pipeline.weights.networks.mediapipe import Network
from tests.conftest import IN_PROCESS, change_params
from tests.gpu_cases import in_order, run
from vid2vid_apps.person.figure import tracked
from vid2vid_apps.person.figure.screen import Backdrop, screen_share

pytestmark = pytest.mark.slow

BARS = 16, 8, 0, 0


@pytest.fixture(scope="module", autouse=True)
def less_work_for_networks():
    """MediaPipe's networks compute each picture only once, and SAM's first mask is the better of two."""
    outputs, compute = {}, Network.run

    def remembered(network, image):
        key = network, sha256(image.tobytes()).digest()
        if key not in outputs:
            outputs[key] = compute(network, image)
        return [output.copy() for output in outputs[key]]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Network, "run", remembered)
        patch.setattr(tracked, "TRIALS", 2)
        yield


@cache
def walking(frames: range) -> list[np.ndarray]:
    """From the video of the demos, at half its size."""
    return [rgb[500:972:2, :1496:2].copy() for rgb in video.Video(weights.path_of("demo-person")).read(frames)]


def test_a_moving_camera_gets_the_settings_for_the_whole_picture(project, capsys):
    video.write_mp4(
        Path("pan.mp4"), [rgb[:, 12 * t : 12 * t + 256] for t, rgb in enumerate(walking(range(90, 130)))], "25/1", 14
    )
    main(["new", "pan.mp4", "--task", "person", "--name", "pan", "--quick"])
    assert "The camera moves" in capsys.readouterr().err and not load(paths.PARAMS).entry("pan").source.cut_out


def test_a_person_is_cut_out_and_put_back(project, monkeypatch):
    filmed = walking(range(70, 170))[::4]
    video.write_mp4(Path("ben.mp4"), [with_bars(rgb, BARS) for rgb in filmed], "25/1", 14)
    main(["new", "ben.mp4", "--task", "person", "--name", "ben", "--quick"])
    changes = {
        "clips": {"width": 72, "height": 96},
        "train": {"earlier_phases": [], "steps": 1},
        "evaluate": {"pairs": 1},
    }
    assert load(paths.PARAMS).entry("ben").source.real_pixels
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"ben": changes}})
    run("ben", *in_order(["report"]))

    clips = paths.stage("ben", "clips")
    clip = clips / manifest.clips(clips, "test")[0]["clip"]
    scene, last = Backdrop.read(clip), arrays.reading(clip / "frames.zip")["rgb"][-1]
    assert cv2.PSNR(scene.background, np.median(filmed, axis=0).astype(np.uint8)) > 30
    assert cv2.PSNR(scene.whole(last, -1)[16:-8], filmed[-1]) > cv2.PSNR(scene.background, filmed[-1]) + 1
    assert json.loads((paths.stage("ben", "evaluate") / "metrics.json").read_text())["vid2vid"]["psnr"] > 18
    assert next(video.frames(paths.stage("ben", "synthesize") / clip.name / "video.mp4")).shape == (260, 748, 3)
    whole = scene.open_synthesized(paths.stage("ben", "synthesize") / clip.name, 0)(0)
    small = arrays.reading(paths.stage("ben", "synthesize") / clip.name / "frames.zip")["rgb"][0]
    assert not np.array_equal(whole, scene.whole(small, 0)), "it has real pixels"

    main(["export", "ben", "model"])
    assert Path("model/references.npz").is_file() and "photographs of the person" in Path("model/README.md").read_text()
    made = list(vid2vid.load("model").translate([rgb[:, ::-1].copy() for rgb in filmed[10:16]]))
    changed = (made[-1] != with_bars(scene.background, BARS)).any(axis=(0, 2))
    assert len(made) == 6 and 20 < changed.sum() < 250

    first = filmed[10:16]
    Path("maps").mkdir()
    # The video has a cut.
    assert (
        not vid2vid.load("model")
        .find_maps([*first, *(np.roll(rgb, 250, axis=1) // 2 for rgb in first)], Path("maps"))
        .missing()
    )

    def visit(application, listener, *_):
        listener.close()
        answer = TestClient(application, base_url="http://localhost").post(
            "/frame?video=1", content=bytes(96 * 72 * 15)
        )
        made.append(np.frombuffer(answer.content, np.uint8).reshape(96, 72, 3))

    monkeypatch.setattr(local_page, "serve", visit)
    monkeypatch.setattr(play, "_convert", lambda *_: None)
    main(["play", "model", "--port", "0"])
    assert screen_share(scene.screen, made[6]).max() < 0.3


def test_somebody_without_feet_who_comes_late_and_leaves_early(project, monkeypatch):
    filmed = [rgb[:184].copy() for rgb in walking(range(70, 170))]
    empty = np.median(filmed[::5], axis=0).astype(np.uint8)
    video.write_mp4(Path("ben.mp4"), [*[empty] * 30, *filmed, *[empty] * 40], "25/1", 14)
    main(["new", "ben.mp4", "--task", "person", "--name", "ben", "--quick"])
    first, last = load(paths.PARAMS).entry("ben").source.frame_range
    assert 30 <= first < 45 and 115 < last < 130
    changes = {"clips": {"frames": 10, "stride": 500}, "source": {"test_frames": 2}}
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"ben": changes}})

    calls, find = count(1), People.find
    # misses frame 8 of the clip
    monkeypatch.setattr(People, "find", lambda self, rgb: [] if next(calls) == 10 else find(self, rgb))
    run("ben", "clips", "pose")
    assert next(calls) < 25
    clip = f"ben_{first:06d}"
    assert arrays.reading(paths.stage("ben", "pose") / clip / "pose.zip").attributes["missing"] == [8]
    assert sum(arrays.reading(paths.stage("ben", "clips") / clip / "person.zip").attributes["is_whole"]) >= 4

    change_params(paths.PARAMS, {"datasets": {"ben": {"source": {"frame_range": None}}}})
    assert check_data.run("ben", backends=True) == 0 and next(calls) < 70
