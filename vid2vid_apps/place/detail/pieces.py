"""Finds one real piece for a region, such as a row of houses (as in SIMS, Qi et al. 2018).

A piece is only moved by an affine map, so straight lines stay straight.
"""

from dataclasses import dataclass

import cv2
import numpy as np
from jaxtyping import Float
from scipy import fft

from pipeline.vision.boxes import Box
from pipeline.vision.masks import Area
from pipeline.vision.warping import Points, pixel_grid, sample_at
from vid2vid_apps.place.detail import alignment
from vid2vid_apps.place.detail.guides import OBJECT_LEVELS, OBJECTS, Guide
from vid2vid_apps.place.detail.references import PlaceReferences

Affine = Float[np.ndarray, "2 3"]
"""Leads from (x, y, 1) in the frame to (x, y) in a reference."""

ZOOMS = (0.8, 1.0, 1.2)
"""A reference is searched at these sizes."""
REACH = np.array([40, 16])
"""How far a piece may be shifted, across and down. Further up or down, things have another size."""
OUTSIDE = OBJECT_LEVELS**2
"""The cost of a pixel that the reference does not show."""
STIFFNESS = np.array([300.0, 100.0, 0.1, 1000.0, 300.0, 0.1])
"""What a change of each number of the affine map costs.
Shearing across is cheap: a road does that when the car changes its lane."""


@dataclass(frozen=True)
class Piece:
    reference: int
    affine: Affine

    def points(self, height: int, width: int) -> Points:
        """Returns the point of the reference for each pixel of the frame."""
        return cv2.transform(pixel_grid(height, width), self.affine)

    def large(self, references: PlaceReferences, box: Box) -> np.ndarray:
        """Returns the pixels of the piece for a box of the large frame."""
        to_large = np.diag([*references.scale, 1.0])
        to_large[:2, 2] = (references.scale - 1) / 2  # whole numbers are the centres of pixels
        affine = to_large[:2] @ np.vstack([self.affine, [0, 0, 1]]) @ np.linalg.inv(to_large)
        affine[:, 2] += affine[:, :2] @ (box.left, box.top)
        flags = cv2.INTER_CUBIC | cv2.WARP_INVERSE_MAP
        picture = references.pictures[self.reference]
        return cv2.warpAffine(picture, affine, (box.width, box.height), flags=flags, borderMode=cv2.BORDER_REFLECT)


class PieceSearch:
    """Compares a region with all references at all zooms and shifts, at half the size of the guides.

    The masked squared difference, sum m (r - w)^2 = sum m r^2 - 2 sum m w r + sum m w^2, is a sum of correlations,
    which the FFT computes.
    """

    def __init__(self, references: PlaceReferences) -> None:
        self._references = references
        height, width = cv2.pyrDown(references.guides[0]).shape[:2]
        self._shape = [
            fft.next_fast_len(side + reach // 2, real=True)
            for side, reach in zip((height, width), REACH[::-1], strict=True)
        ]
        self._choices = [Piece(n, self._zoomed(zoom)) for n in range(len(references.guides)) for zoom in ZOOMS]
        self._spectra = np.stack([self._spectrum(self._planes(piece)) for piece in self._choices], axis=-1)
        down, across = (2 * fft.fftfreq(side, 1 / side) for side in self._shape)
        self._shifts = np.stack(np.meshgrid(across, down), axis=-1)
        self._shift_cost = 1 + 0.5 * np.square(self._shifts / REACH).sum(axis=-1, dtype=np.float32)

    def best(self, wanted: Guide, regions: list[Area]) -> list[Piece]:
        """Returns the piece that fits best for each region."""
        if not regions:
            return []
        half = cv2.pyrDown(wanted)
        factors = np.dstack([-2 * half, np.ones_like(half[..., 0]), np.square(half).sum(axis=-1) - OUTSIDE])
        masks = [cv2.pyrDown(region / np.float32(region.sum() / 4)) for region in regions]
        spectra = np.stack([self._spectrum(factors * mask[..., None]).conj() for mask in masks], axis=-2)
        products = spectra @ self._spectra  # h w region choice
        pieces = []
        for n, region in enumerate(regions):
            costs = (fft.irfft2(products[:, :, n], self._shape, axes=(0, 1)) + OUTSIDE) * self._shift_cost[..., None]
            y, x, choice = np.unravel_index(costs.argmin(), costs.shape)
            chosen = self._choices[choice]
            affine = chosen.affine.copy()
            affine[:, 2] += affine[:, :2] @ self._shifts[y, x]
            pieces.append(self._aligned(Piece(chosen.reference, affine), wanted, region))
        return pieces

    def _aligned(self, piece: Piece, wanted: Guide, region: Area) -> Piece:
        points = alignment.spread_points(region)
        centre = points.mean(axis=0)
        basis = np.zeros((len(points), 2, 6), np.float32)
        basis[:, 0, :3] = basis[:, 1, 3:] = np.column_stack([points - centre, np.ones(len(points))])
        source, target = (
            np.delete(guide, OBJECTS, axis=-1) for guide in (self._references.guides[piece.reference], wanted)
        )
        start = points @ piece.affine[:, :2].T + piece.affine[:, 2]
        change = alignment.fit(source, target, points=points, start=start, basis=basis, stiffness=STIFFNESS)
        change = change.reshape(2, 3)
        change[:, 2] -= change[:, :2] @ centre
        return Piece(piece.reference, piece.affine + change)

    def _zoomed(self, zoom: float) -> Affine:
        centre = (np.array(self._references.guide_size) - 1) / 2
        return np.column_stack([np.eye(2) / zoom, centre - centre / zoom])

    def _planes(self, piece: Piece) -> np.ndarray:
        """Returns r, r^2 and 1. All are 0 outside the reference."""
        guide = self._references.guides[piece.reference]
        points = piece.points(*guide.shape[:2])
        half = cv2.pyrDown(sample_at(guide, points))
        inside = cv2.pyrDown(sample_at(np.ones_like(guide[..., 0]), points, border=cv2.BORDER_CONSTANT))
        return np.dstack([half, np.square(half).sum(axis=-1), np.ones_like(inside)]) * inside[..., None]

    def _spectrum(self, planes: np.ndarray) -> np.ndarray:
        return fft.rfft2(planes, self._shape, axes=(0, 1))
