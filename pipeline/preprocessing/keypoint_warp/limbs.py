"""Cuts an arm or a leg out of the reference, and draws it in other poses.

Each bone becomes a straight strip with round ends. Its smooth outline hides the errors of the person's mask, and the
round ends close the joints at any angle.
"""

from dataclasses import dataclass

import cv2
import numpy as np
import scipy  # loads ndimage on first use, which is slow
from jaxtyping import Float, Float32

from pipeline.preprocessing.keypoint_warp.geometry import (
    Colour,
    Points,
    as_xy,
    is_same_colour,
    paint,
    part_around,
    pixels,
)
from pipeline.vision.boxes import Box
from pipeline.vision.inpainting import smooth_fill
from pipeline.vision.masks import Area, Colours, Weight, eroded
from pipeline.vision.warping import sample_at

THICKNESSES = 0.6, 1.6
"""The measured radius of a limb is within these multiples of the usual one."""
SURELY_INSIDE = 0.6
"""On a side that touches the body, only this share of the radius is taken to show the limb."""
MIN_KNOWN = 0.1
"""A bone of which a smaller share is visible takes the colours of the other side, or else of the bone before."""
COVERAGE = 128
"""The coverage of a limb, in levels. It is low because limbs turn and fold."""


@dataclass(frozen=True)
class BoneStrip:
    colours: Colours
    """The strip. Its rows run from the start of the bone to its end, with `margin` rows before and after."""
    sides: Float32[np.ndarray, "2 rows"]
    """The distances of both edges from the middle column."""
    length: int
    margin: int
    is_visible: bool = True

    @classmethod
    def cut_out(
        cls, rgb: Colours, joints: Points, radii: tuple[float, float], person: Area, hidden: Area, fallback: Colour
    ) -> BoneStrip:
        """Takes the bone between two joints. `radii`: the usual ones at the joints."""
        start, end = joints
        length, margin = max(1, round(abs(end - start))), round(THICKNESSES[1] * max(radii)) + 3
        along, across = np.arange(-margin, length + margin + 1), np.arange(-margin, margin + 1)
        places = as_xy(start + np.exp(1j * np.angle(end - start)) * (along[:, None] + 1j * across))
        inside, is_hidden = (sample_at(a.astype(np.uint8), places, cv2.INTER_NEAREST) > 0 for a in (person, hidden))
        is_hidden |= (places < 0).any(axis=-1) | (places > np.subtract(person.shape[::-1], 1)).any(axis=-1)
        usual = np.interp(along, (0, length), radii)
        distances = _distances_to_edges(inside)
        is_clear = distances == _distances_to_edges(inside & ~is_hidden)  # a hand beside a thigh is not its edge
        ratios = distances / usual
        is_edge = is_clear & (ratios > 0.3) & (ratios < THICKNESSES[1]) & (along >= 0) & (along <= length)
        ratios = np.stack([_smooth_ratios(*side, usual) for side in zip(ratios, is_edge, strict=True)])
        is_guess = is_edge.sum(axis=1, keepdims=True) < max(radii)
        ratios = np.where(is_guess, ratios.max(axis=0), ratios)  # a side that touches the body is as thick as the other
        sides = (ratios * usual).astype(np.float32)
        sure = np.where(is_edge, sides, SURELY_INSIDE * sides)[..., None]
        is_shown = ~is_hidden & (eroded(inside.astype(np.uint8), 2) > 0)
        is_shown[: margin // 2] = is_shown[-margin:] = False
        known = is_shown & (across > -sure[0]) & (across < sure[1])
        strip = sample_at(rgb, places, cv2.INTER_CUBIC)
        if known.sum() < MIN_KNOWN * length * sum(radii):
            return cls(np.broadcast_to(fallback, strip.shape).astype(np.float32), sides, length, margin, False)
        known |= is_shown & is_same_colour(strip, smooth_fill(strip, known), margin // 2)
        return cls(smooth_fill(strip, cv2.blur(known.astype(np.float32), (3, 3)) * known), sides, length, margin)

    @property
    def first_radius(self) -> float:
        return float(self.sides[:, self.margin].mean())

    @property
    def last_radius(self) -> float:
        return float(self.sides[:, -self.margin].mean())

    @property
    def last_colour(self) -> Colour:
        return self.colours[-self.margin, self.margin]

    def drawn(self, joints: Points, scale: float, box: Box) -> tuple[Colours, Weight, Weight]:
        """Returns the colours in the box, the distance to the outline (negative inside), and that along the bone."""
        start, end = joints
        length = max(1e-3, float(abs(end - start) / scale))
        local = (pixels(box) - np.complex64(start)) * np.complex64(np.exp(-1j * np.angle(end - start)) / scale)
        on_bone = local.real.clip(0, length)
        beyond, rows = local.real - on_bone, self.margin + on_bone * np.float32(self.length / length)
        first, second = (side[np.rint(rows).astype(int)] for side in self.sides)
        distance = np.hypot(beyond, local.imag - (second - first) / 2) - (first + second) / 2
        places = np.dstack([self.margin + local.imag, rows + beyond]).astype(np.float32)
        return sample_at(self.colours, places, cv2.INTER_CUBIC), distance * np.float32(scale), local.real

    def draw(self, canvas: np.ndarray, box: Box, joints: Points, scale: float, *, fades_in: bool) -> None:
        """Paints the bone. With `fades_in`, its start blends into the trunk."""
        if part := part_around(joints, self.margin * scale, box):
            colours, distance, along = self.drawn(joints, scale, part)
            opacity = (0.5 - distance / 1.5).clip(0, 1)
            if fades_in:
                opacity *= (0.5 + along / self.first_radius).clip(0, 1)
            paint(canvas[..., :4], box, part, np.dstack([colours, np.full_like(opacity, COVERAGE)]), opacity)


def _distances_to_edges(inside: Area) -> Float[np.ndarray, "2 rows"]:
    """Returns how far the person reaches from the middle column of a strip, to the left and to the right."""
    middle = inside.shape[1] // 2
    leftwards, rightwards = np.fliplr(inside[:, : middle + 1]), inside[:, middle:]
    run_lengths = [np.logical_and.accumulate(half, axis=1).sum(axis=1) for half in (leftwards, rightwards)]
    return np.stack(run_lengths) - 0.5  # from the centre of the middle pixel


def _smooth_ratios(ratios: np.ndarray, is_edge: np.ndarray, usual: np.ndarray) -> np.ndarray:
    """Continues the measured radii of one side, relative to the usual ones, over the rows without a visible edge."""
    radius = usual.max()
    if is_edge.sum() < radius:
        return np.ones_like(ratios)
    rows = np.flatnonzero(is_edge)
    filled = np.interp(range(len(ratios)), rows, scipy.ndimage.median_filter(ratios[rows], round(radius) | 1))
    filled *= np.minimum(usual[rows[0]] / usual, 1)  # a hidden hip is no wider than the thigh below it
    return np.asarray(scipy.ndimage.gaussian_filter1d(filled, radius / 3, mode="nearest").clip(*THICKNESSES))
