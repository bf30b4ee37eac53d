"""Training in two processes of one machine, and on two machines, which are two torchrun processes on this machine."""

import signal

import psutil
import pytest

from tests.clone import free_port
from tests.conftest import change_params
from tests.flows.processes import assert_ended, wait_for
from tests.flows.tiny_project import DATASET, Project

pytestmark = pytest.mark.slow


def run_stages_before_training(project: Project) -> None:
    for stage in ("clips", "segmentation", "optical_flow", "dataset"):
        done = project.stage(stage)
        assert done.returncode == 0, done.stderr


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
    printed = "".join("".join(machine.communicate(timeout=300)) for machine in machines)
    return [machine.returncode for machine in machines], printed


def test_two_devices_of_one_machine_train_together(project: Project) -> None:
    run_stages_before_training(project)
    change_params(project.root / "params.yaml", {"machine": {"devices": 2}, "train": {"batch_size": 2}})
    done = project.stage("train")
    assert done.returncode == 0 and f"train@{DATASET}: 1 computed" in done.stdout, done.stderr
    assert (project.manifest("train").parent / "text").read_text() == "3 by 2, written by 0"


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_no_process_of_a_training_outlives_its_stage(project: Project, number: int) -> None:
    project.raw(one="endless")
    run_stages_before_training(project)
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
    run_stages_before_training(project)
    for counts in ("1 computed, 0 reused", "0 computed, 1 reused"):
        statuses, printed = torchrun(project, "train")
        assert statuses == [0, 0] and printed.count(f"train@{DATASET}: {counts}, 0 failed") == 1, printed
    assert (project.manifest("train").parent / "text").read_text() == "3 by 2, written by 0"
    assert "0 computed, 1 reused" in project.stage("train").stdout  # without torchrun


def test_an_input_error_on_the_second_machine_ends_both(project: Project) -> None:
    project.raw(two="refused")
    run_stages_before_training(project)
    statuses, printed = torchrun(project, "train")
    assert all(statuses) and "the maps are upside down\n" in printed, printed


def test_all_processes_end_if_the_first_refuses_its_settings(project: Project) -> None:
    run_stages_before_training(project)
    (project.root / "refuse-settings").touch()
    statuses, printed = torchrun(project, "train")
    assert all(statuses) and "process 0 has failed: the batch is too small\n" in printed, printed
