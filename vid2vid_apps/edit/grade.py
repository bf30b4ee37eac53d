"""A grade: one change of colours for the whole frame, as a 3D lookup table (LUT).

It needs no training, and cannot flicker.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import product

import cv2
import numpy as np
from jaxtyping import Float, Float32, Int

from pipeline.io.images.pixels import LUMA, Picture, round_to_uint8
from vid2vid_apps.edit.layers import Drawn

SIZE = 33
"""The LUT has this many entries for each of red, green and blue, as is usual in .cube files."""
NODES = np.stack(np.meshgrid(*[np.linspace(0, 255, SIZE, dtype=np.float32)] * 3, indexing="ij"), axis=-1)
"""The colours that have an entry."""
CURVE_KNOTS = 33
"""The number of knots of a tone curve.
A grade is fitted as a matrix, tone curves, and a coarse grid for what these two miss."""
GRID_KNOTS = 7
"""The number of knots along each axis of that grid."""
CURVE_STIFFNESS = 3.0
"""The weight of the penalty for bent curves, as a number of samples."""
GRID_STIFFNESS = 0.3
"""The weight of the penalty for a bent grid, as a number of samples."""
GRID_DECAY = 0.02
"""The weight of the penalty for a grid far from 0, as a number of samples."""
OUTLIER = 3.0
"""In levels of 255.
Samples with a much larger error hardly count, so that paint on top of a grade does not change the LUT."""
CLIPPED = 0.5
"""In levels. A sample this near to black or white only says that the true value is at least that far out."""
FEW_SAMPLES = 1.0
"""An entry with this many samples is refined by half of their error."""
ROUNDS = 6
"""The fit is repeated this often, each time with less tolerance for outliers."""
MAX_WARP_ROWS = 32_000
"""OpenCV warps no image with more rows."""


@dataclass(frozen=True)
class LUT:
    entries: Float32[np.ndarray, "red green blue 3"]
    """The new colour of evenly spaced colours, in levels of 255. It is not clipped."""

    @classmethod
    def fit(cls, before: Float[np.ndarray, "n 3"], after: Float[np.ndarray, "n 3"]) -> LUT:
        """Fits a LUT to pairs of colours, by robust least squares.

            after = before + matrix(before) + curves(red, green, blue, luma) + grid(before)

        Curves go on straight and the grid fades out where there are no samples. So other colours get a similar change.
        """
        terms, penalty = _design_matrix(before), _penalty_matrix()
        target, weight = after.astype(np.float64), np.ones(len(before))
        for tolerance in np.geomspace(8 * OUTLIER, OUTLIER, ROUNDS):
            weighted = terms * weight[:, None].astype(np.float32)
            solution = np.linalg.solve(weighted.T @ terms + penalty, weighted.T @ (target - before))
            predicted = before + terms @ solution
            is_beyond = ((after < CLIPPED) & (predicted < after)) | ((after > 255 - CLIPPED) & (predicted > after))
            target = np.where(is_beyond, predicted, after)
            weight = 1 / (1 + (np.abs(target - predicted).max(axis=1) / tolerance) ** 2) ** 2
        return cls(_lut_entries(solution))

    def refined(self, before: Float[np.ndarray, "n 3"], after: Float[np.ndarray, "n 3"]) -> LUT:
        """Moves each entry by the mean error of the samples around it.

        This adds sharp turns, as when only one hue is changed.
        """
        error = after - self(before[:, None])[:, 0]
        position = np.minimum(before * ((SIZE - 1) / 255), SIZE - 1.001)
        lower = position.astype(int)
        total, count = np.zeros((SIZE**3, 3)), np.zeros(SIZE**3)
        for corner in product((0, 1), repeat=3):
            weight = np.prod(1 - np.abs(position - lower - corner), axis=1)
            entry = np.ravel_multi_index((lower + corner).T, (SIZE,) * 3)
            count += np.bincount(entry, weight, SIZE**3)
            total += np.column_stack([np.bincount(entry, weight * channel, SIZE**3) for channel in error.T])
        mean_error = total / (count[:, None] + FEW_SAMPLES)
        return LUT(self.entries + mean_error.reshape(self.entries.shape).astype(np.float32))

    def __call__(self, colours: np.ndarray) -> Float32[np.ndarray, "h w 3"]:
        """Returns an image with the new colours, not rounded. It takes levels of 255, which may be floats."""
        if len(colours) > MAX_WARP_ROWS:
            return np.concatenate([self(rows) for rows in np.array_split(colours, len(colours) // MAX_WARP_ROWS + 1)])
        red, green, blue = cv2.split(np.clip(colours, 0, 255).astype(np.float32) * np.float32((SIZE - 1) / 255))
        lower = np.minimum(np.floor(red), SIZE - 2)
        # OpenCV interpolates green and blue in the two slices around red.
        rows = lower * SIZE + green
        below = cv2.remap(self._slices, blue, rows, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)
        above = cv2.remap(self._slices, blue, rows + SIZE, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)
        change = cv2.blendLinear(below, above, 1 - (red - lower), red - lower)
        return np.clip(colours + change, 0, 255, dtype=np.float32)

    def inverse(self, graded: Picture, start: Picture) -> Picture:
        """Returns colours that the LUT turns into `graded`, as nearly as it can. The search begins at `start`."""
        colours = start.astype(np.float32)
        for _ in range(30):
            colours = np.clip(colours + 0.7 * (graded - self(colours)), 0, 255)
        return round_to_uint8(colours)

    def mixed_with(self, other: LUT, share: float) -> LUT:
        return LUT((self.entries + share * (other.entries - self.entries)).astype(np.float32))

    def as_cube(self) -> str:
        """Returns the text of a .cube file, in which red changes fastest.

        Entries may lie beyond 0 and 1: only results are clipped.
        """
        rows = self.entries.transpose(2, 1, 0, 3).reshape(-1, 3) / 255
        return f"LUT_3D_SIZE {SIZE}\n" + "".join(
            f"{red:.5f} {green:.5f} {blue:.5f}\n" for red, green, blue in rows.tolist()
        )

    @cached_property
    def _slices(self) -> Float32[np.ndarray, "rows blue 3"]:
        """The change at each entry, as an image: the slices for all values of red, below each other."""
        return (self.entries - NODES).reshape(SIZE * SIZE, SIZE, 3)


@dataclass(frozen=True)
class Grade:
    luts: Mapping[int, LUT]
    """By the frame of their keyframe. Between two keyframes, one LUT fades into the other."""

    def draw(self, t: int, frame: Drawn) -> Drawn:
        lut = self.lut_at(t)
        return replace(frame.with_layer(round_to_uint8(lut(frame.rgb)), {"grade": 1.0}), grade=lut)

    def lut_at(self, t: int) -> LUT:
        before = max((keyframe for keyframe in self.luts if keyframe <= t), default=min(self.luts))
        after = min((keyframe for keyframe in self.luts if keyframe >= t), default=max(self.luts))
        if self.luts[before] is self.luts[after]:
            return self.luts[before]
        return self.luts[before].mixed_with(self.luts[after], (t - before) / (after - before))


def at_full_depth(drawn: Drawn, colours: Float32[np.ndarray, "h w 3"]) -> np.ndarray:
    """Returns a result whose grade has not been rounded to 8 bits.

    `colours` is the filmed frame with all its bits, in levels of 255.
    """
    if drawn.grade is None:
        return drawn.rgb
    in_range = colours.clip(0, 255)  # colours beyond it get the same change, and are not clipped
    exact_change = drawn.grade(in_range) - in_range
    rounded_change = round_to_uint8(drawn.grade(drawn.filmed)).astype(np.float32) - drawn.filmed
    exact = drawn.rgb + exact_change - rounded_change
    # both changes have the footage's detail
    return exact if drawn.hidden is None else np.where(drawn.hidden[..., None], drawn.rgb, exact)


def _design_matrix(colours: Float[np.ndarray, "n 3"]) -> Float32[np.ndarray, "n terms"]:
    """Returns the weight of each parameter for each colour: of the matrix, of the four curves, and of the grid."""
    red, green, blue = (_knot_weights(signal, GRID_KNOTS) for signal in colours.T)
    grid = red[:, :, None, None] * green[:, None, :, None] * blue[:, None, None, :]
    return np.column_stack([_design_matrix_without_grid(colours), grid.reshape(len(colours), -1)])


def _design_matrix_without_grid(colours: Float[np.ndarray, "n 3"]) -> Float32[np.ndarray, "n terms"]:
    curves = [_knot_weights(signal, CURVE_KNOTS) for signal in (*colours.T, colours @ LUMA)]
    return np.column_stack([colours / 255 - 0.5, np.ones(len(colours)), *curves]).astype(np.float32)


def _lut_entries(solution: Float[np.ndarray, "terms 3"]) -> Float32[np.ndarray, "red green blue 3"]:
    """Returns the entries of the LUT.

    The grid is upscaled along one axis after the other, which is faster than `_design_matrix`.
    """
    others, grid = np.split(solution, [-(GRID_KNOTS**3)])
    weights = _knot_weights(NODES[:, 0, 0, 0], GRID_KNOTS)
    of_grid = np.einsum(
        "ri,gj,bk,ijkc->rgbc", weights, weights, weights, grid.reshape(*[GRID_KNOTS] * 3, 3), optimize=True
    )
    of_others = _design_matrix_without_grid(NODES.reshape(-1, 3)) @ others
    return (NODES + of_grid + of_others.reshape(NODES.shape)).astype(np.float32)


def _knot_weights(levels: Float[np.ndarray, " n"], knots: int) -> Float32[np.ndarray, "n knots"]:
    """Returns the weights that interpolate linearly between evenly spaced knots."""
    position = levels[:, None] * (knots - 1) / 255  # 0 at the first knot, 1 at the second, and so on
    return np.maximum(1 - np.abs(position - np.arange(knots)), 0).astype(np.float32)


def _penalty_matrix() -> Float[np.ndarray, "terms terms"]:
    """Returns the matrix P of the penalty x' P x for parameters x, in the order of `_design_matrix`."""
    curve = CURVE_STIFFNESS * _bending_matrix(CURVE_KNOTS)
    bending, same = _bending_matrix(GRID_KNOTS), np.eye(GRID_KNOTS)
    along_axes = sum(
        np.kron(np.kron(*axes[:2]), axes[2])
        for axes in ((bending, same, same), (same, bending, same), (same, same, bending))
    )
    blocks = [np.zeros((4, 4)), *[curve] * 4, GRID_STIFFNESS * along_axes + GRID_DECAY * np.eye(GRID_KNOTS**3)]
    penalty, start = 1e-4 * np.eye(sum(map(len, blocks))), 0
    for block in blocks:
        penalty[start : start + len(block), start : start + len(block)] += block
        start += len(block)
    return penalty


def _bending_matrix(knots: int) -> Int[np.ndarray, "knots knots"]:
    """Returns the matrix of the sum of squared second differences."""
    second = np.diff(np.eye(knots, dtype=int), n=2, axis=0)
    return second.T @ second
