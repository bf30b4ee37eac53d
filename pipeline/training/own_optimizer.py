"""Prepares the optimizer and the scheduler that the method `optimizer` of a custom network returns."""

import warnings
from typing import Any

import torch
from torch.optim.lr_scheduler import ReduceLROnPlateau

from pipeline.errors import InputError
from pipeline.runtime.progress import notice

RETURN_IT = "return (optimizer, scheduler) from the method optimizer, and do not step it yourself"


class OwnScheduler:
    """A scheduler whose saved state is its number of steps, which loading takes again.

    Its own state_dict may hold functions or other schedulers, which a checkpoint must not load.
    """

    def __init__(self, scheduler: Any, optimizer: torch.optim.Optimizer) -> None:
        if isinstance(scheduler, ReduceLROnPlateau):
            raise InputError("ReduceLROnPlateau needs a metric: return a scheduler that depends only on the step")
        self._scheduler, self._optimizer, self._steps = scheduler, optimizer, 0

    @property
    def rate(self) -> float:
        """The learning rate of the first parameter group."""
        return float(self._optimizer.param_groups[0]["lr"])

    def step(self) -> None:
        with warnings.catch_warnings():  # the optimizer takes no step while loading, and after an overflow of float16
            warnings.filterwarnings("ignore", r"Detected call of `lr_scheduler.step\(\)` before")
            self._scheduler.step()
        self._steps += 1

    def state_dict(self) -> dict[str, int]:
        return {"steps": self._steps}

    def load_state_dict(self, state: dict[str, int]) -> None:
        for _ in range(self._steps, state["steps"]):
            self.step()


def keep_initial_rates(optimizer: torch.optim.Optimizer) -> None:
    """Gives each group of an optimizer without a scheduler its rate as `initial_lr`, which our decay scales."""
    for group in optimizer.param_groups:
        if group.get("initial_lr") and not group["lr"]:
            raise InputError(f"your scheduler leaves its learning rate at 0: {RETURN_IT}")
        if "initial_lr" in group:
            notice(f"warning: your scheduler has no effect after its first rate: {RETURN_IT}")
        group["initial_lr"] = group["lr"]
