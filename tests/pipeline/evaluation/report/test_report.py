import re
from pathlib import Path

import pandas as pd
import pytest

from pipeline.evaluation.report.score_table import ModelScores
from pipeline.io import video
from pipeline.params.metrics import METRICS
from pipeline.training import curves
from tests.support.reports import TEST, Page, write_report
from tests.support.synthesized_clips import FRAMES, SynthesizedClips


@pytest.fixture(scope="module")
def folder(tmp_path_factory) -> Path:
    return write_report(SynthesizedClips(tmp_path_factory.mktemp("clips")))


def test_the_page_refers_to_all_media_files(folder):
    assert Page((folder / "index.html").read_text()).files == {
        f"media/{path.name}" for path in (folder / "media").iterdir()
    }
    videos = sorted((folder / "media").glob("drive-1.*.mp4"))
    assert [path.name for path in videos] == ["drive-1.made.mp4", "drive-1.maps.mp4", "drive-1.real.mp4"]
    half_speed = "15/2"  # because the clips are short
    assert {(video.properties(path).num_frames, video.properties(path).frames_per_second) for path in videos} == {
        (FRAMES, half_speed)
    }


def test_the_page_explains_each_score_and_shows_it_for_each_method(folder):
    text = Page((folder / "index.html").read_text()).words()
    assert "drew every frame" in text and "vid2vid copy first frame (baseline) real video (ground truth)" in text
    assert "edges of the real frames" not in text
    for metric in METRICS:
        assert metric.sentence.format(**TEST) + " 0.2500 0.7500 –" in text


@pytest.mark.parametrize(
    ("distance", "result"),
    [
        (0.4, 'vid2vid beats "copy first frame" in the most important score, ResNet distance; vid2vid is best in 1 of'),
        (0.9, 'the baseline "copy first frame" beats vid2vid in the most important score, ResNet distance; vid2vid is'),
    ],
)
def test_the_best_values_are_marked_and_a_sentence_names_the_winner(distance, result):
    scores = {
        "vid2vid": {"resnet_distance": distance, "own_flicker": 0.3},
        "copy_first_frame": {"resnet_distance": 0.6, "own_flicker": 0.1},
        "real": {"resnet_distance": 0.0, "own_flicker": 0.0},
        "test": {"frames": 8, "footage": "other videos"},
    }
    table = ModelScores.of(scores)
    assert [row.best for row in table.rows] == [[int(distance > 0.6)], [1]]
    assert table.result.startswith(f"On other videos (8 frames), {result}")


def test_a_metric_has_one_name():
    for metric in METRICS:
        assert re.findall(r"\w+", metric.label.lower().replace("é", "e")) == metric.key.split("_")


def test_equal_inputs_give_equal_bytes(folder, tmp_path):
    again = write_report(SynthesizedClips(tmp_path))
    files = [path.relative_to(folder) for path in folder.rglob("*") if path.is_file()]
    assert [file for file in files if (folder / file).read_bytes() != (again / file).read_bytes()] == []


def test_given_frames_number_of_clips_and_special_characters(tmp_path):
    page = write_report(SynthesizedClips(tmp_path, given_frames=2), name="<script>alert(1)</script>", num_clips=1)
    assert "drew all but the first 2 frames" in Page((page / "index.html").read_text()).words()
    assert not list((page / "media").glob("drive-2*"))
    assert "<script>alert" not in (page / "index.html").read_text()


def test_loss_curves_run_from_0_to_the_highest_value_and_skip_infinite_values():
    losses = pd.DataFrame({"step": [5, 10], "gan": [4.0, 1.0], "flow": [float("inf"), 2.0], "none": [float("nan")] * 2})
    assert curves.loss_curves(losses) == [
        {"term": "gan", "points": "50.0,0.0 100.0,75.0", "lowest": 0.0, "highest": 4.0, "last": 1.0},
        {"term": "flow", "points": "100.0,0.0", "lowest": 0.0, "highest": 2.0, "last": 2.0},
    ]


def test_the_verdict_names_a_baseline_that_lacks_its_score():
    scores = {"vid2vid": {"dino_frechet": 0.1}, "copy_first_frame": {}, "mean_colour_per_label": {"dino_frechet": 0.5}}
    assert (
        'vid2vid beats "mean colour per label" in the most important score, DINO Fréchet, which does not apply to '
        '"copy first frame"'
    ) in ModelScores.of(scores | {"test": {"frames": 8}}).result


def test_an_edit_without_ground_truth_has_no_winner():
    scores = {"vid2vid": {"warping_error": 0.2}, "unedited": {"warping_error": 0.1}, "test": {"frames": 8}}
    assert ModelScores.of(scores).result.endswith("only flicker, because the edit has no ground truth.")
