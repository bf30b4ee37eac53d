"""Copy-paste augmentation: the objects that `vid2vid play` offers stand at random places, in random sizes.

Without it, a model learns a car only together with the place where it has seen one.
Because the same few objects come again and again, a training of minutes learns their details.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import cv2
import numpy as np
from jaxtyping import Bool, Float
from scipy.ndimage import find_objects, gaussian_filter

from pipeline.io import stored_flow
from pipeline.io.images.pixels import Region, resize_channels
from pipeline.training.augmentation import borders

HIGHEST_ID = 2**15 - 1
"""Added objects count down from this instance id, so that they differ from those of the clip."""

SCALES = 0.6, 2.0
"""Smallest and largest size, relative to the real one. The page of `vid2vid play` stays between them."""

BRUSHED_SHARE = 0.2
"""This share of objects is labelled as with a brush: by a rounded box, and not by their own outline."""
MAX_BRUSH_STRETCH = 1.3
"""Such a box is up to this many times as wide, or as narrow, as the object."""

MAX_COVERED_SHARE = 0.3
"""No more objects are added when they cover this share of the frame."""

CutOut = dict[str, np.ndarray]
"""`rgb` and the maps in the box around an object, with zeros where it is not."""


@dataclass(frozen=True)
class AddedObject:
    """An object at its place in the frames of a training sequence."""

    box: Region
    """The rows and columns around the object. All arrays have the size of this box."""
    inside: Bool[np.ndarray, "h w"]
    values: dict[str, np.ndarray | int]
    """What the pixels inside get, by the name of the array."""
    opacity: Float[np.ndarray, "h w"]
    """How much the object hides of each pixel inside."""
    is_brushed: bool
    """Whether its label is a rounded box: see BRUSHED_SHARE."""


def crop_objects(objects: dict[str, np.ndarray]) -> list[CutOut]:
    """Crops each frame to its object. `objects` has frames with one object in each: see conditions/objects.py."""
    boxes = [find_objects((instance > 0).view(np.uint8))[0] for instance in objects.get("instance", ())]
    return [{name: frames[t][box] for name, frames in objects.items()} for t, box in enumerate(boxes)]


def random_objects(
    random: np.random.Generator, objects: Sequence[CutOut], most: int, size: tuple[int, int]
) -> list[AddedObject]:
    """Places up to `most` objects in a frame of this height and width. Prefers large ones."""
    sides = np.sqrt([obj["instance"].size for obj in objects])
    added = list[AddedObject]()
    for number in range(random.integers(most + 1)):
        if sum(np.count_nonzero(obj.inside) / (size[0] * size[1]) for obj in added) < MAX_COVERED_SHARE:
            chosen = objects[random.choice(len(objects), p=sides / sides.sum())]
            added.append(_place_randomly(random, chosen, number, size))
    return added


def _place_randomly(random: np.random.Generator, obj: CutOut, number: int, size: tuple[int, int]) -> AddedObject:
    """Gives an object a random size and place. `number` counts the added objects."""
    is_brushed = random.random() < BRUSHED_SHARE
    own_size = np.array(obj["instance"].shape)
    wanted_scale = np.exp(random.uniform(*np.log(SCALES)))  # log-uniform
    largest_fitting_scale = min(size / own_size)
    scale = min(wanted_scale, largest_fitting_scale)
    stretch = MAX_BRUSH_STRETCH ** random.uniform(-1, 1) if is_brushed else 1
    new_size = np.rint(own_size * scale * (1, stretch))
    height, width = np.clip(new_size, 1, size).astype(int).tolist()
    maps, opacity = _resize_object(obj, height, width)
    inside = maps["instance"] > 0
    if is_brushed:
        inside = _rounded_box(height, width, power=random.uniform(2, 6))
        own_labels = obj["label"][obj["instance"] > 0]
        maps["label"][:] = np.bincount(own_labels).argmax()  # the most frequent one
    top, left = random.integers(size[0] - height + 1), random.integers(size[1] - width + 1)
    box = slice(top, top + height), slice(left, left + width)
    return AddedObject(box, inside, {**maps, "instance": HIGHEST_ID - number, "confidence": 255}, opacity, is_brushed)


def _resize_object(obj: CutOut, height: int, width: int) -> tuple[CutOut, Float[np.ndarray, "h w"]]:
    """Returns the object in this size, and its opacity.

    The opacity's outline is smooth, and a little tighter than the label, which often has some background.
    """

    def resize(values: np.ndarray, interpolation: int) -> np.ndarray:
        scaled = resize_channels(values, (width, height), interpolation)
        return scaled.reshape(height, width, *values.shape[2:])

    inside = (obj["instance"] > 0).astype(np.float32)
    maps = {name: resize(values, cv2.INTER_NEAREST_EXACT) for name, values in obj.items()}
    share = resize(inside, cv2.INTER_CUBIC).clip(0.1)  # the zeros around the object must not darken it
    maps["rgb"] = (resize(obj["rgb"].astype(np.float32), cv2.INTER_CUBIC) / _repeated(share, 3)).clip(0, 255)
    blurred = resize(gaussian_filter(inside, 1.0, mode="constant"), cv2.INTER_CUBIC)
    opacity = (4 * blurred - 2).clip(0, 1)  # 0 up to half coverage, and 1 from three quarters
    return maps, opacity


def _rounded_box(height: int, width: int, power: float) -> Bool[np.ndarray, "h w"]:
    """Returns the mask of a box with round corners. With power 2, it is an ellipse."""
    y, x = (np.abs(2 * np.arange(side) + 1 - side) / side for side in (height, width))
    return np.asarray(y[:, None] ** power + x**power <= 1)


def paste_objects(frames: np.ndarray, name: str, objects: list[AddedObject]) -> np.ndarray:
    """Puts the objects into all frames (t h w ...) of the array with this name. They stand still."""
    frames = frames.copy() if objects else frames
    for obj in objects:
        boxes = frames[:, *obj.box]
        if name == "rgb":
            opacity = _repeated(obj.opacity * obj.inside, 3)
            boxes[:] = np.rint(opacity * obj.values["rgb"] + (1 - opacity) * boxes)
        elif name == "flow":
            _blend_with_zero_flow(boxes, obj)
        else:
            np.copyto(boxes, obj.values[name], where=obj.inside[..., None] if boxes.ndim == 4 else obj.inside)
        if name == "edge" and obj.is_brushed:
            pixels = np.zeros(frames.shape[1:3], bool)
            pixels[obj.box] = obj.inside
            np.copyto(frames[..., 0], 255, where=borders(pixels))
    return frames


def _blend_with_zero_flow(boxes: Float[np.ndarray, "t h w 2"], obj: AddedObject) -> None:
    """Blends in place. It converts with OpenCV, because NumPy is slow with float16."""
    transparency = _repeated(1 - obj.opacity, 2)
    inside = np.dstack([obj.inside] * 2)
    for flow in boxes:
        blended = transparency * stored_flow.as_float32(flow) + 0  # adding 0 turns -0 into 0
        np.copyto(flow, stored_flow.as_float16(blended), where=inside)


def _repeated(values: Float[np.ndarray, "h w"], channels: int) -> Float[np.ndarray, "h w c"]:
    """Repeats the values for each channel. Broadcasting over a short last axis is several times slower."""
    return cv2.merge([values] * channels)
