"""Threads stand for runs: file locks also exclude each other within a process."""

import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from threading import Event
from unittest.mock import MagicMock, Mock

import psutil
import pytest

from flows import run_queue
from flows.scheduler import Scheduler
from flows.stage_locks import DVC_TMP, Busy, FilesInUse
from pipeline import paths
from pipeline.engine.targets import Target
from pipeline.params.file import load
from tests.conftest import REPOSITORY

MACHINE = load(REPOSITORY / paths.PARAMS).machine.model_copy(update={"device": "cuda", "devices": 2})


@pytest.fixture(autouse=True)
def empty_project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(run_queue, "RETRY_SECONDS", 0.0)
    monkeypatch.setattr(run_queue, "GPU_LOCKS", tmp_path)
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    paths.PARAMS.touch()
    DVC_TMP.mkdir(parents=True)


def taking_turn(deployment, on_waiting=pytest.fail, dataset="mine"):
    return run_queue.taking_turn(dataset, deployment, "id", lambda holder: holder and on_waiting(holder))


def obstacle(dataset="mine"):
    """Returns what a deployment waits for, and cancels it."""
    try:
        with taking_turn("preprocess/mine", sys.exit, dataset):
            return None
    except SystemExit as stop:
        return stop.code


def test_a_deployment_waits_for_other_runs_of_its_dataset_only():
    with taking_turn("train/mine"):
        assert (obstacle(), obstacle("other")) == ("a run of train/mine", None)
    with run_queue.registered("mine", "vid2vid run"):
        assert obstacle().startswith("vid2vid run, process ")
    assert obstacle() is None and not list(run_queue.TICKETS.iterdir())


def test_deployments_begin_in_order_and_after_a_command_that_came_later():
    begun = []

    def deploy(name, is_waiting, holders):
        with taking_turn(name, lambda holder: (holders.add(holder), is_waiting.set())):
            begun.append(name)

    holders = set()
    with ThreadPoolExecutor() as threads, ExitStack() as command:
        with taking_turn("running"):
            for name in "abc":
                threads.submit(deploy, name, is_waiting := Event(), holders)
                assert is_waiting.wait(60)
            command.enter_context(run_queue.registered("mine", "vid2vid run"))
        while not begun and not any(holder.startswith("vid2vid run") for holder in holders.copy()):
            is_waiting.clear()
            assert is_waiting.wait(60)
        assert not begun
    assert begun == ["a", "b", "c"]


def test_dvc_keeps_its_ticket_between_stages_until_it_is_killed():
    with subprocess.Popen(["sleep", "60"]) as dvc:
        for _stage in range(3):
            with run_queue.registered("mine", "vid2vid stage", dvc=psutil.Process(dvc.pid)):
                pass
        assert obstacle() == f"dvc repro, process {dvc.pid}" and len(list(run_queue.TICKETS.iterdir())) == 1
        dvc.kill()
    assert obstacle() is None


@pytest.mark.parametrize("text", ["", '{"dataset": "mi', '{"dataset": "mine", "run": "killed"}'])
def test_the_ticket_of_a_killed_run_is_removed(text):
    run_queue.TICKETS.mkdir()
    (run_queue.TICKETS / "1").write_text(text)
    assert obstacle() is None and not list(run_queue.TICKETS.iterdir())


def test_only_the_same_gpus_exclude_each_other(monkeypatch):
    with run_queue.holding_gpus(MACHINE):
        monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "2,3")
        with run_queue.holding_gpus(MACHINE):
            pass
        monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "2,1")
        monkeypatch.setattr(tempfile, "tempdir", str(DVC_TMP))  # as with another TMPDIR
        with pytest.raises(Busy, match="GPU 1"), run_queue.holding_gpus(MACHINE):
            pass


def scheduler_of(on_wait, monkeypatch):
    monkeypatch.setattr("flows.scheduler.uses_gpus", lambda *_: True)
    monkeypatch.setattr("flows.scheduler.table", Mock(rerun_message=lambda _: ""))
    monkeypatch.setattr("flows.scheduler.stage_outputs", Mock())
    monkeypatch.setattr(Target, "reads", lambda *_: [])
    monkeypatch.setattr("flows.scheduler.with_upstream", lambda targets, _: targets)
    target = Target("train", "mine")
    prepared = MagicMock(targets=[target], steps=[Mock(target=target)], all_params=Mock(machine=MACHINE))
    prepared.running().__exit__.return_value = False
    prepared.run_stage.return_value.failed = []
    return Scheduler(prepared, on_wait), prepared


def test_a_deployment_waits_for_the_scan_the_gpus_and_the_files_without_a_limit(monkeypatch):
    holders = []
    with ExitStack() as other_dataset:
        other_dataset.enter_context(run_queue.holding_gpus(MACHINE))

        def on_waiting(holder):
            holders.append(holder)
            if holder.startswith("GPU"):
                other_dataset.close()

        scheduler, prepared = scheduler_of(lambda holder: holder and on_waiting(holder), monkeypatch)
        prepared.record_scans.side_effect = [FilesInUse("the scan"), None]
        prepared.run_stage.side_effect = [*(FilesInUse("files") for _ in range(1100)), prepared.run_stage.return_value]
        scheduler.run()
    assert scheduler.has_succeeded and holders == ["the scan", "GPU 0", *1100 * ["files"]]


def test_vid2vid_run_waits_for_neither_gpus_nor_files(monkeypatch):
    scheduler, prepared = scheduler_of(None, monkeypatch)
    prepared.run_stage.side_effect = FilesInUse("files")
    with run_queue.holding_gpus(MACHINE), pytest.raises(FilesInUse):
        scheduler.run()
