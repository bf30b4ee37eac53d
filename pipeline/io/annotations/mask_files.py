"""Reads masks as people save them: in any colours, or opaque on transparent."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import cv2
import numpy as np
from jaxtyping import UInt8
from PIL import Image

from pipeline.errors import InputError
from pipeline.io import images
from pipeline.io.images.pixels import LUMA, Picture, resized, round_to_uint8

MOST_STRETCHED = 0.06
"""By how much the aspect ratio of a mask or a keyframe may differ from that of the frames."""
NOISE = 24
"""In levels of 255. Compression changes black and white by less."""
MOST_LABELS = 32
"""Labelling tools write a few small numbers or dark colours in place of white."""
MOST_GREY = 0.3
"""A file is refused if more than this share of its pixels is neither black nor white."""
NEARLY_ALL = 0.9
"""A colour that has more than this share of the border is the background."""
AREA = 0.01
"""A colour that has more than this share of the pixels is that of an area, not of an outline."""

Mask = UInt8[np.ndarray, "_ _"]
Colour = tuple[int, ...]
BLACK = (0, 0, 0)


def read_masks(files: Mapping[int, Path], size: tuple[int, int]) -> dict[int, Mask]:
    """Reads the masks of one thing. `files`: by frame. Raises InputError if all cover the whole frame."""
    masks = {t: read_mask(file, size) for t, file in sorted(files.items())}
    whole = [t for t, mask in masks.items() if mask.min() > 127]
    if len(whole) == len(masks):
        raise InputError(
            f"{files[whole[0]]} covers the whole frame: "
            "make the thing white and all else black, or all else transparent"
        )
    if whole:  # an empty mask in a colour map has only the colour that is the background of the others
        other = next(file for t, file in files.items() if t not in whole)
        background = _background_colour(images.read_layer(other, use_profile=False)[0], is_lossy=images.is_lossy(other))
        masks |= {t: read_mask(files[t], size, background) for t in whole}
    return masks


def read_mask(path: Path, size: tuple[int, int], background: Colour | None = None) -> Mask:
    """Returns a mask at `size`, the width and height of the footage. The file may have another size of that shape.

    `background`: the colour of all but the thing. By default, it is found in the file.
    """
    rgb, alpha = images.read_layer(path, use_profile=False)
    height, width = rgb.shape[:2]
    if abs(width * size[1] / (height * size[0]) - 1) > MOST_STRETCHED:
        raise InputError(
            f"{path} is {width}x{height}, but the frames are {size[0]}x{size[1]}: save the mask without cropping it"
        )
    is_lossy = images.is_lossy(path)
    if alpha is not None and alpha.min() < 128:
        mask = _remove_noise(alpha[..., None]) if is_lossy else alpha
        has_labels = mask.max() < 255 and _has_labels(mask)
    else:
        difference = cv2.absdiff(rgb, np.full_like(rgb, background or _background_colour(rgb, is_lossy=is_lossy)))
        mask = _remove_noise(difference) if is_lossy else difference.max(axis=-1)
        has_labels = _has_labels(mask)
    if has_labels:
        mask = (mask > 0) * np.uint8(255)
    elif mask.any():
        mask = round_to_uint8(mask * np.float32(255 / mask.max()))
    if ((mask > NOISE) & (mask < 255 - NOISE)).mean() > MOST_GREY:
        raise InputError(
            f"{path} looks like a photo, not a mask: make the thing white and all else black, or all else transparent"
        )
    return resized(mask, size)


def _background_colour(rgb: Picture, *, is_lossy: bool) -> Colour:
    """Returns the colour of all but the thing.

    That is black if the picture has it, or has only one colour. Otherwise, it is the colour of the border, or else of
    the darkest area.

    In a grey picture, the border does not count: the lighter area is the thing, as in white on black.
    """
    brightest = rgb.max(axis=-1)
    tolerance = NOISE if is_lossy else 0
    has_black = (brightest <= tolerance).mean() > AREA / 10
    if has_black or np.ptp(rgb, axis=(0, 1)).max() <= tolerance:
        return BLACK
    border = np.concatenate([rgb[0], rgb[-1], rgb[:, 0], rgb[:, -1]])
    usual = np.median(border, axis=0)
    is_grey = np.ptp(rgb, axis=-1).max() <= tolerance
    if not is_grey and (np.abs(border - usual).max(axis=-1) <= tolerance).mean() > NEARLY_ALL:
        return tuple(usual.round().astype(int).tolist())
    colours: list[tuple[int, Any]] = Image.fromarray(rgb).getcolors(brightest.size) or []
    areas = [colour for count, colour in colours if count > AREA * brightest.size]
    is_one_grey = is_grey and len(areas) == 1 and max(areas[0]) > 127  # with a tiny darker spot
    return BLACK if is_one_grey else min(areas, key=lambda colour: np.dot(colour, LUMA), default=BLACK)


def _remove_noise(difference: UInt8[np.ndarray, "h w c"]) -> Mask:
    """Returns a mask without the noise of compression. Only a full colour keeps its soft edges.

    `difference`: how much the compressed mask differs from its background.
    """
    mask = difference.max(axis=-1)
    flat = cv2.morphologyEx(mask, cv2.MORPH_GRADIENT, np.ones((3, 3), np.uint8)) <= NOISE / 4
    levels = mask[flat & (mask > NOISE)]
    areas = mask[cv2.erode(mask, np.ones((5, 5), np.uint8)) > NOISE]
    inside = levels if len(levels) else areas
    faintest = np.quantile(inside, 0.05) if len(areas) else 0
    is_white = difference.min(axis=-1).max() >= 255 - NOISE and np.ptp(difference, axis=-1).max() <= NOISE
    is_flat = len(areas) > 0 and flat.mean() > 1 - MOST_GREY
    if is_white or faintest >= 255 - NOISE or not is_flat:
        return round_to_uint8((mask - np.float32(NOISE)) * 255 / (255 - 2 * NOISE))
    return (mask > max(faintest / 2, NOISE)) * np.uint8(255)


def _has_labels(mask: Mask) -> bool:
    """Returns whether all values but 0 stand for objects.

    In a soft mask, values between black and white only lie along the outline.
    """
    if len(np.unique(mask)) > MOST_LABELS:
        return False
    square = np.ones((3, 3), np.uint8)
    in_areas = mask[cv2.erode(mask, square) == cv2.dilate(mask, square)]
    white = mask // np.uint8(255)
    # beside a white thing, faint areas are residue
    is_border = cv2.erode(white, np.ones((7, 7), np.uint8)).sum() < white.sum() / 4
    return bool(not white.any() or ((in_areas > (0 if is_border else NOISE)) & (in_areas < 255)).any())
