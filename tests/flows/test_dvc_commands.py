"""Real DVC runs the stages of tiny_pipeline."""

import errno

import pytest

from flows import dvc_commands, environment
from pipeline.engine.stages import Target
from tests.flows.tiny_project import DATASET, REPOSITORY, Project

pytestmark = pytest.mark.slow


def test_dvc_works_on_a_drive_without_locks(project: Project, monkeypatch: pytest.MonkeyPatch) -> None:
    def no_locks(*_: object) -> None:
        raise OSError(errno.ENOLCK, "No locks available")

    monkeypatch.chdir(project.root)
    monkeypatch.setenv("PYTHONPATH", str(REPOSITORY))
    old = project.root / ".dvc/tmp/lock"
    old.touch()
    dvc_commands.allow_drives_without_locks()
    assert old.exists()
    monkeypatch.setattr("fcntl.flock", no_locks)
    dvc_commands.allow_drives_without_locks()
    assert not old.exists() and "hardlink_lock = true" in (project.root / ".dvc/config.local").read_text()
    assert project.run("flows.quiet_dvc", *dvc_commands.REPRO, f"clips@{DATASET}").returncode == 0


def test_a_flow_learns_how_each_stage_ended(project: Project, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(project.root)
    monkeypatch.setenv("PYTHONPATH", str(REPOSITORY))
    monkeypatch.setenv(environment.API_URL, "")
    project.raw(one="1", two="bad")
    stages = [Target(name, DATASET) for name in ("clips", "segmentation", "optical_flow")]
    first, second = (
        list(dvc_commands.repro(some, force=False, variables={}, log=lambda line: None).values())
        for some in (stages[:1], stages)
    )
    assert [done.result for done in first + second] == ["ran", "unchanged", "failed", "not run"]
    assert first[0].counts.startswith("2 computed, 0 reused, 0 failed in ")
    assert second[1].errors == "two: the labels are upside down"
