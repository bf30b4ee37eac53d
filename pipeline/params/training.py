"""The training sections of params.yaml: loss weights, phases, data augmentation. The networks are in networks.py."""

import json
import re
from collections.abc import Callable
from math import ceil
from pathlib import Path
from typing import Annotated, Any, ClassVar, Literal

from pydantic import AfterValidator, Field, NonNegativeFloat, PositiveFloat, field_validator, model_validator

from pipeline.errors import did_you_mean
from pipeline.params.networks import (
    Appearance,
    Discriminator,
    FaceDiscriminator,
    Generator,
    VideoDiscriminator,
)
from pipeline.params.section import Ascending, Count, CountOrZero, Few, Fraction, MayBeEmpty, Pixels, Section, Size
from pipeline.runtime import user_code

HUB_MOBILENET = "mobilenetv2_100.ra_in1k"
TORCHVISION_MOBILENET = "mobilenet_v2-imagenet"
"""The names of two sets of weights of MobileNetV2 in weights.csv."""


class Weights(Section):
    """Factors of the loss terms; 0 = no effect on the training.

    The terms have the same names in losses.csv. There, those of video discriminators end with the stride:
    `video_gan/3`. The endings `_gan` and `_feature_matching` mean discriminators. Totals, norms and what
    `diagnostics.py` measures have other endings, such as `_total`, `_gradient` and `_auc`.
    """

    image_gan: NonNegativeFloat
    """The generator's adversarial loss from the image discriminator."""
    image_feature_matching: NonNegativeFloat
    """Distance between the image discriminator's features of real and generated frames. It trains the generator."""
    image_real: NonNegativeFloat
    """The image discriminator's loss on real frames."""
    image_fake: NonNegativeFloat
    """The image discriminator's loss on generated frames."""
    video_gan: NonNegativeFloat
    """The generator's adversarial loss from the video discriminator."""
    video_feature_matching: NonNegativeFloat
    """Distance between the video discriminator's features of real and generated frames. It trains the generator."""
    video_real: NonNegativeFloat
    """The video discriminator's loss on real frames."""
    video_fake: NonNegativeFloat
    """The video discriminator's loss on generated frames."""
    face_gan: NonNegativeFloat
    """The generator's adversarial loss from the face discriminator."""
    face_feature_matching: NonNegativeFloat
    """Distance between the face discriminator's features of real and generated frames. It trains the generator."""
    face_real: NonNegativeFloat
    """The face discriminator's loss on real frames."""
    face_fake: NonNegativeFloat
    """The face discriminator's loss on generated frames."""
    perceptual: NonNegativeFloat
    """Distance between features of a pretrained network: see `vgg_weights`."""
    reconstruction: NonNegativeFloat
    """L1 distance of colours; not in the paper."""
    optical_flow: NonNegativeFloat
    """Difference between the predicted and the stored optical flow."""
    flow_warp: NonNegativeFloat
    """Difference between a real frame and the previous real frame, warped by the predicted optical flow."""
    temporal_warp: NonNegativeFloat
    """Difference between a generated frame and the previous generated frame, warped by the stored optical flow."""
    mask: NonNegativeFloat
    """Share of new pixels where the previous frame could be warped instead."""


class OwnLoss(Section):
    """A custom loss term: see docs/guide/custom-code.md."""

    file: Annotated[str, Field(pattern=r"\.py$")]
    """A Python file with a function `build`."""
    weight: NonNegativeFloat
    options: Annotated[dict[str, Any], MayBeEmpty] = Field(default={})
    """Keyword arguments of `build`."""

    @property
    def path(self) -> Path:
        return Path(self.file).expanduser()

    def key_fields(self) -> dict[str, Any]:
        return _with_text_keys(super().key_fields())

    @field_validator("options")
    @classmethod
    def _options_fit_a_cache_key(cls, options: dict[str, Any]) -> dict[str, Any]:
        for name, value in _with_text_keys(options).items():
            try:
                json.dumps(value, sort_keys=True)
            except TypeError:
                raise ValueError(
                    f"{name} has a value that JSON cannot store, such as a date: write it in quotes"
                ) from None
        return options


