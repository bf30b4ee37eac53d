"""Measures where the time of a training goes, and how long its device waits for data."""

from collections import deque
from time import perf_counter
from typing import Any

import torch

CHANGES_RESULTS = False  # see runtime/fingerprint.py

WINDOW_STEPS = 100
"""Times are averaged over this many steps."""
MAX_WAIT_SHARE = 0.2
"""A GPU that waits for data for a larger share of the time gets a warning."""


class Stopwatch:
    """Measures time on a device, from its creation to `stop`. Only `seconds` waits for a GPU.

    A GPU is timed by events, because it still computes earlier work while the CPU goes on.
    """

    def __init__(self, device: torch.device) -> None:
        self._on_gpu = device.type == "cuda"
        self._start = self._end = self._now()

    def stop(self) -> None:
        self._end = self._now()

    def seconds(self) -> float:
        if not self._on_gpu:
            return self._end - self._start
        self._end.synchronize()
        return self._start.elapsed_time(self._end) / 1000

    def _now(self) -> Any:
        if not self._on_gpu:
            return perf_counter()
        event = torch.cuda.Event(enable_timing=True)  # type: ignore[no-untyped-call]
        event.record()
        return event


class StepTimes:
    """The mean time of the last steps of a phase, and the share of it in which a device has waited for data."""

    def __init__(self) -> None:
        self._last = deque[tuple[float, float]](maxlen=WINDOW_STEPS + 1)
        """The end of each step, and its seconds of waiting."""

    def add(self, waited: float, *, starts_phase: bool) -> dict[str, float]:
        """Adds a step that has just ended. The first one only starts the clock, because no batch was read ahead."""
        if starts_phase:
            self._last.clear()
        self._last.append((perf_counter(), waited))
        (start, _), *steps = self._last
        if not steps:
            return {}
        seconds = steps[-1][0] - start
        share = min(1.0, sum(waited for _, waited in steps) / seconds)
        return {"seconds_per_step": seconds / len(steps), "data_wait_share": share}

    @property
    def is_full(self) -> bool:
        return len(self._last) > WINDOW_STEPS
