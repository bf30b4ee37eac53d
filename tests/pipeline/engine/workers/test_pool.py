"""Real worker processes, with a backend that misbehaves."""

from pathlib import Path
from unittest.mock import Mock

import pytest
import torch

from pipeline import paths
from pipeline.engine import runner
from pipeline.engine.plan import uses_gpus
from pipeline.engine.stages import STAGES
from pipeline.engine.workers import pool
from pipeline.errors import InputError
from pipeline.params.file import load
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params
from tests.support.listed_gpu import pretend_gpu
from tests.support.processes import MAX_SECONDS

pytestmark = [pytest.mark.slow, pytest.mark.timeout(MAX_SECONDS)]

BACKEND = """
import os, signal, time
from pathlib import Path
import numpy as np
from pipeline.preprocessing.backends.edges import Draw

def build(device):
    is_first = not any(Path().glob("*.worker"))
    Path(f"{os.getpid()}.worker").write_text(f"{device} {os.environ.get('CUDA_VISIBLE_DEVICES')}")

    def edges(rgb):
        ACTION
        return np.zeros((*rgb.shape[:2], 1), np.uint8)

    return edges
"""


@pytest.fixture
def run_edges(project):
    def run(action, clips=1, **machine):
        Path("mine.py").write_text(BACKEND.replace("ACTION", action))
        paths.PARAMS.write_text(PARAMS_TEXT)
        smoke = {"source": {"train_clips": clips}, "edges": {"backend": "mine.py"}}
        change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"smoke": smoke}})
        runner.run("clips", "smoke")
        if clips == 1:  # without the test clip
            manifest = paths.manifest(paths.stage("smoke", "clips"))
            manifest.write_text("".join(manifest.read_text().splitlines(keepends=True)[:2]))
        change_params(paths.PARAMS, {"machine": {"stall_seconds": 100, **machine}})
        return runner.run("edges", "smoke")

    return run


def workers():
    return sorted(file.read_text() for file in Path().glob("*.worker"))


@pytest.mark.parametrize(
    ("action", "said"),
    [
        ("os.kill(os.getpid(), signal.SIGKILL)", "was killed"),
        ("1 / 0", "ZeroDivisionError"),
        ("os.kill(os.getpid(), signal.SIGSTOP)", "made no progress for 10 s"),
    ],
)
@pytest.mark.spawn
def test_a_single_clip_is_tried_again_in_a_new_process(run_edges, capsys, action, said):
    summary = run_edges(f"if is_first: {action}", stall_seconds=10)
    assert (summary.computed, summary.failed, len(workers())) == (1, [], 2)
    assert said in capsys.readouterr().err


@pytest.mark.spawn
def test_a_second_failure_names_the_clip(run_edges):
    (failed,) = run_edges("os._exit(1)").failed
    assert "_000000: its worker process was killed" in str(failed) and len(workers()) == 2


def test_retries_pause_while_every_clip_fails():
    def count_attempts(trace):
        attempt = Mock(return_value=pool.Outcome("clip", "failed" if trace else "computed", trace=trace))
        retries.run(attempt, job)
        return attempt.call_count

    job = Mock(pool.Job, stage=STAGES["edges"], is_trial=False)
    job.name = "clip"
    retries = pool.Retries()
    assert [count_attempts(trace) for trace in ["error"] * 5 + ["", "error"]] == [2, 2, 2, 1, 1, 1, 2]


def test_a_clip_that_makes_progress_may_take_longer_than_the_limit(run_edges):
    summary = run_edges("time.sleep(2)", stall_seconds=10)
    assert summary.seconds > 10 and (summary.computed, len(workers())) == (1, 1)


@pytest.mark.parametrize(("visible", "gpus"), [(None, "0011"), ("5,3,7", "3355")])
def test_each_worker_gets_one_gpu(run_edges, monkeypatch, visible, gpus):
    monkeypatch.setattr("pipeline.runtime.gpu_checks.require_gpus_for_others", lambda number: None)
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    if visible:
        monkeypatch.setenv("CUDA_VISIBLE_DEVICES", visible)
    assert run_edges("pass", clips=5, device="cuda", devices=2, workers=6, workers_per_gpu=2).computed == 6
    assert workers() == [f"cuda {gpu}" for gpu in gpus]
    taking_turns = [
        stage
        for stage in ("clips", "edges", "pose", "quality", "train")
        if uses_gpus(STAGES[stage], "smoke", load(paths.PARAMS))
    ]
    assert taking_turns == ["edges", "train"]


@pytest.mark.skipif(torch.cuda.is_available(), reason="the check must fail in its own process")
def test_a_stage_with_workers_does_not_touch_the_gpu_itself(run_edges, monkeypatch):
    """Only this process seems to have a GPU."""
    pretend_gpu(monkeypatch, (8, 0), None)
    with pytest.raises(InputError, match="finds no GPU"):
        run_edges("pass", device="cuda")
    torch.ones.assert_not_called()


@pytest.mark.spawn  # every fork has torch
@pytest.mark.parametrize(("head_start", "num_workers"), [(100.0, 1), (0.1, 2)])
def test_a_worker_without_torch_joins_only_a_long_stage(run_edges, monkeypatch, head_start, num_workers):
    monkeypatch.setattr(pool, "HEAD_START_SECONDS", head_start)
    with pool.keeping_workers():
        with pool.borrowed_worker(None, (), is_reusable=True) as first:
            first.preload([STAGES["train"]])
        assert run_edges("time.sleep(0.05)", clips=2, workers=2).computed == 3
    assert len(workers()) == num_workers
