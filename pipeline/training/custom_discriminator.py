"""Wraps a discriminator that is a file of the user's project. docs/guide/custom-code.md states its contract."""

from contextlib import nullcontext
from typing import Any

import torch
from torch import Tensor

from models.discriminator import DiscriminatorFeatures
from models.losses import GAN_LOSSES, GanLoss
from models.video_generator import Generated
from pipeline import params
from pipeline.errors import InputError
from pipeline.inference import extra_state
from pipeline.inference.custom_modules import build_module, describe, evaluating, own_optimizer, seeded
from pipeline.runtime import user_code
from pipeline.training.batch import StepInput, generated_frames
from pipeline.training.devices import Devices
from pipeline.training.discriminators import CUSTOM, Adversary, DiscriminatorOutput, PerceptualFeatures

STREAM = 1
"""Part of its seeds, so that it draws other random numbers than a custom generator."""


class CustomAdversary(Adversary):
    optimizer_name = CUSTOM

    def __init__(self, p: params.Train, map_channels: int, devices: Devices) -> None:
        super().__init__()
        assert p.custom_discriminator
        user_code.require_unedited(p.discriminator_files())
        self.file, self._seed, self._rank = p.custom_discriminator.path, p.seed, devices.rank
        options = p.custom_discriminator.options
        self.module: Any = build_module(self.file, map_channels, options, p.seed, "train.custom_discriminator")
        if any(map(torch.nn.parameter.is_lazy, self.module.parameters())):
            raise InputError(f"{self.file}: a discriminator cannot have lazy layers: give them their sizes")
        self.to(devices.device)
        devices.broadcast(self)
        self.register_state_dict_post_hook(extra_state.encode)  # type: ignore[no-untyped-call]
        self.register_load_state_dict_pre_hook(extra_state.decode)  # type: ignore[no-untyped-call]

    def own_optimizer(self) -> tuple[torch.optim.Optimizer, Any] | None:
        return own_optimizer(self.module, self.file, self._seed)

    def gan_loss(self, p: params.Train) -> GanLoss:
        return GAN_LOSSES[p.gan]

    def judge(
        self, step_input: StepInput, fake: Generated, p: params.Train, features: PerceptualFeatures | None
    ) -> DiscriminatorOutput:
        batch = step_input.batch
        context = batch.maps[:, -batch.real.shape[1] :].contiguous(), batch.optical_flow.contiguous()
        fakes = [frames.reshape(batch.real.shape).contiguous() for frames in generated_frames(step_input, fake, p)]
        has_penalty = hasattr(self.module, "penalty") and torch.is_grad_enabled()
        real = batch.real.contiguous().detach().requires_grad_(has_penalty)
        seeds = self._seed, step_input.step.number, self._rank, STREAM
        mode = nullcontext() if torch.is_grad_enabled() else evaluating(self)  # a measurement changes no buffer
        with mode, seeded(real.device, *seeds), user_code.naming_the_line(self.file):
            of_fakes = [self._as_features(self.module(frames, *context)) for frames in fakes]
            scores = self.module(real, *context)
            of_real = self._as_features(scores)
            penalty = self.module.penalty(scores, real) if has_penalty else None
        if has_penalty and not (isinstance(penalty, Tensor) and penalty.ndim == 0):
            raise InputError(f"{self.file}: penalty must return a tensor with one number, not {describe(penalty)}")
        return DiscriminatorOutput(of_fakes, of_real, penalty=None if penalty is None else penalty.to(real))

    def _as_features(self, result: Any) -> DiscriminatorFeatures:
        scales = result if isinstance(result, list | tuple) else [result]
        if not (scales and all(isinstance(scores, Tensor) for scores in scales)):
            raise InputError(f"{self.file}: forward must return scores, or a list of them, not {describe(result)}")
        if torch.is_grad_enabled() and not all(scores.requires_grad for scores in scales):
            raise InputError(f"{self.file}: the result of forward has no gradient: remove no_grad() or detach()")
        return [[scores] for scores in scales]
