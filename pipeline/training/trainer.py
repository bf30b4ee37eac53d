"""The networks and optimizers of a training, and the training step."""

import math
from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import Any, cast

import torch
from torch import Tensor, nn
from torch.amp.grad_scaler import GradScaler

from models.compilation import compiling
from models.frame_generator import FrameGenerator
from models.losses import total
from models.perceptual import PerceptualNetwork
from models.video_generator import Generated
from pipeline import params
from pipeline.errors import InputError, one_line
from pipeline.inference.custom_modules import evaluating
from pipeline.maps.conditions.maps import MapKind
from pipeline.runtime import log
from pipeline.runtime.cuda_graphs import Graphs
from pipeline.runtime.tuning import PLAIN, Tuning
from pipeline.training import diagnostics
from pipeline.training.batch import StepInput
from pipeline.training.devices import Devices
from pipeline.training.discriminators import CUSTOM
from pipeline.training.losses import Terms, discriminator_learning_rate, generate, is_warming_up, loss_components
from pipeline.training.moving_average import MovingAverage
from pipeline.training.objectives import FrameObjective, OwnObjective, StepLosses, autocast
from pipeline.training.own_optimizer import OwnScheduler
from pipeline.training.schedule import TrainingStep


class Diverged(InputError):
    """A loss or a gradient is NaN or infinite, or the generator has collapsed."""


class PartlyApplied(Exception):
    """A tuned step has failed, perhaps after an optimizer changed its weights. The trainer is no longer usable."""

    def __init__(self, problem: str, step: int) -> None:
        super().__init__(problem)
        self.step = step


