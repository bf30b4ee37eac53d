"""Rectangles of whole pixels."""

from collections.abc import Sequence
from typing import NamedTuple

import cv2
import numpy as np
from jaxtyping import Float

Slices = tuple[slice, slice]
"""Rows and columns of an image."""


class Box(NamedTuple):
    """A rectangle in a picture, in pixels. Clips and tracks store the fields in this order."""

    left: int
    top: int
    width: int
    height: int

    @classmethod
    def from_corners(cls, top_left: np.ndarray, bottom_right: np.ndarray) -> Box:
        """Returns the box between two points (x, y). The second one is not part of the box."""
        return cls(*map(int, top_left), *map(int, bottom_right - top_left))

    @classmethod
    def around(cls, centre: np.ndarray, size: np.ndarray, shape: Sequence[int]) -> Box:
        """Returns a box of this width and height, moved and cut to fit into a picture of this shape."""
        limit = np.array([shape[1], shape[0]])
        size = np.clip(np.round(size), 1, limit)
        corner = np.clip(np.round(centre - size / 2), 0, limit - size)
        return cls.from_corners(corner, corner + size)

    @classmethod
    def around_mask(cls, mask: np.ndarray, margin: int = 0) -> Box:
        """Returns the box of the pixels that are not 0. The margin ends at the border of the picture."""
        left, top, width, height = cv2.boundingRect(mask.astype(np.uint8, copy=False))
        corners = np.array([[left - margin, top - margin], [left + width + margin, top + height + margin]])
        return cls.from_corners(*corners.clip(0, mask.shape[::-1]))

    @classmethod
    def around_points(cls, points: np.ndarray, shape: Sequence[int], margin: float = 0) -> Box:
        """Returns the part of a picture that holds these points (x, y). It may be empty."""
        points = points.reshape(-1, 2)
        corners = np.array([points.min(axis=0) - margin, points.max(axis=0) + margin + 1])
        return cls.from_corners(*corners.clip(0, (shape[1], shape[0])).astype(int))

    @property
    def slices(self) -> Slices:
        return slice(self.top, self.top + self.height), slice(self.left, self.left + self.width)

    @property
    def size(self) -> Float[np.ndarray, "2"]:
        return np.array([self.width, self.height], float)

    @property
    def centre(self) -> Float[np.ndarray, "2"]:
        return np.array([self.left, self.top]) + self.size / 2

    def moved(self, dx: int, dy: int) -> Box:
        return Box(self.left + dx, self.top + dy, self.width, self.height)

    def gaps(self, outer: Box) -> Float[np.ndarray, "4"]:
        """Returns the distances to the left, top, right and bottom edge of a box around this one."""
        before = np.array([self.left - outer.left, self.top - outer.top])
        return np.concatenate([before, outer.size - self.size - before])
