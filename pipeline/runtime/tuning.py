"""Lets the user's GPU decide whether repeated work, such as training steps, is compiled and replayed as CUDA graphs.

A child process does the work plain and tuned, and compares the results and the times. A failed capture or a crash
of the compiler then ends only that process.
"""

import gc
import os
import pickle
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from math import inf
from pathlib import Path
from tempfile import TemporaryDirectory

import torch
from torch import Tensor

from pipeline.errors import is_out_of_memory, one_line
from pipeline.runtime.progress import Bar, slow_work
from pipeline.runtime.subprocesses import terminate_when

MIN_REPEATS = 500
"""Fewer steps or frames do not repay the check."""
MAX_REPLAYED_SHARE = 0.3
"""Of the GPU's free memory. Graphs keep their own memory, beside that of the calls that are not replayed."""
MIN_SPEEDUP = 1.05
TOLERANCE = 0.05
"""Each tuned result may differ from the plain one by this share of its norm. A replay runs the same kernels."""
ROUNDING_FACTOR = 2.0
"""Compiled code rounds differently. So it may also differ this many times as much as a perturbed plain run does."""
MAX_SECONDS = 3600
"""A check that takes longer has hung."""
NO_ROOM = "CUDA graphs would need too much memory"
GPU_TURN = threading.Lock()
"""A thread holds it while it works on the GPU in the background, so that no check is timed meanwhile."""


@dataclass(frozen=True)
class Tuning:
    compiled: bool = False
    replayed: bool = False

    def __str__(self) -> str:
        return " and ".join(["compilation"] * self.compiled + ["CUDA graphs"] * self.replayed) or "no tuning"


PLAIN = Tuning()


@dataclass(frozen=True)
class WorkResult:
    results: dict[str, Tensor]
    """What is compared, such as frames and losses."""
    seconds: float
    """For one step or frame."""
    memory: int
    """The most bytes that it has taken on the GPU."""


@dataclass(frozen=True)
class TuningChoice:
    tuning: Tuning
    remarks: tuple[str, ...] = ()
    """What each tuning has gained, or why it is not used."""
    costs: dict[Tuning, tuple[float, int]] = field(default_factory=dict, compare=False)
    """The seconds and the memory of each tuning that was measured."""


@dataclass(frozen=True)
class Check:
    work: Callable[[Tuning, bool], WorkResult]
    """Does a little of the work, always with the same inputs. It must be picklable.
    If its second argument is true, it first changes the weights by about one rounding error."""
    repeats: int
    """How often the real work is repeated."""
    plain: Tuning
    """What is used without any check."""
    allowed: Tuning
    gpu: int = -1
    """The index of the GPU for the child process. -1 = the default one."""
    min_compiled_seconds: float = 900
    """Compiling a training step takes minutes, and can save a third of the time. Shorter work does not repay it."""
    autotunes: bool = field(default_factory=lambda: torch.backends.cudnn.benchmark)
    """As in the process that asks for the check, so that cuDNN chooses the same kernels."""

    def choices(self) -> Iterator[TuningChoice]:
        """Yields the best tuning so far, after each measurement."""
        torch.backends.cudnn.benchmark = self.autotunes
        choice = TuningChoice(self.plain)
        best = plain = self._measure(self.plain, choice)
        yield choice
        for name in ("replayed", "compiled"):
            if not getattr(self.allowed, name):
                continue
            if name == "compiled" and self.repeats * best.seconds < self.min_compiled_seconds:
                continue
            tuning = replace(choice.tuning, **{name: True})
            if name == "replayed" and not _has_room_for_graphs(plain.memory):
                tuning, remark = choice.tuning, NO_ROOM
            elif differing := self._differing(tuned := self._measure(tuning, choice), plain, name):
                tuning, remark = choice.tuning, f"the results differ with {tuning} ({differing[0]})"
            elif best.seconds < MIN_SPEEDUP * tuned.seconds:
                tuning, remark = choice.tuning, f"it is no faster with {tuning}"
            else:
                best, remark = tuned, f"it is {plain.seconds / tuned.seconds:.1f} times as fast with {tuning}"
            choice = replace(choice, tuning=tuning, remarks=(*choice.remarks, remark))
            yield choice

    def _measure(self, tuning: Tuning, choice: TuningChoice) -> WorkResult:
        free_memory()
        result = self.work(tuning, False)
        choice.costs[tuning] = result.seconds, result.memory
        return result

    def _differing(self, tuned: WorkResult, plain: WorkResult, added: str) -> list[str]:
        """Returns the names of the results that are not within their tolerance. `added` is a field of Tuning."""
        rounding = distances(self.work(self.plain, True), plain) if added == "compiled" else {}
        return [
            name
            for name, distance in distances(tuned, plain).items()
            if not (distance <= TOLERANCE or distance < ROUNDING_FACTOR * rounding.get(name, 0) < inf)  # also for NaN
        ]


