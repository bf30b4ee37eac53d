from dataclasses import replace
from types import SimpleNamespace

import cv2
import numpy as np
import pytest

from pipeline.preprocessing.backends.segmentation import trained
from pipeline.preprocessing.segmenter import lines
from tests.support.mapped_clips import CAR, PALETTE, ROAD


@pytest.mark.parametrize("scale", [1, 3])
def test_a_marking_is_a_line_but_an_area_a_dot_and_a_crack_are_not(scale):
    grey, marking = np.full((176, 240), 80, np.uint8), np.zeros((176, 240), np.uint8)
    cv2.line(marking, (20, 160), (60, 100), 1, thickness=2)
    grey[marking > 0], grey[:, 180:], grey[20:22, 20:22], grey[50, 80:150] = 200, 200, 200, 0
    grey, marking = (one.repeat(scale, axis=0).repeat(scale, axis=1) for one in (grey, marking))
    np.testing.assert_array_equal(lines.find(np.dstack([grey] * 3)), marking > 0)


def test_lines_get_a_class_of_their_own_except_on_things(monkeypatch, tmp_path):
    rgb, label = np.zeros((1, 40, 60, 3), np.uint8), np.full((1, 40, 60), ROAD, np.uint8)
    rgb[:, 20], label[..., 30:] = 255, CAR

    segmenter = SimpleNamespace(palette=PALETTE, predict=lambda *_, **__: label.copy())
    monkeypatch.setattr(trained, "load_once", lambda *_: segmenter)
    np.testing.assert_array_equal(trained.build(tmp_path, "cpu").find(rgb), label)
    labels = trained.build(tmp_path, "cpu", light_lines=True)
    found = labels.find(rgb)
    label[:, 20, :30] = PALETTE.num_labels
    np.testing.assert_array_equal(found, label)
    assert labels.palette.names() == PALETTE.names() | {PALETTE.num_labels: "light line"}


def test_their_colour_differs_from_all_others():
    white = replace(PALETTE, classes=(replace(PALETTE.classes[0], colour=lines.WHITE),))
    assert len({one.colour for one in lines.with_class(white).classes}) == 2
