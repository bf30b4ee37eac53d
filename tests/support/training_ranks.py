"""Runs the same training in one process or in two."""

import multiprocessing
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import torch
from torch.multiprocessing.spawn import ProcessContext, start_processes

from tests.support.clone import free_port
from tests.support.processes import wait_for
from tests.support.tiny_trainings import PHASES, Folder

TWO = {
    **PHASES,
    "batch_size": 2,
    "ema_decay": 0.5,
    "start_from_nothing": 0.5,
    "log_every": 1,
    "preview_every": 3,
    "save_every": 100,
}


@contextmanager
def double_precision() -> Iterator[None]:
    """Untrained networks with instance norm amplify rounding errors.

    In single precision, gradients differ in the first digits.
    """
    single, torch.Tensor.float = torch.Tensor.float, torch.Tensor.double
    torch.set_default_dtype(torch.float64)
    try:
        yield
    finally:
        torch.set_default_dtype(torch.float32)
        torch.Tensor.float = single


def train_alone(folder: Folder, name: str, **changes: Any) -> Path:
    with double_precision():
        return folder.train(name, **{**TWO, **changes})


def start_two(folder: Folder, name: str, **changes: Any) -> ProcessContext:
    """The processes are forked from one that has done the imports, which take longer than a training."""
    multiprocessing.set_forkserver_preload([__name__, "accelerate", "torchvision"])
    arguments = (free_port(), folder, name, changes)
    started = start_processes(_train, arguments, nprocs=2, join=False, start_method="forkserver")
    assert started is not None
    return started


def _train(rank: int, port: int, folder: Folder, name: str, changes: dict[str, Any]) -> None:
    """Sets the variables that torchrun would set. Standard error goes to NAME.log."""
    with (folder.root / f"{name}.log").open("a") as log:
        os.dup2(log.fileno(), 2)
    ranks = {"RANK": rank, "LOCAL_RANK": rank, "WORLD_SIZE": 2, "LOCAL_WORLD_SIZE": 2, "MASTER_PORT": port}
    os.environ.update({name: str(value) for name, value in ranks.items()}, MASTER_ADDR="127.0.0.1")
    torch.set_num_threads(1)
    train_alone(folder, name, **changes)


def join(processes: ProcessContext) -> None:
    wait_for(lambda: processes.join(timeout=1))


def train_in_two(folder: Folder, name: str, **changes: Any) -> Path:
    join(start_two(folder, name, **changes))
    return folder.root / name
