from pathlib import Path

import pytest

from flows.last_run import LastRun

FILES = ["params.yaml", "dvc.yaml", "data/a.files.csv", "data/a/clips/one/frames.zip", "own.py"]


@pytest.fixture
def running(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("data/a/clips/one").mkdir(parents=True)
    for file in FILES:
        Path(file).write_text("1")
    Path("dvc.lock").write_text("stages: {clips@a: {deps: [{path: own.py}], outs: [{path: data/a/clips}]}}")
    return LastRun("clips@a", {"a"})


@pytest.mark.parametrize("change", [Path.unlink, lambda file: file.write_text("22")], ids=["removed", "edited"])
@pytest.mark.parametrize("file", [*FILES, "dvc.lock"])
def test_dvc_is_asked_after_any_change(running, file, change):
    running.remember()
    assert LastRun("clips@a", {"a"}).is_current() and not LastRun("report@a", {"a"}).is_current()
    change(Path(file))
    assert not LastRun("clips@a", {"a"}).is_current()


def test_settings_that_change_during_a_run_are_not_taken_for_done(running):
    Path("params.yaml").write_text("2")
    running.remember()
    assert not LastRun("clips@a", {"a"}).is_current()
