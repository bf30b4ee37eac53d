"""Converts the types and channels of given images and measurements."""

from collections.abc import Iterable, Iterator
from typing import Any

import cv2
import numpy as np

from pipeline.errors import InputError
from pipeline.io.images.pixels import Picture, round_to_uint8
from pipeline.io.plausibility import MARGIN, check_unit, share_outside
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.params.extra_maps import INPUT
from pipeline.runtime.progress import notice

STUCK_SHARE = 0.001
"""If a larger share of the pixels is far outside the range of the others, they belong to the scene."""
MANY_CLIPPED = 0.05
"""A share of the pixels. A small object that is hotter than any in the training data does not spoil a frame."""


def as_image(given: Any, what: str, channels: int = 3) -> np.ndarray:
    """Returns an array or a tensor as `h w c`, perhaps as a view. It may have a batch of 1, and its channels first."""
    if given is None:
        raise InputError(f"{what} is None: check that the camera has given a frame")
    if hasattr(given, "detach"):
        given = given.detach().cpu()
        given = given.float() if given.is_floating_point() else given  # NumPy has no bfloat16
    image = np.asarray(given)
    while image.ndim > 2 and len(image) == 1:
        image = image[0]
    if image.ndim not in (2, 3) or image.dtype.kind not in "biuf" or not image.size:
        raise InputError(f"{what} is {image.dtype} {image.shape}, but must be numbers with a height and a width")
    image = np.atleast_3d(image.astype(image.dtype.newbyteorder("="), copy=False))
    has_channels_first = len(image) in (2, 3, 4, channels) and image.shape[2] > max(4, channels)
    return np.moveaxis(image, 0, -1) if has_channels_first else image


def with_channels(image: np.ndarray, channels: int, what: str) -> np.ndarray:
    """Drops alpha, and converts between grey and colour."""
    if image.shape[2] == 4 and channels in (1, 3):
        if image[..., 0].min() == 255 > image[..., 3].min():
            raise InputError(f"{what} has its alpha first: to turn BGRA into RGB, use image[..., 2::-1]")
        image = image[..., :3]
    if (image.shape[2], channels) == (3, 1):
        is_supported = image.dtype in (np.uint8, np.uint16, np.float32)
        image = np.ascontiguousarray(image, None if is_supported else np.float32)
        return cv2.cvtColor(image, cv2.COLOR_RGB2GRAY)[..., None]
    if (image.shape[2], channels) == (1, 3):
        return image.repeat(3, axis=2)
    if image.shape[2] != channels:
        raise InputError(f"{what} has {image.shape[2]} channels, but the model needs {channels}")
    return image


def as_levels(image: np.ndarray, what: str) -> np.ndarray:
    """Returns an image from 0 to 1. uint16 has 16 bits, and other whole numbers have 8, also as floats."""
    is_unit = image.dtype == bool or (image.dtype.kind == "f" and (image.max() <= 1 or (image % 1).any()))
    white = 1 if is_unit else {"uint16": 65535}.get(image.dtype.name, 255)
    levels = image.astype(np.float32) / white
    sample = levels[::4, ::4]
    # Highlights may be brighter than white.
    if np.mean(sample < -MANY_CLIPPED) > MARGIN or np.mean(sample > 1 + MANY_CLIPPED) > 0.5:
        raise InputError(
            f"{what} has {image.dtype} from {np.nanmin(image):g} to {np.nanmax(image):g}, but an image of that type "
            f"must have 0 to {white}: scale it, or convert it to uint8"
        )
    return levels


def as_bytes(image: np.ndarray, channels: int, what: str) -> np.ndarray:
    """Returns a new uint8 image with these channels."""
    if image.dtype != np.uint8:
        image = round_to_uint8(255 * np.nan_to_num(as_levels(image, what))).reshape(image.shape)
    return np.array(with_channels(image, channels, what), order="C")


def as_pictures(frames: Iterable[Any]) -> Iterator[Picture]:
    """Yields copies of the frames of a video as RGB, because a camera may reuse its buffer."""
    for t, frame in enumerate(frames):
        yield as_bytes(as_image(frame, f"frame {t}"), 3, f"frame {t}")


def in_unit(image: np.ndarray, kind: ExtraMapCondition, what: str) -> np.ndarray:
    """Returns a new array with the channels and the unit of the training. An image may have another type."""
    is_image = kind.high == 255 if kind.dtype == "uint8" else kind.name == INPUT and kind.high in (1, 65535)
    is_picture = is_image and kind.low == 0 and not kind.inverse
    is_other_type = image.dtype.name != kind.dtype and {image.dtype.kind, np.dtype(kind.dtype).kind} != {"f"}
    if is_picture and is_other_type:
        notice(f"{kind.name} has {image.dtype}, so it is scaled to the model's 0 to {kind.high:g}")
        image = as_levels(image, what) * kind.high
    elif kind.name == INPUT and is_other_type and image.dtype == np.uint8:
        raise InputError(
            f"{what} has uint8 of an unknown unit, but the model has learned from {kind.dtype} "
            f"from {kind.low:g} to {kind.high:g}: convert it to that type and unit"
        )
    is_kept = image.dtype in (np.uint8, np.uint16)
    return np.array(with_channels(image, kind.channels, what), None if is_kept else np.float32, order="C")


def judge_unit(image: np.ndarray, kind: ExtraMapCondition, what: str) -> bool:
    """See `check_unit`. Raises InputError."""
    if kind.dtype == "uint8" and (image.dtype == np.uint8 or kind.high == 255):
        return True
    try:
        return check_unit(image, kind.low, kind.high, has_sky=kind.inverse or kind.name != INPUT)
    except ValueError as error:
        raise InputError(f"{what} {error}") from None


def warn_if_clipped(image: np.ndarray, kind: ExtraMapCondition, what: str) -> bool:
    """Warns, and returns True, if a frame of an input has many pixels outside the range of the training data."""
    share = share_outside(image, kind.low, kind.high) if kind.name == INPUT and kind.dtype != "uint8" else 0
    if share > MANY_CLIPPED:
        notice(
            f"warning: {what} has values from {np.nanmin(image):g} to {np.nanmax(image):g}, "
            f"but the model was trained on {kind.low:g} to {kind.high:g}, so {share:.0%} of its pixels are "
            "clipped: shift the input into that range, or add such recordings to the training data"
        )
    return share > MANY_CLIPPED


def clip_stuck_pixels(values: np.ndarray) -> np.ndarray:
    """Clips a few isolated, extreme pixels of a 16-bit frame to the range of all others.

    A pixel is extreme if it exceeds the range of the median-filtered frame by more than the width of that range.
    """
    if values.dtype != np.uint16 or values.shape[2] not in (1, 3):
        return values
    filtered = cv2.medianBlur(values, 5)
    low, high = float(filtered.min()), float(filtered.max())
    is_extreme = (values < low - (high - low)) | (values > high + (high - low))
    if not 0 < is_extreme.mean() <= STUCK_SHARE:
        return values
    return values.clip(values[~is_extreme].min(), values[~is_extreme].max())
