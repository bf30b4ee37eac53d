"""Chooses a reference for each part of the body in each frame.
The whole film is planned at once, so that they change seldom.

Distances between poses are relative to the height of the person.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

import numpy as np
import scipy  # loads ndimage on first use, which is slow
from jaxtyping import Complex64, Float32, Int

from pipeline.io.keypoints import HIPS, MIDDLE_OF_HIPS, NECK, SHOULDERS
from vid2vid_apps.person.figure.skeleton import HEAD_POINTS, PART, PARTS, TORSO, Skeleton
from vid2vid_apps.person.references import PersonReferences

TORSO_WEIGHT = 0.3
"""How much the torso counts in the choice for each body part, whose own distance counts 1."""
BODY_WEIGHT = 0.6
"""The same for the whole body. With both weights, the body parts come from one reference if they can."""
MIRRORING_COST = 0.03
"""The cost of a mirrored reference: its light comes from the wrong side, and writing is reversed."""
HIDDEN_LEVELS = 40.0
"""In levels: a bone whose colours are more unusual than this counts as hidden."""
HIDDEN_COST = 0.0006
"""The cost of a hidden bone, for each level above HIDDEN_LEVELS."""
NEXT_COST = 0.006
"""The cost of going on to a neighbouring reference."""
JUMP_COST = 0.06
"""The cost of going on to any other reference."""
FADE = 0.8
"""In frames: the standard deviation of the Gaussian with which a part fades to the reference after a jump."""
FILMED = 0.09
"""A pose counts as filmed if each part is at most this far from its reference."""
SHADOWS = 5
"""The shadow is the mean of this many references."""


@dataclass(frozen=True)
class Choice:
    """The references that one frame is made of."""

    weights: dict[int, Float32[np.ndarray, " parts"]]
    """Reference -> how much it shows in each part. The weights of a part add up to 1."""
    distances: Float32[np.ndarray, " parts"]
    """From the pose of each part to that of its reference."""
    shadows: list[int]

    @property
    def is_filmed(self) -> bool:
        return bool(self.distances.max() <= FILMED)


def choose_references(references: PersonReferences, people: Sequence[Skeleton]) -> list[Choice]:
    known, wanted = _pose_features(references.skeletons), _pose_features(people)
    extra = _extra_costs(references)

    def distances(t: int) -> Float32[np.ndarray, "parts references"]:
        return np.stack(
            [np.linalg.norm(features - own[t], axis=1) for features, own in zip(known, wanted, strict=True)]
        )

    def costs(t: int) -> Float32[np.ndarray, "parts references"]:
        own = distances(t)
        return own + TORSO_WEIGHT * own[TORSO] + BODY_WEIGHT * own.mean(axis=0) + extra

    paths = _cheapest_paths(map(costs, range(len(people))))
    remaining, shadows = [], []
    for t, path in enumerate(paths):
        own = distances(t)
        remaining.append(own[PARTS, path])
        shadows.append(own[:, : len(references)].sum(axis=0).argsort()[:SHADOWS].tolist())
    steady = scipy.ndimage.gaussian_filter1d(np.array(remaining, np.float32), 2 * FADE, axis=0, mode="nearest")
    return [Choice(_faded_weights(paths, t), steady[t], shadows[t]) for t in range(len(people))]


def _pose_features(people: Sequence[Skeleton]) -> list[Complex64[np.ndarray, "n _"]]:
    """Returns a vector for each part. Vectors are near each other if the part looks alike.

    Head and torso are weighed by their size.
    """
    points = np.stack([person.points / np.float32(person.height) for person in people])
    head, torso = points[:, HEAD_POINTS], points[:, [*SHOULDERS, *HIPS]]
    centre = head.mean(axis=1, keepdims=True)
    spine = points[:, [NECK]] - points[:, [MIDDLE_OF_HIPS]]
    upright = (torso - torso.mean(axis=1, keepdims=True)) * spine.conj() / (np.abs(spine) + np.float32(1e-6))
    head_features = np.hstack([4 * (head - centre), centre - points[:, [NECK]]])
    torso_features = np.hstack([1.5 * upright, spine])
    # The right and left arm, then the right and left leg.
    limbs = [np.diff(points[:, joints]) for joints in ([2, 3, 4], [5, 6, 7], [9, 10, 11, 22], [12, 13, 14, 19])]
    return [values / np.float32(np.sqrt(values.shape[1])) for values in (head_features, torso_features, *limbs)]


def _extra_costs(references: PersonReferences) -> Float32[np.ndarray, "parts references"]:
    """Returns the costs of references in which a body part is hidden, and of mirrored ones."""
    hidden = HIDDEN_COST * (references.unusual - HIDDEN_LEVELS).clip(0)
    of_parts = np.stack([hidden[:, part == PART].max(axis=1) for part in PARTS])
    return np.hstack([of_parts, of_parts[[0, 1, 3, 2, 5, 4]] + np.float32(MIRRORING_COST)])


def _cheapest_paths(costs: Iterable[Float32[np.ndarray, "parts references"]]) -> Int[np.ndarray, "t parts"]:
    """Returns the reference of each body part in each frame, by the Viterbi algorithm."""
    total, came_from = np.zeros((len(PARTS), 1)), []
    for cost in costs:
        total, own = np.broadcast_to(total, cost.shape), np.indices(cost.shape)[1]
        cheapest = 0 * own + total.argmin(axis=1)[:, None]
        # A path stays, comes from one of the two neighbours, or jumps.
        options = np.stack([own, (own - 1).clip(0), (own + 1).clip(0, own.max()), cheapest])
        totals = (
            np.take_along_axis(total[None], options, axis=2)
            + np.array([0, NEXT_COST, NEXT_COST, JUMP_COST])[:, None, None]
        )
        came_from.append(np.take_along_axis(options, totals.argmin(axis=0)[None], axis=0)[0].astype(np.int16))
        total = totals.min(axis=0) + cost
    path = [total.argmin(axis=1)]
    for before in came_from[:0:-1]:
        path.append(before[PARTS, path[-1]])
    return np.array(path[::-1], int)


def _faded_weights(paths: Int[np.ndarray, "t parts"], t: int) -> dict[int, Float32[np.ndarray, " parts"]]:
    """Returns `Choice.weights` of frame t, with a cross-fade around each jump.

    Neighbouring references follow each other without a fade, as they did in the footage.
    """
    weights: dict[int, np.ndarray] = {}
    near = range(max(0, t - 2), min(t + 3, len(paths)))
    shares = np.exp(-0.5 * ((np.array(near) - t) / FADE) ** 2)
    for part in PARTS:
        for step in (-1, 1):
            shown = paths[t, part]
            for other in (frame for frame in (t, t + step, t + 2 * step) if frame in near):
                if other != t and abs(paths[other, part] - paths[other - step, part]) > 1:
                    shown = paths[other, part]
                share = shares[other - near.start] / shares.sum() / (2 if other == t else 1)  # t is visited twice
                weights.setdefault(int(shown), np.zeros(len(PARTS), np.float32))[part] += share
    return weights
