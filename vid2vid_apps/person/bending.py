"""Bends references to a pose, and joins them to one person.

Each reference is bent as a whole, because cut-out limbs would leave holes. A pixel moves with the nearest bones.
Then the pixel is carried back, with the bones that are nearest in the reference.
If it lands elsewhere, it belongs to another limb, and would give a third leg. Another reference is used there.
The same holds where a part had to be bent far, and is unlike the soft person.

The soft person shows where no reference does. It is the generated one, or the mannequin if the two differ too much.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import lru_cache

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.io.images.pixels import Picture, resized, round_to_uint8
from pipeline.vision.masks import Colours, Weight, dilated, eroded
from pipeline.vision.warping import sample_at
from vid2vid_apps.person.choice import Choice
from vid2vid_apps.person.figure import boxes, ground, screen
from vid2vid_apps.person.figure.skeleton import (
    HEAD,
    PARTS,
    STEP,
    TORSO,
    Pixels,
    Skeleton,
    enlarged,
    pixel_centres,
    sum_by_body_part,
)
from vid2vid_apps.person.mannequin import Layer, Mannequin
from vid2vid_apps.person.references import PersonReferences

ROUND_TRIP_TOLERANCE = 0.016
"""Relative to the height: a pixel that is carried back to this far from its place counts a third."""
SPARE_WEIGHT = 0.02
"""The weight of a reference in the parts for which it was not chosen."""
SOFT_WEIGHT = 0.01
"""The weight of the soft person."""
BENT = 0.05
"""A part at this distance from the pose of its reference must look like the soft person.
The nearer it is, the more it may differ."""
ALIKE = 30.0
"""In levels: a bent part that differs by this much from the soft person counts a third."""
LIGHT_SHARE = 0.5
"""The colours go this share of the way towards those of the soft person. References differ in light."""
LIGHT_BLUR = 0.05
"""Relative to the person's height: that correction is smoothed over this distance."""
FAINT = 60
"""In levels. Where outlines differ, the matte is between 0 and 255.
This near to either, it is rounded, so that no ghosts remain."""
PLAUSIBLE = 100.0, 120.0
"""In levels: the generated person counts fully up to the first mean difference from the mannequin, and not at all from
the second."""
SMOOTHING_STEP = 0.4
"""How far the shadow, and the trust in the generated person, go towards their new values in each frame."""


def compose_frames(
    references: PersonReferences,
    backdrop: screen.Backdrop,
    people: Sequence[Skeleton],
    choices: Sequence[Choice],
    generated_boxes: Iterable[Picture],
) -> Iterator[Picture]:
    """Yields whole frames, without bars.

    `people` are in the whole frame, and `generated_boxes` are the generated pictures of the boxes.
    """
    picture = lru_cache(32)(references.picture)
    mannequin, shadow, trust = Mannequin(references), None, None
    for rgb, box, person, choice in zip(generated_boxes, backdrop.boxes, people, choices, strict=False):
        shadow = _smoothed(shadow, references.shadows[choice.shadows].mean(axis=0, dtype=np.float32) / 255)
        whole = ground.shaded(backdrop.background, shadow, person)
        window = boxes.window(box, whole.shape)
        if window.width and window.height:
            generated = screen.as_layer(rgb, box, window, backdrop.screen)
            inside = person.moved(1.0, -complex(window.left, window.top))
            mirrored = sum(float(weights[TORSO]) for n, weights in choice.weights.items() if n >= len(references))
            stand_in = mannequin.posed(inside, pixel_centres(generated.shape, STEP), mirrored)
            trust = _smoothed(trust, _plausibility(_shrunk(generated), stand_in))
            soft = trust * generated + (1 - trust) * enlarged(stand_in, generated.shape)
            chosen = {n: (picture(n), references.skeletons[n]) for n in choice.weights}
            layer = blend_references(chosen, choice, soft, inside)
            whole[window.slices] = round_to_uint8(layer[..., :3] + whole[window.slices] * (1 - layer[..., 3:] / 255))
        yield whole


def _smoothed(before: np.ndarray | None, wanted: np.ndarray) -> np.ndarray:
    """Returns a value that has gone a step from `before` towards `wanted`."""
    return wanted if before is None else before + SMOOTHING_STEP * (wanted - before)


