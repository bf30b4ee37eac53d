import signal
from pathlib import Path

import pytest

from pipeline.engine.workers.worker_process import Worker
from pipeline.runtime.stop_signals import delayed_signals
from tests.support.processes import wait_for


def save_after_ctrl_c() -> None:
    """Like a training, whose save lasts until the run closes its worker."""
    with delayed_signals() as signals:
        signal.raise_signal(signal.SIGINT)
        Path("saving").touch()
        wait_for(lambda: signal.SIGTERM in signals)
        Path("saved").touch()


@pytest.mark.slow
@pytest.mark.spawn
def test_a_worker_that_is_closed_while_it_saves_after_ctrl_c_saves_and_need_not_be_killed(tmp_path):
    worker = Worker(None, tmp_path)
    job = worker.submit(save_after_ctrl_c)
    wait_for(lambda: (tmp_path / "saving").exists() or job.done())
    (process,) = worker._executor._processes.values()
    worker.close(30)
    wait_for(lambda: process.exitcode is not None)
    assert (tmp_path / "saved").exists() and process.exitcode == -signal.SIGTERM
