"""How the instances in a video look, as features of the encoder.

They are sampled from mixtures of Gaussians that a training has saved.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

import numpy as np
from jaxtyping import Float, Float32, Integer, UInt8, UInt16
from torch import Tensor

from models.feature_encoder import FEATURES
from pipeline.maps.conditions.appearance_ids import appearance_classes, appearance_ids

VARIANTS = 8
"""In a table of `appearance_tables`, the objects of a class have this many different appearances, chosen by
`id % VARIANTS`."""


@dataclass(frozen=True)
class Appearances:
    """Each instance keeps its features in all frames."""

    features: Float32[np.ndarray, "id features"]
    """By appearance id, see `appearance_ids`."""

    @classmethod
    def sample(
        cls,
        mixtures: dict[str, Any],
        frames: Iterable[tuple[UInt8[np.ndarray, "h w"], UInt16[np.ndarray, "h w"]]],
        seed: int,
        classes: dict[int, int] | None = None,
    ) -> Appearances:
        """Draws features for each instance from the mixture of its class.

        `frames`: the labels and instances of a video, or of a segment.
        `classes`: the class of each id in the previous segment, which it keeps. It is updated for the next one.

        The samples depend only on the seed, the class and the id.
        """
        labels = appearance_classes(frames)["label"]
        ids = labels.index.tolist()
        features = np.zeros((max(ids) + 1, FEATURES), np.float32)  # 0 for classes that the training did not have
        classes = {} if classes is None else classes
        for gone in classes.keys() - set(ids):
            del classes[gone]
        for id_, most_frequent in zip(ids, labels.tolist(), strict=True):
            label = classes.setdefault(id_, most_frequent)
            if str(label) in mixtures:
                features[id_] = _sample(**mixtures[str(label)], seed=[seed, id_])
        return cls(features)

    def at_pixels(
        self, label: UInt8[np.ndarray, "*t h w"], instance: UInt16[np.ndarray, "*t h w"]
    ) -> Float32[np.ndarray, "*t features h w"]:
        """Returns the features of the instance at each pixel."""
        return np.moveaxis(self.features[appearance_ids(label, instance)], -1, -3)


def appearance_tables(
    mixtures: dict[str, Any], num_labels: int, number: int
) -> Float32[np.ndarray, "number rows features"]:
    """Returns appearances for videos whose instances are not known yet.

    Row `label * VARIANTS + id % VARIANTS` of a table has the features of an object; the last rows are for void.
    """
    tables = np.zeros((number, num_labels + 1, VARIANTS, FEATURES), np.float32)
    for seed, label, variant in np.ndindex(number, num_labels, VARIANTS):
        if str(label) in mixtures:
            tables[seed, label, variant] = _sample(**mixtures[str(label)], seed=[seed, label, variant])
    return tables.reshape(number, -1, FEATURES)


def from_table(
    table: Float[Tensor, "rows features"], label: UInt8[Tensor, "t h w"], instance: Integer[Tensor, "t h w"] | int
) -> Float[Tensor, "t features h w"]:
    """Looks up each pixel in one of `appearance_tables`."""
    void_label = len(table) // VARIANTS - 1
    row = label.long().clamp(max=void_label) * VARIANTS + instance % VARIANTS
    return table[row].movedim(-1, 1)


def _sample(
    weights: list[float], means: list[list[float]], deviations: list[list[float]], seed: list[int]
) -> Float[np.ndarray, " features"]:
    random = np.random.default_rng(seed)
    chosen = random.choice(len(weights), p=np.divide(weights, sum(weights)))
    return np.clip(random.normal(means[chosen], deviations[chosen]), -1, 1)