def _with_text_keys(values: dict[Any, Any]) -> dict[str, Any]:
    """Renames the key 3 to `<3>`. JSON would not distinguish it from "3", but a loss does."""
    renamed = {key if isinstance(key, str) else f"<{key}>": value for key, value in values.items()}
    return {key: _with_text_keys(value) if isinstance(value, dict) else value for key, value in renamed.items()}


def _check_loss_name(name: str) -> str:
    if not re.fullmatch(r"[a-z][a-z0-9_]*", name):
        raise ValueError("the name of a loss has only lowercase letters, digits and _, and begins with a letter")
    return name


FACE_WEIGHTS = ("face_gan", "face_feature_matching", "face_real", "face_fake")
MOTION_WEIGHTS = (
    *("video_gan", "video_feature_matching", "video_real", "video_fake"),
    *("optical_flow", "flow_warp", "temporal_warp", "mask"),
)
"""Weights of the terms that compare successive frames."""
NO_WARPING = {"warping": False, "blend": "foreground_last", "mask": "soft"}


class PhaseSettings(Section):
    """Settings that each phase of the training has. `train` holds those of the last phase."""

    steps: Count
    learning_rate: PositiveFloat
    decay_from: Fraction
    """After this fraction of the steps, the learning rate decays linearly to 0."""
    decay_stairs: Count | None = None
    """The learning rate decays in this many equal stairs, such as one for each epoch; null = at every step."""
    window_frames: Count
    """Frames of each sequence that are generated in one step."""
    sequence_frames: Count
    """Length of a sequence, a multiple of `window_frames`.
    Each step continues the sequences of the step before until they end.
    Limited to the median length of the clips."""
    double_every: Count | None
    """Double the length of sequences every this many steps; null = never.
    A phase of single frames needs null to stay one."""
    batch_size: Count
    discriminators: bool
    """Whether to use discriminators. Without them, a step takes about half the time."""
    norm_groups: Few = 1
    """With `generator.norm: paper`, discriminators split a window into this many groups of frames, each with its own
    statistics. In NVIDIA's code, it is the number of GPUs that share them."""


class Phase(PhaseSettings):
    """A part of the training with its own image size, learning rate and sequence length."""

    scales: Few
    """Number of the generator's scales in use, starting with the coarsest. It determines the image size."""
    only_finest: bool
    """Whether only the finest of these scales is trained."""

    def shortened(self, share: float) -> "Phase":
        """Returns the phase with this share of its steps."""
        counts = {"steps": self.steps, "double_every": self.double_every}
        # Without rounding, 100 * 0.07 is above 7.
        return self.model_copy(
            update={name: max(1, ceil(round(count * share, 6))) for name, count in counts.items() if count}
        )


class RefinerSettings(Section):
    """The settings that both phases of the refiner share."""

    width: Count = 32
    """Channels of the U-Net before its first downsampling."""
    downsamplings: Annotated[int, Field(ge=1, le=5)] = 2
    """Downsamplings of the U-Net. Each one doubles its receptive field."""
    crop: Pixels = 96
    """Side of the square crops that it is trained on, in pixels."""
    crops: Few = 2
    """Crops of each sequence. A step has `batch_size` times as many."""
    focus: Fraction = 0.0
    """The share of crops that are placed on eyes and mouths, on bodies, or on objects and the outlines of classes.
    The others are placed uniformly, as are all crops of edges and extra maps."""
    base_frames: Literal["generated", "degraded"] = "generated"
    """What it refines during training: the generator's frames, or degraded, downscaled real frames. With `generated`,
    it learns to correct the generator, and so erases invented detail. It has no effect without `coarse_side`."""
    max_base_clips: Count | None = None
    """With generated base frames, it trains on at most this many evenly spaced clips, because the base frames of each
    are generated and stored first. null = all."""
    optimizer: Literal["adam", "muon"] = "muon"
    weights: dict[str, NonNegativeFloat] = Field(default={})
    """Loss weights that replace those of `train.weights`. The refiner uses `reconstruction`, `perceptual`,
    `temporal_warp`, `image_gan`, `image_real` and `image_fake`."""

    @model_validator(mode="after")
    def _weights_are_known(self) -> "RefinerSettings":
        if unknown := sorted(self.weights.keys() - Weights.model_fields):
            raise ValueError(f"unknown weight {unknown[0]}{did_you_mean(unknown[0], Weights.model_fields)}")
        return self


