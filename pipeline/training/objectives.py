"""What a training step minimizes: our losses of the generated frames, or a custom generator's own loss."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import chain
from typing import Any

import torch
from torch import Tensor, nn
from torch.amp.grad_scaler import GradScaler

from models.frame_generator import AUTOCAST, FrameGenerator
from models.losses import shrink_for_perceptual, total
from models.perceptual import PerceptualNetwork
from models.video_generator import Generated
from pipeline import params
from pipeline.runtime.progress import heartbeat
from pipeline.training import collapse, diagnostics
from pipeline.training.batch import StepInput, flatten_time
from pipeline.training.losses import Losses, Terms, generate, loss_components, term_weights
from pipeline.training.own_losses import OwnTerm


@dataclass(frozen=True)
class StepLosses:
    """The result of a backward pass. The gradients are in the networks."""

    terms: dict[str, Terms]
    """By the name of the optimizer, without gradients."""
    weights: dict[str, float]
    """The factor of each term in its total."""
    frames: Generated | None = None
    measured: Terms = field(default_factory=dict)
    """See diagnostics.py. A value is NaN if there was nothing to measure."""


@dataclass(frozen=True)
class FrameObjective:
    """Our losses, which compare generated frames with real ones."""

    discriminators: nn.ModuleDict
    perceptual: PerceptualNetwork | None
    own_terms: Sequence[OwnTerm]

    def backward(
        self, generator: FrameGenerator, step_input: StepInput, p: params.Train, scaler: GradScaler
    ) -> StepLosses:
        is_measured = diagnostics.is_due(step_input.step)
        weights = term_weights(p)

        # Generate the frames. The losses see a copy that is detached from the generator. So each component of the
        # loss can free its memory before the next one, and the generator needs only one backward pass.
        with autocast(p, step_input):
            fake = generate(generator, step_input, p)
        detached = fake.cut()

        # Compute one component of the loss after the other, with its gradients.
        terms = defaultdict[str, Terms](dict)
        norms: Terms = {}
        components = loss_components(self.discriminators, self.perceptual, step_input, detached, p)
        components += [partial(term, step_input.batch, detached) for term in self.own_terms]
        for component in components:
            with autocast(p, step_input):
                losses = component()
            new_norms = self._collect_gradients(losses, detached, weights, scaler=scaler, by_source=is_measured)
            for source, norm in new_norms.items():
                norms[source] = torch.hypot(norm, norms.get(source, torch.zeros_like(norm)))
            _add_terms(terms["generator"], losses.generator)
            _add_terms(terms[losses.optimizer], losses.discriminators)
            del losses  # with all that its gradients needed

        # From the gradients of the frames, compute those of the generator.
        fake.backward(detached)

        measured = diagnostics.gradient_shares(norms)
        if is_measured and p.generator.warps and not p.generator.computed_motion:
            measured |= diagnostics.measure_blending(detached)
        return StepLosses(terms, weights, fake, measured)

    def test_loss(self, generator: FrameGenerator, step_input: StepInput, p: params.Train) -> Terms:
        """Returns the perceptual loss, and the comparison with a flat colour. Both see only the blended frames."""
        generated = generate(generator, step_input, p)
        frames = flatten_time(generated.image), flatten_time(step_input.batch.real)
        terms = collapse.measure(*frames) if generated.maps is None else {}
        if self.perceptual is not None:
            fake, real = (self.perceptual(shrink_for_perceptual(video)) for video in frames)
            terms[diagnostics.TEST_LOSS] = self.perceptual.distance(fake, real)
        return terms

    def _collect_gradients(
        self, losses: Losses, detached: Generated, weights: dict[str, float], *, scaler: GradScaler, by_source: bool
    ) -> Terms:
        """Adds to the gradients of the discriminators, and to those of the generated frames.

        `by_source`: returns the norm of the latter for each discriminator, see diagnostics.py.
        """
        if losses.discriminators:  # first, because the last pass frees the graph that all share
            loss = scaler.scale(total(losses.discriminators, weights))
            parameters = [parameter for parameter in self.discriminators.parameters() if parameter.requires_grad]
            torch.autograd.backward(loss, inputs=parameters, retain_graph=bool(losses.generator))
        norms: Terms = {}
        if not losses.generator:
            return norms
        groups = diagnostics.group_by_source(losses.generator) if by_source else {"": losses.generator}
        for number, (source, group) in enumerate(groups.items(), start=1):
            is_last = number == len(groups)
            collecting = detached.with_gradients()
            loss = scaler.scale(total(group, weights))
            computed = torch.autograd.grad(loss, list(collecting.values()), retain_graph=not is_last, allow_unused=True)
            gradients = {
                name: gradient for name, gradient in zip(collecting, computed, strict=True) if gradient is not None
            }
            for name, gradient in gradients.items():
                collected = collecting[name].grad
                collecting[name].grad = gradient if collected is None else collected + gradient
            frames = [gradients[name] for name in ("image", "raw") if name in gradients]
            if by_source and frames:
                norms[source] = diagnostics.norm(frames)
        return norms


class OwnObjective:
    """The sum of the terms that the generator's method `loss` returns. It generates no frames, which may take long."""

    def backward(self, generator: Any, step_input: StepInput, p: params.Train, scaler: GradScaler) -> StepLosses:
        """Averages the gradients of all batches of the step. A term is logged as its mean over those that have it."""
        first = step_input.batch
        num_batches, values = 1 + len(first.accumulated), defaultdict[str, list[Tensor]](list)
        for batch in chain([first], (make_batch() for make_batch in first.accumulated)):
            with autocast(p, step_input):
                terms = generator.loss(batch.maps, batch.real, **batch.extra)
            torch.autograd.backward(scaler.scale(total(terms, dict.fromkeys(terms, 1 / num_batches))))
            heartbeat()
            for name, term in terms.items():
                values[name].append(term.detach())
        means = {name: torch.stack(own).mean() for name, own in values.items()}
        return StepLosses({"generator": means}, {name: len(own) / num_batches for name, own in values.items()})

    def test_loss(self, generator: Any, step_input: StepInput, p: params.Train) -> Terms:
        terms = generator.loss(step_input.batch.maps, step_input.batch.real, **step_input.batch.extra)
        return {f"test_{name}": term for name, term in terms.items()}


def autocast(p: params.Train, step_input: StepInput) -> torch.autocast:
    return torch.autocast(step_input.batch.real.device.type, AUTOCAST[p.precision], enabled=p.precision != "float32")


def _add_terms(sums: Terms, terms: Terms) -> None:
    """Adds the terms to `sums`, without their gradients."""
    for name, term in terms.items():
        sums[name] = term.detach() + sums.get(name, 0)
