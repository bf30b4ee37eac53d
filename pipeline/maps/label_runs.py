"""Converts maps of ids quickly: tables apply to their few distinct values, not to their pixels. It needs only NumPy."""

from dataclasses import dataclass

import numpy as np

FILLING_ROWS = 128
"""Holes in larger maps are filled from a coarser grid of about this many rows."""
HOLE = -1
"""In place of a class of the model: the pixels take the nearest known label."""
MAX_OBJECT, PRIME = 65535, 65521


@dataclass(frozen=True)
class Runs:
    """An image `h w`, as runs of equal pixels."""

    values: np.ndarray
    """The distinct values, in ascending order."""
    _places: np.ndarray
    _lengths: np.ndarray
    """For each run: the index in `values`, and the number of pixels."""
    _shape: tuple[int, ...]

    @classmethod
    def of(cls, image: np.ndarray) -> "Runs":  # exports run on older versions of Python
        pixels = image.ravel()
        starts = np.concatenate([[0], np.flatnonzero(pixels[1:] != pixels[:-1]) + 1])
        firsts, lengths = pixels[starts], np.diff(starts, append=len(pixels))
        if image.dtype == np.uint8:  # tables are faster than sorting and searching
            occurs = np.bincount(firsts) > 0
            return cls(np.flatnonzero(occurs).astype(np.uint8), (occurs.cumsum() - 1)[firsts], lengths, image.shape)
        values = np.unique(firsts)
        return cls(values, np.searchsorted(values, firsts), lengths, image.shape)

    def paint(self, table: np.ndarray) -> np.ndarray:
        """Returns a new image, in which each of `values` is replaced by its entry of the table."""
        return table.take(self._places).repeat(self._lengths).reshape(self._shape)


def object_ids(numbers: np.ndarray) -> np.ndarray:
    """Returns uint16 ids. Negative numbers mean no object. Two large ones collide with a chance of 1 / PRIME."""
    numbers = np.maximum(numbers, 0).astype(np.uint64)
    return np.where(numbers > MAX_OBJECT, numbers % PRIME + 1, numbers).astype(np.uint16)


def fill_holes(holes: np.ndarray, known: np.ndarray, maps: list[np.ndarray]) -> bool:
    """Gives the `holes` of the maps the values of the nearest `known` pixel in their row or column, in place.

    `known` is the mask of `coarse`. Returns False if it is empty.
    """
    if not known.any():
        return False
    step, used = _step(holes), np.flatnonzero(holes.any(axis=1))
    first, stop = used[0] // step, used[-1] // step + 1
    rows, (height, width) = slice(first * step, stop * step), holes.shape
    nearest = _nearest_known(known)[first:stop]
    for values in maps:
        filled = coarse(values).ravel()[nearest].repeat(step, axis=1).repeat(step, axis=0)
        np.copyto(values[rows], filled[: height - rows.start, :width], where=holes[rows])
    return True


def coarse(image: np.ndarray) -> np.ndarray:
    return image[:: _step(image), :: _step(image)]


def _step(image: np.ndarray) -> int:
    return max(1, len(image) // FILLING_ROWS)


def _nearest_known(known: np.ndarray) -> np.ndarray:
    """Returns the flat index of a near known pixel for each pixel."""
    height, width = known.shape
    y, x = np.arange(height, dtype=np.int32)[:, None], np.arange(width, dtype=np.int32)
    across, down = _offsets(known, x, axis=1), _offsets(known, y, axis=0)
    is_across = abs(across) < abs(down)
    nearest = y * width + x + np.where(is_across, across, down * width)
    if (is_lost := np.minimum(abs(across), abs(down)) >= height + width).any():  # its row and column are holes
        return np.where(is_lost, 0, nearest).ravel()[_nearest_known(~is_lost)]
    return nearest


def _offsets(known: np.ndarray, position: np.ndarray, axis: int) -> np.ndarray:
    """Returns the signed distance to the nearest known pixel along an axis. It exceeds the image if there is none."""
    far = np.int32(2 * sum(known.shape))
    before = np.maximum.accumulate(np.where(known, position, -far), axis) - position
    after = np.flip(np.minimum.accumulate(np.flip(np.where(known, position, far), axis), axis), axis) - position
    return np.where(-before <= after, before, after)
