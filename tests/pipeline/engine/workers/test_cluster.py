"""A real Dask scheduler and two workers on this machine."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import dask
import distributed
import pytest

from pipeline import paths
from pipeline.engine import runner
from pipeline.errors import InputError
from pipeline.io.store import Store
from pipeline.runtime.hashing import file_sha256
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params
from tests.support.clone import free_port
from tests.support.processes import MAX_SECONDS

pytestmark = [pytest.mark.slow, pytest.mark.timeout(MAX_SECONDS)]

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

NOTES_ITS_GPU = """
import os, pathlib

def build():
    pathlib.Path(f"{os.getppid()}.gpu").write_text(os.environ["CUDA_VISIBLE_DEVICES"])
    return lambda rgb: rgb[..., :1].copy()
"""


@pytest.fixture(scope="module")
def address(tmp_path_factory):
    port = free_port()
    address = f"tcp://127.0.0.1:{port}"
    worker = ["worker", address, "--nthreads", "1"]
    local = ["--host", "127.0.0.1", "--no-dashboard", "--dashboard-address", "127.0.0.1:0"]
    processes = [
        subprocess.Popen(
            [sys.executable, "-m", "dask", *command, *local],
            cwd=tmp_path_factory.mktemp("elsewhere"),
            env=os.environ | {"CUDA_VISIBLE_DEVICES": "4,5"},
        )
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


@pytest.mark.parametrize(("devices", "gpus"), [(2, ["4", "5"]), (1, ["4", "4"])])
def test_workers_that_see_the_same_gpus_spread_over_them_or_say_so(address, capsys, devices, gpus):
    runner.run("clips", "smoke")
    Path("mine.py").write_text(NOTES_ITS_GPU)
    change_params(paths.PARAMS, {"machine": {"task_runner": "dask", "device": "cuda", "devices": devices}})
    with dask.config.set({"scheduler-address": address}):
        with distributed.Client() as client:
            client.wait_for_workers(2)
        assert not runner.run("edges", "smoke").failed
    assert sorted(file.read_text() for file in Path().glob("*.gpu")) == gpus
    assert ("share GPUs" in capsys.readouterr().err) == (devices == 1)


def test_a_result_is_found_although_its_absence_is_remembered(address, monkeypatch):
    """A stand-in for NFS: a missing result stays missing until its parent folder is opened."""
    missing, has, scandir = set(), Store.has, os.scandir

    def remembering(store, key, needed=()):
        if not has(store, key, needed):
            missing.add(store.path(key).parent)
        return store.path(key).parent not in missing

    monkeypatch.setattr(Store, "has", remembering)
    monkeypatch.setattr(os, "scandir", lambda folder: missing.discard(folder) or scandir(folder))
    change_params(paths.PARAMS, {"machine": {"task_runner": "dask"}})
    with dask.config.set({"scheduler-address": address}):
        runner.run("clips", "smoke")
    assert len([*paths.DATA.rglob("frames.zip")]) == 3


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
