"""The section `train` of params.yaml. Its larger parts are in networks.py, losses.py and phases.py."""

from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from pathlib import Path, PurePath
from typing import Annotated, Any, ClassVar, Literal

from pydantic import (
    Field,
    PositiveFloat,
    ValidationError,
    field_validator,
    model_validator,
)

from pipeline import paths
from pipeline.params.losses import CustomDiscriminator, LossName, OwnLoss, Weights
from pipeline.params.networks import Appearance, Discriminator, FaceDiscriminator, Generator, VideoDiscriminator
from pipeline.params.phases import Phase, PhaseSettings, RefinerPhase, RefinerTraining
from pipeline.params.section import Ascending, Count, CountOrZero, Few, Fraction, MayBeEmpty, Section, Size
from pipeline.runtime import user_code

HUB_MOBILENET = "mobilenetv2_100.ra_in1k"
TORCHVISION_MOBILENET = "mobilenet_v2-imagenet"
"""The names of two sets of weights of MobileNetV2 in weights.csv."""

NO_WARPING = {"warping": False, "blend": "foreground_last", "mask": "soft"}
SINGLE_FRAMES_FIRST: list[Any] = [
    {
        "steps": 1000,
        "learning_rate": 0.002,
        "window_frames": 1,
        "sequence_frames": 1,
        "batch_size": 2,
        "discriminators": False,
    }
]

FINE_TUNING_SHARE = 0.25
"""`run --fine-tune` multiplies `step_share` by this."""


class Augmentation(Section):
    """Random changes. All frames, maps and optical flow of a sequence are changed in the same way."""

    flip: Fraction = 0.0
    """Probability of a horizontal flip; must be 0 for poses."""
    scale_range: Annotated[list[Annotated[float, Field(ge=1, le=10)]], Field(min_length=2, max_length=2), Ascending] = (
        Field(default=[1.0, 1.0])
    )
    """Frames are upscaled by a random factor in this range, then cropped."""
    crop: Size | None = None
    """Width and height of the random crop; null = the size of the clips."""
    spacing: Annotated[list[Few], Field(min_length=1)] = Field(default=[1])
    """Possible distances between successive frames of a sequence; 1 = use every frame of the clip. Optical flow
    must be stored for each distance times each stride of the video discriminators."""
    drop_parts: Fraction = 0.0
    """Probability of leaving out a body part, limb, hand or face of a pose."""
    add_things: Annotated[int, Field(ge=0, le=100)] = 0
    """Each sequence gets up to this many of the cars, people and other objects that `vid2vid play` can add.
    Needs `instances`."""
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

    def off(self) -> Augmentation:
        """Returns the settings without random changes, to compare losses. Frames keep their size and spacing."""
        probabilities = dict.fromkeys(("flip", "drop_parts", "drop_edges", "blinks", "drop_reference", "recolour"), 0.0)
        return self.model_copy(update={**probabilities, "scale_range": [1.0, 1.0], "add_things": 0})


class TrainingValidation(Section):
    """Measures loss terms on training clips that are held out."""

    every: Count | None = None
    """Steps between two validations; null = never validate."""
    clips: Count = 1
    """How many training clips are held out."""
    frames: Count = 16
    """Frames generated for each of them."""
    measure: Literal["reconstruction", "perceptual", "temporal_warp"] = "reconstruction"
    """The loss term by which the best generator is chosen."""
    take: Literal["last", "best"] = "last"
    """Which generator is the result of the training."""

    @model_validator(mode="after")
    def _best_needs_validation(self) -> TrainingValidation:
        if self.take == "best" and self.every is None:
            raise ValueError("take: best needs validation: set every to a number of steps, or take to last")
        return self


class Checkpoints(Section):
    """Copies of the generator at earlier steps, kept in the result. Each is a model: NAME@STEP."""

    every: Count = 1000
    """Steps between two copies. `vid2vid new` spreads them over the training."""
    keep: CountOrZero = 4
    """Number of copies to keep: the last ones."""


