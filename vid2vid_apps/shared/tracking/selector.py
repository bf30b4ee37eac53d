"""Selects an object in one frame by clicks, with SAM 2."""

import cv2
import numpy as np
import torch
from jaxtyping import Bool, Float
from torch import Tensor

from pipeline.io.images.pixels import Picture
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Mask, deepest_point
from vid2vid_apps.shared.sam2.model import Click
from vid2vid_apps.shared.tracking.coarse_mask import CoarseMask
from vid2vid_apps.shared.tracking.matte import matte, without_specks
from vid2vid_apps.shared.tracking.memory_bank import load, resized_by_side

SELECTION_PIXELS = 1024 * 576
"""The size at which SAM sees a frame for clicks. With less, it misses a distant face."""
PLAUSIBLE = 0.15
"""One click selects the largest candidate whose expected IoU is at least this share of the best.

For a click on a shirt, SAM expects 0.9 for the shirt and 0.3 for the person.
For a ball in a hand, it expects less than 0.1 for the person.
"""
ONE_PIECE = 0.8
"""A candidate is in one piece if its largest component has this share of its area.
This rejects masks such as a face and two hands."""
MASK_LOGIT = 3.0
"""How sure SAM is told to be of a mask that a click corrects. With more, it ignores the click."""
CRUMB = 0.05
"""A piece that a click leaves over is dropped if it has less than this share of the largest piece."""
LARGEST_PART = 0.7
"""A click inside a mask takes away at most this share of it, unless SAM sees no smaller part."""
HOLE_GAP = 5
"""In pixels. A hole in a part is also filled if a narrower gap leads into it."""


class Selector:
    """Selects an object in one frame. Making it takes seconds, and each click a fraction of one."""

    @torch.inference_mode()
    def __init__(self, rgb: Picture, device: str = "cpu") -> None:
        self._rgb = rgb
        self._frame = Box(0, 0, rgb.shape[1], rgb.shape[0])
        self._model = load(device)
        scale = (SELECTION_PIXELS / (rgb.shape[0] * rgb.shape[1])) ** 0.5
        height, width = (32 * max(round(side * scale / 32), 1) for side in rgb.shape[:2])
        self._features = self._model.encode_image(resized_by_side(rgb, width, height))

    @torch.inference_mode()
    def __call__(self, x: float, y: float) -> Mask:
        """Returns the whole object at this pixel."""
        click = self._click(x, y)
        logits = without_specks(self._segment((click,), None).cpu().numpy(), [click[:2]])
        return matte(self._rgb, CoarseMask.from_logits(self._frame, logits, 1.0))

    @torch.inference_mode()
    def corrected(self, mask: Mask, x: float, y: float) -> Mask:
        """Returns the mask after a click: one outside adds to it, and one inside takes away.

        Only the piece at the click changes, so corrections stay, and earlier clicks need not be known.
        """
        pixel = _nearest_pixel(mask, x, y)
        if not mask.any():
            candidate = self(x, y)
            return _without_crumbs(candidate, ~_piece_at(candidate > 127, pixel))
        if mask[pixel] > 127:
            part = self._part_at(mask > 127, pixel)
            return _without_crumbs(mask * ~part, _piece_at(mask > 127, pixel))
        rows, columns = self._features.coarse.shape[2:]
        logits = MASK_LOGIT * (resized_by_side(mask, 4 * columns, 4 * rows) / np.float32(127.5) - 1)
        prompt = torch.from_numpy(logits).to(self._model.device)
        candidate = self._matte(self._segment((self._click(*deepest_point(mask)), self._click(x, y)), prompt))
        if candidate[pixel] < 128:  # SAM keeps the mask, so take what it finds for this click alone
            candidate = self(x, y)
        return np.maximum(mask, candidate * _piece_at((candidate > 127) & (mask < 128), pixel))

    @torch.inference_mode()
    def smaller(self, mask: Mask, x: float, y: float) -> Mask:
        """Returns the largest of SAM's candidates at this pixel that is only a part of the mask, such as a face.

        It may be empty.
        """
        pixel = _nearest_pixel(mask, x, y)
        clicks = [self._click(x, y)]
        candidates = [self._model.segment(self._features, clicks, multimask=many).logits for many in (False, True)]
        parts = (np.minimum(mask, _without_holes(self._matte(logits))) for logits in torch.cat(candidates))
        pieces = (part * _piece_at(part > 127, pixel) for part in parts)
        small_enough = (
            piece for piece in pieces if np.count_nonzero(piece > 127) < LARGEST_PART * np.count_nonzero(mask > 127)
        )
        return max(small_enough, key=np.count_nonzero, default=np.zeros_like(mask))

    def _part_at(self, inside: Bool[np.ndarray, "h w"], pixel: tuple[int, int]) -> Bool[np.ndarray, "h w"]:
        """Returns the best of SAM's candidates that is only a part of the mask.

        If there is none, all that is connected to the click.
        """
        candidates = self._model.segment(self._features, [self._click(pixel[1], pixel[0])])
        small = resized_by_side(inside.astype(np.uint8), *candidates.logits.shape[:0:-1]) > 0
        for n in candidates.iou.cpu().numpy().argsort()[::-1]:
            if (candidates.logits[n].cpu().numpy()[small] > 0).sum() < LARGEST_PART * small.sum():
                return _piece_at(self._matte(candidates.logits[n]) > 127, pixel)
        return _piece_at(inside, pixel)

    def _click(self, x: float, y: float) -> Click:
        return (x + 0.5) / self._rgb.shape[1], (y + 0.5) / self._rgb.shape[0], True

    def _matte(self, logits: Float[Tensor, "h w"]) -> Mask:
        return matte(self._rgb, CoarseMask.from_logits(self._frame, logits.cpu().numpy(), 1.0))

    def _segment(self, clicks: tuple[Click, ...], before: Tensor | None) -> Float[Tensor, "h w"]:
        """Corrects the mask `before`. Without one, returns the largest plausible candidate."""
        candidates = self._model.segment(self._features, clicks, before, multimask=before is None)
        if before is not None:
            return candidates.logits[0]
        quality = candidates.iou.cpu().numpy()
        pixels = (candidates.logits > 0).cpu().numpy()
        is_whole = (quality >= PLAUSIBLE * quality.max()) & np.array([*map(_is_one_piece, pixels)])
        is_whole[quality.argmax()] = True
        return candidates.logits[int((pixels.sum(axis=(1, 2)) * is_whole).argmax())]


