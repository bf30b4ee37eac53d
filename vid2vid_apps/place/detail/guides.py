"""A guide describes each pixel of a small frame.
Real pixels fit where the guide of their reference equals that of the generated frame.

The guide of a reference is also made of a generated frame, so the generator's blur cancels (image analogies, Hertzmann
et al. 2001).
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np
from jaxtyping import Float32, Integer, UInt8

from pipeline.io.images.pixels import Picture, resized
from pipeline.vision.inpainting import smooth_fill
from pipeline.vision.masks import Area, Colours, grown

SIDE = 224
"""Frames are compared with at most this many pixels a side.
Sizes in this package are in these pixels, unless they are called large."""

Guide = Float32[np.ndarray, "_ _ 11"]
SHAPES = slice(0, 3)
"""The channels of a guide that have the shapes. All channels are in levels of 255."""
CLASSES = slice(3, 7)
"""The channels that have the classes."""
OBJECTS = 7
"""The channel that marks objects.
The three after it are real colours: those of the reference, or of the film so far."""

CLASS_LEVELS = 20.0
"""Each class is a random vector of this length."""
OBJECT_LEVELS = 80.0
"""The value of OBJECTS in and around an object. It keeps the cars of the references out of the background."""
COLOUR_WEIGHT = 0.7
OBJECT_MARGIN = 2
"""Labels miss the rim of an object, and its shadow."""

_CODES = np.random.default_rng(0).standard_normal((256, 4)).astype(np.float32)
_CODES *= CLASS_LEVELS / np.linalg.norm(_CODES, axis=1, keepdims=True)


@dataclass(frozen=True)
class SmallPlaceFrame:
    rgb: Picture
    """What the generator has made of the maps."""
    label: UInt8[np.ndarray, "h w"]
    instance: Integer[np.ndarray, "h w"] | None = None
    filmed: Picture | None = None
    """The frame in which the maps were found, if they come from a video. Only its motion is used."""


@dataclass(frozen=True)
class GuideLayout:
    """A small frame at the size of the guides."""

    rgb: Colours
    label: UInt8[np.ndarray, "h w"]
    instance: Integer[np.ndarray, "h w"]
    objects: Area

    @classmethod
    def from_frame(cls, frame: SmallPlaceFrame, size: tuple[int, int], object_classes: Sequence[int]) -> GuideLayout:
        ids = frame.label, (np.zeros_like(frame.label) if frame.instance is None else frame.instance)
        label, instance = (cv2.resize(id_map, size, interpolation=cv2.INTER_NEAREST_EXACT) for id_map in ids)
        return cls(resized(frame.rgb, size).astype(np.float32), label, instance, np.isin(label, object_classes))

    @property
    def near_objects(self) -> Area:
        return grown(self.objects, OBJECT_MARGIN)

    def background(self) -> GuideLayout:
        """Returns the frame without its objects. The nearest class and a smooth colour fill their places."""
        hidden = self.near_objects
        if hidden.all() or not hidden.any():
            return self
        _, nearest = cv2.distanceTransformWithLabels(
            hidden.astype(np.uint8), cv2.DIST_L2, 3, labelType=cv2.DIST_LABEL_PIXEL
        )
        label = self.label[~hidden][nearest - 1]
        return GuideLayout(smooth_fill(self.rgb, ~hidden), label, np.zeros_like(self.instance), np.zeros_like(hidden))

    @cached_property
    def shapes(self) -> Colours:
        """The generated colours, in which outlines count more than the colour of an area."""
        return blurred(self.rgb, 0.6) - 0.6 * blurred(self.rgb, 3)

    @property
    def classes(self) -> Float32[np.ndarray, "h w 4"]:
        return blurred(_CODES[self.label], 0.8)

    def guide(self, colours: Colours) -> Guide:
        objects = self.near_objects * np.float32(OBJECT_LEVELS)
        return np.dstack([self.shapes, self.classes, objects, blurred(colours, 0.8) * np.float32(COLOUR_WEIGHT)])


def blurred(image: np.ndarray, sigma: float) -> np.ndarray:
    return cv2.GaussianBlur(image, (0, 0), sigma)


def squared_difference(first: np.ndarray, second: np.ndarray) -> Float32[np.ndarray, "*_"]:
    """Returns the squared difference, summed over the last axis."""
    difference = first - second
    return np.einsum("...c,...c->...", difference, difference)


def ramp(values: np.ndarray | float, zero_at: float, one_at: float) -> Float32[np.ndarray, "*_"]:
    return np.asarray(np.clip((values - zero_at) / (one_at - zero_at), 0, 1), np.float32)


def enlarged(image: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    return cv2.resize(image, size, interpolation=cv2.INTER_CUBIC)
