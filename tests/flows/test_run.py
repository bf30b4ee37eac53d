import logging
import os
import signal
import sys
from pathlib import Path
from subprocess import PIPE, Popen

import psutil
import pytest
from dvc.exceptions import ReproductionError
from dvc.stage.exceptions import StageCmdFailedError

from flows import environment
from flows.dvc_commands import REPRO
from flows.quiet_dvc import is_news, skip_unused_stages
from flows.run import run
from pipeline.errors import InputError
from tests.flows.processes import assert_ended, wait_for
from tests.flows.tiny_project import DATASET, REPOSITORY, Project

DVC = """
import signal, sys, time

def release_locks(*_):
    time.sleep(1)  # `subprocess.run` would kill it before
    print("released", flush=True)
    sys.exit(1)

signal.signal(signal.SIGINT, release_locks)
print("started", flush=True)
time.sleep(60)
"""


def test_a_wrong_folder_does_not_become_a_project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    with pytest.raises(InputError, match="params.yaml is not in this folder .*: change to your project"):
        run("mine")
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize(("status", "shown"), [(1, False), (130, False), (-9, True), (137, True)])
def test_dvc_only_reports_stages_that_could_not_say_why_they_ended(status: int, shown: bool) -> None:
    error = ReproductionError("train@a")
    error.__cause__ = StageCmdFailedError("vid2vid stage train", status)
    assert is_news(logging.LogRecord("dvc", logging.ERROR, "", 0, "", None, (type(error), error, None))) is shown


@pytest.mark.slow
def test_the_reason_of_dvc_is_printed_but_not_its_advice(project: Project) -> None:
    """`dvc --quiet` hides both."""
    run = ["flows.quiet_dvc", *REPRO, f"clips@{DATASET}"]
    done = project.run(*run)
    assert done.returncode == 0 and done.stdout.count("\n") == 1 and f"clips@{DATASET}: 1 computed" in done.stdout
    project.raw(one="bad")
    failed = project.run("flows.quiet_dvc", *REPRO, f"clips@{DATASET}", f"segmentation@{DATASET}")
    assert failed.returncode == 1 and "the labels are upside down" in failed.stderr and "ERROR" not in failed.stderr
    (project.root / "dvc.lock").write_text("<<<<<<< HEAD\nschema: 1\n=======\n")
    unreadable = project.run(*run)
    assert (unreadable.returncode, unreadable.stdout) == (1, "") and "dvc.lock' is invalid" in unreadable.stderr


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_the_stage_ends_with_the_command(project: Project, number: int) -> None:
    project.raw(one="slow")
    command = [sys.executable, "-m", "flows.quiet_dvc", *REPRO, f"clips@{DATASET}"]
    run = f"import sys; from flows.run import run_to_end; sys.exit(run_to_end({command!r}))"
    variables = environment.variables(PYTHONPATH=str(REPOSITORY), **{environment.API_URL: ""})
    with Popen([sys.executable, "-c", run], cwd=project.root, env=variables, stderr=PIPE, text=True) as process:
        wait_for((project.root / "slow").exists, 60)
        running = psutil.Process(process.pid).children(recursive=True)
        process.send_signal(number)
        said = process.communicate()[1]
    assert len(running) > 1
    assert_ended(running)
    if number == signal.SIGTERM:
        assert process.returncode == 128 + signal.SIGTERM and said.endswith(
            "To continue, run the same command again.\n"
        )


@pytest.mark.slow
def test_after_ctrl_c_dvc_can_release_its_locks() -> None:
    command = f"from flows.run import run_to_end; run_to_end([{sys.executable!r}, '-c', {DVC!r}])"
    with Popen(
        [sys.executable, "-c", command], cwd=REPOSITORY, stdout=PIPE, stderr=PIPE, text=True, start_new_session=True
    ) as process:
        assert process.stdout
        assert process.stdout.readline() == "started\n"
        os.killpg(process.pid, signal.SIGINT)
        assert process.stdout.read() == "released\n"


def test_stages_run_without_the_shortcut_if_dvc_lacks_its_function(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr("dvc.stage.run.cmd_run")
    skip_unused_stages()
    assert not hasattr(sys.modules["dvc.stage.run"], "cmd_run")
