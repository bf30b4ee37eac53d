import inspect
import os
import signal
import sys
import threading
import time
from dataclasses import dataclass, field

import pytest
import torch

from pipeline.inference.segments import WorkFolder
from pipeline.runtime import tuning
from pipeline.runtime.cuda_graphs import Graphs
from pipeline.runtime.tuning import PLAIN, Check, Tuning, TuningChoice, WorkResult
from tests import fake_graphs

REPLAYED, COMPILED, BOTH = Tuning(replayed=True), Tuning(compiled=True), Tuning(compiled=True, replayed=True)
CARD = 100


@dataclass
class Work:
    """Takes one second, and half as long with each tuning. A rounding error changes its result by 0.1."""

    seconds: dict = field(default_factory=dict)
    errors: dict = field(default_factory=dict)
    memory: int = 10
    autotunes: bool = field(default_factory=lambda: torch.backends.cudnn.benchmark)

    def __call__(self, chosen, is_perturbed):
        error = self.errors.get(chosen, 0.1 * is_perturbed)
        if error == "crash":
            os.kill(os.getpid(), signal.SIGKILL)
        if error == "hang":
            time.sleep(100)
        if isinstance(error, Exception):
            raise error
        error += torch.backends.cudnn.benchmark != self.autotunes and chosen != PLAIN
        seconds = self.seconds.get(chosen, 0.5 ** (chosen.compiled + chosen.replayed))
        return WorkResult({"rest": torch.zeros(1), "loss": torch.tensor([1.0 + error])}, seconds, self.memory)

    def __setstate__(self, state):
        """The child process has no GPU either."""
        vars(self).update(state)
        pretend_card(pytest.MonkeyPatch())


def pretend_card(monkeypatch):
    monkeypatch.setattr(torch.cuda, "mem_get_info", lambda: (CARD, CARD))
    monkeypatch.setattr(torch.cuda, "reset_peak_memory_stats", lambda: None)
    monkeypatch.setattr(tuning.gc, "collect", lambda: None)


@pytest.fixture(autouse=True)
def card(monkeypatch):
    pretend_card(monkeypatch)


@pytest.mark.parametrize(
    ("work", "repeats", "expected", "remark"),
    [
        (Work(), 10_000, BOTH, "it is 4.0 times as fast with compilation and CUDA graphs"),
        (Work(), 1000, REPLAYED, "it is 2.0 times as fast with CUDA graphs"),
        (Work(memory=40), 1000, COMPILED, "it is 2.0 times as fast with compilation"),
        (Work(memory=40), 600, PLAIN, "CUDA graphs would need too much memory"),
        (Work(errors={REPLAYED: 0.04}), 1000, REPLAYED, "it is 2.0 times as fast with CUDA graphs"),
        (Work(errors={REPLAYED: 0.06}), 600, PLAIN, "the results differ with CUDA graphs (loss)"),
        (Work(errors={BOTH: 0.15}), 10_000, BOTH, "it is 4.0 times as fast with compilation and CUDA graphs"),
        (Work(errors={BOTH: 0.25}), 10_000, REPLAYED, f"the results differ with {BOTH} (loss)"),
        (Work(errors={BOTH: float("nan")}), 10_000, REPLAYED, f"the results differ with {BOTH} (loss)"),
        (Work(seconds={REPLAYED: 0.99}), 600, PLAIN, "it is no faster with CUDA graphs"),
    ],
)
def test_the_fastest_tuning_with_the_same_results_is_chosen(work, repeats, expected, remark):
    *_, choice = Check(work, repeats, PLAIN, BOTH).choices()
    assert (choice.tuning, choice.remarks[-1]) == (expected, remark)


@pytest.mark.parametrize(("repeats", "allowed"), [(tuning.MIN_REPEATS - 1, BOTH), (10_000, PLAIN)])
def test_no_process_starts_for_short_work_or_if_nothing_is_allowed(repeats, allowed, monkeypatch):
    monkeypatch.setattr(tuning.subprocess, "Popen", None)
    assert tuning.choose(Check(Work(), repeats, COMPILED, allowed), "check") == TuningChoice(COMPILED)


def test_no_process_starts_if_graphs_do_not_fit_and_the_peak_of_the_stage_stays(monkeypatch):
    monkeypatch.setattr(tuning.subprocess, "Popen", None)
    monkeypatch.setattr(torch.cuda, "reset_peak_memory_stats", None)
    choice = tuning.choose(Check(Work(), 10_000, PLAIN, REPLAYED), "check", memory=lambda: 40)
    assert choice == TuningChoice(PLAIN, ("CUDA graphs would need too much memory",))


def test_graphs_keep_their_copies_within_a_budget_of_bytes(monkeypatch):
    """The budget is 1000 bytes, and each kind of call needs twice its 40 to 160."""
    monkeypatch.setattr(torch.cuda, "mem_get_info", lambda: (10_000, 10_000))
    monkeypatch.setattr(Graphs, "_capture", inspect.unwrap(Graphs._capture))  # its type is checked, but is a stand-in
    for name, stand_in in fake_graphs.STAND_INS.items():
        monkeypatch.setattr(torch.cuda, name, stand_in)
    graphs, before = Graphs(), fake_graphs.COUNTS["replays"]
    for value in range(3):
        for size in (40, 30, 35, 39, 10):
            assert graphs.run(torch.neg, torch.full((size,), 1.0 * value), "").tolist() == [-value] * size
    assert graphs.is_full and fake_graphs.COUNTS["replays"] - before == 2 * 4  # all but the size 39


@pytest.mark.slow
def test_the_child_has_the_settings_and_paths_of_its_parent_and_no_extraction_runs_meanwhile(monkeypatch, tmp_path):
    monkeypatch.setattr(torch.backends.cudnn, "benchmark", True)
    monkeypatch.setattr(torch.cuda, "reset_peak_memory_stats", None)
    monkeypatch.setattr(sys, "path", [*sys.path, tmp_path])
    events = []

    def segments():
        yield 1
        events.append("extraction begins")
        has_begun.set()
        time.sleep(0.5)
        events.append("extraction ends")

    has_begun, work = threading.Event(), WorkFolder(tmp_path)
    next(work.one_ahead(segments(), "cuda"))
    has_begun.wait()
    choice = tuning.choose(Check(Work(), 1000, PLAIN, REPLAYED), "check", lambda: events.append("check") or 0)
    work.wait()
    assert choice.tuning == REPLAYED and events == ["extraction begins", "extraction ends", "check"]


@pytest.mark.slow
@pytest.mark.parametrize(("error", "cause"), [("crash", "exit status -9"), (torch.OutOfMemoryError(), "out of memory")])
def test_after_a_failure_in_the_child_the_tuning_before_it_is_used(error, cause):
    choice = tuning.choose(Check(Work(errors={BOTH: error}), 10_000, PLAIN, BOTH), "check")
    assert choice.tuning == REPLAYED
    assert choice.remarks == ("it is 2.0 times as fast with CUDA graphs", f"the check has failed ({cause})")


def test_a_signal_ends_the_check():
    check = Check(Work(errors={PLAIN: "hang"}), 10_000, PLAIN, BOTH)
    assert tuning.choose(check, "check", is_stopping=lambda: True) == TuningChoice(PLAIN)
