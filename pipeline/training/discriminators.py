"""The interface of all discriminators in a training step, and what each built-in one sees."""

from dataclasses import dataclass
from functools import partial
from typing import Any

import torch
from torch import Tensor, nn

from models.discriminator import DiscriminatorFeatures, MultiScaleDiscriminator, map_pyramid, square_crops, video_input
from models.feature_discriminator import FrameDiscriminator, MotionDiscriminator
from models.losses import GAN_LOSSES, GanLoss
from models.video_generator import Generated
from pipeline import params
from pipeline.training.batch import StepInput, flatten_time, generated_frames

# Names of discriminators. PatchGANs for videos are called `video/STRIDE`.
IMAGE = "image"

VIDEO = "video"

FACE = "face"

CUSTOM = "custom"


@dataclass(frozen=True)
class DiscriminatorOutput:
    """The features and scores that a discriminator gives to generated and to real frames."""

    fakes: list[DiscriminatorFeatures]
    """For one or two versions of the generated frames: see `generated_frames`."""
    real: DiscriminatorFeatures
    weight: float = 1.0
    """Factor for all terms. For faces, the fraction of frames that show one.
    With `discriminators_see: features`, 1 / number of layers."""
    penalty: Tensor | None = None
    """A further term of the discriminator's own loss."""


@dataclass(frozen=True)
class PerceptualFeatures:
    """The output of each layer of the perceptual network."""

    fakes: list[list[Tensor]]
    """For each version of the generated frames: see `generated_frames`."""
    real: list[Tensor]


class Adversary(nn.Module):
    """A discriminator, as the training step sees it."""

    optimizer_name = "discriminator"
    sees_features = False
    """Whether it shares the pass through the perceptual network with the perceptual loss."""

    def gan_loss(self, p: params.Train) -> GanLoss:
        return GAN_LOSSES["hinge" if p.discriminators_see == "features" else p.gan]

    def applies(self, step_input: StepInput, p: params.Train) -> bool:
        """Returns whether this step has anything for it to score."""
        return True

    def judge(
        self, step_input: StepInput, fake: Generated, p: params.Train, features: PerceptualFeatures | None
    ) -> DiscriminatorOutput:
        """Scores the generated and the real frames."""
        raise NotImplementedError


class PatchAdversary(MultiScaleDiscriminator, Adversary):
    def __init__(self, name: str, **arguments: Any) -> None:
        super().__init__(**arguments)
        self.name = name

    def applies(self, step_input: StepInput, p: params.Train) -> bool:
        if self.name == FACE and p.face_discriminator:
            return step_input.step.phase.scales >= p.face_discriminator.from_scales
        stride = self.name.partition("/")[2]
        return not stride or int(stride) in step_input.batch.groups

    def judge(
        self, step_input: StepInput, fake: Generated, p: params.Train, features: PerceptualFeatures | None
    ) -> DiscriminatorOutput:
        # If a phase leaves out the generator's finest scales, its frames are smaller, so this leaves out as many.
        unused_scales = 0 if self.name == FACE else p.generator.scales - step_input.step.phase.scales
        images = patch_input(self.name, step_input, fake, p)
        maps = [] if images.maps is None else map_pyramid(images.maps, len(self.scales) - unused_scales)
        score = partial(self, maps=maps, without_finest=unused_scales)
        if p.generator.norm == "paper":
            score = partial(score, sequences=len(fake.image), groups=step_input.step.phase.norm_groups)
        return DiscriminatorOutput([score(x) for x in images.fakes], score(images.real), images.weight)


class FrameAdversary(FrameDiscriminator, Adversary):
    sees_features = True

    def judge(
        self, step_input: StepInput, fake: Generated, p: params.Train, features: PerceptualFeatures | None
    ) -> DiscriminatorOutput:
        assert features
        real = self(features.real)
        return DiscriminatorOutput([self(layers) for layers in features.fakes], real, 1 / len(real))


class MotionAdversary(MotionDiscriminator, Adversary):
    sees_features = True

    def applies(self, step_input: StepInput, p: params.Train) -> bool:
        return step_input.batch.real.shape[1] > 1

    def judge(
        self, step_input: StepInput, fake: Generated, p: params.Train, features: PerceptualFeatures | None
    ) -> DiscriminatorOutput:
        assert features
        batch = step_input.batch
        motion = {"optical_flow": batch.optical_flow[:, 1:], "confidence": batch.confidence[:, 1:]}
        real = self(batch.real, features.real, **motion)
        return DiscriminatorOutput([self(fake.image, features.fakes[0], **motion)], real, 1 / len(real))


@dataclass(frozen=True)
class PatchInput:
    """The images that a PatchGAN scores. `DiscriminatorOutput` explains the fields."""

    fakes: list[Tensor]
    real: Tensor
    maps: Tensor | None = None
    """The channels that come before those of each image."""
    weight: float = 1.0


def patch_input(name: str, step_input: StepInput, fake: Generated, p: params.Train) -> PatchInput:
    """Returns what the PatchGAN with this name sees.

    That is single frames with their maps, groups of three frames with the real optical flow, or faces.
    """
    batch = step_input.batch
    if name.startswith(VIDEO):
        groups = batch.groups[int(name.removeprefix(f"{VIDEO}/"))]
        fake_video = torch.cat([step_input.carried.frames, fake.image], dim=1) if step_input.carried else fake.image
        videos = (fake_video, torch.cat([batch.before, batch.real], dim=1))
        fake_groups, real_groups = (video_input(video, groups.frames, groups.optical_flow) for video in videos)
        return PatchInput([fake_groups], real_groups)
    maps, real = flatten_time(batch.maps[:, -batch.real.shape[1] :]), flatten_time(batch.real)
    fakes = generated_frames(step_input, fake, p)
    if name == IMAGE:
        return PatchInput(fakes, real, maps)
    assert p.face_discriminator is not None
    if not p.face_discriminator.sees_raw:
        fakes = fakes[:1]
    # Without faces, use a corner with weight 0: all processes need gradients for the same parameters.
    centers = batch.faces if len(batch.faces) else batch.faces.new_zeros(1, 3)
    side = p.face_discriminator.pixels(*real.shape[-2:])
    *fake_faces, real_faces, face_maps = (square_crops(x, centers, side) for x in (*fakes, real, maps))
    return PatchInput(fake_faces, real_faces, face_maps, len(batch.faces) / len(real))
