"""SAM 2 finds the outline of a person in pictures of their box."""

from collections.abc import Iterable, Iterator
from dataclasses import replace

import cv2
import numpy as np
import torch
from jaxtyping import UInt8

from pipeline.apps.person.figure.background import BoxView
from pipeline.apps.person.figure.skeleton import END, HEAD, HEAD_POINTS, START, Skeleton
from pipeline.apps.vision import shadows
from pipeline.apps.vision.tracking.coarse_mask import CoarseMask
from pipeline.apps.vision.tracking.matte import without_specks
from pipeline.apps.vision.tracking.memory_bank import MemoryBank, load, resized_by_side
from pipeline.io.images.pixels import Picture
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Area, dilated, eroded, grown

SIZE = 576, 768
"""Width and height at which SAM sees the picture of the first mask."""
SURE = 2.0
"""A mask is sure if few of its logits are nearer to 0 than this."""
STILL, MOVING = 10, 30
"""In levels: a pixel is background if it differs less from it than the first, and something else if more than the
second."""
REACH = 0.1
"""Relative to the person's height: how far from the bones moving pieces are looked at.
Those mostly on the bones are the person."""
BINS, RARE = 4, 0.02
"""Colours are counted in so many steps of each channel.
The person wears those that have more than this share of their pixels."""
THINNEST = 0.01
"""Relative to the person's height: corrections are at least twice as thick.
Thinner ones come from noise, or from blurred edges."""


@torch.inference_mode()
def first_mask(rgb: Picture, person: Skeleton, device: str) -> tuple[float, Area]:
    """Clicks on the head and on each bone. Returns how sure SAM is, and its answer that is most like the skeleton."""
    model, (height, width) = load(device), rgb.shape[:2]
    middles = (person.points[START] + person.points[END]) / 2
    middles[HEAD] = person.points[HEAD_POINTS].mean()
    is_seen = person.points[START] != person.points[END]
    clicks = [(float(point.real + 0.5) / width, float(point.imag + 0.5) / height, True) for point in middles[is_seen]]
    logits = model.segment(model.encode_image(resized_by_side(rgb, *SIZE)), clicks).logits.cpu().numpy()
    masks = [
        CoarseMask.from_logits(Box(0, 0, width, height), without_specks(candidate), 1.0).pixels(rgb.shape)
        for candidate in logits
    ]
    body = person.depth(rgb.shape) < 0
    best = int(np.argmax([(mask & body).sum() / max(1, (mask | body).sum()) for mask in masks]))
    return float((logits[best] > SURE).sum() / max(1, (logits[best] > -SURE).sum())), masks[best]


def correct_by_motion(mask: Area, view: BoxView) -> Area:
    """Corrects a mask: what never moves is not the person, and what moves at their bones is."""
    difference, depth, radius = view.difference, view.depth, _radius(view)
    still = _without_thin_pieces(mask & view.is_known & (difference < STILL) & (depth > -2 * THINNEST), radius)
    kept = mask & ~(grown(still, radius) & (difference < MOVING)) | _missed_pieces(mask, view)
    return shadows.touching(kept, depth < 0)


def follow_outline(
    marked: Picture, mask: Area, views: Iterable[tuple[int, BoxView]], device: str, *, without_still: bool
) -> Iterator[CoarseMask]:
    """Yields the outline in each frame. Its coverage is 0 if it does not fit the pose, and else 1.

    After a gap in the frame numbers, or an outline that does not fit, SAM starts again from the marked picture.
    With `without_still`, pieces of the still background are taken out of each outline.
    """
    memory = first = MemoryBank(marked, mask, device)
    worn = marked[mask]
    expected = 0
    for t, view in views:
        if t != expected:
            memory = first
        expected = t + 1
        prediction, shape = memory.predict(view.rgb), view.rgb.shape
        window = Box(0, 0, *shape[1::-1])
        mask = CoarseMask.from_logits(window, prediction.logits, 1.0).pixels(shape)
        logits = without_specks(_with_area(prediction.logits, _missed_pieces(mask, view)))
        if without_still:
            logits = _without_area(
                logits, background_in_mask(CoarseMask.from_logits(window, logits, 1.0).pixels(shape), view, worn)
            )
        fits = view.person.fits(CoarseMask.from_logits(window, logits, 1.0).pixels(shape))
        memory = memory.with_frame(replace(prediction, logits=logits)) if fits else first
        yield CoarseMask.from_logits(window, logits, float(fits))


def _with_area(logits: np.ndarray, area: Area) -> np.ndarray:
    added = resized_by_side(area.astype(np.float32), *logits.shape[::-1])
    return np.where(added > 0, np.maximum(logits, 4 * SURE * (added - 0.25)), logits)


def _without_area(logits: np.ndarray, area: Area) -> np.ndarray:
    """Takes an area out of the logits, and removes the specks that this leaves."""
    smaller = -_with_area(-logits, area)
    return np.minimum(smaller, without_specks(smaller))


def background_in_mask(mask: Area, view: BoxView, worn: UInt8[np.ndarray, "n 3"]) -> Area:
    """Returns the still background in a mask. `worn`: the pixels of the person in another frame.

    Clothes can look like the background.
    So a still piece stays if it lies on the bones, and has a colour that the person wears.
    """
    still = _without_thin_pieces(mask & view.is_known & (view.difference < STILL), _radius(view))
    is_worn = np.bincount(_colour_bins(worn), minlength=BINS**3) > RARE * len(worn)
    clothes = _mostly_in(still, view.depth < 0) & _mostly_in(still, is_worn[_colour_bins(view.rgb)])
    return grown(still & ~clothes, 2 * _radius(view)) & (view.difference < MOVING)


def _colour_bins(rgb: np.ndarray) -> np.ndarray:
    return (rgb // (256 // BINS)) @ np.array([BINS**2, BINS, 1])


def _missed_pieces(mask: Area, view: BoxView) -> Area:
    """Returns the moving pieces outside the mask that lie mostly on the bones, such as a head with a cap."""
    moving = _without_thin_pieces(
        ~mask & view.is_known & (view.difference > MOVING) & (view.depth < REACH), _radius(view)
    )
    return _mostly_in(moving, view.depth < 0)


def _mostly_in(area: Area, other: Area) -> Area:
    """Returns the pieces of an area of which more than half lies in the other one."""
    count, pieces = cv2.connectedComponents(area.astype(np.uint8))
    is_inside = np.bincount(pieces[other], minlength=count) > np.bincount(pieces.ravel(), minlength=count) / 2
    return is_inside[pieces] & area


def _radius(view: BoxView) -> int:
    return max(1, round(THINNEST * view.person.height))


def _without_thin_pieces(area: Area, radius: int) -> Area:
    return dilated(eroded(area.astype(np.uint8), radius), radius) > 0
