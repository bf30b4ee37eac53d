from unittest.mock import Mock

import numpy as np
import pytest
from PIL import Image
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

from pipeline import paths
from pipeline.runtime import progress
from pipeline.training.monitor import Monitor
from pipeline.training.schedule import Schedule
from pipeline.training.timing import StepTimes
from tests.support.training_phases import phase, train


def test_a_resumed_training_continues_the_curves(tmp_path, monkeypatch):
    train(tmp_path, 1, 3, loss=0.5)
    # TensorBoard reads event files by name, which contains the time in seconds
    monkeypatch.setattr("time.time", lambda: 4e9)
    train(tmp_path, 3, 4, loss=0.25)
    events = EventAccumulator(str(paths.curves(tmp_path)))
    events.Reload()
    curve = [(event.step, event.value) for event in events.Scalars("training/generator_total")]
    assert curve == [(1, 0.5), (2, 0.5), (3, 0.25), (4, 0.25)]
    assert events.Scalars("validation/reconstruction")[-1].value == 0.25
    assert events.Images("preview")[-1].step == 4
    assert np.asarray(Image.open(tmp_path / "previews" / "4.png")).tolist() == np.full((4, 6, 3), 4).tolist()


def timed(monkeypatch: pytest.MonkeyPatch, seconds: list[float]) -> Mock:
    """Takes the first of 1000 steps, which each need 2 seconds of two threads together. Returns the progress bar."""
    monkeypatch.setattr("pipeline.training.monitor.perf_counter", iter(np.cumsum(seconds).tolist()).__next__)
    monkeypatch.setattr("pipeline.training.monitor.process_time", iter(range(0, 2000, 2)).__next__)
    monkeypatch.setattr("torch.get_num_threads", lambda: 2)
    progress.notice.cache_clear()
    schedule, bar = Schedule([phase(steps=1000)], max_frames=100), Mock(progress.Bar)
    monitor = Monitor("train", bar, Mock(), lambda number: 1000 - number)
    for number in range(1, len(seconds) + 1):
        monitor.step(schedule[number], {})
    return bar


def test_a_few_slow_steps_hardly_change_the_time_that_is_left(monkeypatch, capsys):
    assert timed(monkeypatch, [1.0] * 290 + [2.0] * 10).seconds_left == pytest.approx(700, rel=0.06)
    assert capsys.readouterr().err == ""


def test_threads_that_wait_for_each_other_are_noticed_within_20_steps(monkeypatch, capsys):
    timed(monkeypatch, [1.0] * 300 + [4.0] * 20)
    assert "Fewer threads (machine.threads in params.yaml)" in capsys.readouterr().err


def test_the_time_of_a_step_and_its_share_of_waiting_leave_out_the_first_of_a_phase(monkeypatch):
    monkeypatch.setattr("pipeline.training.timing.perf_counter", iter([0.0, 2.0, 6.0, 60.0]).__next__)
    times = StepTimes()
    found = [times.add(waited, starts_phase=waited > 9) for waited in (30.0, 0.0, 1.5, 50.0)]
    assert found[0] == found[3] == {}
    assert found[2] == {"seconds_per_step": 3.0, "data_wait_share": 0.25}