@dataclass
class Trainer:
    """The networks and optimizers of a training. `step` updates them."""

    generator: FrameGenerator
    arguments: dict[str, Any]
    """The generator's arguments, which are saved with its weights."""
    discriminators: nn.ModuleDict
    perceptual: PerceptualNetwork | None
    objective: FrameObjective | OwnObjective
    optimizers: dict[str, torch.optim.Optimizer]
    """One called `generator`, one called `discriminator` for all built-in discriminators, and one for a custom one."""
    schedulers: dict[str, OwnScheduler]
    """By the name of the optimizer. One without a scheduler follows the decay of the phase."""
    scaler: GradScaler
    """Only enabled if precision is float16."""
    average: MovingAverage | None
    """Moving average of the generator's weights; None if `train.ema_decay` is 0."""
    kind: MapKind
    """Describes the generator's input."""
    tuning: Tuning = PLAIN
    graphs: Graphs | None = None
    _fallback: Tuning | None = None
    _is_updating: bool = False
    """Whether an optimizer may have begun the current step."""

    def result(self) -> FrameGenerator:
        """Returns the generator to save and validate: the moving average, if there is one."""
        return cast(FrameGenerator, self.average.module) if self.average else self.generator

    def stateful(self) -> dict[str, Any]:
        """Returns everything that changes during training and has a state_dict."""
        stateful: dict[str, Any] = {
            "generator": self.generator,
            "discriminators": self.discriminators,
            "scaler": self.scaler,
        }
        # A scheduler sets the rates when it is loaded, so its optimizer is loaded after it.
        stateful |= {f"{name}_scheduler": scheduler for name, scheduler in self.schedulers.items()}
        stateful |= {f"{name}_optimizer": optimizer for name, optimizer in self.optimizers.items()}
        if self.average:
            stateful["average"] = self.average
        return stateful

    def step(
        self, step_input: StepInput, p: params.Train, devices: Devices
    ) -> tuple[Generated | None, Callable[[], dict[str, float]]]:
        """Updates all networks. Returns the generated frames, and a function that returns the values for losses.csv.

        The function waits for the GPU, so it is best called when the next step has begun.
        It raises an error if the training diverged. A step with a custom objective generates no frames.
        """
        step, device = step_input.step, step_input.batch.real.device
        self._set_checkpointing(is_on=bool(p.checkpointing))
        for name, optimizer in self.optimizers.items():
            if _should_reset(name, step, p):
                # Adam would divide large new gradients by the size of the old ones, and take too large steps
                optimizer.state.clear()
        rates: Terms = {}
        if device.type == "cuda" and self.generator.is_replayable:  # a graph would freeze numbers
            scale = p.learning_rate_scale
            built_in = (name for name in self.optimizers if name != CUSTOM)
            rates = {name: torch.full((), _rate(name, step, p) * scale, device=device) for name in built_in}

        def update(step_input: StepInput, rates: Terms) -> tuple[Generated | None, list[str], list[str], Tensor]:
            with self.generator.running(p.seed, step.number, devices.rank), compiling(enabled=self.tuning.compiled):
                losses = self.objective.backward(self.generator, step_input, p, self.scaler)
                if not self.generator.has_static_graph:
                    devices.average_now(self._parameters("generator"))
                if CUSTOM in losses.terms:
                    devices.average_now(self._parameters(CUSTOM))
                devices.wait_for_averages()
                terms = self._update_networks(losses, step, p, rates)
            values = torch.stack([value.float() for value in (terms | losses.measured).values()])  # one copy, not many
            return losses.frames, list(terms), list(losses.measured), values

        kind = diagnostics.is_due(step), is_warming_up(step, p)
        frames, terms, measured, values = self._run(update, step_input, rates, *kind)
        if self.average:
            self.average.update_parameters(self.generator)
        return frames, self._read_later(dict(zip(terms + measured, values, strict=True)), terms, step, devices)

    def tune(self, tuning: Tuning, fallback: Tuning | None = None) -> None:
        """Applies to the following steps, which must be of one phase, with no state loaded between them.

        With a `fallback`, a step that fails is repeated with that, and so are all later steps. If an optimizer may have
        stepped, it raises PartlyApplied instead.
        """
        self.tuning, self._fallback, self.graphs = tuning, fallback, Graphs() if tuning.replayed else None

    def _run[Result](
        self, function: Callable[[StepInput, Terms], Result], step_input: StepInput, numbers: Terms, *key: Hashable
    ) -> Result:
        """Calls the function, or replays it. `key` tells apart the steps in which it does different things."""
        self._is_updating = False
        try:
            if not self.graphs:
                return function(step_input, numbers)
            batch = replace(step_input.batch, for_test_loss=None, for_aucs=None, data_wait=None)
            return self.graphs.run(
                lambda own: function(StepInput(step_input.step, *own[:2]), own[2]),
                (batch, step_input.carried, numbers),
                (function.__name__, key),
                before_replay=self._note_replay,
            )
        except Exception as error:
            if self._fallback is None or self._fallback == self.tuning:
                raise
            problem = f"step {step_input.step.number} has failed with {self.tuning} ({one_line(error)})"
            if self._is_updating:
                raise PartlyApplied(problem, step_input.step.number) from error
            log.say(f"{problem}, so this phase continues with {self._fallback}")
            self.tune(self._fallback)
        for network in (self.generator, self.discriminators):
            network.zero_grad()
        return function(step_input, numbers)

    def _note_replay(self) -> None:
        """The optimizers are a part of each graph that computes gradients."""
        self._is_updating = torch.is_grad_enabled()

    def _set_checkpointing(self, *, is_on: bool) -> None:
        """With `checkpointing: auto`, it differs between the phases."""
        for network in (self.generator, self.perceptual, *self.discriminators.values()):
            if hasattr(network, "checkpointing"):
                network.checkpointing = is_on  # type: ignore[union-attr]

    def _update_networks(self, losses: StepLosses, step: TrainingStep, p: params.Train, rates: Terms) -> Terms:
        """Takes a step of each optimizer that has terms. Returns all terms, with the totals and the gradient norms.

        `rates`: the scaled learning rates, if they are on the GPU.
        """
        values = {name: term for group in losses.terms.values() for name, term in group.items()}
        for name, group in losses.terms.items():
            if not group:
                continue
            optimizer, scheduler = self.optimizers[name], self.schedulers.get(name)
            gradients = [parameter.grad for parameter in self._parameters(name) if parameter.grad is not None]
            values[f"{name}_total"] = total(group, losses.weights)
            values[f"{name}_gradient"] = _unscaled(nn.utils.get_total_norm(gradients), self.scaler)
            if not scheduler:
                _set_learning_rates(optimizer, step, _rate(name, step, p))
            is_captured = bool(self.graphs and self.graphs.is_capturing)
            on_gpu = {"lr": rates[name], "capturable": is_captured} if name in rates else {}
            self._is_updating = True
            with _scaled_rates(optimizer, p.learning_rate_scale, on_gpu):
                self.scaler.step(optimizer)
            optimizer.zero_grad()  # now, because the next step needs the memory
            if scheduler:
                column = "learning_rate" if name == "generator" else f"{name}_learning_rate"
                values[column] = torch.full_like(values[f"{name}_total"], scheduler.rate * p.learning_rate_scale)
                scheduler.step()
        for network in (self.generator, self.discriminators):
            network.zero_grad()  # a custom optimizer may lack some parameters
        self.scaler.update()
        return values

    def _parameters(self, name: str) -> list[Tensor]:
        """Returns the parameters that the optimizer with this name updates."""
        groups = self.optimizers[name].param_groups
        return [parameter for group in groups for parameter in group["params"] if parameter.requires_grad]

    def _read_later(
        self, all_values: Terms, terms: list[str], step: TrainingStep, devices: Devices
    ) -> Callable[[], dict[str, float]]:
        """Returns a function that waits for the values, and raises Diverged if one of the `terms` is not finite.

        The others may be NaN where there was nothing to measure.
        """
        read = devices.read_later(all_values)

        def read_values() -> dict[str, float]:
            values = read()
            _require_finite({name: values[name] for name in terms}, step, self.scaler)
            # float16 gradients may be infinite
            return {name: value for name, value in values.items() if math.isfinite(value)}

        return read_values

    @torch.no_grad()
    def sample(self, step_input: StepInput, p: params.Train) -> Generated:
        """Generates frames for a preview."""
        return generate(self.result(), step_input, p)

    @torch.no_grad()
    def aucs(self, step_input: StepInput, p: params.Train) -> Terms:
        """Returns how well the discriminators tell these real frames from generated ones: see diagnostics.py."""

        def aucs(step_input: StepInput, _: Terms) -> Terms:
            by_column: Terms = {}
            with autocast(p, step_input):
                fake = generate(self.generator, step_input, p)
                for component in loss_components(self.discriminators, self.perceptual, step_input, fake, p):
                    by_column |= diagnostics.aucs(component().outputs)
            return by_column

        with evaluating(self.discriminators):
            return self._run(aucs, step_input, {})

    @torch.no_grad()
    def test_loss(self, step_input: StepInput, p: params.Train) -> Terms:
        """Returns the objective's loss of these frames, by its columns in losses.csv."""

        def test_loss(step_input: StepInput, _: Terms) -> Terms:
            with autocast(p, step_input):
                return self.objective.test_loss(self.result(), step_input, p)

        return self._run(test_loss, step_input, {})