class RefinerPhase(Phase, RefinerSettings):
    """A phase that trains the refiner. It holds the refiner's settings, so changing them keeps all earlier phases."""

    has_discriminator: bool
    """Whether any phase of the refiner has one. The saved states of all its phases depend on this."""


class RefinerTraining(RefinerSettings):
    """A small network that adds the detail of the clips' resolution to a base frame. It is trained on crops, after all
    other phases: first on single frames, then on sequences."""

    coarse_side: Pixels | None
    """The generator is trained on whole frames, downscaled to about this shorter side. Its upscaled output is the base
    frame. null = the input is the base frame, and the generator and its phases are not used."""
    input_scale: PositiveFloat | None = None
    """For pairs: a generated video has this many times the width and height of its input.
    null = it has the resolution of the clips. Only inference uses it."""
    single_frame_steps: CountOrZero = 400
    """Steps without past frames, at a constant learning rate."""
    steps: CountOrZero = 1200
    """Steps with past frames. If this and `single_frame_steps` are 0, the generator's frames are only upscaled."""
    sequence_frames: Count = 8
    batch_size: Count = 2
    """Sequences in a step."""
    learning_rate: PositiveFloat = 0.002
    """It decays to 0 in the second half of `steps`."""
    discriminators: bool = False
    """Whether an image discriminator sees the perceptual network's features of the sequences. It sharpens them."""

    @property
    def generates_base_frames(self) -> bool:
        return bool(self.coarse_side) and self.base_frames == "generated"

    def phases(self, scales: int) -> list[Phase]:
        """Returns its phases. `scales` are those of the generator."""
        shared = self.model_dump(include={*RefinerSettings.model_fields, "batch_size", "learning_rate"})
        shared |= {"window_frames": 1, "double_every": None, "scales": scales, "only_finest": False}
        shared["has_discriminator"] = self.discriminators
        single = {"steps": self.single_frame_steps, "decay_from": 1.0, "sequence_frames": 1, "discriminators": False}
        sequences = {"decay_from": 0.5, **self.model_dump(include={"steps", "sequence_frames", "discriminators"})}
        return [RefinerPhase(**shared, **own) for own in (single, sequences) if own["steps"]]

    @model_validator(mode="after")
    def _something_is_trained(self) -> "RefinerTraining":
        if not (self.coarse_side or self.single_frame_steps or self.steps):
            raise ValueError("nothing would be trained: set steps, or coarse_side")
        return self


class Augmentation(Section):
    """Random changes. All frames, maps and optical flow of a sequence are changed in the same way."""

    flip: Fraction
    """Probability of a horizontal flip; must be 0 for poses."""
    scale_range: Annotated[list[Annotated[float, Field(ge=1, le=10)]], Field(min_length=2, max_length=2), Ascending]
    """Frames are upscaled by a random factor in this range, then cropped."""
    crop: Size | None
    """Width and height of the random crop; null = the size of the clips."""
    spacing: Annotated[list[Few], Field(min_length=1)]
    """Possible distances between successive frames of a sequence; 1 = use every frame of the clip. Optical flow
    must be stored for each distance times each stride of the video discriminators."""
    drop_parts: Fraction
    """Probability of leaving out a body part, limb, hand or face of a pose."""
    add_things: Annotated[int, Field(ge=0, le=100)] = 0
    """Each sequence gets up to this many of the cars, people and other objects that `vid2vid play` can add.
    Needs `instances`."""
    whole_things: bool = False
    """Whether only objects are added that are surely whole.
    With false, `vid2vid play` may have fewer objects to offer."""
    drop_edges: Fraction = 0.0
    """Probability of leaving out the edges inside of a class, for datasets with labels and edges.
    The model then also knows what an object looks like that somebody has drawn with `vid2vid play`."""
    blinks: Fraction = 0.0
    """Probability of placing a sequence on a blink, for face sketches with irises. Few frames show closed eyes."""
    drop_reference: Fraction = 0.0
    """Probability of leaving out the reference frame, so that the model also works without one."""
    recolour: Fraction = 0.0
    """Probability of changing the colours of a sequence together with its reference frame.
    The model must then take the colours from the reference, and cannot learn them by heart."""

    def off(self) -> "Augmentation":
        """Returns the settings without random changes, to compare losses. Frames keep their size and spacing."""
        probabilities = dict.fromkeys(("flip", "drop_parts", "drop_edges", "blinks", "drop_reference", "recolour"), 0.0)
        return self.model_copy(update={**probabilities, "scale_range": [1.0, 1.0], "add_things": 0})


