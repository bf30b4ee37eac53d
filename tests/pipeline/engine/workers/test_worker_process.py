import signal
from pathlib import Path
from unittest.mock import Mock

import pytest

from pipeline.engine.plan import Job
from pipeline.engine.workers.worker_process import Worker
from pipeline.runtime.stop_signals import delayed_signals
from tests.support.processes import wait_for


def save_after_ctrl_c() -> None:
    """Like a training, whose save lasts until the run stops its worker."""
    try:
        with delayed_signals() as signals:
            signal.raise_signal(signal.SIGINT)
            Path("saving").touch()
            wait_for(lambda: signal.SIGTERM in signals)
            Path("saved").touch()
    finally:
        Path("cleaned").touch()


@pytest.mark.slow
@pytest.mark.spawn
def test_a_worker_that_is_stopped_while_it_saves_after_ctrl_c_finishes_and_need_not_be_killed(tmp_path):
    worker = Worker(None, tmp_path)
    future = worker.submit(save_after_ctrl_c)
    (process,) = worker._processes()
    job = Mock(Job, stage=Mock(has_checkpoints=True))
    job.name = "training"
    outcome = worker._watch(future, job, None, (tmp_path / "saving").exists)
    wait_for(lambda: process.exitcode is not None)
    assert (outcome.problem, process.exitcode) == ("interrupted", -signal.SIGTERM)
    assert {file.name for file in tmp_path.iterdir()} == {"saving", "saved", "cleaned"}
