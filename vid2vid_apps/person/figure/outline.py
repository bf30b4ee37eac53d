"""SAM 2 finds the outline of a person in pictures of their box.

SAM's logits are positive inside a mask. A bone distance is negative inside the bones, which have a thickness.

Learning the outline instead would need the background as an input, and a loss against generating that background.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace

import cv2
import numpy as np
import torch
from jaxtyping import UInt8

from pipeline.io.images.pixels import Picture
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Area, dilated, eroded, grown
from vid2vid_apps.person.figure.background import BoxView
from vid2vid_apps.person.figure.skeleton import END, HEAD, HEAD_POINTS, START, Skeleton
from vid2vid_apps.shared import shadows
from vid2vid_apps.shared.tracking.coarse_mask import CoarseMask
from vid2vid_apps.shared.tracking.matte import without_specks
from vid2vid_apps.shared.tracking.memory_bank import MemoryBank, load, resized_by_side

SIZE = 576, 768
"""Width and height at which SAM sees the picture of the first mask."""
SURE = 2.0
"""A mask is sure if few of its logits are nearer to 0 than this."""
STILL_DIFFERENCE = 10
"""In levels: a pixel that differs less than this from the background is background."""
MOVING_DIFFERENCE = 30
"""In levels: a pixel that differs more than this from the background is something else."""
REACH = 0.1
"""Relative to the person's height: how far from the bones moving pieces are looked at.
Those mostly on the bones are the person."""
BINS_PER_CHANNEL = 4
"""Colours are counted in a histogram with this many bins for each of red, green and blue."""
WORN_SHARE = 0.02
"""The person wears a colour if its bin has more than this share of their pixels."""
THINNEST = 0.01
"""Relative to the person's height: corrections are at least twice as thick.
Thinner ones come from noise, or from blurred edges."""


@torch.inference_mode()
def first_mask(rgb: Picture, person: Skeleton, device: str) -> tuple[float, Area]:
    """Clicks on the head and on each bone. Returns how sure SAM is, and its answer that is most like the skeleton."""
    model, (height, width) = load(device), rgb.shape[:2]
    # Points are complex numbers x + iy.
    middles = (person.points[START] + person.points[END]) / 2
    middles[HEAD] = person.points[HEAD_POINTS].mean()
    # A point that was never seen lies on its parent, so its bone has no length: see `smooth_skeletons`.
    is_seen = person.points[START] != person.points[END]
    positions = [(float(point.real + 0.5) / width, float(point.imag + 0.5) / height) for point in middles[is_seen]]
    is_on_object = True
    clicks = [(x, y, is_on_object) for x, y in positions]
    logits = model.segment(model.encode_image(resized_by_side(rgb, *SIZE)), clicks).logits.cpu().numpy()
    masks = [_to_mask(without_specks(candidate), rgb.shape) for candidate in logits]
    on_bones = person.bone_distance(rgb.shape) < 0
    overlaps = [(mask & on_bones).sum() / max(1, (mask | on_bones).sum()) for mask in masks]
    best = int(np.argmax(overlaps))
    surely_inside, possibly_inside = logits[best] > SURE, logits[best] > -SURE
    return float(surely_inside.sum() / max(1, possibly_inside.sum())), masks[best]


def correct_by_motion(mask: Area, view: BoxView) -> Area:
    """Corrects a mask: what never moves is not the person, and what moves at their bones is."""
    radius = _radius(view)
    is_still = view.is_known & (view.difference < STILL_DIFFERENCE)
    outside_bone_cores = view.bone_distance > -2 * THINNEST
    still = _without_thin_pieces(mask & is_still & outside_bone_cores, radius)
    background = grown(still, radius) & (view.difference < MOVING_DIFFERENCE)
    corrected = (mask & ~background) | _missed_pieces(mask, view)
    return shadows.touching(corrected, view.bone_distance < 0)


def follow_outline(
    marked: Picture, mask: Area, views: Iterable[tuple[int, BoxView]], device: str
) -> Iterator[CoarseMask]:
    """Yields the outline in each frame. Its `coverage` is a flag: 1 if the outline fits the pose, and else 0.

    After a gap in the frame numbers, or an outline that does not fit, SAM starts again from the marked picture.
    Pieces of the still background are taken out of each outline.
    """
    memory = first = MemoryBank(marked, mask, device)
    worn = marked[mask]
    expected = 0
    for t, view in views:
        if t != expected:
            memory = first
        expected = t + 1
        prediction, shape = memory.predict(view.rgb), view.rgb.shape
        mask = _to_mask(prediction.logits, shape)
        logits = without_specks(_with_area(prediction.logits, _missed_pieces(mask, view)))
        logits = _without_area(logits, background_in_mask(_to_mask(logits, shape), view, worn))
        fits = view.person.fits(_to_mask(logits, shape))
        memory = memory.with_frame(replace(prediction, logits=logits)) if fits else first
        yield CoarseMask.from_logits(_whole_picture(shape), logits, coverage=float(fits))


def _whole_picture(shape: tuple[int, ...]) -> Box:
    height, width = shape[:2]
    return Box(0, 0, width, height)


def _to_mask(logits: np.ndarray, shape: tuple[int, ...]) -> Area:
    return CoarseMask.from_logits(_whole_picture(shape), logits, coverage=1.0).pixels(shape)


def _with_area(logits: np.ndarray, area: Area) -> np.ndarray:
    """Adds an area to the logits, by raising those that it covers."""
    covered_share = resized_by_side(area.astype(np.float32), *logits.shape[::-1])
    least_logits = 4 * SURE * (covered_share - 0.25)  # 0 where a quarter is covered, and SURE at a half
    return np.where(covered_share > 0, np.maximum(logits, least_logits), logits)


def _without_area(logits: np.ndarray, area: Area) -> np.ndarray:
    """Takes an area out of the logits, and removes the specks that this leaves."""
    smaller = -_with_area(-logits, area)
    return np.minimum(smaller, without_specks(smaller))


def background_in_mask(mask: Area, view: BoxView, worn: UInt8[np.ndarray, "n 3"]) -> Area:
    """Returns the still background in a mask. `worn`: the pixels of the person in another frame.

    Clothes can look like the background.
    So a still piece stays if it lies on the bones, and has a colour that the person wears.
    """
    still = _without_thin_pieces(mask & view.is_known & (view.difference < STILL_DIFFERENCE), _radius(view))
    is_worn = np.bincount(_colour_bins(worn), minlength=BINS_PER_CHANNEL**3) > WORN_SHARE * len(worn)
    clothes = _mostly_in(still, view.bone_distance < 0) & _mostly_in(still, is_worn[_colour_bins(view.rgb)])
    return grown(still & ~clothes, 2 * _radius(view)) & (view.difference < MOVING_DIFFERENCE)


def _colour_bins(rgb: np.ndarray) -> np.ndarray:
    """Returns the number of each colour's bin in the histogram."""
    return (rgb // (256 // BINS_PER_CHANNEL)) @ np.array([BINS_PER_CHANNEL**2, BINS_PER_CHANNEL, 1])


def _missed_pieces(mask: Area, view: BoxView) -> Area:
    """Returns the moving pieces outside the mask that lie mostly on the bones, such as a head with a cap."""
    is_moving = view.is_known & (view.difference > MOVING_DIFFERENCE)
    near_bones = view.bone_distance < REACH
    moving = _without_thin_pieces(~mask & is_moving & near_bones, _radius(view))
    return _mostly_in(moving, view.bone_distance < 0)


def _mostly_in(area: Area, other: Area) -> Area:
    """Returns the pieces of an area of which more than half lies in the other one."""
    count, pieces = cv2.connectedComponents(area.astype(np.uint8))
    sizes = np.bincount(pieces.ravel(), minlength=count)
    is_inside = np.bincount(pieces[other], minlength=count) > sizes / 2
    return is_inside[pieces] & area


def _radius(view: BoxView) -> int:
    return max(1, round(THINNEST * view.person.height))


def _without_thin_pieces(area: Area, radius: int) -> Area:
    return dilated(eroded(area.astype(np.uint8), radius), radius) > 0