def _nearest_pixel(mask: Mask, x: float, y: float) -> tuple[int, int]:
    """Returns the nearest row and column."""
    height, width = mask.shape
    return min(max(round(y), 0), height - 1), min(max(round(x), 0), width - 1)


def _without_holes(mask: Mask) -> Mask:
    """Fills the holes of a mask, because SAM leaves the eyes and glasses out of a face."""
    square = np.ones((HOLE_GAP, HOLE_GAP), np.uint8)
    closed = cv2.morphologyEx((mask > 127).astype(np.uint8), cv2.MORPH_CLOSE, square)
    contours, _ = cv2.findContours(closed, cv2.RETR_EXTERNAL, cv2.CHAIN_APPROX_SIMPLE)
    return np.maximum(mask, cv2.erode(cv2.drawContours(np.zeros_like(mask), contours, -1, (255,), cv2.FILLED), square))


def _without_crumbs(mask: Mask, where: Bool[np.ndarray, "h w"]) -> Mask:
    """Drops the small pieces of a mask that reach into `where`."""
    count, labels, statistics, _ = cv2.connectedComponentsWithStats((mask > 127).astype(np.uint8))
    areas = statistics[1:, cv2.CC_STAT_AREA]
    is_kept = np.r_[False, (areas >= CRUMB * areas.max(initial=0)) | ~np.isin(np.arange(1, count), labels[where])]
    return mask * cv2.dilate(is_kept[labels].astype(np.uint8), np.ones((3, 3), np.uint8), iterations=4)


def _piece_at(pixels: Bool[np.ndarray, "h w"], pixel: tuple[int, int]) -> Bool[np.ndarray, "h w"]:
    """Returns the connected pixels around one, with their soft edge.

    Thin lines, as between two nearly equal outlines, connect nothing.
    """
    kernel = np.ones((3, 3), np.uint8)
    _, labels = cv2.connectedComponents(cv2.morphologyEx(pixels.astype(np.uint8), cv2.MORPH_OPEN, kernel))
    return cv2.dilate(((labels == labels[pixel]) & (labels > 0)).astype(np.uint8), kernel, iterations=3) > 0


def _is_one_piece(pixels: Bool[np.ndarray, "h w"]) -> bool:
    areas = cv2.connectedComponentsWithStats(pixels.astype(np.uint8))[2][1:, cv2.CC_STAT_AREA]
    return bool(areas.max(initial=0) >= ONE_PIECE * areas.sum())
