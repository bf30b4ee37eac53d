"""`vid2vid run` with the stages of tiny_pipeline, real workers and real DVC."""

import re
import signal
from pathlib import Path

import psutil
import pytest

from flows.run import run
from pipeline.errors import InputError
from tests.flows.tiny_project import DATASET, Project
from tests.support.processes import assert_ended, wait_for

SEGMENTATION = f"segmentation@{DATASET}"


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
    assert f"clips@{DATASET}" in project.lock()
    assert "didn't change, skipping" in project.run("dvc", "repro", f"clips@{DATASET}").stdout


@pytest.mark.slow
@pytest.mark.spawn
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
@pytest.mark.spawn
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
        assert process.returncode == 128 + number and "To continue, run the same command again.\nNo warnings." in said
        assert re.search(r"INFO +Interrupted by (SIGTERM|Ctrl-C) after [\d:]+\.\n$", project.logs()[0])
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


@pytest.mark.slow
@pytest.mark.parametrize("way", ["vid2vid run", "dvc repro"])
def test_a_run_leaves_one_log_with_the_warnings_of_its_workers(project: Project, way: str) -> None:
    def run_to_the_end() -> str:
        done = project.run_up_to("segmentation") if way == "vid2vid run" else project.run("dvc", "repro", SEGMENTATION)
        return done.stderr

    project.variables |= {"SLURM_JOB_ID": "4711", "DASK_SCHEDULER_ADDRESS": "tcp://127.0.0.1:1"}
    project.raw(one="odd 1", two="odd 2", three="bad")
    last_line = [line for line in run_to_the_end().splitlines() if "The log is" in line][-1]
    (text,), (file,) = project.logs(), project.root.glob("runs/*.log")
    assert all(re.match(r"\d{4}-\d\d-\d\dT[\d:]{8}[+-]\d{4} (INFO|WARNING|ERROR) ", line) for line in text.splitlines())
    lines = [line.partition(" ")[2] for line in text.splitlines()]
    assert [line.split()[1] for line in lines[:5]] == ["Command:", "Version:", "Host:", "Devices:", "Slurm"]
    assert "segmentation" in lines[0] and lines[4].endswith("4711")
    assert lines.count("WARNING warning: the labels are odd") == lines.count("WARNING   in two lines") == 1
    assert "WARNING FutureWarning: an old function" in lines and "ERROR   three: the labels are upside down" in lines
    assert f"{SEGMENTATION}: 2 computed, 0 reused, 1 failed" in text and re.match("ERROR .*Failed after", lines[-1])
    unused_dask = text.count("WARNING warning: the Dask cluster at tcp://127.0.0.1:1 is not used")
    assert unused_dask and last_line == f"{2 + unused_dask} warnings. The log is runs/{file.name}"

    project.raw(one="1")
    run_to_the_end()
    assert f"clips@{DATASET} runs again, because " in project.logs()[-1] and "Succeeded after" in project.logs()[-1]
    assert "The log is" not in run_to_the_end() and len(project.logs()) == 2


@pytest.mark.slow
def test_a_log_that_cannot_be_written_stops_nothing(project: Project) -> None:
    (project.root / "runs").write_text("a file in place of the folder")
    done = project.run_up_to("clips")
    assert done.returncode == 0 and done.stderr.endswith(", but it could not be written: File exists\n")


@pytest.mark.slow
def test_a_live_dvc_repro_keeps_its_lock_even_if_its_process_id_means_nothing_here(project: Project) -> None:
    project.raw(one="slow")
    repro = project.start("dvc", "repro", f"clips@{DATASET}")
    wait_for((project.root / "slow").exists, 60)
    rwlock = project.root / ".dvc/tmp/rwlock"
    original = rwlock.read_text()
    rwlock.write_text(original.replace(f'"pid": {repro.pid}', f'"pid": {2**22 + 1}'))  # as from another machine
    refused = project.run_up_to("clips")
    rwlock.write_text(original)
    (project.root / "go").touch()
    repro.communicate()
    assert repro.returncode == 0 and refused.returncode == 1 and f"used by process {2**22 + 1}" in refused.stderr


@pytest.mark.slow
def test_a_kill_leaves_no_lock_on_a_drive_without_file_locks(project: Project, tmp_path: Path) -> None:
    project.variables |= {"NO_LOCKS_IN": str(project.root), "V2V_STORE": str(tmp_path / "store")}
    (tmp_path / "killed.py").write_text(
        "import os\nfrom flows.dvc_records import Recorder\nwith Recorder()._guarding_rwlock():\n    os._exit(9)\n"
    )
    assert project.run("cProfile", str(tmp_path / "killed.py")).returncode == 9  # a module that runs a script
    assert (project.root / ".dvc/tmp/lock").exists() and (project.root / ".dvc/tmp/rwlock.lock").exists()
    assert project.run_up_to("clips").returncode == 0


def test_a_refused_run_leaves_a_log_and_one_line(project: Project, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(project.root)
    with pytest.raises(InputError, match=r"^[^\n]*there is no dataset other[^\n]*$"):
        run("other")
    (text,) = project.logs()
    assert re.search(r"ERROR .*there is no dataset other.*\n.* ERROR +Failed after 00:0\d.\n$", text)


@pytest.mark.slow
def test_an_empty_lock_file_of_dvc_blocks_no_run_whose_first_stage_is_up_to_date(project: Project) -> None:
    assert project.run_up_to("clips").returncode == 0
    (project.root / ".dvc/tmp/rwlock").write_text("")
    done = project.run_up_to("segmentation")
    assert done.returncode == 0 and f"{SEGMENTATION}: 1 computed" in done.stdout, done.stderr


@pytest.mark.slow
@pytest.mark.spawn
def test_an_interrupted_recomputation_goes_on_with_a_plain_run(project: Project) -> None:
    project.raw(one="slow")
    (project.root / "go").touch()
    assert project.run_up_to("segmentation").returncode == 0
    for file in ("go", "slow"):
        (project.root / file).unlink()
    process = project.start("tests.flows.tiny_pipeline", "run", DATASET, "--stage=segmentation", "--recompute=clips")
    wait_for((project.root / "slow").exists, 60)
    process.send_signal(signal.SIGINT)
    assert f"run `vid2vid run {DATASET} --stage segmentation`, without --recompute." in process.communicate()[1]
    (project.root / "go").touch()
    assert project.run_up_to("segmentation").stdout.count(": 1 computed") == 2
    assert len(list(project.root.glob(".store/??/*"))) == 4, "the earlier results are still there"
