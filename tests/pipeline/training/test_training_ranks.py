"""Two processes that train together give the same result as a single one."""

import multiprocessing
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pandas as pd
import pytest
import torch
from safetensors.torch import load_file
from torch.multiprocessing.spawn import ProcessContext, ProcessExitedException, start_processes

from pipeline import paths
from tests.clone import free_port
from tests.flows.processes import wait_for
from tests.pipeline.training.test_train import short_perceptual_network
from tests.pipeline.training.tiny_trainings import PHASES, TINY, Folder

pytestmark = pytest.mark.slow

TWO = {
    **PHASES,
    "batch_size": 2,
    "ema_decay": 0.5,
    "start_from_nothing": 0.5,
    "log_every": 1,
    "preview_every": 3,
    "save_every": 100,
}
LAST_STEP = 9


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
    with double_precision(), short_perceptual_network():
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
    while not processes.join():
        pass


def train_in_two(folder: Folder, name: str, **changes: Any) -> Path:
    join(start_two(folder, name, **changes))
    return folder.root / name


def assert_equal(ours: Path, theirs: Path, tolerance: float) -> None:
    """Ignores biases before an instance norm: they have no effect and change only by rounding errors."""
    all_weights = [load_file(paths.networks(out) / "generator.safetensors") for out in (ours, theirs)]
    relevant = [
        {name: x for name, x in found.items() if "head" in name or not name.endswith(".bias")} for found in all_weights
    ]
    torch.testing.assert_close(*relevant, rtol=0, atol=tolerance)
    tables = [pd.read_csv(paths.losses(out)) for out in (ours, theirs)]
    assert len(tables[0]) == LAST_STEP
    pd.testing.assert_frame_equal(*tables, rtol=1e-5, atol=1e-8)


def test_two_processes_give_the_result_of_one_and_can_resume_as_one(tmp_path: Path) -> None:
    folder = Folder(tmp_path)
    one, two = train_alone(folder, "one"), train_in_two(folder, "two")
    assert_equal(two, one, 1e-8)

    processes = start_two(folder, "stopped")
    wait_for(paths.preview(folder.work("stopped"), 3).exists, 600)
    processes.processes[1].terminate()
    with pytest.raises(ProcessExitedException, match="SIGTERM"):
        join(processes)
    assert 3 <= folder.saved_step("stopped") < LAST_STEP
    shutil.copytree(folder.work("stopped"), folder.work("resumed"))
    assert_equal(train_in_two(folder, "stopped"), two, 0)
    assert_equal(train_alone(folder, "resumed"), one, 1e-8)


def test_the_face_discriminator_is_trained_if_only_one_process_sees_a_face(tmp_path: Path) -> None:
    """Only one of the clips has heads. With this seed, only one process sees it in the first step."""
    folder = Folder(tmp_path, ("labels", "iuv"), headless="ac")
    faces = {
        "face_discriminator": {"width": 4, "layers": 2, "scales": 1, "side": 0.25},
        "seed": 4,
        "steps": 1,
        "earlier_phases": [],
    }
    faces |= {"generator": {**TINY["generator"], "warping": False}}
    two, one = (
        pd.read_csv(paths.losses(train(folder, train.__name__, **faces))) for train in (train_in_two, train_alone)
    )
    names = [name for name in one if name.startswith("face_")] + ["discriminator_gradient"]
    assert len(names) == 5 and (one[names] > 0).all(axis=None)
    pd.testing.assert_frame_equal(two[names], one[names], rtol=1e-4)


def test_two_processes_go_on_from_the_last_unchanged_phase(tmp_path: Path) -> None:
    folder, phases = Folder(tmp_path), tmp_path / "phases"
    train_in_two(folder, "shorter", phases=phases, steps=2)
    assert_equal(train_in_two(folder, "longer", phases=phases), train_in_two(folder, "fresh"), 0)
    assert "continues after step 6 of 9" in (tmp_path / "longer.log").read_text()
