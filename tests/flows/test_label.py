"""`vid2vid label` only opens for labels that were found in the footage. The page itself: tests/pipeline/label."""

import numpy as np
import pytest
from PIL import Image

from flows import label
from pipeline import paths
from pipeline.errors import InputError
from pipeline.io import video
from pipeline.project import create, new_from_footage
from tests.conftest import change_params


@pytest.fixture
def footage(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    create.create_if_missing()
    noise = np.random.default_rng(0).integers(0, 255, (48, 64, 3)).astype(np.uint8)
    video.write_mp4(tmp_path / "drive.mp4", (np.roll(noise, t, axis=1) for t in range(60)), "25/1", crf=18)
    for t in range(40):
        for folder, value in (("images", 90), ("labels", t % 12)):
            (tmp_path / "painted" / folder).mkdir(parents=True, exist_ok=True)
            Image.new("L", (64, 48), value).save(tmp_path / "painted" / folder / f"{t}.png")
    return tmp_path


@pytest.mark.slow
def test_other_labels_are_refused(footage):
    new_from_footage.run("own", footage / "drive.mp4", "street", quick=True)
    new_from_footage.run("lines", footage / "drive.mp4", "edges", quick=True)
    new_from_footage.run("street", footage / "painted", "street", quick=True)
    # the segmentation model of `street` labels it
    new_from_footage.run("later", footage / "drive.mp4", "street", quick=True)
    for name, sentence in (
        ("nothing", "there is no dataset nothing"),
        ("lines", "lines learns without labels: `vid2vid new PATH --task street"),
        ("street", "the labels of street come from its label images"),
        ("later", "come from the segmentation model of street: run `vid2vid label street`"),
    ):
        with pytest.raises(InputError, match=sentence):
            label.run(name, None, browser=False)
    change_params(paths.PARAMS, {"versions": {"clips": 1}})
    with pytest.raises(InputError, match="run `vid2vid update`"):
        label.run("own", None, browser=False)
