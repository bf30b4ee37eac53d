"""`dvc repro` on the data set `smoke`."""

import json
import os
import re
import shutil
import signal
import subprocess
import time
from contextlib import chdir
from pathlib import Path
from unittest import mock

import pytest
import torch

from benchmarks.deployments import prefect_server, run_deployment
from tests.clone import Clone
from tests.conftest import change_params

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def finished(tmp_path_factory: pytest.TempPathFactory) -> Clone:
    """A clone in which all stages have run: first those of `preprocess/smoke`, on a real Prefect server.

    Its path has a space.
    """
    clone = Clone(tmp_path_factory.mktemp("journey") / "a project")
    with chdir(clone.root), mock.patch.dict(os.environ, {**clone.variables, "PYTHONPATH": str(clone.root)}, clear=True):
        with prefect_server() as api_url:
            run_deployment("preprocess/smoke", api_url)
        assert "Stage 'dataset@smoke' didn't change" in clone.run("dvc", "repro", "report@smoke")
    return clone


@pytest.fixture
def project(finished: Clone, tmp_path: Path) -> Clone:
    """A copy of it for each test. Results are hard links."""

    def copy(source: str, destination: str) -> None:
        is_result = Path(source).parts[len(finished.root.parts)] in (
            "data",
            ".store",
            "reports",
        ) and not source.endswith(".csv")
        (os.link if is_result else shutil.copy2)(source, destination)

    return Clone(shutil.copytree(finished.root, tmp_path / "a project", copy_function=copy))


def counts(printed: str, stage: str) -> tuple[int, int]:
    """The numbers of computed and reused results, from the summary of a stage."""
    found = re.findall(rf"^{stage}@smoke: (\d+) computed, (\d+) reused, 0 failed", printed, re.MULTILINE)
    assert found, printed
    return int(found[-1][0]), int(found[-1][1])


def test_a_second_run_does_nothing_and_files_are_stored_only_once(finished):
    assert "Data and pipelines are up to date" in finished.run("dvc", "repro", "report@smoke")
    assert json.loads(finished.run("dvc", "status", "--json", "report@smoke")) == {}
    assert "vid2vid" in finished.run("dvc", "metrics", "show")
    (frames,) = (finished.root / "data/smoke/clips").glob("test-*/frames.zip")
    links = [path for path in finished.root.rglob("*") if path.is_file() and path.samefile(frames)]
    assert {path.relative_to(finished.root).parts[0] for path in links} == {"data", ".store", ".dvc"}


def test_a_new_test_clip_is_the_only_clip_that_is_computed(project):
    change_params(project.root / "params.yaml", {"datasets": {"smoke": {"source": {"test_clips": 2}}}})
    printed = project.run("dvc", "repro", "synthesize@smoke")
    assert [counts(printed, stage) for stage in ("clips", "segmentation", "optical_flow", "instances")] == [(1, 3)] * 4
    assert [counts(printed, stage) for stage in ("segmentation_model", "train")] == [(0, 1)] * 2
    assert counts(printed, "synthesize") == (1, 1)


def test_a_killed_training_continues(project):
    change_params(project.root / "params.yaml", {"datasets": {"smoke": {"train": {"steps": 60}}}})
    work = project.root / ".store" / "work"
    command = subprocess.Popen(
        ["dvc", "repro", "train@smoke"], cwd=project.root, env=project.variables, start_new_session=True
    )
    deadline = time.monotonic() + 300
    while not (states := list(work.glob("*/state.pt"))):
        assert time.monotonic() < deadline
        time.sleep(0.1)
    os.killpg(command.pid, signal.SIGKILL)
    command.wait()
    time.sleep(2)  # the stage notices that DVC is gone
    step = torch.load(states[0], weights_only=True)["step"]
    assert 2 <= step < 62
    assert f"train: continues after step {step} of 62" in project.run("dvc", "repro", "train@smoke")
