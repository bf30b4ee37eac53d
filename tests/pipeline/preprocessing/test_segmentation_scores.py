import json
from dataclasses import replace

import numpy as np
import pytest

from pipeline import params
from pipeline.context import StageContext
from pipeline.io import arrays
from pipeline.preprocessing import segmentation
from pipeline.preprocessing.backends.segmentation import Labels
from pipeline.preprocessing.segmentation_scores import run
from tests.support.labelled_bands import PALETTE, write_clips

HALF = np.repeat([[0, 0, 0, 0, 1, 1, 1, 1]], 4, 0).astype(np.uint8)


def scores(folder, labels, palette=PALETTE, truth=PALETTE):
    """Scores these labels. Only the second test frame has a true label, HALF."""
    clips = write_clips(
        folder / "clips", [("a", "train", "s", 0, [HALF], [0]), ("b", "test", "s", 1, [HALF, HALF], [1])], truth
    )
    (folder / "labels" / "b").mkdir(parents=True)
    arrays.write(folder / "labels" / "b" / "segmentation.zip", {"palette": palette.as_attributes()}, label=labels)
    run(clips, folder / "labels", StageContext(folder))
    return json.loads((folder / "metrics.json").read_text())


def test_labels_are_compared_with_the_true_labels(tmp_path):
    """They are shifted by 2 of 8 columns, so half of the pixels are correct."""
    found = scores(tmp_path, [np.zeros_like(HALF), np.roll(HALF, 2, axis=1)])
    assert found == {"miou": 0.333333, "iou": {"a": 0.333333, "b": 0.333333}}


def test_classes_that_are_not_learned_are_ignored(tmp_path):
    palette = replace(
        PALETTE, classes=(PALETTE.classes[0], replace(PALETTE.classes[1], learned=False), PALETTE.classes[2])
    )
    label = np.repeat([[2, 0, 0, 0, 2, 2, 2, 2]], 4, 0).astype(np.uint8)
    assert scores(tmp_path, [label] * 2, palette, palette)["iou"] == {"a": 0.75}


def test_labels_of_another_palette_have_no_scores_and_stop_no_run(tmp_path, capsys):
    assert scores(tmp_path, [HALF] * 2, replace(PALETTE, name="other")) == {}
    assert "they have the palette other, but the ground truth has toy" in capsys.readouterr().err


def test_true_labels_are_kept_but_not_scored_against_themselves(tmp_path, monkeypatch):
    clips = write_clips(tmp_path / "clips", [("b", "test", "s", 0, [HALF, HALF], [1])], PALETTE)
    shifted = np.roll(HALF, 2, axis=1)
    monkeypatch.setattr(
        "pipeline.preprocessing.backends.load", lambda *_, **__: Labels(palette=PALETTE, find=lambda rgb: shifted[None])
    )
    (out := tmp_path / "labels" / "b").mkdir(parents=True)
    p = params.Segmentation(backend="trained", options={}, weights_from="x", batch_size=1, keep_given=True)
    segmentation.run_clip(clips / "b", tmp_path, p, StageContext(out))
    np.testing.assert_array_equal(arrays.reading(out / "segmentation.zip")["label"][:], [shifted, HALF])
    run(clips, tmp_path / "labels", StageContext(tmp_path))
    assert json.loads((tmp_path / "metrics.json").read_text())["miou"] == 0.333333


@pytest.mark.parametrize("fill", [False, True])
def test_unlabelled_pixels_can_get_the_predicted_label(tmp_path, monkeypatch, fill):
    partial, predicted = HALF.copy(), np.roll(HALF, 2, axis=1)
    partial[0] = 255
    clips = write_clips(tmp_path / "clips", [("b", "test", "s", 0, [HALF], [0])], PALETTE)
    given = clips / "b" / "segmentation.zip"
    arrays.write(given, dict(arrays.ArrayFile(given).attributes), label=[partial])
    monkeypatch.setattr(
        "pipeline.preprocessing.backends.load", lambda *_, **__: Labels(PALETTE, lambda _: predicted[None])
    )
    p = params.Segmentation(
        backend="trained", options={}, weights_from="x", batch_size=1, prefer_given=False, fill_unlabelled=fill
    )
    segmentation.run_clip(clips / "b", tmp_path, p, StageContext(tmp_path))
    expected = [predicted[0], *HALF[1:]] if fill else partial
    np.testing.assert_array_equal(arrays.reading(tmp_path / "segmentation.zip")["label"][0], expected)
