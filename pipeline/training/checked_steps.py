"""The training steps by which a tuning is checked: see runtime/tuning.py.

Adam turns rounding noise in a gradient into whole steps, so the weights of two correct trainings soon differ. Each
step therefore gets new weights, which are equal in all runs, and only the size of its update is compared.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from time import perf_counter

import torch
from torch import Tensor, nn
from torch.amp.grad_scaler import GradScaler

from models.frame_generator import AUTOCAST
from pipeline.runtime import tuning
from pipeline.runtime.tuning import Tuning, WorkResult
from pipeline.training.blank_steps import LateSteps, renumbered
from pipeline.training.losses import is_warming_up
from pipeline.training.schedule import TrainingStep
from pipeline.training.trainer import Diverged

RATE_SCALES = (1.0, 0.3, 1.0)
"""Factors of the learning rates in each round of steps. The first round warms up, and the second is captured."""
MIN_DEVIATION = 0.01
"""Of new weights. Layers that start at 0 would hide all layers before them."""
COMPARED_VALUES = 2**16
"""Of each tensor of weights."""
LOSS_SCALE = 16.0
"""For float16. A training begins with a larger one, and skips its updates until nothing overflows."""
TIMED_STEPS = 3

ReadResults = Callable[[], dict[str, Tensor]]


def take_steps(
    build: Callable[[torch.device], LateSteps], device: torch.device, chosen: Tuning, is_perturbed: bool
) -> WorkResult:
    """Takes each kind of step in each round, with other batches, weights and learning rates. Then times late steps."""
    with device:  # a CPU takes seconds to draw the weights
        steps = build(device)
    trainer, draw_weights = steps.trainer, _weight_drawer(steps, is_perturbed=is_perturbed)
    trainer.scaler = GradScaler(device.type, LOSS_SCALE, enabled=trainer.scaler.is_enabled())
    trainer.tune(chosen)
    rounds = []
    for number, scale in enumerate(RATE_SCALES):
        steps.p = steps.p.model_copy(update={"learning_rate_scale": scale})
        rounds.append([*_take_round(steps, draw_weights, number)])
        if number == 0:
            tuning.free_memory()  # cuDNN's autotuning has taken all memory that was free
    if trainer.graphs and trainer.graphs.is_full:  # some kinds of step were not replayed
        raise torch.OutOfMemoryError
    # As in the loop, results are read after later steps, which must not overwrite them.
    by_name = defaultdict[str, list[Tensor]](list)
    for read in (read for reads in rounds[1:] for read in reads):
        for name, value in read().items():
            by_name[name].append(value.float().flatten().cpu())
    window = steps.random_window(steps.late, seed=0)
    start = perf_counter()
    for _ in range(TIMED_STEPS):
        steps.take(window)
    torch.cuda.synchronize(device)
    seconds = (perf_counter() - start) / TIMED_STEPS
    results = {name: torch.cat(values) for name, values in by_name.items()}
    return WorkResult(results, seconds, torch.cuda.max_memory_reserved())


def _kinds_of_step(steps: LateSteps) -> list[TrainingStep]:
    """Returns one step for each branch of the code. Each has its own graph, and all share their memory."""
    first = replace(steps.first, done=max(1, steps.first.done))  # a phase's first step clears the optimizers
    positions = [first, steps.late] if steps.late.first_frame else [first]
    kinds = [renumbered(step, is_due=is_due) for is_due in (True, False) for step in positions]
    early = replace(renumbered(first, is_due=False), done=1)
    return [early, *kinds] if is_warming_up(early, steps.p) else kinds


def _take_round(steps: LateSteps, draw_weights: Callable[[int], None], number: int) -> Iterator[ReadResults]:
    for position, step in enumerate(_kinds_of_step(steps)):
        seed = 100 * position + number
        draw_weights(seed)
        yield _take_step(steps, step, seed)
    draw_weights(seed + 50)
    yield steps.test_terms(partial(steps.random_window, seed=seed + 50)).copy


def _take_step(steps: LateSteps, step: TrainingStep, seed: int) -> ReadResults:
    trainer = steps.trainer
    networks = {"generator": trainer.generator, **trainer.discriminators}
    before = {name: _sample(network) for name, network in networks.items()}
    fake, read_terms = trainer.step(steps.step_input(steps.random_window(step, seed), step), steps.p, steps.devices)
    results = {f"{name} update": torch.dist(_sample(network), before[name]) for name, network in networks.items()}
    if fake:
        results["frames"] = fake.image.detach()
        if step.starts_sequence:
            steps.continue_from(fake)

    def read() -> dict[str, Tensor]:
        with suppress(Diverged):  # the losses are then missing, which counts as a difference
            return results | {name: torch.tensor(value) for name, value in read_terms().items()}
        return results

    return read


@torch.no_grad()
def _weight_drawer(steps: LateSteps, *, is_perturbed: bool) -> Callable[[int], None]:
    """Returns a function that draws all trained weights from a seed, with the mean and deviation that they have now."""
    networks = nn.ModuleList([steps.trainer.generator, steps.trainer.result(), steps.trainer.discriminators])
    weights = [weight for weight in networks.parameters() if weight.requires_grad]
    moments = [(float(weight.mean()), max(float(weight.std(correction=0)), MIN_DEVIATION)) for weight in weights]

    @torch.no_grad()
    def draw(seed: int) -> None:
        torch.manual_seed(seed)
        for weight, (mean, deviation) in zip(weights, moments, strict=True):
            weight.normal_(mean, deviation)
        if is_perturbed:
            tuning.perturb(weights, AUTOCAST[steps.p.precision])

    return draw


def _sample(network: nn.Module) -> Tensor:
    return torch.cat([weight.detach().flatten()[:COMPARED_VALUES] for weight in network.parameters()])
