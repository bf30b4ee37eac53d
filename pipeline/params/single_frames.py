"""Settings for trainings without past frames: pix2pixHD, and the video generator frame by frame."""

from typing import Any, Literal

from pydantic import Field, PositiveFloat, model_validator

from pipeline.params.losses import FACE_WEIGHTS, MOTION_WEIGHTS
from pipeline.params.networks import ImageGenerator, VideoDiscriminator
from pipeline.params.phases import Phase
from pipeline.params.section import Count, Few, Fraction, Many, Section
from pipeline.params.training import NO_WARPING, Train


def per_frame(train: Train) -> Train:
    """Settings for training the same generator without past frames.

    Unused settings get fixed values, so that changing them does not repeat this training.
    """
    return _drop_past_frames(train).model_copy(
        update={"generator": train.generator.model_copy(update={**NO_WARPING, "each_alone": True})}
    )


class ImagePhase(Section):
    """A part of the training of pix2pixHD."""

    trains: Literal["global", "local", "both"]
    """The `global` generator alone, on frames of half the size; the `local` enhancer alone; or `both`."""
    steps: Count
    decay_from: Fraction = 1.0
    """As in `train`; 1 = no decay."""
    decay_stairs: Count | None = None
    """As in `train`."""

    def apply_to(self, last: Phase) -> Phase:
        """Returns the last phase with the settings of this one."""
        networks = {"scales": 1 if self.trains == "global" else 2, "only_finest": self.trains == "local"}
        return last.model_copy(update=self.model_dump(exclude={"trains"}) | networks)


class TrainImageGenerator(Section):
    """pix2pixHD, which can generate the first frames of a video. All other settings are taken from `train`."""

    enabled: bool = False
    generator: ImageGenerator = ImageGenerator()
    scales: Few = 2
    """Number of the discriminator's scales."""
    steps: Count = 400
    learning_rate: PositiveFloat = 0.001
    batch_size: Many = 4
    decay_from: Fraction | None = None
    """null = that of `train`."""
    decay_stairs: Count | None = None
    """As in `train`."""
    earlier_phases: list[ImagePhase] = Field(default=[])
    """Phases before the last one, which is described by this section. They need a local enhancer."""

    @model_validator(mode="after")
    def _phases_need_two_scales(self) -> TrainImageGenerator:
        if self.earlier_phases and (not self.generator.local_blocks or self.scales < 2):
            raise ValueError("earlier_phases need generator.local_blocks of 1 or more, and scales of 2 or more")
        return self

    def apply_to(self, train: Train) -> Train:
        """Returns `train` with the settings of this section. Unused ones get fixed values, as in `per_frame`."""
        unused: dict[str, Any] = dict.fromkeys(("width", "downsamplings", "blocks", "fine_blocks", "past_frames"), 1)
        unused |= {**NO_WARPING, "architecture": "paper", "foreground": False, "each_alone": False}
        unused |= {"residual": False, "grey": False, "computed_motion": False, "reference": False}
        norm = "instance" if train.generator.norm == "paper" else train.generator.norm  # as published
        used = {"scales": 2 if self.earlier_phases else 1, "norm": norm}
        changes: dict[str, Any] = {
            "generator": train.generator.built_in().model_copy(update=unused | used),
            "image_discriminator": train.image_discriminator.model_copy(update={"scales": self.scales}),
            "face_discriminator": None,
            "weights": train.weights.model_copy(update=dict.fromkeys(FACE_WEIGHTS, 0.0)),
            "initial_weights": None,
            "step_share": train.full_step_share,
            "initial_channels": "by_position",
            "stop_at": None,
            "accumulate": 1,
            "losses": {},
            "custom_discriminator": None,
            "earlier_phases": [],
            "steps": self.steps,
            "learning_rate": self.learning_rate,
            "decay_from": train.decay_from if self.decay_from is None else self.decay_from,
            "decay_stairs": self.decay_stairs,
            "norm_groups": 1,
            "window_frames": 1,
            "sequence_frames": 1,
            "double_every": None,
            "batch_size": self.batch_size,
        }
        changed = _drop_past_frames(train.generator_settings().model_copy(update=changes))
        (last,) = changed.phases()
        earlier = [phase.apply_to(last) for phase in self.earlier_phases]
        return changed.model_copy(update={"earlier_phases": earlier})


def _drop_past_frames(train: Train) -> Train:
    """Removes video discriminators, loss terms of motion and the encoder.

    Every frame is generated without past frames.
    """
    changes = {
        "video_discriminator": VideoDiscriminator(**train.image_discriminator.model_dump(), strides=[]),
        "weights": train.weights.model_copy(update=dict.fromkeys(MOTION_WEIGHTS, 0.0)),
        "appearance": None,
        "gradient_frames": 1,
        "start_from_nothing": 1.0,
    }
    return train.model_copy(update=changes)