def _rate(optimizer: str, step: TrainingStep, p: params.Train) -> float:
    """Returns the learning rate of the built-in optimizer with this name, before `learning_rate_scale`."""
    own_rate = discriminator_learning_rate(p) if optimizer != "generator" else None
    return own_rate or step.learning_rate


def _set_learning_rates(optimizer: torch.optim.Optimizer, step: TrainingStep, rate: float) -> None:
    """The groups of a custom optimizer keep their own rates, and follow only the decay of the phase."""
    for group in optimizer.param_groups:
        is_custom = "initial_lr" in group
        group["lr"] = group["initial_lr"] * step.learning_rate / step.phase.learning_rate if is_custom else rate


@contextmanager
def _scaled_rates(optimizer: torch.optim.Optimizer, scale: float, on_gpu: dict[str, Any]) -> Iterator[None]:
    """Multiplies the learning rates only within the block, because a scheduler may compute each from the last.

    The options `on_gpu` replace them. They apply only within the block, too, so that saved states suit any device.
    """
    saved = [{name: group[name] for name in ("lr", *on_gpu)} for group in optimizer.param_groups]
    for group in optimizer.param_groups:
        group.update({"lr": group["lr"] * scale} | on_gpu)
    try:
        yield
    finally:
        for group, options in zip(optimizer.param_groups, saved, strict=True):
            group.update(options)


def _unscaled(norm: Tensor, scaler: GradScaler) -> Tensor:
    """Divides by the scale of float16. `get_scale` would wait for the GPU."""
    return norm / scaler.scale(torch.ones_like(norm)) if scaler.is_enabled() else norm


def _should_reset(optimizer: str, step: TrainingStep, p: params.Train) -> bool:
    """Returns whether the optimizer with this name forgets its state before the step.

    Adam scales gradients by their recent size, so its steps would be too large when a phase adds loss terms.
    """
    before = step.phase_before
    is_first_of_phase = step.done == 0
    if not is_first_of_phase:
        return False
    if before is None or p.reset_optimizers == "each_phase" or before.scales != step.phase.scales:
        return True
    return optimizer == "generator" and before.only_finest != step.phase.only_finest


def _require_finite(terms: dict[str, float], step: TrainingStep, scaler: GradScaler) -> None:
    """Raises an error if a value is NaN or infinite.

    Gradients in float16 are an exception: they may overflow, and GradScaler then skips the update and lowers its scale.
    If the scale has fallen to 1, that no longer helps.
    """
    wrong = [name for name, value in terms.items() if not math.isfinite(value)]
    if wrong and scaler.is_enabled() and scaler.get_scale() > 1:
        wrong = [name for name in wrong if not name.endswith("_gradient")]
    if wrong:
        advice = (
            f"try a learning_rate below {step.phase.learning_rate:g} for the phase that begins at step "
            f"{step.number - step.done}"
        )
        has_earlier_phases = step.number > step.done + 1
        kept = "The phases before it are kept, if they list their own learning_rate." if has_earlier_phases else ""
        raise Diverged(
            f"the training diverged at step {step.number}: NaN or infinite {', '.join(wrong)}; {advice}. {kept}".strip()
        )
