"""Crops and scales images to the size of a model."""

from collections.abc import Sequence

import cv2
import numpy as np
from jaxtyping import UInt8

from pipeline.errors import InputError
from pipeline.io.images.pixels import resize_channels
from pipeline.runtime.progress import notice
from pipeline.vision.boxes import Box

SAME_ASPECT = 0.01
"""Aspect ratios that differ by at most this share differ only by rounding."""


def fit_map(
    values: np.ndarray, box: Box, width: int, height: int, full_size: Sequence[int] | None, *, smooth: bool = False
) -> np.ndarray:
    """Crops an array `h w c` to `box`, scales it until it covers `width` x `height`, and cuts off the rest evenly.

    Unless `smooth`, the values of neighbouring pixels are never mixed.
    """
    box, size = crop_and_size(box, width, height, full_size)
    interpolation = cv2.INTER_AREA if smooth else cv2.INTER_NEAREST_EXACT
    return np.atleast_3d(scale_and_crop(values[box.slices], size, width, height, interpolation))


def fit_smoothly(values: np.ndarray, width: int, height: int, *, bicubic: bool) -> np.ndarray:
    """Scales a whole map `h w c` in one step, and crops it as `fit_map` does. Downscaling averages the pixels."""
    if values.shape[0] < height:
        size = covering_size(Box(0, 0, *values.shape[1::-1]), width, height)
        values = cv2.resize(values, size, interpolation=cv2.INTER_CUBIC if bicubic else cv2.INTER_LINEAR)
    return fit_map(values, Box(0, 0, *values.shape[1::-1]), width, height, None, smooth=True)


def cropped_share(size: Sequence[int], other: Sequence[int]) -> float:
    """Returns the share of a frame that is cropped to give it another aspect ratio. Sizes are width and height."""
    ratio = (size[0] * other[1]) / (size[1] * other[0])
    return 1 - min(ratio, 1 / ratio)


def notice_crop(what: str, size: Sequence[int], other: Sequence[int]) -> None:
    if (share := cropped_share(size, other)) > SAME_ASPECT:
        side = "width" if size[0] * other[1] > size[1] * other[0] else "height"
        notice(f"{share:.0%} of the {side} of {what} is cropped, to match the aspect ratio of the training clips")


def crop_and_size(box: Box, width: int, height: int, full_size: Sequence[int] | None) -> tuple[Box, tuple[int, int]]:
    """Returns what is taken of a frame, and the size that it is scaled to."""
    if not full_size:
        return box, covering_size(box, width, height)
    shown = np.multiply(full_size, min(box.size / full_size))
    return Box.around(box.size / 2, shown, (box.height, box.width)).moved(box.left, box.top), (width, height)


def scale_and_crop(image: np.ndarray, size: tuple[int, int], width: int, height: int, interpolation: int) -> np.ndarray:
    """Scales an image to `size`, and returns its middle."""
    if size != image.shape[1::-1]:
        image = resize_channels(image, size, interpolation)
    left, top = (size[0] - width) // 2, (size[1] - height) // 2
    return np.ascontiguousarray(image[top : top + height, left : left + width])


def crop_box(width: int, height: int, crop: list[int] | None, name: str) -> Box:
    """Returns what the setting `clips.crop` keeps of a frame of `width` x `height` pixels."""
    if crop is None:
        return Box(0, 0, width, height)
    box = Box(*crop) if len(crop) == 4 else Box((width - crop[0]) // 2, (height - crop[1]) // 2, *crop)
    if max(0, box.left) + box.width > width or max(0, box.top) + box.height > height:
        wanted = f"{box.width}x{box.height}" + (f" at ({box.left}, {box.top})" if len(crop) == 4 else "")
        raise InputError(f"{name}: clips.crop is {wanted}, but the frames are only {width}x{height}")
    return box


def covering_size(box: Box, width: int, height: int) -> tuple[int, int]:
    """Returns the smallest size with the shape of the box that covers `width` x `height`."""
    scale = max(width / box.width, height / box.height)
    return max(width, round(box.width * scale)), max(height, round(box.height * scale))


def fit_picture(
    rgb: UInt8[np.ndarray, "h w c"], width: int, height: int, full_size: Sequence[int] | None = None
) -> UInt8[np.ndarray, "height width ..."]:
    """Scales a whole picture to this size, as `fit_map` does."""
    is_downscaled = width < rgb.shape[1] and height < rgb.shape[0]
    box, size = crop_and_size(Box(0, 0, *rgb.shape[1::-1]), width, height, full_size)
    return scale_and_crop(rgb[box.slices], size, width, height, cv2.INTER_AREA if is_downscaled else cv2.INTER_CUBIC)
