"""Computes the loss terms of a training step. Their formulas are in models/losses.py.

A term has one name: here, in `train.weights`, and in losses.csv. A new term that needs no other network belongs in
`colours_and_motion`: see "Add a loss term" in CONTRIBUTING.md.

discriminators.py runs the discriminators.

The terms are grouped into components. Each component is computed when it is called, so the training can compute its
gradients, and free its memory, before the next one.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import cast

import torch
from jaxtyping import Float
from torch import Tensor, nn

from models.frame_generator import FrameGenerator
from models.losses import (
    discriminator_terms,
    generator_terms,
    perceptual_term,
    reconstruction_term,
    shrink_for_perceptual,
    temporal_warp_term,
    warping_terms,
)
from models.perceptual import PerceptualNetwork
from models.video_generator import Generated, VideoGenerator
from pipeline import params
from pipeline.training.batch import StepInput, flatten_time, generated_frames
from pipeline.training.discriminators import CUSTOM, Adversary, DiscriminatorOutput, PerceptualFeatures
from pipeline.training.schedule import TrainingStep

Terms = dict[str, Float[Tensor, ""]]


@dataclass(frozen=True)
class Losses:
    """Loss terms, before they are multiplied by `train.weights`. They have the same names in losses.csv."""

    generator: Terms
    discriminators: Terms = field(default_factory=dict)
    outputs: Mapping[str, DiscriminatorOutput] = field(default_factory=dict)
    """By the name of the discriminator."""
    optimizer: str = Adversary.optimizer_name
    """The one that minimizes `discriminators`."""


def generate(generator: FrameGenerator, step_input: StepInput, p: params.Train) -> Generated:
    """Generates the frames of a training step."""
    batch, phase = step_input.batch, step_input.step.phase
    maps = batch.maps if batch.colours is None else torch.cat([batch.maps, batch.colours], dim=2)
    if batch.seen is not None and batch.instance is not None:
        assert isinstance(generator, VideoGenerator) and generator.encoder is not None
        maps = torch.cat([maps, generator.encoder(batch.seen, batch.instance)], dim=2)
    extra = {"optical_flow": batch.optical_flow} if generator.sees_real_flow else batch.extra
    generated: Generated = generator(
        maps,
        batch.foreground if generator.foreground else None,
        step_input.past(generator.past_frames),
        gradient_frames=p.gradient_frames,
        only_finest=phase.only_finest,
        scales=phase.scales,
        **extra,
    )
    return generated


def loss_components(
    discriminators: nn.ModuleDict,
    perceptual: PerceptualNetwork | None,
    step_input: StepInput,
    fake: Generated,
    p: params.Train,
) -> list[Callable[[], Losses]]:
    """Returns a function for each component of the loss.

    The components are: colours and motion, each discriminator of frames, and all terms that use the perceptual
    network's features.

    If several components have a term of the same name, it is their sum.
    """
    phase = step_input.step.phase
    components: list[Callable[[], Losses]] = [partial(colours_and_motion, step_input, fake, p)]
    adversaries = cast(Mapping[str, Adversary], discriminators if phase.discriminators else {})
    active = {name: one for name, one in adversaries.items() if one.applies(step_input, p)}
    on_features = {name: one for name, one in active.items() if one.sees_features}
    components += [
        partial(gan_losses, {name: active[name]}, step_input, fake, p) for name in active if name not in on_features
    ]
    if perceptual is not None:
        # To save memory, each sequence of the batch can be compared alone, but discriminators need all.
        num_chunks = len(fake.image) if p.checkpointing and not on_features else 1
        for chunk in range(num_chunks):
            components.append(partial(_feature_losses, on_features, perceptual, step_input, fake, p, chunk, num_chunks))
    return components


def _feature_losses(
    discriminators: Mapping[str, Adversary],
    perceptual: PerceptualNetwork,
    step_input: StepInput,
    fake: Generated,
    p: params.Train,
    chunk: int,
    num_chunks: int,
) -> Losses:
    """Returns the perceptual term, and the terms of the discriminators that see features.

    The batch is cut into `num_chunks` chunks, and only the frames of `chunk` are compared.
    """

    def layers_of(frames: Float[Tensor, "b_t 3 h w"]) -> list[Tensor]:
        return perceptual(shrink_for_perceptual(frames.chunk(num_chunks)[chunk]))

    with torch.no_grad():
        real = layers_of(flatten_time(step_input.batch.real))
    features = PerceptualFeatures([layers_of(frames) for frames in generated_frames(step_input, fake, p)], real)
    losses = gan_losses(discriminators, step_input, fake, p, features)
    terms = {"perceptual": perceptual_term(perceptual, features.fakes, real) / num_chunks}
    return Losses(losses.generator | terms, losses.discriminators, losses.outputs)


def colours_and_motion(step_input: StepInput, fake: Generated, p: params.Train) -> Losses:
    """Returns the terms that need no other network: reconstruction, flicker, and those of the warping.

    A new term on single frames belongs here. One that compares successive frames belongs in `_motion_terms`.
    """
    batch = step_input.batch
    real = flatten_time(batch.real)
    if fake.maps is None:
        reconstruction = reconstruction_term(generated_frames(step_input, fake, p), real)
    else:  # the baseline that predicts maps
        reconstruction = reconstruction_term(
            [flatten_time(fake.maps)], flatten_time(batch.maps[:, -fake.maps.shape[1] :])
        )
    terms: Terms = {"reconstruction": reconstruction}
    if step_input.is_only_first_frame(p.generator.past_frames):  # nothing has moved yet
        names = ["temporal_warp"]
        if p.generator.warps:
            names += ["optical_flow", "flow_warp", "mask"]
        terms |= dict.fromkeys(names, reconstruction.new_zeros(()))
    else:
        terms |= _motion_terms(step_input, fake, real, p)
    return Losses(terms)


def _motion_terms(step_input: StepInput, fake: Generated, real: Float[Tensor, "b_t 3 h w"], p: params.Train) -> Terms:
    """Returns the terms that compare successive frames.

    A step with only a first frame skips them: `colours_and_motion` lists their names, and sets them to 0.
    """
    batch = step_input.batch
    # Before the first frame of a video, a real frame stands in. The confidence is 0 there, so each term must use it.
    real_before = batch.before[:, -1:] if batch.before.shape[1] else batch.real[:, :1]
    fake_before = step_input.carried.frames[:, -1:] if step_input.carried else real_before
    reference, confidence = flatten_time(batch.optical_flow), flatten_time(batch.confidence)
    fake_previous = flatten_time(torch.cat([fake_before, fake.image[:, :-1]], dim=1))
    flicker = temporal_warp_term(flatten_time(fake.image), fake_previous, reference, confidence)
    terms: Terms = {"temporal_warp": flicker}
    if p.generator.warps:
        terms |= warping_terms(
            real=real,
            real_previous=flatten_time(torch.cat([real_before, batch.real[:, :-1]], dim=1)),
            predicted=flatten_time(fake.optical_flow),
            reference=reference,
            mask=flatten_time(fake.mask),
            confidence=confidence,
            scales=step_input.step.phase.scales,
        )
    return terms


def gan_losses(
    discriminators: Mapping[str, Adversary],
    step_input: StepInput,
    fake: Generated,
    p: params.Train,
    features: PerceptualFeatures | None = None,
) -> Losses:
    """Returns the loss terms of discriminators that have the same optimizer, and those of the generator."""
    outputs = {name: one.judge(step_input, fake, p, features) for name, one in discriminators.items()}
    for_generator: Terms = {}
    for_discriminators: Terms = {}
    for name, output in outputs.items():
        gan = discriminators[name].gan_loss(p)
        own = discriminator_terms(output.fakes, output.real, gan)
        own |= {} if output.penalty is None else {"penalty": output.penalty * len(output.fakes)}
        for_generator |= _prefix_and_scale(name, generator_terms(output.fakes, output.real, gan), output.weight)
        for_discriminators |= _prefix_and_scale(name, own, output.weight)
    optimizer = next(iter(discriminators.values()), Adversary).optimizer_name
    return Losses({} if is_warming_up(step_input.step, p) else for_generator, for_discriminators, outputs, optimizer)


def term_weights(p: params.Train) -> dict[str, float]:
    """Returns the factor of each term, by its name without the stride."""
    weights = p.weights.model_dump() | {name: loss.weight for name, loss in p.own_terms().items()}
    if p.custom_discriminator:
        own = {"gan": p.custom_discriminator.weight, "real": 0.5, "fake": 0.5, "penalty": 1.0}
        weights |= {f"{CUSTOM}_{name}": weight for name, weight in own.items()}
    return weights


def discriminator_learning_rate(p: params.Train) -> float | None:
    """Returns the discriminators' own learning rate, or None if they have that of the generator."""
    return p.discriminator_learning_rate or (0.001 if p.discriminators_see == "features" else None)


def is_warming_up(step: TrainingStep, p: params.Train) -> bool:
    """Returns whether it is one of the first steps of a phase, in which the generator ignores the discriminators."""
    default = 15 if p.discriminators_see == "features" else 0
    return step.done < (default if p.discriminators_ahead is None else p.discriminators_ahead)


def _prefix_and_scale(discriminator: str, terms: Terms, weight: float) -> Terms:
    """Adds the discriminator to the names (image_gan, video_gan/3, ...), and multiplies the terms by `weight`."""
    kind, slash, stride = discriminator.partition("/")
    return {f"{kind}_{name}{slash}{stride}": weight * term for name, term in terms.items()}
