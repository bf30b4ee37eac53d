"""A training step with the settings in params.yaml, compared with the same step as NVIDIA's code takes it.
Frames are blank.

There, each discriminator sees every real frame twice and every generated frame twice: once for its own loss, once for
the generator's.
Here, one pass serves both losses.

The column `speed` compares the operations per second of a step with those of a large matrix product, which keeps the
processor busy.
"""

import argparse
from collections.abc import Callable
from typing import Any
from unittest import mock

import torch
from torch import Tensor
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils.flop_counter import flop_registry

from benchmarks.measure import PARAMS, median_seconds, print_table
from models.losses import (
    GAN_LOSSES,
    discriminator_terms,
    generator_terms,
    perceptual_term,
    shrink_for_perceptual,
    total,
)
from models.video_generator import Generated
from pipeline import params
from pipeline.io import palettes
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.params.file import load
from pipeline.runtime import determinism
from pipeline.training import blank_steps, networks
from pipeline.training.batch import StepInput, flatten_time, generated_frames
from pipeline.training.devices import Devices
from pipeline.training.discriminators import patch_input
from pipeline.training.losses import colours_and_motion, generate
from pipeline.training.trainer import Trainer

CASES: dict[str, dict[str, object]] = {  # changes of the section `train`
    "here": {},
    "with the default discriminators": {"discriminators_see": "features"},
    "with checkpointing": {"checkpointing": True},
    "in bfloat16": {"precision": "bfloat16"},
}
MATRIX_PRODUCT = "a large matrix product"


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.training_step", description=__doc__)
    parser.add_argument("--size", default="256x128", help="WIDTHxHEIGHT")
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument(
        "--bfloat16", action="store_true", help="also measure it; without instructions for it, a step takes a minute"
    )
    arguments = parser.parse_args()
    determinism.make_reproducible("cpu", torch.get_num_threads())  # as in a stage
    width, height = map(int, arguments.size.split("x"))
    maps, p = (
        MapKind(LabelCondition(palettes.load("sample_street")), InstanceCondition()),
        load(PARAMS).default_section(params.Train),
    )
    as_in_paper = p.generator.model_copy(update={"flow_from_maps": False})
    p = p.model_copy(update={"discriminators_see": "maps_and_frames", "generator": as_in_paper})
    steps = {
        name: training_step(p.model_copy(update=changes), maps, (width, height), "cpu")
        for name, changes in CASES.items()
        if "precision" not in changes or arguments.bfloat16
    }
    steps["as in NVIDIA's code"] = as_in_the_reference(training_step(p, maps, (width, height), "cpu"))
    single = p.with_phases(lambda _: {"batch_size": 1})
    steps["a single frame, without discriminators"] = training_step(single, maps, (width, height), "cpu", phase=0)
    matrix = torch.ones(2048, 2048)
    seconds = median_seconds({**steps, MATRIX_PRODUCT: lambda: matrix @ matrix}, arguments.rounds)
    product = 2 * len(matrix) ** 3 / seconds.pop(MATRIX_PRODUCT)
    rows = (
        [name, f"{value:.2f} s", f"{value / seconds['here']:.2f}", f"{operations(steps[name]) / value / product:.2f}"]
        for name, value in seconds.items()
    )
    print_table([f"training step, {arguments.size}", "time", "times as long", "speed"], rows)


def operations(step: Callable[[], object]) -> int:
    """The number of floating-point operations in convolutions and matrix products."""
    with CountOperations() as count:  # type: ignore[no-untyped-call]
        step()
    return count.total


class CountOperations(TorchDispatchMode):  # type: ignore[no-untyped-call]
    """Like FlopCounterMode, which cannot count steps with checkpointing."""

    total = 0

    def __torch_dispatch__(self, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        result = function(*args, **kwargs or {})
        if function.overloadpacket in flop_registry:
            self.total += flop_registry[function.overloadpacket](*args, **kwargs or {}, out_val=result)
        return result


def training_step(
    p: params.Train, maps: MapKind, size: tuple[int, int], device: str, phase: int = -1, **options: Any
) -> Callable[[], None]:
    """A function that takes a late step of the phase with this number. All networks have random weights.

    `options`: those of `blank_steps.repeated_step`.
    """
    with mock.patch.multiple(networks, path_of=mock.DEFAULT, load_weights=mock.DEFAULT):
        return blank_steps.repeated_step(
            p.model_copy(update={"initial_weights": None}), maps, size, device, phase=phase, **options
        )


def as_in_the_reference(take: Callable[[], None]) -> Callable[[], None]:
    def patched() -> None:
        with mock.patch.object(Trainer, "step", reference_step):
            take()

    return patched


def reference_step(
    trainer: Trainer, step_input: StepInput, p: params.Train, _devices: Devices
) -> tuple[Generated, None]:
    fake, weights, gan = generate(trainer.generator, step_input, p), p.weights.model_dump(), GAN_LOSSES[p.gan]
    for_generator = [total(colours_and_motion(step_input, fake, p).generator, weights)]
    for_discriminators = list[Tensor]()
    for name, network in trainer.discriminators.items():
        kind, _slash, stride = name.partition("/")
        if stride and int(stride) not in step_input.batch.groups:
            continue
        images = patch_input(name, step_input, fake, p)
        maps = [] if images.maps is None else [images.maps]
        for frames in images.fakes:
            image, real = torch.cat([*maps, frames], dim=1), network(torch.cat([*maps, images.real], dim=1))
            own, of_generator = (
                discriminator_terms([network(image.detach())], real, gan),
                generator_terms([network(image)], real, gan),
            )
            for losses, terms in ((for_discriminators, own), (for_generator, of_generator)):
                losses.append(total({f"{kind}_{term}": value for term, value in terms.items()}, weights))
    real = flatten_time(step_input.batch.real)
    if trainer.perceptual:
        for image in generated_frames(step_input, fake, p):
            seen = [trainer.perceptual(shrink_for_perceptual(x)) for x in (image, real)]
            for_generator.append(weights["perceptual"] * perceptual_term(trainer.perceptual, seen[:1], seen[1]))
    for optimizer, losses in (("generator", for_generator), ("discriminator", for_discriminators)):
        trainer.optimizers[optimizer].zero_grad()
        torch.stack(losses).sum().backward(retain_graph=optimizer == "generator")  # type: ignore[no-untyped-call]
    for one in trainer.optimizers.values():
        one.step()
    return fake, None


if __name__ == "__main__":
    main()
