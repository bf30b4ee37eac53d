"""`vid2vid synthesize` with the stored model of photographs, and unusual driving videos."""

import shutil
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import numpy as np
import pytest

import vid2vid
from pipeline.__main__ import main
from pipeline.io.video.display import BT709
from pipeline.io.video.encoding import encoding
from pipeline.io.video.planes import H264
from pipeline.vision import visualize
from tests.support.stored_projects import PHOTOGRAPH

pytestmark = pytest.mark.slow

BT2020 = 9


@pytest.fixture
def photograph(project):
    """Also copies the model, and makes it skip DETR, which takes seconds for each image."""
    shutil.copytree(PHOTOGRAPH.folder / "exported", "model")
    file = Path("model/finding.json")
    file.write_text(file.read_text().replace("detr_mediapipe", "mediapipe"))
    rgb = next(iter(vid2vid.read_video(PHOTOGRAPH.folder / "footage/person/test/b.mp4")))
    visualize.save(Path("photo.png"), rgb)
    return rgb


def animate(frame):
    with encoding(
        Path("driver.mp4"), Fraction(25), 18, generated=False, format=replace(H264, primaries=BT2020)
    ) as encode:
        encode(frame)
    main(["synthesize", "--model", "model", "--reference", "photo.png", "--video", "driver.mp4", "--out", "out.mp4"])


def test_a_driver_without_a_person_leaves_nothing_to_resume(photograph, capsys):
    with pytest.raises(SystemExit, match="must show a filmed person, not a rendered skeleton"):
        animate(np.zeros_like(photograph))
    assert "resume" not in capsys.readouterr().err and not [*Path().glob(".unfinished-*")]


def test_the_result_has_the_primaries_of_the_photograph(photograph):
    animate(photograph)
    assert [vid2vid.read_video(name).format.primaries for name in ("driver.mp4", "out.mp4")] == [BT2020, BT709]