def _plausibility(generated: Layer, mannequin: Layer) -> Float32[np.ndarray, " 1"]:
    """Returns how far the generated person can be trusted, from 0 to 1, by their likeness to the mannequin."""
    difference = np.abs(generated - mannequin).max(axis=-1).sum() / (mannequin[..., 3].sum() / 255 + 1)
    return np.interp([difference], PLAUSIBLE, (1, 0)).astype(np.float32)


def blend_references(
    chosen: Mapping[int, tuple[UInt8[np.ndarray, "_ _ 4"], Skeleton]], choice: Choice, soft: Layer, person: Skeleton
) -> Layer:
    """Bends the chosen references to the pose of `person`, and blends them with the soft person.

    `chosen` has the picture and the skeleton of each reference of the choice.
    """
    shape, pixels = soft.shape, pixel_centres(soft.shape, STEP)
    moves_with, expected = person.bone_weights(pixels), _shrunk(soft)
    parts = sum_by_body_part(moves_with)
    # a real face is always the better one
    bent = np.minimum(choice.distances / np.float32(BENT), 1.5) * (np.array(PARTS) != HEAD)
    strictness = np.tensordot(bent, parts, 1) / np.float32(ALIKE)
    layers, weights = [], []
    for n, (picture, filmed) in chosen.items():
        source = (moves_with * person.transfer(pixels, filmed)).sum(axis=0)
        round_trip_error = (filmed.bone_weights(source) * np.abs(filmed.transfer(source, person) - pixels)).sum(axis=0)
        astray = round_trip_error / np.float32(ROUND_TRIP_TOLERANCE * person.height)
        layers.append(_bent(picture, source, shape))
        unlike = strictness * _difference(_shrunk(layers[-1]), expected)
        in_parts = choice.weights[n] + SPARE_WEIGHT * choice.weights[n].max()
        weights.append(np.exp(-(astray**2) - unlike**2) * np.tensordot(in_parts, parts, 1))
    shares = np.stack(weights) / (sum(weights) + np.float32(SOFT_WEIGHT))
    result = soft * enlarged(1 - shares.sum(axis=0), shape)[..., None]
    for layer, share in zip(layers, shares, strict=True):
        result += layer * enlarged(share, shape)[..., None]
    result[..., :3] += enlarged(_light_correction(_shrunk(result), expected, person), shape) * result[..., 3:] / 255
    matte = result[..., 3:]
    sharper_matte = ((matte - FAINT) / (255 - 2 * FAINT)).clip(0, 1) * 255  # 0 up to FAINT, and 255 from 255 - FAINT
    return result * (sharper_matte / (matte + np.float32(1e-3)))


def _shrunk(layer: np.ndarray) -> Layer:
    """Shrinks a layer to the pixels of `pixel_centres(shape, STEP)`."""
    return resized(layer, pixel_centres(layer.shape, STEP).shape[::-1]).astype(np.float32)


def _difference(layer: Layer, expected: Layer) -> Weight:
    """Returns the difference in levels.

    It is 0 where the expected layer has such values nearby, because its outline is not exact.
    """
    nearest = np.clip(layer, eroded(expected, 1), dilated(expected, 1))
    return cv2.blur(dilated(np.abs(layer - nearest).max(axis=-1), 1), (3, 3))


def _light_correction(layer: Layer, expected: Layer, person: Skeleton) -> Colours:
    """Returns the smooth change that takes the colours towards the expected ones."""
    colour_change = expected[..., :3] * layer[..., 3:] - layer[..., :3] * expected[..., 3:]
    change = np.dstack([colour_change, layer[..., 3] * expected[..., 3]]) / 255
    smooth = cv2.GaussianBlur(change, (0, 0), LIGHT_BLUR * person.height / STEP)
    return LIGHT_SHARE * 255 * smooth[..., :3] / (smooth[..., 3:] + 5)


def _bent(picture: UInt8[np.ndarray, "_ _ 4"], source: Pixels, shape: tuple[int, ...]) -> UInt8[np.ndarray, "_ _ 4"]:
    return sample_at(
        picture, enlarged(np.dstack([source.real, source.imag]), shape), cv2.INTER_CUBIC, cv2.BORDER_CONSTANT
    )
