"""The phases of a training run: those of the generator, and those of the refiner."""

from math import ceil
from typing import Annotated, Literal

from pydantic import Field, NonNegativeFloat, PositiveFloat, model_validator

from pipeline.errors import did_you_mean
from pipeline.params.losses import Weights
from pipeline.params.section import Count, CountOrZero, Few, Fraction, Many, Pixels, Section

MEASURE_EVERY = 20
"""Steps between two measurements."""
TEST_WINDOWS = 8
"""The test loss is measured on these windows in turn, always the same ones, so that it can be compared."""
TEST_CYCLE = MEASURE_EVERY * TEST_WINDOWS
"""The steps in which each window is measured once."""


class PhaseSettings(Section):
    """Settings that each phase of the training has. `train` holds those of the last phase."""

    steps: Count = 250
    learning_rate: PositiveFloat = 0.001
    decay_from: Fraction = 0.5
    """After this fraction of the steps, the learning rate decays linearly to 0."""
    decay_stairs: Count | None = None
    """The learning rate decays in this many equal stairs, such as one for each epoch; null = at every step."""
    window_frames: Many = 4
    """Frames of each sequence that are generated in one step."""
    sequence_frames: Count = 12
    """Length of a sequence, a multiple of `window_frames`.
    Each step continues the sequences of the step before until they end.
    Limited to the median length of the clips."""
    double_every: Count | None = None
    """Double the length of sequences every this many steps; null = never.
    A phase of single frames needs null to stay one."""
    batch_size: Many = 1
    discriminators: bool = True
    """Whether to use discriminators. Without them, a step takes about half the time."""
    norm_groups: Few = 1
    """With `generator.norm: paper`, discriminators split a window into this many groups of frames, each with its own
    statistics. In NVIDIA's code, it is the number of GPUs that share them."""


class Phase(PhaseSettings):
    """A part of the training with its own image size, learning rate and sequence length."""

    scales: Few
    """Number of the generator's scales in use, starting with the coarsest. It determines the image size."""
    only_finest: bool = False
    """Whether only the finest of these scales is trained."""

    def shortened(self, share: float) -> Phase:
        """Returns the phase with this share of its steps."""
        counts = {"steps": self.steps, "double_every": self.double_every}
        # Without rounding, 100 * 0.07 is above 7.
        return self.model_copy(
            update={name: max(1, ceil(round(count * share, 6))) for name, count in counts.items() if count}
        )


class RefinerSettings(Section):
    """The settings that both phases of the refiner share."""

    width: Many = 32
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
    def _weights_are_known(self) -> RefinerSettings:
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
    batch_size: Many = 2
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
    def _something_is_trained(self) -> RefinerTraining:
        if not (self.coarse_side or self.single_frame_steps or self.steps):
            raise ValueError("nothing would be trained: set steps, or coarse_side")
        return self
