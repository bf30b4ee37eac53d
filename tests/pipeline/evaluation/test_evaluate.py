import json
from dataclasses import replace
from unittest.mock import Mock

import numpy as np
import psutil
import pytest
import torch
from torchmetrics.functional.classification import multiclass_accuracy, multiclass_jaccard_index

from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.evaluation import evaluate, map_scores
from pipeline.evaluation.real_clips import real_clips
from pipeline.evaluation.report.score_table import ModelScores
from pipeline.io import arrays, manifest
from pipeline.io.palettes import VOID, Class, Palette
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
    monkeypatch.setattr(map_scores, "are_predicted", lambda segmentation, clip: True)
    assert "miou" not in evaluated(clips, pairs=1)["vid2vid"]


@pytest.mark.parametrize("labeller", [None, "another key", "its key"])
def test_a_named_segmenter_gives_the_scores_of_torchmetrics(labeller, tmp_path, monkeypatch):
    """It has other ids, a synonym of car, and a class that the labels lack. Its predictions follow the red channel."""
    clips = SynthesizedClips(tmp_path)
    names = [*(name.upper() for name in PALETTE.names().values() if name != "car"), "automobile", "cloud"]
    as_labels = torch.tensor([*(id_ for id_ in PALETTE.names() if id_ != CAR), CAR, PALETTE.num_labels])
    own = Palette("own", tuple(Class(n, name, (n, n, n)) for n, name in enumerate(names)), (VOID,))
    segmenter = Mock(palette=own, predict=lambda rgb: rgb[..., 0] % len(names))
    monkeypatch.setattr(map_scores.Segmenter, "load", lambda checkpoint, device: segmenter)
    monkeypatch.setattr(map_scores, "read_palette", lambda checkpoint: own)
    monkeypatch.setattr(map_scores, "are_predicted", lambda segmentation, clip: bool(labeller))
    monkeypatch.setattr(map_scores, "labeller_keys", lambda segmentation, clips: {labeller} - {None})
    manifest.write(clips.folder("segmentation_model"), [{"clip": manifest.WHOLE, "key": "its key"}])
    (clips.folder("segmentation_model") / "network.safetensors").touch()
    scores = evaluated(clips, segmenter="judge")
    tested = ("drive-1", "drive-2")
    truth = np.stack([map_scores.open_labels(clips.folder("segmentation"), clip)[:] for clip in tested])
    for method, stage in {"vid2vid": "synthesize", "real": "clips"}.items():
        predicted = segmenter.predict(np.stack([clips.frames(stage, clip) for clip in tested]))
        pair = as_labels[torch.tensor(predicted).long()], torch.tensor(truth).long(), PALETTE.num_labels + 1
        ious = multiclass_jaccard_index(*pair, average=None, ignore_index=VOID).tolist()
        expected = {name: ious[id_] for id_, name in PALETTE.names().items() if id_ in truth}
        assert len(expected) > 1 and scores[method]["iou"] == pytest.approx(expected, abs=1e-6)
        assert scores[method]["miou"] == pytest.approx(np.mean([*expected.values()]), abs=1e-5)
        accuracy = multiclass_accuracy(*pair, average="micro", ignore_index=VOID).item()
        assert scores[method]["pixel_accuracy"] == pytest.approx(accuracy, abs=1e-5)
    said = {None: "ground-truth labels", "another key": "with predicted labels", "its key": "it has made itself"}
    assert said[labeller] in ModelScores.of(scores).result


def test_labels_that_a_network_has_found_are_known(tmp_path):
    """Release 0.1.0 has stored such labels."""
    assert map_scores.are_predicted(STREETS.folder / "data/small/segmentation", "test-0000_000000")
    assert not map_scores.are_predicted(SynthesizedClips(tmp_path).folder("segmentation"), "drive-1")
