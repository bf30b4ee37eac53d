"""A real Dask scheduler and two workers on this machine."""

import shutil
import subprocess
import sys
from pathlib import Path

import dask
import pytest

from pipeline import paths
from pipeline.engine import runner
from pipeline.errors import InputError
from pipeline.fingerprint import file_sha256
from tests.clone import free_port
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params

pytestmark = pytest.mark.slow

KILLS_A_DASK_WORKER = """
import os, signal, time
from contextlib import suppress

def build():
    with suppress(FileNotFoundError):
        os.remove("kill")
        os.kill(os.getppid(), signal.SIGKILL)
        time.sleep(100)
    return lambda rgb: rgb[..., :1].copy()
"""


@pytest.fixture(scope="module")
def address(tmp_path_factory):
    port = free_port()
    address = f"tcp://127.0.0.1:{port}"
    worker = ["worker", address, "--nthreads", "1"]
    local = ["--host", "127.0.0.1", "--no-dashboard", "--dashboard-address", "127.0.0.1:0"]
    processes = [
        subprocess.Popen([sys.executable, "-m", "dask", *command, *local], cwd=tmp_path_factory.mktemp("elsewhere"))
        for command in (["scheduler", "--port", str(port)], worker, worker)
    ]
    yield address
    for process in reversed(processes):
        process.terminate()
        process.wait()


@pytest.fixture(autouse=True)
def smoke(project):
    Path("mine.py").write_text(KILLS_A_DASK_WORKER)
    paths.PARAMS.write_text(PARAMS_TEXT)
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"smoke": {"edges": {"backend": "mine.py"}}}})


def hashes(task_runner):
    change_params(paths.PARAMS, {"machine": {"task_runner": task_runner}})
    shutil.rmtree(paths.store(), ignore_errors=True)
    for stage in ("clips", "edges"):
        summary = runner.run(stage, "smoke")
        assert summary.computed and not summary.failed
    return {file: file_sha256(file) for file in paths.DATA.rglob("*.*")}


def test_a_cluster_that_loses_a_worker_gives_the_files_of_a_local_run(address):
    expected = hashes("local")
    Path("kill").touch()
    with dask.config.set({"scheduler-address": address}):
        assert hashes("dask") == expected
    assert not Path("kill").exists()


def test_without_an_address_a_cluster_is_started():
    assert hashes("dask") == hashes("local")


def test_a_worker_that_does_not_see_the_project_says_so(address, monkeypatch):
    monkeypatch.setattr(Path, "cwd", lambda *_: Path("/only/here"))
    with (
        dask.config.set({"scheduler-address": address}),
        pytest.raises(InputError, match="Dask worker on .* does not see /only/here"),
    ):
        hashes("dask")
