"""The loss of a training step: what each discriminator sees, its scores, and the terms for colours, motion and
features.

The loss has several parts. Each is computed when it is called, so the training can compute its gradients, and free its
memory, before the next part.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial

import torch
from jaxtyping import Float
from torch import Tensor, nn

from models.discriminator import DiscriminatorFeatures, ImagePoint, MultiScaleDiscriminator, square_crops, video_input
from models.feature_discriminator import FrameDiscriminator, MotionDiscriminator
from models.losses import (
    GAN_LOSSES,
    discriminator_terms,
    generator_terms,
    perceptual_term,
    reconstruction_term,
    shrink,
    temporal_warp_term,
    warping_terms,
)
from models.perceptual import PerceptualNetwork
from models.video_generator import Generated, VideoGenerator
from pipeline import params
from pipeline.trained.generator import Network
from pipeline.training.batch import StepInput, frames_of, generated_frames

Terms = dict[str, Float[Tensor, ""]]

IMAGE, VIDEO, FACE = "image", "video", "face"
"""Names of discriminators. PatchGANs for videos are called `video/STRIDE`."""


@dataclass(frozen=True)
class DiscriminatorOutput:
    """The output of a discriminator."""

    fakes: list[DiscriminatorFeatures]
    """For one or two versions of the generated frames: see `generated_frames`."""
    real: DiscriminatorFeatures
    weight: float = 1.0
    """Factor for all terms. For faces, the fraction of frames that show one.
    With `discriminators_see: features`, 1 / number of layers."""


@dataclass(frozen=True)
class Losses:
    """Loss terms, before they are multiplied by `train.weights`. They have the same names in losses.csv."""

    generator: Terms
    discriminators: Terms = field(default_factory=dict)
    outputs: Mapping[str, DiscriminatorOutput] = field(default_factory=dict)
    """By the name of the discriminator."""


@dataclass(frozen=True)
class PerceptualFeatures:
    """The output of each layer of the perceptual network."""

    fakes: list[list[Tensor]]
    """For each version of the generated frames: see `generated_frames`."""
    real: list[Tensor]


def generate(generator: Network, step_input: StepInput, p: params.Train) -> Generated:
    """Generates the frames of a training step."""
    batch, phase = step_input.batch, step_input.step.phase
    maps = batch.maps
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


def loss_parts(
    discriminators: nn.ModuleDict,
    perceptual: PerceptualNetwork | None,
    step_input: StepInput,
    fake: Generated,
    p: params.Train,
) -> list[Callable[[], Losses]]:
    """Returns a function for each PatchGAN, one for all that sees features of the perceptual network, and one for
    colours and motion.

    If several parts have a term of the same name, it is their sum.
    """
    found: list[Callable[[], Losses]] = [partial(colours_and_motion, step_input, fake, p)]
    used = dict(discriminators.items()) if step_input.step.phase.discriminators else {}
    if p.face_discriminator and step_input.step.phase.scales < p.face_discriminator.from_scales:
        used.pop(FACE, None)
    for name, network in used.items():
        _, slash, stride = name.partition("/")
        if isinstance(network, MultiScaleDiscriminator) and (not slash or int(stride) in step_input.batch.groups):
            found.append(partial(_patches, name, network, step_input, fake, p))
    if perceptual is not None:
        seeing = {
            name: network
            for name, network in used.items()
            if isinstance(network, FrameDiscriminator | MotionDiscriminator)
        }
        # To save memory, each sequence of the batch can be compared alone, but discriminators need all.
        count = len(fake.image) if p.checkpointing and not seeing else 1
        found += [partial(_features, seeing, perceptual, step_input, fake, p, number, count) for number in range(count)]
    return found


def _patches(
    name: str, network: MultiScaleDiscriminator, step_input: StepInput, fake: Generated, p: params.Train
) -> Losses:
    return losses_of({name: patch_scores(name, network, step_input, fake, p)}, step_input, p)


def _features(
    discriminators: dict[str, FrameDiscriminator | MotionDiscriminator],
    perceptual: PerceptualNetwork,
    step_input: StepInput,
    fake: Generated,
    p: params.Train,
    number: int,
    count: int,
) -> Losses:
    """Compares the frames of part `number`, if the batch is cut into `count` parts."""

    def seen(frames: Float[Tensor, "b_t 3 h w"]) -> list[Tensor]:
        return perceptual(shrink(frames.chunk(count)[number]))

    with torch.no_grad():
        real = seen(frames_of(step_input.batch.real))
    features = PerceptualFeatures([seen(frames) for frames in generated_frames(step_input, fake, p)], real)
    losses = losses_of(feature_scores(discriminators, features, step_input, fake), step_input, p)
    terms = {"perceptual": perceptual_term(perceptual, features.fakes, real) / count}
    return Losses(losses.generator | terms, losses.discriminators, losses.outputs)


def colours_and_motion(step_input: StepInput, fake: Generated, p: params.Train) -> Losses:
    """The terms that need no other network."""
    batch = step_input.batch
    real = frames_of(batch.real)
    if fake.maps is None:
        reconstruction = reconstruction_term(generated_frames(step_input, fake, p), real)
    else:  # the baseline that predicts maps
        reconstruction = reconstruction_term([frames_of(fake.maps)], frames_of(batch.maps[:, -fake.maps.shape[1] :]))
    if step_input.is_only_first_frame(p.generator.past_frames):  # nothing has moved yet
        names = ["temporal_warp", *(["optical_flow", "flow_warp", "mask"] if p.generator.warping else [])]
        return Losses({"reconstruction": reconstruction} | dict.fromkeys(names, reconstruction.new_zeros(())))

    # Before the first frame of a video, any frame will do: the confidence is 0 there.
    real_before = batch.before[:, -1:] if batch.before.shape[1] else batch.real[:, :1]
    fake_before = step_input.carried.frames[:, -1:] if step_input.carried else real_before
    reference, confidence = frames_of(batch.optical_flow), frames_of(batch.confidence)
    fake_previous = frames_of(torch.cat([fake_before, fake.image[:, :-1]], dim=1))
    flicker = temporal_warp_term(frames_of(fake.image), fake_previous, reference, confidence)
    terms: Terms = {"reconstruction": reconstruction, "temporal_warp": flicker}
    if p.generator.warping:
        terms |= warping_terms(
            real=real,
            real_previous=frames_of(torch.cat([real_before, batch.real[:, :-1]], dim=1)),
            predicted=frames_of(fake.optical_flow),
            reference=reference,
            mask=frames_of(fake.mask),
            confidence=confidence,
            scales=step_input.step.phase.scales,
        )
    return Losses(terms)


def losses_of(outputs: Mapping[str, DiscriminatorOutput], step_input: StepInput, p: params.Train) -> Losses:
    gan = GAN_LOSSES["hinge" if p.discriminators_see == "features" else p.gan]
    for_generator: Terms = {}
    for_discriminators: Terms = {}
    for name, output in outputs.items():
        for_generator |= _named(name, generator_terms(output.fakes, output.real, gan), output.weight)
        for_discriminators |= _named(name, discriminator_terms(output.fakes, output.real, gan), output.weight)
    return Losses(for_generator if step_input.step.done >= steps_ahead(p) else {}, for_discriminators, outputs)


def discriminator_learning_rate(p: params.Train) -> float | None:
    """None = that of the generator."""
    return p.discriminator_learning_rate or (0.001 if p.discriminators_see == "features" else None)


def steps_ahead(p: params.Train) -> int:
    """The number of steps at the start of a phase in which the generator learns without the discriminators, but they
    already learn.
    """
    default = 15 if p.discriminators_see == "features" else 0
    return default if p.discriminators_ahead is None else p.discriminators_ahead


def patch_scores(
    name: str, discriminator: MultiScaleDiscriminator, step_input: StepInput, fake: Generated, p: params.Train
) -> DiscriminatorOutput:
    """The scores of a PatchGAN."""
    # If a phase leaves out the generator's finest scales, its frames are smaller, so the discriminator leaves out as
    # many.
    unused_scales = 0 if name == FACE else p.generator.scales - step_input.step.phase.scales
    images = patch_input(name, step_input, fake, p)
    score = partial(discriminator, without_finest=unused_scales)
    if p.generator.norm == "paper":
        score = partial(score, sequences=len(fake.image), groups=step_input.step.phase.norm_groups)
    return DiscriminatorOutput([score(x) for x in images.fakes], score(images.real), images.weight)


def feature_scores(
    discriminators: Mapping[str, FrameDiscriminator | MotionDiscriminator],
    features: PerceptualFeatures,
    step_input: StepInput,
    fake: Generated,
) -> dict[str, DiscriminatorOutput]:
    """The scores of the discriminators that see `features`."""
    outputs = {}
    for name, discriminator in discriminators.items():
        if isinstance(discriminator, FrameDiscriminator):
            real = discriminator(features.real)
            outputs[name] = DiscriminatorOutput(
                [discriminator(layers) for layers in features.fakes], real, 1 / len(real)
            )
        elif fake.image.shape[1] > 1:
            motion = {
                "optical_flow": step_input.batch.optical_flow[:, 1:],
                "confidence": step_input.batch.confidence[:, 1:],
            }
            real = discriminator(step_input.batch.real, features.real, **motion)
            outputs[name] = DiscriminatorOutput(
                [discriminator(fake.image, features.fakes[0], **motion)], real, 1 / len(real)
            )
    return outputs


@dataclass(frozen=True)
class PatchInput:
    fakes: list[Tensor]
    real: Tensor
    weight: float = 1.0


def patch_input(name: str, step_input: StepInput, fake: Generated, p: params.Train) -> PatchInput:
    """What this PatchGAN sees: single frames with their maps, groups of three frames with the real optical flow, or
    faces.
    """
    batch = step_input.batch
    if name.startswith(VIDEO):
        groups = batch.groups[int(name.removeprefix(f"{VIDEO}/"))]
        fake_video = torch.cat([step_input.carried.frames, fake.image], dim=1) if step_input.carried else fake.image
        videos = (fake_video, torch.cat([batch.before, batch.real], dim=1))
        fake_groups, real_groups = (video_input(video, groups.frames, groups.optical_flow) for video in videos)
        return PatchInput([fake_groups], real_groups)
    maps, real = frames_of(batch.maps[:, -batch.real.shape[1] :]), frames_of(batch.real)
    *fakes, real = (torch.cat([maps, frames], dim=1) for frames in (*generated_frames(step_input, fake, p), real))
    if name == IMAGE:
        return PatchInput(fakes, real)
    assert p.face_discriminator is not None
    if not p.face_discriminator.sees_raw:
        fakes = fakes[:1]
    # Without faces, use a corner with weight 0: all processes need gradients for the same parameters.
    centers, side = batch.faces or [ImagePoint(0, 0, 0)], p.face_discriminator.pixels(*real.shape[-2:])
    *fake_faces, real_faces = (square_crops(x, centers, side) for x in (*fakes, real))
    return PatchInput(fake_faces, real_faces, len(batch.faces) / len(real))


def _named(discriminator: str, terms: Terms, weight: float) -> Terms:
    """Adds the discriminator to the names (image_gan, video_gan/3, ...), and multiplies the terms by `weight`."""
    kind, slash, stride = discriminator.partition("/")
    return {f"{kind}_{name}{slash}{stride}": weight * term for name, term in terms.items()}