class TrainingValidation(Section):
    """Measures loss terms on training clips that are held out."""

    every: Count | None
    """Steps between two validations; null = never validate."""
    clips: Count
    """How many training clips are held out."""
    frames: Count
    """Frames generated for each of them."""
    measure: Literal["reconstruction", "perceptual", "temporal_warp"]
    """The loss term by which the best generator is chosen."""
    take: Literal["last", "best"]
    """Which generator is the result of the training."""

    @model_validator(mode="after")
    def _best_needs_validation(self) -> "TrainingValidation":
        if self.take == "best" and self.every is None:
            raise ValueError("take: best needs validation: set every to a number of steps, or take to last")
        return self


class Checkpoints(Section):
    """Copies of the generator at earlier steps, kept in the result. Each is a model: NAME@STEP."""

    every: Count
    """Steps between two copies."""
    keep: CountOrZero
    """Number of copies to keep: the last ones."""


class Train(PhaseSettings):
    """Settings of the last phase, and those that all phases share."""

    not_in_key: ClassVar[frozenset[str]] = frozenset({"save_every", "checkpointing"})

    generator: Generator
    refiner: RefinerTraining | None = None
    """null = the generator is trained at the resolution of the clips."""
    appearance: Appearance | Literal["colours"] | None
    """The encoder needs instances, and cannot have a refiner. colours = use the mean colour of each class instead;
    null = one appearance."""
    image_discriminator: Discriminator
    video_discriminator: VideoDiscriminator
    face_discriminator: FaceDiscriminator | None
    """Only for maps with poses; null = none."""
    discriminators_see: Literal["maps_and_frames", "features"] = "maps_and_frames"
    """`maps_and_frames` is the paper's form, which needs thousands of steps. `features`: the features of the perceptual
    network. These discriminators help after dozens of steps, and hardly take time. The sizes of the image and video
    discriminators have no effect then."""
    discriminator_learning_rate: PositiveFloat | None = None
    """null = 0.001 with `features`, otherwise that of the generator."""
    discriminators_ahead: CountOrZero | None = None
    """At the start of each phase, the number of steps in which discriminators learn before the generator listens to
    them.
    null = 15 with `features`, otherwise 0."""
    optimizer: Literal["adam", "muon"] = "adam"
    """For the generator. `muon` learns more in each step, with the same learning rates."""
    reset_optimizers: Literal["each_phase", "new_scale"] = "each_phase"
    """When the state of an optimizer is reset. `new_scale`: only when the scales that it trains change."""
    initialization: Literal["zeros", "paper"] = "zeros"
    """Biases and the layer that predicts optical flow start as `zeros`, or at random as in NVIDIA's code."""
    downscaling: Literal["pooling", "paper"] = "pooling"
    """How phases with fewer scales get their smaller input. `pooling` averages frames and maps. `paper` scales frames
    bicubically and takes the nearest pixel of maps, which loses thin lines."""
    gan: Literal["lsgan", "hinge"]
    """The loss function for all discriminators; with `features`, it is always hinge."""
    weights: Weights
    losses: Annotated[dict[Annotated[str, AfterValidator(_check_loss_name)], OwnLoss], MayBeEmpty] = Field(default={})
    """Custom loss terms, by their names."""
    vgg_weights: str | None
    """Path or name of torchvision's VGG19 weights for the perceptual term; null = MobileNetV2."""
    mobilenet_weights: str | None = None
    """Path or name of MobileNetV2 weights of timm or torchvision, used if `vgg_weights` is null.
    `mobilenetv2_100.ra_in1k` is on the Hugging Face hub. null = `mobilenet_v2-imagenet`, of torchvision."""
    vgg_imagenet_norm: bool
    """Whether frames are normalised with ImageNet's mean and deviation for VGG19; NVIDIA's code does not."""
    initial_weights: str | None
    """Another model to start from: its folder or generator.safetensors, or hf:OWNER/MODEL@COMMIT; null = random
    weights."""
    initial_channels: Literal["by_position", "by_name"] = "by_position"
    """How the inputs get their initial weights. `by_name` matches classes and maps, whatever their order, and starts
    new ones at random. `by_position` needs the same number of channels."""
    earlier_phases: list[Phase]
    """Phases before the last one. Each lists only the settings that differ from the last phase, which is described
    by this section and trains all scales."""
    step_share: Annotated[float, Field(gt=0, le=1000)] = 1.0
    """Multiplies the steps of every phase, also in `train_image_generator` and the tables.
    Below 1, it is for short runs and for larger batches. Above 1, it is for large datasets."""
    stop_at: Count | None = None
    """End after this step, counted over all phases, and make its generator the result. The steps up to it stay as they
    are, and the methods of the tables stop there, too. null = after the last step."""
    accumulate: Annotated[int, Field(gt=0, le=1024)] = 1
    """For a custom generator with its own `loss`: each step averages the gradients of this many batches."""
    gradient_frames: Count
    """Backpropagate through this many successive generated frames."""
    start_from_nothing: Fraction
    """Fraction of sequences that start without past frames, as in synthesis. The others start from real frames."""
    augmentation: Augmentation
    ema_decay: Annotated[float, Field(ge=0, lt=1)]
    """The result is an exponential moving average of the generator's weights with this decay; 0 = no average.
    It begins with the first step, so a short training needs a lower decay."""
    validation: TrainingValidation
    checkpoints: Checkpoints
    save_every: Count
    """Steps between two saved states. An interrupted training continues from the last one."""
    log_every: Count
    """Steps per row of losses.csv, which has their mean."""
    preview_every: Count
    """Steps between two preview images."""
    precision: Literal["float32", "bfloat16", "float16"]
    """Precision of convolutions (autocast). float16 needs a GPU. bfloat16 is very slow on processors without
    instructions for it, and needs far more memory on GPUs before Ampere."""
    compile: bool
    """Use torch.compile, for long training runs on a GPU. The first steps take minutes.
    On a CPU, later ones are no faster."""
    checkpointing: bool
    """Use gradient checkpointing. It needs less memory, but computes frames twice."""
    seed: CountOrZero

    @property
    def group_strides(self) -> list[int]:
        """Distances between the frames that the video discriminators compare.

        With `features`, these are always successive frames.
        """
        return self.video_discriminator.strides if self.discriminators_see == "maps_and_frames" else []

    @property
    def has_perceptual_network(self) -> bool:
        return self.weights.perceptual > 0 or self.discriminators_see == "features"

    @property
    def trains_refiner(self) -> bool:
        return self.generator_steps < self.total_steps

    def phases(self) -> list[Phase]:
        """Returns all phases, including the last one and those of the refiner, shortened by `step_share`."""
        last = self.model_dump(include=set(PhaseSettings.model_fields))
        whole = [*self.earlier_phases, Phase(scales=self.generator.scales, only_finest=False, **last)]
        if self.refiner and (of_refiner := self.refiner.phases(self.generator.scales)):
            whole = [*whole, *of_refiner] if self.refiner.coarse_side else of_refiner
        return [phase.shortened(self.step_share) for phase in whole]

    @property
    def generator_steps(self) -> int:
        """The number of steps before the refiner's."""
        return sum(phase.steps for phase in self.phases() if not isinstance(phase, RefinerPhase))

    def generator_settings(self) -> "Train":
        """Returns the settings with only the generator's phases. With a refiner, its frames are then only upscaled."""
        if not (self.refiner and self.refiner.coarse_side):
            return self
        upscaling = RefinerTraining(coarse_side=self.refiner.coarse_side, single_frame_steps=0, steps=0)
        return self.model_copy(update={"refiner": upscaling})

    def refiner_settings(self) -> "Train":
        """Returns the settings with which the training loop runs the refiner's phases, as if it were the generator."""
        assert self.refiner
        *earlier, last = self.phases()
        generator = {"warping": False, "past_frames": 1}  # the losses see only the frames after blending
        kept = self.augmentation.model_dump(include={"flip", "blinks", "drop_reference"})
        changes = {
            **last.model_dump(include=set(PhaseSettings.model_fields)),
            "earlier_phases": earlier,
            "step_share": 1.0,
            "refiner": self.refiner.model_copy(update={"single_frame_steps": 0, "steps": 0}),
            "generator": self.generator.model_copy(update=generator),
            "optimizer": self.refiner.optimizer,
            "weights": self.weights.model_copy(update=self.refiner.weights),
            "discriminators_see": "features" if self.refiner.discriminators else "maps_and_frames",
            "video_discriminator": self.video_discriminator.model_copy(update={"strides": []}),
            "face_discriminator": None,
            "appearance": None,
            # Base frames exist only for the stored maps, and can only be flipped.
            "augmentation": self.augmentation.off().model_copy(update={**kept, "crop": None}),
            "start_from_nothing": 1.0,
        }
        return self.model_copy(update=changes)

    @field_validator("appearance", mode="before")
    @classmethod
    def _check_appearance(cls, value: object) -> object:
        """Validates only the form that was given. Otherwise, pydantic would report an error for each form."""
        if isinstance(value, dict | Appearance):
            return Appearance.model_validate(value)
        if value not in ("colours", None):
            raise ValueError("must be colours, null, or a section with width and downsamplings")
        return value

    @property
    def encoder(self) -> Appearance | None:
        return self.appearance if isinstance(self.appearance, Appearance) else None

    @property
    def total_steps(self) -> int:
        return sum(phase.steps for phase in self.phases())

    @property
    def last_step(self) -> int:
        """The step with which the training ends."""
        return min(self.stop_at or self.total_steps, self.total_steps)

    @property
    def early_stop(self) -> int | None:
        """`stop_at`, unless it is the last step, where it has no effect."""
        return self.stop_at if self.last_step < self.total_steps else None

    def key_fields(self) -> dict[str, Any]:
        """Also leaves out settings that have no effect."""
        fields = super().key_fields()
        if not self.initial_weights:
            fields.pop("initial_channels", None)
        fields["losses"] = {name: loss.key_fields() for name, loss in self.losses.items() if loss.weight}
        if not fields["losses"]:
            del fields["losses"]
        if not self.early_stop:
            fields.pop("stop_at", None)
        return fields

    def own_terms(self) -> dict[str, OwnLoss]:
        """Returns the own losses that have a weight, by their column in losses.csv."""
        return {f"{name}_loss": loss for name, loss in self.losses.items() if loss.weight}

    def own_files(self) -> dict[str, Path]:
        """Returns the custom generator and losses, by their names in params.yaml."""
        return self.generator.own_files() | {loss.file: loss.path for loss in self.own_terms().values()}

    def own_hashes(self) -> dict[str, str]:
        """Returns the sha256 of each of `own_files`."""
        return user_code.hashes(self.own_files())

    def with_generator(self, generator: Generator) -> "Train":
        return self.model_copy(update={"generator": generator})

    def for_comparison(self) -> "Train":
        """Turns off the settings that only some methods of the tables support."""
        validation = self.validation.model_copy(update={"every": None, "take": "last"})
        changes: dict[str, Any] = {"appearance": None, "initial_weights": None, "validation": validation}
        changes["generator"] = self.generator.model_copy(update={"reference": False})
        return self.generator_settings().model_copy(update=changes)

    def work(self, phase: Phase) -> float:
        """Returns a measure of the time that a step takes: the frames that it generates.

        PatchGANs double the time, and so does warping, because frames are then compared before and after it.
        """
        if isinstance(phase, RefinerPhase):
            return self._refiner_work(phase)
        patches = phase.discriminators and self.discriminators_see == "maps_and_frames"
        warped = self.generator.warps and phase.window_frames > 1
        size = 4.0 ** (phase.scales - self.generator.scales)
        return phase.batch_size * phase.window_frames * (2 if patches else 1) * (2 if warped else 1) * size

    def _refiner_work(self, phase: RefinerPhase) -> float:
        """Converts the pixels of a step to frames of the generator. The refiner takes about half the time for each."""
        has_perceptual = phase.weights.get("perceptual", self.weights.perceptual) > 0 or phase.discriminators
        pixels = phase.batch_size * phase.crops * phase.crop**2 * (phase.width / 32) ** 2
        return pixels * (0.6 if has_perceptual else 0.3) / self.coarse_pixels

    @property
    def coarse_pixels(self) -> float:
        """The number of pixels of a 16:9 frame of the coarse generator. With a refiner, it is the unit of `work`."""
        side = self.refiner.coarse_side if self.refiner and self.refiner.coarse_side else 120
        return side**2 * 16 / 9

    def with_phases(self, change: Callable[[PhaseSettings], dict[str, Any]]) -> "Train":
        """Returns the settings after this change of each phase of the generator, including the last one."""
        earlier = [phase.model_copy(update=change(phase)) for phase in self.earlier_phases]
        return self.model_copy(update={**change(self), "earlier_phases": earlier})

    @model_validator(mode="before")
    @classmethod
    def _earlier_phases_inherit(cls, values: Any) -> Any:
        """Adds the settings of the last phase that an earlier phase does not list."""
        try:
            last = {name: values[name] for name in PhaseSettings.model_fields if name in values}
            last |= {"scales": values["generator"]["scales"], "only_finest": False}
            return {**values, "earlier_phases": [{**last, **phase} for phase in values["earlier_phases"]]}
        except (KeyError, TypeError):
            return values  # invalid: pydantic reports the error when it checks the fields

    @model_validator(mode="after")
    def _settings_fit_together(self) -> "Train":
        for phase in self.phases():
            if phase.scales > self.generator.scales:
                raise ValueError(
                    f"a phase has {phase.scales} scales, but the generator has only {self.generator.scales}"
                )
            if phase.sequence_frames % phase.window_frames:
                nearest = phase.window_frames * max(1, round(phase.sequence_frames / phase.window_frames))
                problem = (
                    f"sequence_frames {phase.sequence_frames} is not a multiple of window_frames {phase.window_frames}"
                )
                raise ValueError(f"{problem}: set it to {nearest}")
        # If a phase does not use the finest scales of the generator, it does not use those of the discriminators
        # either.
        unused = self.generator.scales - min(phase.scales for phase in self.phases())
        if min(self.image_discriminator.scales, self.video_discriminator.scales) <= unused:
            raise ValueError(
                f"discriminators need more than {unused} scales: a phase uses {unused} fewer than the generator has"
            )
        compared = [phase.window_frames for phase in (*self.earlier_phases, self) if phase.discriminators]
        if self.discriminators_see == "features" and self.video_discriminator.strides and max(compared, default=2) == 1:
            raise ValueError(
                "window_frames is 1, but the video discriminator compares 2 frames or more: "
                "raise it, or set its strides to []"
            )
        if (
            self.validation.every is not None
            and self.validation.measure == "perceptual"
            and self.weights.perceptual == 0
        ):
            raise ValueError("validation.measure is perceptual, so weights.perceptual must be above 0")
        if self.validation.every and self.refiner and self.refiner.weights.get(self.validation.measure) == 0:
            measure = self.validation.measure
            raise ValueError(f"validation.measure is {measure}, so refiner.weights.{measure} must be above 0")
        if self.stop_at and self.stop_at > self.total_steps:
            raise ValueError(f"stop_at is {self.stop_at}, but the training has {self.total_steps} steps: remove it")
        if self.checkpointing and self.generator.norm == "batch":
            raise ValueError(
                "checkpointing needs generator.norm instance or paper: batch would count every frame twice"
            )
        return self
