"""`python -m pipeline predict`, with untrained networks and a segmentation model that finds only road."""

import shutil
import sys
from pathlib import Path

import numpy as np
import pytest

from models.baselines.map_predictor import MapPredictor
from pipeline import __main__, params, paths
from pipeline.inference.generator import save_generator
from pipeline.io import palettes, video
from pipeline.maps.conditions import labels
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.preprocessing import backends
from pipeline.preprocessing.backends.segmentation import Labels
from tests.conftest import REPOSITORY
from tests.support.untrained import save_untrained

pytestmark = pytest.mark.slow


def run(monkeypatch: pytest.MonkeyPatch, *options: str) -> None:
    monkeypatch.setattr(
        sys, "argv", ["pipeline", "predict", "--model", "smoke", "--video", "seen.mp4", "--out", "future.mp4", *options]
    )
    __main__.main()


def test_predict_writes_the_next_frames(project, monkeypatch):
    shutil.copy(REPOSITORY / "params.yaml", "params.yaml")
    palette = palettes.load("sample_street")
    kind = MapKind(labels.LabelCondition(palette), InstanceCondition())
    road, load = Labels(palette, lambda rgb: np.zeros(rgb.shape[:3], np.uint8)), backends.load
    monkeypatch.setattr(
        backends,
        "load",
        lambda section, **passed: road if isinstance(section, params.Segmentation) else load(section, **passed),
    )
    video.write_mp4(Path("seen.mp4"), np.full((3, 40, 80, 3), 200, np.uint8), "10/1", 18)
    with pytest.raises(SystemExit, match="add predicted_maps to tables.methods"):
        run(monkeypatch)

    arguments = {"map_channels": kind.channels, "past_frames": 3, "width": 4, "downsamplings": 1}
    save_generator(
        paths.networks(paths.stage("smoke", "methods") / "predicted_maps-0"), MapPredictor(**arguments), arguments, kind
    )
    save_untrained(paths.stage("smoke", "methods") / "vid2vid-0", kind)
    paths.stage("smoke", "segmentation_model").mkdir(parents=True)
    (paths.stage("smoke", "segmentation_model") / "network.safetensors").touch()
    run(monkeypatch, "--frames", "5")
    assert video.properties(Path("future.mp4")) == video.VideoProperties(
        num_frames=5, height=32, width=64, frames_per_second="10/1"
    )
    assert next(video.frames(Path("future.mp4"))).mean() > 50  # the seen frames are bright
