"""The networks and optimizers of a training, and the training step."""

import math
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Any, cast

import torch
from torch import Tensor, nn
from torch.amp.grad_scaler import GradScaler
from torch.optim.swa_utils import AveragedModel

from models.losses import shrink_for_perceptual, total
from models.perceptual import PerceptualNetwork
from models.refiner import Refiner
from models.video_generator import Generated
from pipeline import params
from pipeline.errors import InputError
from pipeline.inference.custom_generator import CustomGenerator, seeded_if_custom
from pipeline.inference.generator import Network
from pipeline.preprocessing.backends._own_files import naming_the_line
from pipeline.preprocessing.conditions.maps import MapKind
from pipeline.training import diagnostics
from pipeline.training.batch import StepInput, flatten_time
from pipeline.training.devices import Devices
from pipeline.training.losses import Losses, Terms, discriminator_learning_rate, generate, loss_components
from pipeline.training.own_losses import OwnTerm
from pipeline.training.schedule import TrainingStep

AUTOCAST = {"float32": None, "bfloat16": torch.bfloat16, "float16": torch.float16}
"""The data type for autocast, by `train.precision`. None = no autocast."""


@dataclass
class Trainer:
    """The networks and optimizers of a training. `step` updates them."""

    generator: Network | Refiner
    arguments: dict[str, Any]
    """The generator's arguments, which are saved with its weights."""
    discriminators: nn.ModuleDict
    perceptual: PerceptualNetwork | None
    optimizers: dict[str, torch.optim.Optimizer]
    """One called `generator`, and one called `discriminator` for all discriminators."""
    scaler: GradScaler
    """Only enabled if precision is float16."""
    average: AveragedModel | None
    """Moving average of the generator's weights; None if `train.ema_decay` is 0."""
    kind: MapKind
    """Describes the generator's input."""
    own_terms: Sequence[OwnTerm] = ()

    def result(self) -> Network | Refiner:
        """Returns the generator to save and validate: the moving average, if there is one."""
        generator: Network | Refiner = self.average.module if self.average else self.generator  # type: ignore[assignment]
        return generator

    def stateful(self) -> dict[str, Any]:
        """Returns everything that changes during training and has a state_dict."""
        stateful: dict[str, Any] = {
            "generator": self.generator,
            "discriminators": self.discriminators,
            "scaler": self.scaler,
        }
        stateful |= {f"{name}_optimizer": optimizer for name, optimizer in self.optimizers.items()}
        if self.average:
            stateful["average"] = self.average
        return stateful

    @property
    def objective(self) -> CustomGenerator | None:
        """The generator, if it has a loss of its own."""
        return self.generator if isinstance(self.generator, CustomGenerator) and self.generator.has_objective else None

    def step(
        self, step_input: StepInput, p: params.Train, devices: Devices
    ) -> tuple[Generated | None, Callable[[], dict[str, float]]]:
        """Updates all networks. Returns the generated frames, and a function that returns the values for losses.csv.

        The function waits for the GPU, so it is best called when the next step has begun.
        It raises an error if the training diverged. A step with a custom objective generates no frames.
        """
        step = step_input.step
        for name, optimizer in self.optimizers.items():
            if _should_reset(name, step, p):
                # Adam would divide large new gradients by the size of the old ones, and take too large steps
                optimizer.state.clear()
        with seeded_if_custom(self.generator, p.seed, step.number, devices.rank):
            if self.objective:
                return None, self._objective_step(self.objective, step_input, p, devices)
            return self._frames_step(step_input, p, devices)

    def _objective_step(
        self, generator: CustomGenerator, step_input: StepInput, p: params.Train, devices: Devices
    ) -> Callable[[], dict[str, float]]:
        with _autocast(p, devices):
            terms = generator.loss(step_input.batch.maps, step_input.batch.real)
        weights = dict.fromkeys(terms, 1.0)
        with self._generator_backward(devices) as parameters:
            torch.autograd.backward(self.scaler.scale(total(terms, weights)), inputs=parameters)
        detached = {"generator": {name: term.detach() for name, term in terms.items()}, "discriminator": {}}
        values = self._update_networks(detached, weights, step_input.step, p)
        return self._read_later(values, {}, step_input.step, devices)

    def _frames_step(
        self, step_input: StepInput, p: params.Train, devices: Devices
    ) -> tuple[Generated, Callable[[], dict[str, float]]]:
        step = step_input.step
        weights = p.weights.model_dump() | {name: loss.weight for name, loss in p.own_terms().items()}

        # Generate the frames. The losses see a copy that is detached from the generator. So each component of the
        # loss can free its memory before the next one, and the generator needs only one backward pass.
        with _autocast(p, devices):
            fake = generate(self.generator, step_input, p)
        detached = fake.cut()

        # Compute one component of the loss after the other, with its gradients.
        terms: dict[str, Terms] = {"generator": {}, "discriminator": {}}  # by optimizer
        norms: Terms = {}
        components = loss_components(self.discriminators, self.perceptual, step_input, detached, p)
        components += [partial(term, step_input.batch, detached) for term in self.own_terms]
        for component in components:
            with _autocast(p, devices):
                losses = component()
            new_norms = self._collect_gradients(losses, detached, weights, by_source=diagnostics.is_due(step))
            for source, norm in new_norms.items():
                norms[source] = torch.hypot(norm, norms.get(source, torch.zeros_like(norm)))
            _accumulate(terms["generator"], losses.generator)
            _accumulate(terms["discriminator"], losses.discriminators)
            del losses  # with all that its gradients needed

        # From the gradients of the frames, compute those of the generator.
        with self._generator_backward(devices) as parameters:
            fake.backward(detached, parameters)

        values = self._update_networks(terms, weights, step, p)
        measured = diagnostics.gradient_shares(norms)
        if diagnostics.is_due(step) and p.generator.warps and not p.generator.computed_motion:
            measured |= diagnostics.measure_blending(detached)
        return fake, self._read_later(values, measured, step, devices)

    @contextmanager
    def _generator_backward(self, devices: Devices) -> Iterator[list[Tensor]]:
        """Yields the generator's parameters. After the block, all gradients are averaged over the processes."""
        parameters = self._parameters("generator")
        if isinstance(self.generator, CustomGenerator):
            with naming_the_line(self.generator.file):
                yield parameters
            devices.average_now(parameters)
        else:
            yield parameters
        devices.wait_for_averages()

    def _update_networks(
        self, terms: dict[str, Terms], weights: dict[str, float], step: TrainingStep, p: params.Train
    ) -> Terms:
        """Takes a step of each optimizer that has terms. Returns all terms, with the totals and the gradient norms."""
        values: Terms = {**terms["generator"], **terms["discriminator"]}
        for name, group in terms.items():
            if group:
                gradients = [parameter.grad for parameter in self._parameters(name) if parameter.grad is not None]
                values[f"{name}_total"] = total(group, weights)
                values[f"{name}_gradient"] = nn.utils.get_total_norm(gradients) / self.scaler.get_scale()
                own_rate = discriminator_learning_rate(p) if name == "discriminator" else None
                _set_learning_rates(self.optimizers[name], step, own_rate)
                self.scaler.step(self.optimizers[name])
                self.optimizers[name].zero_grad()  # now, because the next step needs the memory
        self.scaler.update()
        if self.average:
            self.average.update_parameters(self.generator)
        return values

    def _parameters(self, name: str) -> list[Tensor]:
        """Returns the parameters that the optimizer with this name updates."""
        groups = self.optimizers[name].param_groups
        return [parameter for group in groups for parameter in group["params"] if parameter.requires_grad]

    def _collect_gradients(
        self, losses: Losses, detached: Generated, weights: dict[str, float], *, by_source: bool
    ) -> Terms:
        """Adds to the gradients of the discriminators, and to those of the generated frames.

        `by_source`: returns the norm of the latter for each discriminator, see diagnostics.py.
        """
        if losses.discriminators:  # first, because the last pass frees the graph that all share
            loss = self.scaler.scale(total(losses.discriminators, weights))
            torch.autograd.backward(loss, inputs=self._parameters("discriminator"), retain_graph=bool(losses.generator))
        norms: Terms = {}
        if not losses.generator:
            return norms
        groups = diagnostics.group_by_source(losses.generator) if by_source else {"": losses.generator}
        for number, (source, group) in enumerate(groups.items(), start=1):
            is_last = number == len(groups)
            collecting = detached.with_gradients()
            loss = self.scaler.scale(total(group, weights))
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

    def _read_later(
        self, terms: Terms, measured: Terms, step: TrainingStep, devices: Devices
    ) -> Callable[[], dict[str, float]]:
        """Returns a function that waits for the values, and raises InputError if a term is not finite.

        `measured` may have NaN where there was nothing to measure.
        """
        names = [*terms, *measured]
        read = devices.read_later(torch.stack([value.float() for value in (*terms.values(), *measured.values())]))

        def read_values() -> dict[str, float]:
            values = dict(zip(names, read(), strict=True))
            _require_finite({name: values[name] for name in terms}, step, self.scaler)
            # float16 gradients may be infinite
            return {name: value for name, value in values.items() if math.isfinite(value)}

        return read_values

    @torch.no_grad()
    def sample(self, step_input: StepInput, p: params.Train) -> Generated:
        """Generates frames for a preview."""
        return generate(self.result(), step_input, p)

    @torch.no_grad()
    def aucs(self, step_input: StepInput, p: params.Train, devices: Devices) -> dict[str, float]:
        """Returns how well the discriminators tell these real frames from generated ones: see diagnostics.py."""
        self.discriminators.eval()
        by_column = dict[str, float]()
        with _autocast(p, devices):
            fake = generate(self.generator, step_input, p)
            for component in loss_components(self.discriminators, self.perceptual, step_input, fake, p):
                by_column |= diagnostics.aucs(component().outputs)
        self.discriminators.train()
        return by_column

    @torch.no_grad()
    def test_loss(self, step_input: StepInput, p: params.Train, devices: Devices) -> dict[str, float]:
        """Returns the perceptual loss of these frames.

        Unlike the term of the training, it leaves out the frames before blending.
        A custom objective gives its own terms instead, because sampling frames may take long.
        """
        if self.objective:
            with _autocast(p, devices):
                terms = cast(CustomGenerator, self.result()).loss(step_input.batch.maps, step_input.batch.real)
            return {f"test_{name}": float(term) for name, term in terms.items()}
        if self.perceptual is None:
            return {}
        with _autocast(p, devices):
            frames = generate(self.result(), step_input, p).image, step_input.batch.real
            fake, real = (self.perceptual(shrink_for_perceptual(flatten_time(video))) for video in frames)
            return {diagnostics.TEST_LOSS: float(self.perceptual.distance(fake, real))}


