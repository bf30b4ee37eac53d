"""Runs `vid2vid new` in an empty project, and reads the splits."""

import shutil
from pathlib import Path

import pytest

from pipeline import paths
from pipeline.__main__ import main
from pipeline.params.file import load
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import find_sequences
from pipeline.runtime.progress import notice
from tests.conftest import REPOSITORY


@pytest.fixture(autouse=True)
def empty_project(project, monkeypatch):
    shutil.copy(REPOSITORY / "params.yaml", paths.PARAMS)
    monkeypatch.setattr("pipeline.project.machine.count_gpus", lambda: 0)
    monkeypatch.setattr("pipeline.engine.checks.preflight.check", lambda *_: None)  # it would download weights
    notice.cache_clear()


def new(options: str = "--task street --quick"):
    main(["new", "raw", "--name", "x", *options.split()])
    return load(paths.PARAMS).entry("x")


def splits(name="x"):
    sequences = find_sequences(load(paths.PARAMS).entry(name).source, raw_files.names(Path("raw")))
    return {
        sequence.name: {0: "train", "all": "test"}.get(sequence.parameters["test_frames"], "both")
        for sequence in sequences
    }