def _has_room_for_graphs(memory: float) -> bool:
    release_memory()
    return bool(memory <= MAX_REPLAYED_SHARE * torch.cuda.mem_get_info()[0])


def release_memory() -> None:
    """Returns unused memory to the GPU."""
    gc.collect()
    torch.cuda.empty_cache()


def free_memory() -> None:
    """Releases memory, and begins a new measurement of the peak."""
    release_memory()
    torch.cuda.reset_peak_memory_stats()


@torch.no_grad()
def perturb(weights: Iterable[Tensor], dtype: torch.dtype | None) -> None:
    """Changes the weights by about one rounding error of this type of autocast. None stands for TF32.

    Compiled code rounds at other places, so two plain runs that round alike would give too small a tolerance.
    """
    rounding = torch.finfo(dtype or torch.float16).eps
    for weight in weights:
        weight.mul_(torch.empty_like(weight, dtype=torch.float32).uniform_(1 - rounding / 2, 1 + rounding / 2))


def distances(result: WorkResult, plain: WorkResult) -> dict[str, float]:
    """Returns |result - plain| / |plain| for each name. It is infinite if one of them lacks a value."""

    def distance(one: Tensor | None, other: Tensor | None) -> float:
        if one is None or other is None or one.shape != other.shape:
            return inf
        return float(torch.dist(one, other) / other.norm().clamp(min=1e-12))

    return {
        name: distance(result.results.get(name), plain.results.get(name)) for name in plain.results | result.results
    }


def choose(
    check: Check, title: str, memory: Callable[[], float] = lambda: 0, is_stopping: Callable[[], bool] = lambda: False
) -> TuningChoice:
    """Runs the check in a child process, if it is worthwhile. After a failure, returns the best tuning before it.

    `memory` returns the bytes that the plain work needs at least, which may rule out graphs without a check.
    """
    if check.repeats < MIN_REPEATS or check.allowed == PLAIN:
        return TuningChoice(check.plain)
    with slow_work(), GPU_TURN:
        if check.allowed == Tuning(replayed=True) and not _has_room_for_graphs(memory()):
            return TuningChoice(check.plain, (NO_ROOM,))
        release_memory()
        return _choose_in_child(check, title, is_stopping)


def _choose_in_child(check: Check, title: str, is_stopping: Callable[[], bool]) -> TuningChoice:
    with TemporaryDirectory() as folder, Bar(title, 1 if title else 0) as bar:
        job, result, printed = (Path(folder, name) for name in ("check", "choice", "printed"))
        job.write_bytes(pickle.dumps(check))
        result.write_bytes(pickle.dumps(TuningChoice(check.plain)))
        status = _run_child([job, result], printed, is_stopping)
        bar.update()
        choice: TuningChoice = pickle.loads(result.read_bytes())
        if status == 0 or is_stopping():
            return choice
        last_line = printed.read_text(errors="replace").strip().rpartition("\n")[2]
        cause = one_line(last_line) if status == 1 else f"exit status {status}"
        return replace(choice, remarks=(*choice.remarks, f"the check has failed ({cause})"))


def _run_child(files: list[Path], printed: Path, is_stopping: Callable[[], bool]) -> int:
    command = [sys.executable, "-P", "-c", f"import {__name__} as child; child.main()", *map(str, files)]
    environment = os.environ | {"PYTHONPATH": os.pathsep.join(map(str, sys.path))}
    deadline = time.monotonic() + MAX_SECONDS
    with printed.open("wb") as log, subprocess.Popen(command, stdout=log, stderr=log, env=environment) as child:
        try:
            while child.poll() is None and not is_stopping() and time.monotonic() < deadline:
                with suppress(subprocess.TimeoutExpired):
                    child.wait(0.2)
        finally:
            child.kill()
    return child.returncode


def main() -> None:
    """Runs the check in the child process. The arguments are the paths of the check and of its result."""
    parent, (job, result) = os.getppid(), map(Path, sys.argv[1:])
    terminate_when(lambda: os.getppid() != parent)
    try:
        check = pickle.loads(job.read_bytes())
        torch.cuda.set_device(check.gpu)
        for choice in check.choices():
            result.with_suffix(".new").write_bytes(pickle.dumps(choice))
            result.with_suffix(".new").replace(result)
    except Exception as error:
        print("out of memory" if is_out_of_memory(error) else one_line(f"{type(error).__name__}: {error}"), flush=True)
        os._exit(1)
    os._exit(0)  # unloading PyTorch and its compiler takes seconds
