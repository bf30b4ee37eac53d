"""Loss terms that are files of the user's project: see docs/guide/custom-code.md."""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import torch
from torch import Tensor
from torch.optim.optimizer import register_optimizer_step_pre_hook

from models.video_generator import Generated
from pipeline import params
from pipeline.errors import InputError
from pipeline.params.losses import OwnLoss
from pipeline.runtime import user_code
from pipeline.training.batch import Batch
from pipeline.training.losses import Losses


@dataclass(frozen=True)
class OwnTerm:
    name: str
    """Its column in losses.csv."""
    file: Path
    function: Callable[..., Any]

    def __call__(self, batch: Batch, fake: Generated) -> Losses:
        maps = batch.maps[:, -batch.real.shape[1] :]
        with user_code.naming_the_line(self.file), register_optimizer_step_pre_hook(self._refuse_training):
            value = self.function(fake.image, batch.real, maps, batch.optical_flow)
        if not isinstance(value, Tensor) or value.ndim:
            raise InputError(f"{self.file}: the loss must return a tensor with a single number, such as `x.mean()`")
        value = value.to(fake.image.device)
        # A term that is constant in this step, such as one of motion in a single frame, has no gradient of its own.
        return Losses({self.name: value.float() if value.requires_grad else value + 0 * fake.image.mean()})

    def _refuse_training(self, *_: object) -> None:
        raise InputError(
            f"{self.file}: a loss must not train a network, which would be neither saved nor averaged over GPUs: "
            "make it a train.custom_discriminator"
        )


def check_options(p: params.Train) -> None:
    """Raises InputError if a file cannot be imported, or if its `build` does not take the options."""
    for loss in p.own_terms().values():
        _bind_build(loss, "cpu")


def build_terms(p: params.Train, device: torch.device) -> list[OwnTerm]:
    """Calls `build` of each file. The random numbers of the training do not depend on them."""
    user_code.require_unedited(p.loss_files())
    terms = []
    for name, loss in p.own_terms().items():
        with torch.random.fork_rng(devices=[]):
            build = _bind_build(loss, str(device))
            with user_code.naming_the_line(loss.path):
                terms.append(OwnTerm(name, loss.path, build()))
    return terms


def _bind_build(loss: OwnLoss, device: str) -> Callable[[], Callable[..., Any]]:
    takes_device = "device" in user_code.signature_of(user_code.import_file(loss.path).build).parameters
    options = loss.options | ({"device": device} if takes_device else {})
    return user_code.bind_build(loss.path, options=options, where="train.losses")
