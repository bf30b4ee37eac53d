"""Bends references to a pose, and joins them to one person.

Each reference is bent as a whole: a pixel moves with the bones that are nearest. Then the pixel is carried back, with the bones that are
nearest in the reference. If it lands elsewhere, it belongs to another limb, and would give a third leg. Another reference is used there.
The same holds where a part had to be bent far, and is unlike the generated person.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import lru_cache

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.clips.figure import boxes, ground, screen
from pipeline.clips.figure.skeleton import HEAD, PART, PARTS, STEP, Pixels, Skeleton, enlarged, pixels_of
from pipeline.io.images.pixels import Picture, as_levels, resized
from pipeline.trained.person.choice import Choice
from pipeline.trained.person.references import References
from pipeline.vision.masks import Colours, Weight, dilated, eroded
from pipeline.vision.warping import sampled

Layer = Float32[np.ndarray, "_ _ 4"]
"""Colours that are multiplied by the matte, and the matte, in levels."""

ASTRAY = 0.016
"""Relative to the height: a pixel that is carried back to this far from its place counts a third."""
SPARE = 0.02
"""The weight of a reference in the parts for which it was not chosen."""
GENERATED = 0.01
"""The weight of the generated person where the pose was filmed."""
BENT = 0.05
"""A part at this distance from the pose of its reference must look like the generated one. The nearer it is, the more it may differ."""
ALIKE = 30.0
"""In levels: a bent part that differs by this much from the generated one counts a third."""
LIGHT = 0.5, 0.05
"""How far the colours go towards the generated ones, and over what share of the height they are compared. References differ in light."""
FAINT = 60
"""In levels. Where outlines differ, the matte is between 0 and 255. This near to either, it is rounded, so that no ghosts remain."""
CALM_SHADOW = 0.4
"""How far the shadow goes towards that of the new pose in each frame."""


def film(
    references: References, scene: screen.Scene, people: Sequence[Skeleton], choices: Sequence[Choice], made: Iterable[Picture]
) -> Iterator[Picture]:
    """Yields whole frames, without bars. `people` are in the whole frame, and `made` are the generated pictures of the boxes."""
    picture = lru_cache(32)(references.picture)
    shadow = None
    for rgb, box, person, choice in zip(made, scene.boxes, people, choices, strict=False):
        wanted = references.shadows[choice.shadows].mean(axis=0, dtype=np.float32) / 255
        shadow = wanted if shadow is None else shadow + CALM_SHADOW * (wanted - shadow)
        whole = ground.shaded(scene.background, shadow, person)
        window = boxes.window(box, whole.shape)
        if window.width and window.height:
            generated = screen.layer(rgb, box, window, scene.screen)
            chosen = {n: (picture(n), references.skeletons[n]) for n in choice.weights}
            layer = joined(chosen, choice, generated, person.moved(1.0, -complex(window.left, window.top)))
            whole[window.slices] = as_levels(layer[..., :3] + whole[window.slices] * (1 - layer[..., 3:] / 255))
        yield whole


def joined(chosen: Mapping[int, tuple[UInt8[np.ndarray, "_ _ 4"], Skeleton]], choice: Choice, generated: Layer, person: Skeleton) -> Layer:
    """`chosen` has the picture and the skeleton of each reference of the choice."""
    shape, pixels = generated.shape, pixels_of(generated.shape, STEP)
    moves_with, expected = person.shares(pixels), _small(generated)
    parts = np.tensordot((np.array(PARTS)[:, None] == PART).astype(np.float32), moves_with, 1)
    bent = np.minimum(choice.distances / np.float32(BENT), 1.5) * (np.array(PARTS) != HEAD)  # a real face is always the better one
    strictness = np.tensordot(bent, parts, 1) / np.float32(ALIKE)
    layers, weights = [], []
    for n, (picture, filmed) in chosen.items():
        source = (moves_with * person.carried(pixels, filmed)).sum(axis=0)
        astray = (filmed.shares(source) * np.abs(filmed.carried(source, person) - pixels)).sum(axis=0) / np.float32(ASTRAY * person.height)
        layers.append(_bent(picture, source, shape))
        unlike = strictness * _difference(_small(layers[-1]), expected)
        in_parts = choice.weights[n] + SPARE * choice.weights[n].max()
        weights.append(np.exp(-(astray**2) - unlike**2) * np.tensordot(in_parts, parts, 1))
    shares = np.stack(weights) / (sum(weights) + np.float32(GENERATED)) * np.tensordot(choice.fit, parts, 1)
    result = generated * enlarged(1 - shares.sum(axis=0), shape)[..., None]
    for layer, share in zip(layers, shares, strict=True):
        result += layer * enlarged(share, shape)[..., None]
    result[..., :3] += enlarged(_light(_small(result), expected, person), shape) * result[..., 3:] / 255
    matte = result[..., 3:]
    return result * (((matte - FAINT) / (255 - 2 * FAINT)).clip(0, 1) * 255 / (matte + np.float32(1e-3)))


def _small(layer: np.ndarray) -> Layer:
    """At the pixels of `pixels_of(shape, STEP)`."""
    return resized(layer, pixels_of(layer.shape, STEP).shape[::-1]).astype(np.float32)


def _difference(layer: Layer, expected: Layer) -> Weight:
    """In levels. It is 0 where the expected layer has such values nearby, because its outline is not exact."""
    nearest = np.clip(layer, eroded(expected, 1), dilated(expected, 1))
    return cv2.blur(dilated(np.abs(layer - nearest).max(axis=-1), 1), (3, 3))


def _light(layer: Layer, expected: Layer, person: Skeleton) -> Colours:
    """Returns the smooth change that takes the colours towards the expected ones."""
    change = np.dstack([expected[..., :3] * layer[..., 3:] - layer[..., :3] * expected[..., 3:], layer[..., 3] * expected[..., 3]]) / 255
    smooth = cv2.GaussianBlur(change, (0, 0), LIGHT[1] * person.height / STEP)
    return LIGHT[0] * 255 * smooth[..., :3] / (smooth[..., 3:] + 5)


def _bent(picture: UInt8[np.ndarray, "_ _ 4"], source: Pixels, shape: tuple[int, ...]) -> UInt8[np.ndarray, "_ _ 4"]:
    return sampled(picture, enlarged(np.dstack([source.real, source.imag]), shape), cv2.INTER_CUBIC, cv2.BORDER_CONSTANT)