class Train(PhaseSettings):
    """Settings of the last phase, and those that all phases share."""

    not_in_key: ClassVar[frozenset[str]] = frozenset(
        {"save_every", "checkpointing", "compile", "quick", "accept_collapse"}
    )

    generator: Generator = Generator()
    refiner: RefinerTraining | None = None
    """null = the generator is trained at the resolution of the clips."""
    appearance: Appearance | Literal["colours"] | None = None
    """The encoder needs instances, and cannot have a refiner. colours = use the mean colour of each class instead;
    null = one appearance."""
    image_discriminator: Discriminator = Discriminator()
    video_discriminator: VideoDiscriminator = VideoDiscriminator()
    face_discriminator: FaceDiscriminator | None = None
    """Only for maps with poses; null = none."""
    custom_discriminator: CustomDiscriminator | None = None
    """It is used in all phases with `discriminators`; null = none."""
    discriminators_see: Literal["maps_and_frames", "features"] = "features"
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
    gan: Literal["lsgan", "hinge"] = "lsgan"
    """The loss function of the discriminators. Those that see `features` always have hinge."""
    weights: Weights = Weights()
    losses: Annotated[dict[LossName, OwnLoss], MayBeEmpty] = Field(default={})
    """Custom loss terms, by their names: see docs/guide/custom-code.md."""
    vgg_weights: str | None = None
    """Path or name of torchvision's VGG19 weights for the perceptual term; null = MobileNetV2."""
    mobilenet_weights: str | None = "mobilenetv2_100.ra_in1k"
    """Path or name of MobileNetV2 weights of timm or torchvision, used if `vgg_weights` is null.
    `mobilenetv2_100.ra_in1k` is on the Hugging Face hub. null = `mobilenet_v2-imagenet`, of torchvision."""
    vgg_imagenet_norm: bool = False
    """Whether frames are normalised with ImageNet's mean and deviation for VGG19; NVIDIA's code does not."""
    initial_weights: str | None = None
    """Another model to start from: its folder or generator.safetensors, or hf:OWNER/MODEL@COMMIT; null = random
    weights."""
    initial_channels: Literal["by_position", "by_name"] = "by_name"
    """How the inputs get their initial weights. `by_name` matches classes as inference does, and maps by their names,
    and starts new ones at random. `by_position` needs the same number of channels."""
    new_clip_weight: Few = 1
    """Clips that `initial_weights` has not learned are sampled this many times as often as the others."""
    earlier_phases: list[Phase] = SINGLE_FRAMES_FIRST
    """Phases before the last one. Each lists only the settings that differ from the last phase, which is described
    by this section and trains all scales."""
    step_share: Annotated[float, Field(gt=0, le=1000)] = 1.0
    """Multiplies the steps of every phase, also in `train_image_generator` and the tables.
    Below 1, it is for short runs and for larger batches. Above 1, it is for large datasets."""
    learning_rate_scale: Annotated[float, Field(gt=0, le=1000)] = 1.0
    """Multiplies the learning rates of every phase and optimizer, also in `train_image_generator` and the tables.
    For batches that are n times as large, try the square root of n."""
    stop_at: Count | None = None
    """End after this step, counted over all phases, and make its generator the result. The steps up to it stay as they
    are, and the methods of the tables stop there, too. null = after the last step."""
    accumulate: Annotated[int, Field(gt=0, le=1024)] = 1
    """For a custom generator with its own `loss`: each step averages the gradients of this many batches."""
    gradient_frames: Count = 1
    """Backpropagate through this many successive generated frames."""
    start_from_nothing: Fraction = 1.0
    """Fraction of sequences that start without past frames, as in synthesis. The others start from real frames."""
    augmentation: Augmentation = Augmentation()
    ema_decay: Annotated[float, Field(ge=0, lt=1)] = 0.0
    """The result is an exponential moving average of the generator's weights with this decay; 0 = no average."""
    validation: TrainingValidation = TrainingValidation()
    checkpoints: Checkpoints = Checkpoints()
    save_every: Count = 100
    """Steps between two saved states. An interrupted training continues from the last one."""
    log_every: Count = 10
    """Steps per row of losses.csv, which has their mean."""
    preview_every: Count = 50
    """Steps between two preview images."""
    precision: Literal["float32", "bfloat16", "float16"] = "float32"
    """Precision of convolutions (autocast). float16 needs a GPU. bfloat16 is very slow on processors without
    instructions for it, and needs far more memory on GPUs before Ampere."""
    compile: bool | Literal["auto"] = False
    """Use torch.compile, which takes minutes at the start of a phase. `auto` compiles the built-in networks on a GPU,
    in phases that are long enough to repay it. On a CPU, it gains nothing. Changing it restarts no training."""
    accept_collapse: bool = False
    """Keep a model whose test frames are flat or saturated, instead of stopping. Changing it restarts no training."""
    checkpointing: bool | Literal["auto"] = False
    """Use gradient checkpointing. It needs less memory, but computes frames twice. `auto` turns it off in phases that
    need less than 75 % of the GPU's memory without it; on a CPU, it means true."""
    seed: CountOrZero = 0
    quick: bool = False
    """Whether `--quick` has written these settings. The report and the model card then say so."""

    @property
    def group_strides(self) -> list[int]:
        """Distances between the frames that the video discriminators compare.

        With `features`, these are always successive frames.
        """
        has_patch_gans = self.discriminators_see == "maps_and_frames" and self.has_built_in_discriminators
        return self.video_discriminator.strides if has_patch_gans else []

    @property
    def has_built_in_discriminators(self) -> bool:
        return not (self.custom_discriminator and self.custom_discriminator.alone)

    @property
    def has_custom_objective(self) -> bool:
        """Whether a custom loss or discriminator sees the frames, and so their optical flow."""
        return bool(self.own_terms() or self.custom_discriminator)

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

    def generator_settings(self) -> Train:
        """Returns the settings with only the generator's phases. With a refiner, its frames are then only upscaled."""
        if not (self.refiner and self.refiner.coarse_side):
            return self
        upscaling = RefinerTraining(coarse_side=self.refiner.coarse_side, single_frame_steps=0, steps=0)
        return self.model_copy(update={"refiner": upscaling})

    def refiner_settings(self) -> Train:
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

    @field_validator("checkpointing", "compile", mode="wrap")
    @classmethod
    def _check_true_false_or_auto(cls, value: object, validate: Callable[[object], object]) -> object:
        try:
            return validate(value)
        except ValidationError:
            raise ValueError("must be true, false or auto") from None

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
        """The value of `stop_at`, unless it is the last step, where it has no effect."""
        return self.stop_at if self.last_step < self.total_steps else None

    def key_fields(self) -> dict[str, Any]:
        """Returns the values that count in the cache key, without settings that have no effect."""
        fields = super().key_fields()
        if not self.initial_weights:
            fields.pop("initial_channels", None)
            fields.pop("new_clip_weight", None)
        fields["losses"] = {name: loss.key_fields() for name, loss in self.losses.items() if loss.weight}
        if not fields["losses"]:
            del fields["losses"]
        if self.custom_discriminator:
            fields["custom_discriminator"] = self.custom_discriminator.key_fields()
        if not self.early_stop:
            fields.pop("stop_at", None)
        return fields

    def own_terms(self) -> dict[str, OwnLoss]:
        """Returns the custom losses that have a weight, by their column in losses.csv."""
        return {f"{name}_loss": loss for name, loss in self.losses.items() if loss.weight}

    def own_files(self) -> dict[str, Path]:
        """Returns the custom generator, losses and discriminator, by their names in params.yaml."""
        return self.generator.own_files() | self.loss_files() | self.discriminator_files()

    def loss_files(self) -> dict[str, Path]:
        """Returns the custom losses, and the files that they import."""
        return _with_imports(self.own_terms().values())

    def discriminator_files(self) -> dict[str, Path]:
        return _with_imports(filter(None, [self.custom_discriminator]))

    def own_hashes(self) -> dict[str, str]:
        """Returns the sha256 of each of `own_files`."""
        return user_code.hashes(self.own_files())

    def with_generator(self, generator: Generator) -> Train:
        return self.model_copy(update={"generator": generator})

    @property
    def is_fine_tuning(self) -> bool:
        """Whether `run --fine-tune` has written the start and the share of the steps."""
        return PurePath(self.initial_weights or "").parent.match(str(paths.starts("*")))

    @property
    def full_step_share(self) -> float:
        """The `step_share` for networks that start from random weights, such as the image generator."""
        return self.step_share / FINE_TUNING_SHARE if self.is_fine_tuning else self.step_share

    def for_comparison(self) -> Train:
        """Turns off the settings that only some methods of the tables support."""
        validation = self.validation.model_copy(update={"every": None, "take": "last"})
        changes: dict[str, Any] = {"appearance": None, "initial_weights": None, "validation": validation}
        changes["step_share"] = self.full_step_share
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

    def with_phases(self, change: Callable[[PhaseSettings], dict[str, Any]]) -> Train:
        """Returns the settings after this change of each phase of the generator, including the last one."""
        earlier = [phase.model_copy(update=change(phase)) for phase in self.earlier_phases]
        return self.model_copy(update={**change(self), "earlier_phases": earlier})

    @model_validator(mode="before")
    @classmethod
    def _earlier_phases_inherit(cls, values: Any) -> Any:
        """Adds the settings of the last phase that an earlier phase does not list."""
        try:
            last = {name: values[name] for name in PhaseSettings.model_fields if name in values}
            last["scales"] = values.get("generator", {}).get("scales", Generator().scales)
            phases = values.get("earlier_phases", SINGLE_FRAMES_FIRST)
            return {**values, "earlier_phases": [{**last, **phase} for phase in phases]}
        except AttributeError, TypeError:
            return values  # invalid: pydantic reports the error when it checks the fields

    @model_validator(mode="after")
    def _settings_fit_together(self) -> Train:
        for problem in chain(self._problems_of_phases(), self._problems_of_options()):
            raise ValueError(problem)
        return self

    def _problems_of_phases(self) -> Iterator[str]:
        for phase in self.phases():
            window, length = phase.window_frames, phase.sequence_frames
            if phase.scales > self.generator.scales:
                yield f"a phase has {phase.scales} scales, but the generator has only {self.generator.scales}"
            if length % window:
                nearest = window * max(1, round(length / window))
                yield f"sequence_frames {length} is not a multiple of window_frames {window}: set it to {nearest}"
        # A phase that skips the finest scales of the generator also skips those of the discriminators.
        unused = self.generator.scales - min(phase.scales for phase in self.phases())
        if min(self.image_discriminator.scales, self.video_discriminator.scales) <= unused:
            yield f"discriminators need more than {unused} scales: a phase uses {unused} fewer than the generator has"
        compared = [phase.window_frames for phase in (*self.earlier_phases, self) if phase.discriminators]
        if self.discriminators_see == "features" and self.video_discriminator.strides and max(compared, default=2) == 1:
            yield (
                "window_frames is 1, but the video discriminator compares 2 frames or more: "
                "raise it, or set its strides to []"
            )

    def _problems_of_options(self) -> Iterator[str]:
        measure = self.validation.measure
        if self.validation.every and measure == "perceptual" and self.weights.perceptual == 0:
            yield "validation.measure is perceptual, so weights.perceptual must be above 0"
        if self.validation.every and self.refiner and self.refiner.weights.get(measure) == 0:
            yield f"validation.measure is {measure}, so refiner.weights.{measure} must be above 0"
        if self.custom_discriminator and not any(phase.discriminators for phase in self.phases()):
            yield "custom_discriminator would never be used: set `discriminators: true` in a phase"
        if self.stop_at and self.stop_at > self.total_steps:
            yield f"stop_at is {self.stop_at}, but the training has {self.total_steps} steps: remove it"
        if self.checkpointing and self.generator.norm == "batch":
            yield "checkpointing needs generator.norm instance or paper: batch would count every frame twice"


def _with_imports(sections: Iterable[OwnLoss]) -> dict[str, Path]:
    files = {section.file: section.path for section in sections}
    return files | {name: one for file in files.values() for name, one in user_code.tracked_imports(file).items()}