def _set_learning_rates(optimizer: torch.optim.Optimizer, step: TrainingStep, own_rate: float | None) -> None:
    """The groups of a custom optimizer keep their own rates, and follow only the decay of the phase."""
    for group in optimizer.param_groups:
        if "initial_lr" in group:
            group["lr"] = group["initial_lr"] * step.learning_rate / step.phase.learning_rate
        else:
            group["lr"] = own_rate or step.learning_rate


def _should_reset(optimizer: str, step: TrainingStep, p: params.Train) -> bool:
    """Returns whether the optimizer with this name forgets its state before the step.

    Adam scales gradients by their recent size, so its steps would be too large when a phase adds loss terms.
    """
    before = step.phase_before
    if step.done > 0:
        return False
    if before is None or p.reset_optimizers == "each_phase" or before.scales != step.phase.scales:
        return True
    return optimizer == "generator" and before.only_finest != step.phase.only_finest


def _autocast(p: params.Train, devices: Devices) -> torch.autocast:
    return torch.autocast(devices.device.type, AUTOCAST[p.precision], enabled=p.precision != "float32")


def _accumulate(sums: Terms, terms: Terms) -> None:
    """Adds the terms to `sums`, without their gradients."""
    for name, term in terms.items():
        sums[name] = term.detach() + sums.get(name, 0)


def _require_finite(terms: dict[str, float], step: TrainingStep, scaler: GradScaler) -> None:
    """Raises an error if a value is NaN or infinite.

    Gradients in float16 are an exception: they may overflow, and GradScaler then skips the update and lowers its scale.
    If the scale has fallen to 1, that no longer helps.
    """
    wrong = [name for name, value in terms.items() if not math.isfinite(value)]
    if scaler.is_enabled() and scaler.get_scale() > 1:
        wrong = [name for name in wrong if not name.endswith("_gradient")]
    if wrong:
        advice = (
            f"try a learning_rate below {step.phase.learning_rate:g} for the phase that begins at step "
            f"{step.number - step.done}"
        )
        has_earlier_phases = step.number > step.done + 1
        kept = "The phases before it are kept, if they list their own learning_rate." if has_earlier_phases else ""
        raise InputError(
            f"the training diverged at step {step.number}: NaN or infinite {', '.join(wrong)}; {advice}. {kept}".strip()
        )
