"""`vid2vid run` with the stages of tiny_pipeline, real workers and real DVC."""

import signal
from pathlib import Path

import psutil
import pytest

from flows.run import run
from pipeline.errors import InputError
from tests.flows.processes import assert_ended, wait_for
from tests.flows.tiny_project import DATASET, Project


def test_a_wrong_folder_does_not_become_a_project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    with pytest.raises(InputError, match="params.yaml is not in this folder .*: change to your project"):
        run("mine")
    assert not list(tmp_path.iterdir())


@pytest.mark.slow
def test_finished_stages_are_recorded_although_a_later_one_fails(project: Project) -> None:
    project.raw(one="1", two="bad")
    failed = project.run_up_to("dataset")
    assert (
        failed.returncode == 1 and "two: the labels are upside down" in failed.stderr and "ERROR" not in failed.stderr
    )
    assert list(project.lock()) == [f"clips@{DATASET}"]
    assert "didn't change, skipping" in project.run("dvc", "repro", f"clips@{DATASET}").stdout


@pytest.mark.slow
def test_the_workers_of_one_stage_compute_the_next(project: Project) -> None:
    project.raw(one="slow")
    process = project.start_run("optical_flow")
    wait_for((project.root / "slow").exists, 60)
    workers_of_clips = {child.pid for child in psutil.Process(process.pid).children()}
    (project.root / "go").touch()
    _, errors = process.communicate()
    assert process.returncode == 0, errors
    assert int((project.root / "workers.txt").read_text()) in workers_of_clips


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
def test_the_workers_end_with_the_run_and_no_lock_stays(project: Project, number: int) -> None:
    project.raw(one="slow")
    process = project.start_run("clips")
    wait_for((project.root / "slow").exists, 60)
    running = psutil.Process(process.pid).children(recursive=True)
    process.send_signal(number)
    said = process.communicate()[1]
    assert running
    assert_ended(running)
    if number != signal.SIGKILL:
        assert process.returncode == 128 + number and said.endswith("To continue, run the same command again.\n")
    (project.root / "go").touch()
    assert project.run_up_to("clips").returncode == 0


@pytest.mark.slow
def test_a_stage_locks_its_files_against_dvc_and_other_runs(project: Project) -> None:
    assert project.run_up_to("clips").returncode == 0
    project.raw(one="slow")
    process = project.start_run("clips")
    wait_for((project.root / "slow").exists, 60)
    refused = [project.run("dvc", *command, f"clips@{DATASET}") for command in (["repro"], ["commit", "--force"])]
    refused.append(project.run_up_to("clips"))
    (project.root / "go").touch()
    process.communicate()
    assert process.returncode == 0
    for done in refused:
        assert done.returncode and "is busy" in done.stderr and f"vid2vid, for clips@{DATASET}" in done.stderr


@pytest.mark.slow
def test_dvc_repro_gets_back_the_output_of_a_stage_that_fails(project: Project) -> None:
    assert project.run_up_to("segmentation").returncode == 0
    project.raw(one="bad")
    assert project.run("dvc", "repro", f"segmentation@{DATASET}").returncode
    assert (project.manifest("segmentation").parent / "one/text").read_text() == "1"
