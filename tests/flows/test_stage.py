"""The command of a DVC stage, without a Prefect server."""

import os
import shlex
import subprocess
import sys

import psutil
import pytest

from flows import environment
from pipeline.engine.workers.worker import Outcome
from tests.conftest import REPOSITORY
from tests.flows.tiny_project import DATASET, Project
from tests.support.processes import MAX_SECONDS, assert_ended


@pytest.mark.slow
def test_a_stage_runs_without_prefect_if_no_server_answers(project: Project) -> None:
    missing_input = project.stage("segmentation")
    assert missing_input.returncode == 1 and missing_input.stderr.count("\n") == 1
    assert f"data/{DATASET}/clips/manifest.csv is missing" in missing_input.stderr

    project.variables[environment.API_URL] = "http://127.0.0.1:1/api"
    clips = project.stage("clips")
    assert clips.returncode == 0 and "1 computed, 0 reused, 0 failed" in clips.stdout
    assert f"no Prefect server answers at http://127.0.0.1:1/api: clips@{DATASET} continues\n" in clips.stderr


STAGE = """
import os, time
from flows.stage import watch_dvc
from pipeline.runtime.subprocesses import terminate_when
terminate_when(watch_dvc())
print(os.getpid(), flush=True)
time.sleep(100)
"""


@pytest.mark.slow
@pytest.mark.parametrize("after", ["", "; true"], ids=["shell-replaced", "shell-stays"])
@pytest.mark.timeout(MAX_SECONDS)
def test_a_stage_ends_with_dvc(after: str) -> None:
    command = ["sh", "-c", f"{shlex.join([sys.executable, '-c', STAGE])}{after}"]
    like_dvc = [sys.executable, "-c", f"import subprocess; subprocess.run({command!r})", "repro"]
    dvc = subprocess.Popen(
        like_dvc,
        stdout=subprocess.PIPE,
        text=True,
        env={**os.environ, "PYTHONPATH": str(REPOSITORY), "DVC_STAGE": "clips@street"},
    )
    assert dvc.stdout is not None
    process = psutil.Process(int(dvc.stdout.readline()))
    dvc.kill()
    assert_ended([process])


def test_failure_messages_name_the_clip_and_the_folder_of_the_traceback() -> None:
    assert str(Outcome("two", "failed", "is empty")) == "two: is empty"
    assert str(Outcome("*", "failed", "OSError: gone", "Traceback ...")) == "OSError: gone (traceback in runs/)"
