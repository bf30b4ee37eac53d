"""The scores of `evaluate.metrics` and `--metrics`."""

import json
from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np
import pytest

from pipeline import paths, sample_world, weights
from pipeline.__main__ import main
from pipeline.engine import needed_weights, runner
from pipeline.engine.checks import preflight
from pipeline.errors import InputError
from pipeline.evaluation import map_scores, realism, scoring
from pipeline.io import video
from pipeline.params import metrics
from pipeline.params.file import load
from tests.conftest import PARAMS_TEXT, change_params
from tests.support.compared_clips import compared
from tests.support.documents import examples
from tests.support.small_datasets import build
from tests.support.synthesized_clips import EVALUATION


def stripes(*columns):
    """Two frames with an edge at each of these columns."""
    row = 255 * (np.searchsorted(columns, np.arange(64)) % 2)
    return np.tile(row.astype(np.uint8)[:, None], (2, 32, 1, 3))


@pytest.mark.parametrize(
    ("columns", "f1"), [((11, 39), 1), ((13, 43), 0), ((10,), 2 / 3), ((10, 25, 40), 0.8), ((), 0)]
)
def test_edge_f1_counts_missing_and_further_edges(tmp_path, columns, f1):
    found = map_scores.edge_f1(compared(tmp_path, stripes(10, 40), stripes(*columns)))
    assert found["fake"]["edge_f1"] == pytest.approx(f1)


@pytest.mark.slow
def test_dino_prefers_misplaced_detail_to_blur_unlike_psnr_and_skips_a_frozen_frame(tmp_path):
    real = np.stack([frame.rgb for frame in sample_world.render(city=2, seed=0, num_frames=2, width=224, height=112)])
    videos = {"real": real, "copy_first_frame": real[[0, 0]], "mirrored": real[:, :, ::-1].copy()}
    videos["blurred"] = np.stack([cv2.GaussianBlur(rgb, (0, 0), 3) for rgb in real])
    readers = {method: frames.__getitem__ for method, frames in videos.items()}
    scores = realism.dino_frechet(replace(compared(tmp_path, real, real), open_videos=lambda _: readers))
    same, frozen, mirrored, blurred = (scores[method]["dino_frechet"] for method in videos)
    assert (same, frozen) == (0, None) and 0 < mirrored < blurred / 2
    assert cv2.PSNR(real[0], videos["blurred"][0]) > cv2.PSNR(real[0], videos["mirrored"][0])


def test_keypoints_count_within_a_twentieth_of_the_body():
    real = np.ones((3, 17, 3), np.float32)
    real[..., 0], real[..., 1] = [[0], [200], [400]], np.linspace(0, 100, 17)
    fake = real[[1, 0]] + np.float32([4.9, 0, 0])
    fake[0, :3, 0] += 0.2
    fake[1, 0, 2] = real[0, 5, 2] = 0
    assert map_scores.correct_keypoints(real, fake) == [[15, 16], [14, 17], [0, 17]]
    assert map_scores.correct_keypoints(real[:0], fake) == []


@pytest.mark.slow
def test_pck_forgives_other_colours_but_not_another_place(tmp_path):
    real = np.stack([rgb[::2, ::2] for rgb in video.Video(weights.path_of("demo-person")).read(range(120, 124))])
    for fake, (low, high) in [(real // 10 * 9, (0.8, 1)), (np.roll(real, 40, axis=2), (0, 0.1))]:
        samples = np.array(map_scores.pck(compared(tmp_path, real, fake))["fake"])
        assert low <= map_scores.correct_share(samples, samples) <= high


def test_missing_weights_and_wrong_names_are_named_before_a_video_is_opened(project, monkeypatch):
    monkeypatch.setenv("V2V_WEIGHTS", "empty")
    paths.PARAMS.write_text(PARAMS_TEXT)
    for names, problem in {"SSIM, lpips,fvd": "fetch torchvision-alexnet.* i3d-kinetics400", "fdv": "ssim, lp"}.items():
        with pytest.raises(SystemExit, match=problem):
            main(["score", "no.mp4", "no.mp4", "--metrics", names])
    change_params(paths.PARAMS, {"datasets": {"smoke": {"evaluate": {"metrics": ["fvd"]}}}})
    assert "i3d-kinetics400" in needed_weights.names_of_weights("smoke", load(paths.PARAMS))
    with pytest.raises(InputError, match="i3d-kinetics400: vid2vid weights fetch"):
        preflight.require(["evaluate"], "smoke", load(paths.PARAMS))


def test_fvd_refuses_a_single_window(tmp_path):
    c = compared(tmp_path, stripes(9).repeat(15, axis=0), None)
    with pytest.raises(InputError, match="at least 2 windows of 16 frames, but the videos have 1"):
        scoring.score(c.open_videos, [c.clip], EVALUATION.model_copy(update={"metrics": ["fvd"]}), "cpu")


def test_the_example_of_a_new_score(tmp_path, monkeypatch):
    function, row = examples("CONTRIBUTING.md", "python")[1:3]
    names = vars(map_scores) | {}
    exec(function, names)
    monkeypatch.setattr("pipeline.evaluation.image_scores.mae", names["mae"], raising=False)
    metric = eval(row, vars(metrics))
    monkeypatch.setattr(scoring, "METRICS", [metric])
    monkeypatch.setitem(metrics.BY_KEY, "mae", metric)
    c = compared(tmp_path, stripes(31), stripes())
    found = scoring.score(c.open_videos, [c.clip], EVALUATION.model_copy(update={"metrics": ["mae"]}), "cpu")
    assert (found["fake"], found["test"]["mae_samples"]) == ({"mae": 127.5}, 2)


@pytest.mark.slow
def test_the_report_and_the_tables_have_the_scores_and_how_they_were_made(project):
    paths.PARAMS.write_text(PARAMS_TEXT)
    asked = {"evaluate": {"metrics": ["ssim", "edge_f1", "pck"]}, "tables": {"methods": ["vid2vid"]}}
    build("smoke", {"segmentation": {"backend": "given"}, **asked})
    for stage in ("train", "train_image_generator", "synthesize", "evaluate", "report", "methods", "tables"):
        assert runner.run(stage, "smoke").errors() == ""
    scores = json.loads(Path("data/smoke/evaluate/metrics.json").read_text())
    assert scores["vid2vid"]["ssim"] < scores["copy_first_frame"]["ssim"] < scores["real"]["ssim"] == 1
    assert (scores["test"]["ssim_size"], scores["test"]["ssim_samples"]) == ("64x32", 8)
    assert scores["real"]["pck"] is None and "only 0 samples" in scores["test"]["pck_warning"]
    assert all("edge F1" in Path(f"reports/{page}/index.html").read_text() for page in ("smoke", "smoke.tables"))
