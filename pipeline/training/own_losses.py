"""Loss terms that are files of the user's project: see docs/guide/custom-code.md."""

import inspect
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import torch
from torch import Tensor

from models.video_generator import Generated
from pipeline import params
from pipeline.errors import InputError
from pipeline.params.training import OwnLoss
from pipeline.preprocessing.backends import _own_files
from pipeline.training.batch import Batch
from pipeline.training.losses import Losses

_expected_hashes = ContextVar[dict[str, str]]("expected_hashes")


@dataclass(frozen=True)
class OwnTerm:
    name: str
    """Its column in losses.csv."""
    file: Path
    function: Callable[..., Any]

    def __call__(self, batch: Batch, fake: Generated) -> Losses:
        maps = batch.maps[:, -batch.real.shape[1] :]
        with _own_files.naming_the_line(self.file):
            value = self.function(fake.image, batch.real, maps, batch.optical_flow)
        if not isinstance(value, Tensor) or value.ndim:
            raise InputError(f"{self.file}: the loss must return a tensor with a single number, such as `x.mean()`")
        value = value.to(fake.image.device)
        # A term that is constant in this step, such as one of motion in a single frame, has no gradient of its own.
        return Losses({self.name: value.float() if value.requires_grad else value + 0 * fake.image.mean()})


@contextmanager
def expecting(hashes: dict[str, str]) -> Iterator[None]:
    """In the block, a custom file is imported only if it has this sha256. An edit after the import does no harm."""
    token = _expected_hashes.set(hashes)
    try:
        yield
    finally:
        _expected_hashes.reset(token)


def check_options(p: params.Train) -> None:
    """Raises InputError if a file cannot be imported, or if its `build` does not take the options."""
    for loss in p.own_terms().values():
        _bind_build(loss, "cpu")


def build_terms(p: params.Train, device: torch.device) -> list[OwnTerm]:
    """Calls `build` of each file. The random numbers of the training do not depend on them."""
    require_unedited(p)
    terms = []
    for name, loss in p.own_terms().items():
        with torch.random.fork_rng(devices=[]):
            build = _bind_build(loss, str(device))
            with _own_files.naming_the_line(loss.path):
                terms.append(OwnTerm(name, loss.path, build()))
    return terms


def require_unedited(p: params.Train) -> None:
    """Raises InputError if a custom loss or generator differs from what `expecting` has named."""
    for name, file in p.own_files().items():
        expected = _expected_hashes.get({}).get(name)
        if expected and expected != _own_files.sha256(file):
            raise InputError(f"{name} was edited during the run: run again")


def _bind_build(loss: OwnLoss, device: str) -> Callable[[], Callable[..., Any]]:
    takes_device = "device" in inspect.signature(_own_files.import_file(loss.path).build).parameters
    options = loss.options | ({"device": device} if takes_device else {})
    return _own_files.bind_build(loss.path, options=options, where="train.losses")
