import json
from dataclasses import replace

import numpy as np
import psutil
import pytest

from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.evaluation import evaluate, map_scores
from pipeline.evaluation.real_clips import real_clips
from pipeline.io import arrays
from tests.support import mapped_clips
from tests.support.mapped_clips import CAR, PALETTE, SKY
from tests.support.stored_projects import STREETS
from tests.support.synthesized_clips import EVALUATION, FRAMES, SynthesizedClips

pytestmark = pytest.mark.slow


def evaluated(clips: SynthesizedClips, **settings) -> dict:
    out = clips.folder("evaluate")
    inputs = clips.folders("clips", "segmentation", "optical_flow", "segmentation_model", "dataset", "synthesize")
    evaluate.run(**inputs, p=EVALUATION.model_copy(update=settings), context=StageContext(out))
    return json.loads((out / "metrics.json").read_text())


@pytest.fixture(scope="module")
def scores(tmp_path_factory) -> dict:
    return evaluated(SynthesizedClips(tmp_path_factory.mktemp("clips")))


def test_real_video_has_perfect_scores(scores):
    expected = {"resnet_distance": 0, "flow_distance": 0, "warping_error": 0, "sharpness": 1, "psnr": None}
    assert {name: scores["real"][name] for name in expected} == pytest.approx(expected, abs=1e-9)
    assert scores["copy_first_frame"]["own_flicker"] == 0 < scores["real"]["own_flicker"] < 0.001


def test_slightly_noisy_frames_have_better_scores_than_trivial_methods(scores):
    for method in ("copy_first_frame", "mean_colour_per_label"):
        assert scores["vid2vid"]["resnet_distance"] < scores[method]["resnet_distance"]
        assert scores["vid2vid"]["psnr"] > scores[method]["psnr"]
    assert scores["copy_first_frame"]["flow_distance"] == pytest.approx(1)
    assert scores["mean_colour_per_label"]["sharpness"] < 0.5


def test_warping_error_of_independent_noise_is_twice_its_variance(scores):
    variance = ((4 * 2 + 1) ** 2 - 1) / 12 / 255**2  # integers from -4 to 4
    assert scores["vid2vid"]["warping_error"] == pytest.approx(2 * variance, rel=0.1)


def test_given_frames_are_not_scored(tmp_path):
    clips = SynthesizedClips(tmp_path, {"drive-1": FRAMES, "short": 2}, given_frames=2)
    scores = evaluated(clips)
    assert scores["test"] == {"clips": 1, "frames": FRAMES - 2, "given_frames": 2, "footage": "other videos"}
    real, fake = (clips.frames(stage, "drive-1")[2:] / 255 for stage in ("clips", "synthesize"))
    for method, video in {"vid2vid": fake, "copy_first_frame": real[:1]}.items():
        assert scores[method]["psnr"] == pytest.approx(-10 * np.log10(((real - video) ** 2).mean()), abs=1e-3)
    with pytest.raises(InputError, match="all frames of the test clips were given to vid2vid; use longer test clips"):
        evaluated(SynthesizedClips(tmp_path / "only short", {"short": 2}, given_frames=2))


def test_test_clips_do_not_keep_files_open(tmp_path):
    """Cityscapes has 500 test clips, and a process may often open only 1024 files."""
    clips = SynthesizedClips(tmp_path)
    arrays._open_cached.cache_clear()
    before = psutil.Process().num_fds()
    found = real_clips(**clips.folders("clips", "optical_flow", "dataset", "synthesize"))
    arrays._open_cached.cache_clear()
    assert len(found) == 2 and psutil.Process().num_fds() == before


@pytest.mark.parametrize("learned", [True, False])
def test_miou_ignores_labels_that_the_segmentation_model_does_not_learn(learned, tmp_path, monkeypatch):
    """The model predicts sky everywhere, so the IoU of sky is its share of the pixels, and that of other
    classes is 0.
    """
    palette = replace(PALETTE, classes=tuple(replace(c, learned=learned or c.id != CAR) for c in PALETTE.classes))
    monkeypatch.setattr(mapped_clips, "PALETTE", palette)
    clips = SynthesizedClips(tmp_path)

    class OnlySky:
        def __init__(self) -> None:
            self.palette = palette

        def predict(self, rgb):
            return np.full(rgb.shape[:3], SKY, np.uint8)

    (clips.folder("segmentation_model") / "network.safetensors").touch()
    monkeypatch.setattr(map_scores.Segmenter, "load", lambda checkpoint, device: OnlySky())
    files = [clips.folder("segmentation") / clip / "segmentation.zip" for clip in ("drive-1", "drive-2")]
    labels = np.stack([arrays.reading(file)["label"][:] for file in files])
    counted = labels if learned else labels[labels != CAR]
    assert evaluated(clips, pairs=1)["vid2vid"]["miou"] == pytest.approx(
        (counted == SKY).mean() / len(np.unique(counted)), abs=1e-6
    )
    monkeypatch.setattr(map_scores, "_are_predicted", lambda segmentation, clip: True)
    assert "miou" not in evaluated(clips, pairs=1)["vid2vid"]


def test_labels_that_a_network_has_found_are_known(tmp_path):
    """Release 0.1.0 has stored such labels."""
    assert map_scores._are_predicted(STREETS.folder / "data/small/segmentation", "test-0000_000000")
    assert not map_scores._are_predicted(SynthesizedClips(tmp_path).folder("segmentation"), "drive-1")
