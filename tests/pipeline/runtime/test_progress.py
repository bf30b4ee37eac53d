import os
import sys
import time
from contextlib import suppress
from threading import Timer
from types import SimpleNamespace
from typing import ClassVar

import pytest

from pipeline.runtime import log, progress


@pytest.fixture(autouse=True)
def every_line(monkeypatch):
    monkeypatch.setenv(progress.LOG_INTERVAL, "0")
    monkeypatch.setattr(progress, "Timer", HeldTimer)
    monkeypatch.setattr(HeldTimer, "running", set())


class HeldTimer(Timer):
    """A timer that the test fires."""

    running: ClassVar[set] = set()

    def start(self):
        self.running.add(self)

    def cancel(self):
        self.running.discard(self)

    @classmethod
    def fire_all(cls):
        for timer in cls.running:
            timer.function()


def test_a_short_step_prints_nothing_to_a_log(monkeypatch, capsys):
    monkeypatch.delenv(progress.LOG_INTERVAL)
    with progress.waiting("saving"):
        assert list(progress.track(range(5), "scores", 5)) == [0, 1, 2, 3, 4]
    HeldTimer.fire_all()
    assert capsys.readouterr().err == ""


def test_a_long_wait_says_once_what_it_is_for(monkeypatch, capsys):
    monkeypatch.delenv(progress.LOG_INTERVAL)
    with progress.waiting("saving"):
        HeldTimer.fire_all()
    with progress.Bar("train@mine", 1) as bar:
        HeldTimer.fire_all()
        bar.start_t = bar.last_print_t = time.time() - 60
        bar.advance()
    assert capsys.readouterr().err == "saving\ntrain@mine: 0/1, still running after 10 s\n"


def test_a_notice_of_two_workers_is_printed_once(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv(log.SPOOL, str(tmp_path / "spool"))
    for line in ("first", "first", "second"):
        progress.notice.cache_clear()  # as in another process
        progress.notice(line)
    assert capsys.readouterr().err == "first\nsecond\n"


def test_items_of_an_earlier_run_do_not_count_for_the_speed(capsys):
    with progress.Bar("train@mine", 10, done=5) as bar:
        bar.start_t = bar.last_print_t = time.time() - 4
        bar.advance("loss 2")
        bar.say("a line")
    shown = capsys.readouterr().err
    assert "train@mine" in shown and "6/10" in shown and "4.0" in shown and "loss 2" in shown and "a line\n" in shown


def test_a_closed_pipe_does_not_stop_the_work(monkeypatch):
    reading, writing = os.pipe()
    os.close(reading)
    with os.fdopen(writing, "w", buffering=1) as closed:
        monkeypatch.setattr(sys, "stderr", closed)
        with progress.Bar("clips@mine", 1) as bar:
            bar.say("a line")
            bar.advance("loss 2")
        monkeypatch.undo()
        assert bar.n == 1
        with suppress(BrokenPipeError):
            closed.flush()
        os.dup2(os.open(os.devnull, os.O_WRONLY), closed.fileno())  # so that `closed` can be closed


def test_the_time_that_is_left_can_be_known_better_than_from_the_speed(capsys):
    with progress.Bar("train", 10) as bar:
        bar.seconds_left = 90
        bar.advance()
        bar.refresh()
    assert "1/10" in (shown := capsys.readouterr().err) and "01:30 left" in shown


def test_a_log_has_plain_lines_for_a_bar_within_another(capsys):
    with progress.Bar("train@mine", 1), progress.Bar("train", 10) as inner:
        inner.refresh()
    assert "train: 0/10" in (log := capsys.readouterr().err) and log.replace("\n", "").isprintable()


def test_a_bar_logs_a_line_twice_a_minute_without_printing_it(monkeypatch, capsys):
    logged, clock = [], iter(range(0, 1000, 12))
    monkeypatch.delenv(progress.LOG_INTERVAL)
    monkeypatch.setattr(progress.log, "note", logged.append)
    monkeypatch.setattr(progress, "time", SimpleNamespace(monotonic=clock.__next__))
    with progress.Bar("train", 10) as bar:
        for _ in range(7):
            bar.advance("loss 2")
    assert [line.partition(",")[0] for line in logged] == ["train: 3/10", "train: 6/10"]
    assert logged[0].endswith(" left, loss 2") and "3/10" not in capsys.readouterr().err


def test_frames_are_counted_in_frames():
    for _ in progress.track_frames(range(1), "finding edges", 1):
        assert "finding edges: 0/1, ?frame/s, ? left" in progress.open_bars()
