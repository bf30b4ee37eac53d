"""Builds small datasets of streets, people and faces."""

from pathlib import Path

import numpy as np
import pytest

from pipeline import paths
from pipeline.engine import raw_scan, runner
from pipeline.io.annotations import keypoint_files
from pipeline.project import new_dataset
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params
from tests.support.streets import frame, label, objects, write

MAPS = ("segmentation", "instances", "edges", "pose")
SMALL = {
    "clips": {"width": 96, "height": 48, "frames": 10},
    "optical_flow": {"strides": [1, 3], "options": {"preset": "ultrafast"}},
}


def build(name: str, settings: dict) -> None:
    change_params(paths.PARAMS, {"datasets": {name: {"segmentation_model": {"architecture": None}, **settings}}})
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    raw_scan.scan(name)
    for stage in ("clips", "segmentation_model", "optical_flow", *MAPS, "extra_maps", "dataset"):
        summary = runner.run(stage, name)
        assert not summary.failed, summary.errors()


def street(split: str) -> tuple[str, dict]:
    """Its objects have ids like those of Cityscapes, and two of its classes are black."""
    write(f"raw/{split}_B/a/{{}}.png", frame, range(10))
    write(f"raw/{split}_A/a/{{}}.png", lambda t: np.where(label(t) == 23, t % 2, label(t)).astype(np.uint8), range(10))
    write(f"raw/{split}_inst/a/{{}}.png", lambda t: np.array([0, 1001, 3], np.uint16)[objects(t)], range(10))
    return "paired", {"edges": {"backend": "canny"}, "source": {"instances_linked": True, "no_instance": 0}}


def face(split: str) -> tuple[str, dict]:
    write(f"raw/{split}_img/a/{{}}.png", frame, range(10))
    (folder := Path(f"raw/{split}_keypoints/a")).mkdir(parents=True)
    for t in range(10):
        np.savetxt(folder / f"{t}.txt", np.random.default_rng(t).uniform(5, 40, (68, 2)), delimiter=",")
    return "paired_faces", {}


def face_with_irises(split: str) -> tuple[str, dict]:
    like, _ = face(split)
    (folder := Path(f"raw/{split}_irises/a")).mkdir(parents=True)
    for t in range(10):
        np.savetxt(folder / f"{t}.txt", [(10 + t, 20), (30, 20)], delimiter=",")
    return like, {"edges": {"options": {"irises": True}}}


def person(split: str) -> tuple[str, dict]:
    write(f"raw/{split}_img/a/{{}}.png", frame, range(10))
    write(
        f"raw/{split}_densepose/a/{{}}.png",
        lambda t: ((objects(t) == 2)[..., None] * (200, 90 + t, 5)).astype(np.uint8),
        range(10),
    )
    (folder := Path(f"raw/{split}_openpose/a")).mkdir(parents=True)
    for t in range(10):
        points = np.random.default_rng(0).uniform((86, 22, 0.5), (91, 38, 1), (1, 137, 3)).astype(
            np.float32
        ) + np.float32([0, t / 9, 0])
        keypoint_files.write_openpose(folder / f"{t}.json", points)
    return "paired_poses", {}


@pytest.fixture
def make(project, monkeypatch):
    paths.PARAMS.write_text(PARAMS_TEXT)
    monkeypatch.setattr("pipeline.engine.checks.preflight.check", lambda *_: None)  # it would download weights

    def make(kind) -> None:
        kind("train")
        like, settings = kind("test")
        new_dataset.run("x", Path("raw"), like)
        build("x", SMALL | settings)

    return make
