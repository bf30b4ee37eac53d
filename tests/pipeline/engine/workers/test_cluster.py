"""A real Dask scheduler and two workers on this machine."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import dask
import distributed
import httpx
import pytest

from pipeline import paths
from pipeline.engine import runner
from pipeline.engine.workers import cluster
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
def config(tmp_path_factory):
    folder = tmp_path_factory.mktemp("project")
    (folder / paths.PARAMS).write_text(PARAMS_TEXT)
    printed = subprocess.check_output([sys.executable, "-m", "pipeline", "dask-config"], cwd=folder, text=True)
    return Path(printed.strip())


@pytest.fixture
def address(scheduler, config):
    """The client has the cluster's certificate, as with DASK_CONFIG."""
    comm = json.loads(config.read_text())["distributed"]["comm"]
    with dask.config.set({"distributed.comm": dask.config.merge(dask.config.get("distributed.comm"), comm)}):
        yield scheduler


@pytest.fixture(scope="module")
def scheduler(config, tmp_path_factory):
    port = free_port()
    address = f"tls://127.0.0.1:{port}"
    worker = ["worker", address, "--nthreads", "1"]
    local = ["--host", "127.0.0.1", "--no-dashboard", "--dashboard-address", "127.0.0.1:0"]
    processes = [
        subprocess.Popen(
            [sys.executable, "-m", "dask", *command, *local],
            cwd=tmp_path_factory.mktemp("elsewhere"),
            env=os.environ | {"CUDA_VISIBLE_DEVICES": "4,5", "DASK_CONFIG": str(config)},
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

    def remembering(store, key):
        if not has(store, key):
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


def test_a_started_cluster_needs_its_certificate_and_has_no_web_pages():
    with cluster._client(1) as client:
        workers = client.scheduler_info()["workers"]
        assert all(address.startswith("tls://127.0.0.1:") for address in (client.scheduler.address, *workers))
        ports = [one["services"]["dashboard"] for one in (client.scheduler_info(), *workers.values())]
        pages = [f"http://127.0.0.1:{port}/{page}" for port in ports for page in ("metrics", "info/main/logs.html")]
        assert {httpx.get(page).status_code for page in pages} == {404}


def test_only_a_run_with_the_certificate_is_accepted(scheduler, config):
    assert config.stat().st_mode & 0o077 == 0 and config.parent.name == "runs"
    with dask.config.set({"scheduler-address": scheduler}), pytest.raises(InputError, match="DASK_CONFIG"):
        hashes("dask")
    other = distributed.Security.temporary()
    other.tls_ca_file = json.loads(config.read_text())["distributed"]["comm"]["tls"]["ca-file"]
    with pytest.raises(OSError):
        distributed.Client(scheduler, security=other, timeout=1)


def test_a_scheduler_without_tls_is_refused():
    with dask.config.set({"scheduler-address": "tcp://127.0.0.1:1"}), pytest.raises(InputError, match="dask-config"):
        hashes("dask")


def test_a_worker_that_does_not_see_the_project_says_so(address, monkeypatch):
    monkeypatch.setattr(Path, "cwd", lambda *_: Path("/only/here"))
    with (
        dask.config.set({"scheduler-address": address}),
        pytest.raises(InputError, match="Dask worker on .* does not see /only/here"),
    ):
        hashes("dask")
