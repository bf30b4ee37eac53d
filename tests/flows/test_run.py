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
def test_a_failure_skips_only_the_stages_that_depend_on_it(project: Project) -> None:
    project.raw(one="1", two="bad")
    failed = project.run_up_to("dataset")
    assert failed.returncode == 1 and failed.stderr.count("two: the labels are upside down") == 1
    *table, summary = failed.stdout.splitlines()[-5:]
    results = {"clips": "ran", "segmentation": "failed", "optical_flow": "ran"}
    assert dict(re.findall(r"(\w+)@\S+ +(\w+)", "\n".join(table))) == results | {"dataset": "skipped"}
    assert table[-1].endswith(f"it needs {SEGMENTATION}") and table[-1] in project.logs()[0]
    assert summary == "2 stages ran, 0 were up to date, 1 failed, 1 skipped"
    assert list(project.lock()) == [f"{stage}@{DATASET}" for stage in results if stage != "segmentation"]
    assert len(set((project.root / "workers.txt").read_text().split())) <= 2


@pytest.mark.slow
@pytest.mark.spawn
def test_the_workers_end_with_a_killed_run_and_serve_all_stages_of_the_next(project: Project) -> None:
    project.raw(one="slow")
    for is_killed in (True, False):
        (project.root / "slow").unlink(missing_ok=True)
        process = project.start_run("optical_flow")
        wait_for((project.root / "slow").exists, 60)
        workers_of_clips = psutil.Process(process.pid).children(recursive=True)
        process.kill() if is_killed else (project.root / "go").touch()
        _, errors = process.communicate()
        assert_ended(workers_of_clips)
    assert process.returncode == 0, errors
    assert int((project.root / "workers.txt").read_text()) in [worker.pid for worker in workers_of_clips]


@pytest.mark.slow
@pytest.mark.spawn
def test_ctrl_c_ends_a_recomputation_beside_a_gpu_and_a_plain_run_resumes_it(project: Project) -> None:
    """With a GPU, the stages run in threads."""
    project.raw(one="slow")
    (project.root / "go").touch()
    assert project.run_up_to("segmentation").returncode == 0
    for file in ("go", "slow"):
        (project.root / file).unlink()
    options = "--stage segmentation --device cuda"
    process = project.start("tests.flows.tiny_pipeline", "run", DATASET, *options.split(), "--recompute=clips")
    wait_for((project.root / "slow").exists, 60)
    running = psutil.Process(process.pid).children(recursive=True)
    for each in (*running, process):  # as a terminal does
        each.send_signal(signal.SIGINT)
    said = process.communicate()[1]
    assert_ended(running)
    assert process.returncode == 130 and "Traceback" not in said
    assert f"run `vid2vid run {DATASET} {options}`, without --recompute.\nThe log is runs/" in said
    assert re.search(r"INFO +Interrupted by Ctrl-C after [\d:]+\.\n$", project.logs()[-1])
    (project.root / "go").touch()
    assert project.run_up_to("segmentation").stdout.count(": 1 computed") == 2
    assert len(list(project.root.glob(".store/??/*"))) == 4, "the earlier results are still there"


@pytest.mark.slow
def test_with_a_gpu_a_stage_runs_beside_a_slow_one(project: Project) -> None:
    project.raw(one="waits")
    done = project.run("tests.flows.tiny_pipeline", "run", DATASET, "--stage=dataset", "--device=cuda")
    assert done.returncode == 0, done.stderr
    assert done.stdout.index("optical_flow@") < done.stdout.index(SEGMENTATION)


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
    ending = run_to_the_end().rpartition("Warnings:\n")[2].splitlines()
    assert {"  the labels are odd", "  FutureWarning: an old function"} < set(ending)
    last_line = [line for line in ending if "The log is" in line][-1]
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
    assert re.search(r"ERROR .*there is no dataset other.*\n.* ERROR +Failed after 00:\d\d.\n$", text)


@pytest.mark.slow
def test_an_empty_lock_file_of_dvc_blocks_no_run_whose_first_stage_is_up_to_date(project: Project) -> None:
    assert project.run_up_to("clips").returncode == 0
    (project.root / ".dvc/tmp/rwlock").write_text("")
    done = project.run_up_to("segmentation")
    assert done.returncode == 0 and f"{SEGMENTATION}: 1 computed" in done.stdout, done.stderr
