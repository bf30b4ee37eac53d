"""Training in two processes of one machine, and on two machines, which are two torchrun processes on this machine."""

import os
import shutil
import signal
import subprocess
import sys
from contextlib import chdir
from pathlib import Path

import psutil
import pytest

from pipeline.training.phase_cache import saved_step
from tests.conftest import REPOSITORY, change_params
from tests.flows.tiny_project import DATASET, Project
from tests.support.clone import free_port
from tests.support.processes import assert_ended, wait_for
from tests.support.stored_projects import RANKS, open_copy

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def before_training(template: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    project = Project(shutil.copytree(template, tmp_path_factory.mktemp("torchrun") / "project"))
    done = project.run_up_to("dataset")
    assert done.returncode == 0, done.stderr
    return project.root


@pytest.fixture
def project(before_training: Path, tmp_path: Path) -> Project:
    return Project(shutil.copytree(before_training, tmp_path / "a project"))


def torchrun(project: Project, stage: str) -> tuple[list[int], str]:
    """Runs the same command on both machines. Returns their exit statuses and all that they print."""
    settings = {"nnodes": 2, "nproc-per-node": 1, "rdzv-backend": "c10d", "rdzv-endpoint": f"127.0.0.1:{free_port()}"}
    command = [
        *(f"--{name}={value}" for name, value in settings.items()),
        "-m",
        "tests.flows.tiny_pipeline",
        stage,
        "--dataset",
        DATASET,
    ]
    machines = [project.start("torch.distributed.run", *command) for _ in range(2)]
    printed = "".join("".join(machine.communicate()) for machine in machines)
    return [machine.returncode for machine in machines], printed


def test_two_devices_of_one_machine_train_together(project: Project) -> None:
    change_params(project.root / "params.yaml", {"machine": {"devices": 2}, "train": {"batch_size": 2}})
    done = project.stage("train")
    assert done.returncode == 0 and f"train@{DATASET}: 1 computed" in done.stdout, done.stderr
    assert (project.manifest("train").parent / "text").read_text() == "3 by 2, written by 0"


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
@pytest.mark.spawn
def test_no_process_of_a_training_outlives_its_stage(project: Project, number: int) -> None:
    (project.root / "endless-training").touch()
    change_params(project.root / "params.yaml", {"machine": {"devices": 2}, "train": {"batch_size": 2}})
    with (project.root / "printed.txt").open("w") as output:
        stage = project.start("tests.flows.tiny_pipeline", "train", "--dataset", DATASET, output=output)
    wait_for(lambda: len(list(project.root.glob("training?"))) == 2, 120)
    running = psutil.Process(stage.pid).children(recursive=True)
    stage.send_signal(number)
    assert stage.wait(30) == -number
    assert_ended(running, 30)
    assert "out of memory" not in (project.root / "printed.txt").read_text()


def test_two_machines_train_together_and_reuse_the_result(project: Project) -> None:
    for counts in ("1 computed, 0 reused", "0 computed, 1 reused"):
        statuses, printed = torchrun(project, "train")
        assert statuses == [0, 0] and printed.count(f"train@{DATASET}: {counts}, 0 failed") == 1, printed
    assert (project.manifest("train").parent / "text").read_text() == "3 by 2, written by 0"
    assert "0 computed, 1 reused" in project.stage("train").stdout  # without torchrun


def test_an_input_error_on_the_second_machine_ends_both(project: Project) -> None:
    (project.root / "refuse-maps").touch()
    statuses, printed = torchrun(project, "train")
    assert all(statuses) and "the maps are upside down\n" in printed, printed


def test_all_processes_end_if_the_first_refuses_its_settings(project: Project) -> None:
    (project.root / "refuse-settings").touch()
    statuses, printed = torchrun(project, "train")
    assert all(statuses) and "the batch is too small\n" in printed, printed


def test_a_process_that_cannot_read_its_settings_tells_the_others(project: Project) -> None:
    ranks = {"WORLD_SIZE": "2", "LOCAL_WORLD_SIZE": "1", "LOCAL_RANK": "0", "RANK": "1"}
    variables = {**os.environ, **ranks, "PYTHONPATH": str(REPOSITORY), "V2V_MACHINE_DEVICE": "gpu"}
    command = [sys.executable, "-m", "flows.stage", "train", "--dataset", "any"]
    assert subprocess.run(command, cwd=project.root, env=variables, capture_output=True).returncode == 1
    (failure,) = project.root.glob(".store/.unfinished/failed-*")
    assert "V2V_MACHINE_DEVICE" in failure.read_text()


WAITS_OR_FAILS = """
import os, sys, time
from pathlib import Path
from pipeline.runtime import torchrun
with torchrun.failing_together(Path(sys.argv[1])):
    time.sleep(100) if os.environ["RANK"] == "1" else 1 / 0
"""


def test_a_process_names_the_failure_of_another(tmp_path: Path) -> None:
    """Without torchrun, which may end it before it has printed that."""
    command = [sys.executable, "-c", WAITS_OR_FAILS, str(tmp_path)]
    variables = [
        {**os.environ, "WORLD_SIZE": "2", "LOCAL_WORLD_SIZE": "1", "LOCAL_RANK": "0", "RANK": rank} for rank in "01"
    ]
    _, waiting = (subprocess.run(command, env=own, capture_output=True, text=True, timeout=60) for own in variables)
    assert waiting.returncode and "process 0 has failed: " in waiting.stderr and "division by zero" in waiting.stderr


SLOW_THEN_FROZEN = """
import itertools, os, signal, subprocess, time, torch
from pathlib import Path
from pipeline.runtime import watchdog

def slow_compiler(graph, _inputs):
    time.sleep(4)
    return graph

def build():
    steps, is_second = itertools.count(1), os.environ.get("RANK") == "1"

    def loss(fake, *_):
        step = next(steps)
        if step == 1 and is_second:
            torch.compile(lambda x: x + 1, backend=lambda graph, _: graph)(torch.ones(1))  # for the imports
        if step == 2:
            watchdog._watchdog.stall_seconds //= 100  # only now, because a busy machine starts slowly
        if step == 2 and is_second:
            torch.compile(lambda x: x * 2, backend=slow_compiler)(torch.ones(1))
        if step == 3:  # the whole run is suspended
            subprocess.Popen(f"sleep 4; kill -CONT {os.getpid()}", shell=True)
            os.kill(os.getpid(), signal.SIGSTOP)
        if step == 5 and is_second:
            Path("frozen").write_text(str(os.getpid()))
            os.kill(os.getpid(), signal.SIGSTOP)
        return fake.mean()

    return loss
"""


def test_only_a_frozen_process_ends_a_training_and_the_saved_state_is_kept(tmp_path: Path) -> None:
    project = Project(tmp_path)
    with chdir(tmp_path):
        open_copy(RANKS)
    (project.root / "frozen.py").write_text(SLOW_THEN_FROZEN)
    train = {"losses": {"frozen": {"file": "frozen.py", "weight": 1.0}}, "save_every": 2}
    changes = {"machine": {"stall_seconds": 300}, "datasets": {"ranks": {"train": train}}}
    change_params(project.root / "params.yaml", changes)
    with (log := project.root / "printed.txt").open("w") as output:
        stage = project.start("flows.stage", "train", "--dataset", "ranks", output=output)
    wait_for(lambda: " waits in " in log.read_text() or stage.poll() is not None)
    assert (project.root / "frozen").is_file(), log.read_text()
    wait_for(lambda: any(project.root.glob(".store/**/error.txt")))
    os.kill(int((project.root / "frozen").read_text()), signal.SIGKILL)  # torchrun would do so after a minute
    assert stage.wait() == 1
    assert "no process of the training has made progress for 3 s" in log.read_text()
    assert [saved_step(work) for work in project.root.glob(".store/work/*")] == [4]
