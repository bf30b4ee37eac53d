"""The weights of the built-in loss terms, and the settings of custom ones."""

import json
import re
from pathlib import Path
from typing import Annotated, Any

from pydantic import AfterValidator, Field, NonNegativeFloat, field_validator

from pipeline.params.section import MayBeEmpty, Section


class Weights(Section):
    """Factors of the loss terms; 0 = no effect on the training.

    The terms have the same names in losses.csv. There, those of video discriminators end with the stride:
    `video_gan/3`. The endings `_gan` and `_feature_matching` mean discriminators. Totals, norms and what
    `diagnostics.py` measures have other endings, such as `_total`, `_gradient` and `_auc`.
    """

    image_gan: NonNegativeFloat = 0.5
    """The generator's adversarial loss from the image discriminator."""
    image_feature_matching: NonNegativeFloat = 10.0
    """Distance between the image discriminator's features of real and generated frames. It trains the generator."""
    image_real: NonNegativeFloat = 0.5
    """The image discriminator's loss on real frames."""
    image_fake: NonNegativeFloat = 0.5
    """The image discriminator's loss on generated frames."""
    video_gan: NonNegativeFloat = 1.0
    """The generator's adversarial loss from the video discriminator."""
    video_feature_matching: NonNegativeFloat = 10.0
    """Distance between the video discriminator's features of real and generated frames. It trains the generator."""
    video_real: NonNegativeFloat = 0.5
    """The video discriminator's loss on real frames."""
    video_fake: NonNegativeFloat = 0.5
    """The video discriminator's loss on generated frames."""
    face_gan: NonNegativeFloat = 2.0
    """The generator's adversarial loss from the face discriminator."""
    face_feature_matching: NonNegativeFloat = 20.0
    """Distance between the face discriminator's features of real and generated frames. It trains the generator."""
    face_real: NonNegativeFloat = 1.0
    """The face discriminator's loss on real frames."""
    face_fake: NonNegativeFloat = 1.0
    """The face discriminator's loss on generated frames."""
    perceptual: NonNegativeFloat = 10.0
    """Distance between features of a pretrained network: see `vgg_weights`."""
    reconstruction: NonNegativeFloat = 20.0
    """L1 distance of colours; not in the paper."""
    optical_flow: NonNegativeFloat = 5.0
    """Difference between the predicted and the stored optical flow."""
    flow_warp: NonNegativeFloat = 5.0
    """Difference between a real frame and the previous real frame, warped by the predicted optical flow."""
    temporal_warp: NonNegativeFloat = 10.0
    """Difference between a generated frame and the previous generated frame, warped by the stored optical flow."""
    mask: NonNegativeFloat = 0.0
    """Share of new pixels where the previous frame could be warped instead."""


class OwnLoss(Section):
    """A custom loss term."""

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


class CustomDiscriminator(OwnLoss):
    """A discriminator that is a file of your project: see docs/guide/custom-code.md."""

    weight: NonNegativeFloat = 1.0
    """Factor of the generator's adversarial loss from it."""
    alone: bool = False
    """Whether it replaces the built-in discriminators."""


def _with_text_keys(values: dict[Any, Any]) -> dict[str, Any]:
    """Renames the key 3 to `<3>`. JSON would not distinguish it from "3", but a loss does."""
    renamed = {key if isinstance(key, str) else f"<{key}>": value for key, value in values.items()}
    return {key: _with_text_keys(value) if isinstance(value, dict) else value for key, value in renamed.items()}


def _check_loss_name(name: str) -> str:
    if not re.fullmatch(r"[a-z][a-z0-9_]*", name):
        raise ValueError("the name of a loss has only lowercase letters, digits and _, and begins with a letter")
    return name


LossName = Annotated[str, AfterValidator(_check_loss_name)]

FACE_WEIGHTS = ("face_gan", "face_feature_matching", "face_real", "face_fake")
MOTION_WEIGHTS = (
    *("video_gan", "video_feature_matching", "video_real", "video_fake"),
    *("optical_flow", "flow_warp", "temporal_warp", "mask"),
)
"""Weights of the terms that compare successive frames."""
