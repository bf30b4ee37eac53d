"""Finds out which panel (flat textured rectangle) each pixel of a frame shows.

This is exact, because a panel's edges and its inverse depth are affine functions of the pixel.
"""

import numpy as np
from jaxtyping import Bool, Float, Float32, Int

from pipeline.sample_world.scene import World

VIEW_METRES = 200.0
"""Farther panels are not drawn."""
_NEAREST_METRES = 0.2  # parts of panels with less depth are not drawn
_FEWEST_SAMPLES = 6  # panels that cover fewer samples are not drawn
_SMALL_SAMPLES = 512  # panels that cover fewer samples are drawn all at once
_OVERLAP_TEXELS = 0.02  # neighbouring panels overlap a little, so that no sample falls between them
_OPAQUE = 100  # texels with less alpha, of 255, are holes


class RasterFrame:
    """A frame of the world before it is coloured.

    Samples lie half a pixel apart, from -0.5 to size - 0.5. Every second one is the centre of a pixel.
    """

    owner: Int[np.ndarray, "rows columns"]
    """The panel that each sample shows."""
    inverse_depth: Float32[np.ndarray, "rows columns"]
    """1 / depth in metres of each sample."""
    to_image: Float[np.ndarray, "panels 3 3"]
    """See `World.to_image`."""
    to_texture: Float[np.ndarray, "panels 3 3"]
    """The inverse of `to_image`: matrices from the pixel (u, v, 1) to (s, t, 1) / z. 0 for panels that are not seen."""
    bounds: Int[np.ndarray, "panels 4"]
    """First column, first row, end column and end row of the samples around each panel."""
    samples: Float[np.ndarray, " panels"]
    """Number of samples within these bounds; 0 for panels that are not seen."""

    def __init__(self, world: World, time: int, width: int, height: int, *, only_centres: bool = False) -> None:
        """Projects the world at `time`. `only_centres` keeps one sample per pixel, which is enough for labels."""
        self.world, panels = world, world.panels
        self.to_image = world.to_image(time, width, height)
        corners = np.array([[0, 0, 1], [1, 0, 1], [1, 1, 1], [0, 1, 1]]) @ self.to_image.transpose(0, 2, 1)
        nearest = corners[..., 2].min(axis=1)
        self.to_texture = _inverse(self.to_image, panels["far_away"] | (nearest < VIEW_METRES))
        low, high = _extents(corners)
        end = [2 * width + 1, 2 * height + 1]
        # Sample i lies at pixel (i - 1) / 2. The bounds are 0.1 samples wider, because of rounding errors.
        first, last = np.clip(np.ceil(2 * low + 0.9), 0, end), np.clip(np.floor(2 * high + 1.1) + 1, 0, end)
        self.bounds = np.concatenate([first, last], axis=1).astype(int)
        self.samples = np.prod(np.maximum(last - first, 0), axis=1) * self.to_texture[:, 2].any(axis=1)
        self._prepare_lookup(high - low)
        self.columns, self.rows = (np.arange(-1, 2 * size, dtype=np.float32) / 2 for size in (width, height))
        self.centres = np.s_[:, :] if only_centres else np.s_[1::2, 1::2]
        """Selects the samples at the centres of the pixels."""
        if only_centres:
            self.columns, self.rows, self.bounds = self.columns[1::2], self.rows[1::2], self.bounds // 2
        self.owner = np.zeros((len(self.rows), len(self.columns)), int)
        self.inverse_depth = np.zeros(self.owner.shape, np.float32)
        drawn = ~panels["is_shadow"] & (self.samples > _FEWEST_SAMPLES)
        large = np.flatnonzero(drawn & (self.samples > _SMALL_SAMPLES))
        self._draw_large(large, 1.001 / np.maximum(nearest[large], _NEAREST_METRES))
        self._draw_small(np.flatnonzero(drawn & (self.samples <= _SMALL_SAMPLES)))

    def _prepare_lookup(self, extent: Float[np.ndarray, "panels 2"]) -> None:
        """Prepares `planes`, by which `covers` looks up panels. `extent` is each panel's width and height in pixels.

        For each panel, `planes` is a matrix from the pixel (u, v, 1) to (1, a, b, column, row) / z. a and b go from -1
        to 1 between the panel's edges. Column and row are places in the atlas, which has each texture in many sizes (a
        ripmap). The size with up to two texels per sample is used.
        """
        atlas, texture, inverse_depth = self.world.atlas, self.world.panels["texture"], self.to_texture[:, 2:]
        size, self.has_holes = atlas.size[texture], atlas.has_holes[texture]
        level = np.log2(np.clip(size / np.maximum(2 * extent, 1), 1, size)).astype(int)
        first = atlas.first[texture] + 2 * size - (2 * size >> level)  # see atlas.py
        edges = (self.to_texture[:, :2] - inverse_depth / 2) / (0.5 + _OVERLAP_TEXELS / size[:, :, None])
        texels = self.to_texture[:, :2] * (size >> level)[:, :, None] + first[:, :, None] * inverse_depth
        self.planes = np.concatenate([inverse_depth, edges, texels], axis=1).transpose(1, 2, 0).copy()
        self.first_texel, self.last_texel = first.T, (first + (size >> level) - 1).T  # column and row

    def _draw_large(self, panels: Int[np.ndarray, " n"], closest: Float[np.ndarray, " n"]) -> None:
        """Draws panels one by one, near ones first, so that hidden ones take little time.

        `closest`: the largest inverse depth of each.
        """
        for number in np.argsort(-closest, kind="stable"):
            panel = panels[number]
            left, top, right, bottom = self.bounds[panel]
            known = self.inverse_depth[top:bottom, left:right]
            if known.min(initial=np.inf) <= closest[number]:  # otherwise, nearer panels hide it completely
                inverse_depth, seen = self.covers(panel, self.columns[left:right], self.rows[top:bottom, None])
                seen &= inverse_depth > known
                np.copyto(known, inverse_depth, where=seen)
                np.copyto(self.owner[top:bottom, left:right], panel, where=seen)

    def _draw_small(self, panels: Int[np.ndarray, " n"]) -> None:
        """Draws all these panels at once, which is faster for many small ones."""
        left, top, right, bottom = self.bounds[panels].T
        width, counts = right - left, (right - left) * (bottom - top)
        # One entry for each sample of each panel. `samples` counts from 0 within a panel.
        samples = np.arange(counts.sum()) - np.repeat(np.cumsum(counts) - counts, counts)
        panel, width = np.repeat(panels, counts), np.repeat(width, counts)
        row, column = np.repeat(top, counts) + samples // width, np.repeat(left, counts) + samples % width
        inverse_depth, seen = self.covers(panel, self.columns[column], self.rows[row])
        seen &= inverse_depth > self.inverse_depth[row, column]
        order = np.flatnonzero(seen)[np.argsort(inverse_depth[seen], kind="stable")]  # the nearest is written last
        self.inverse_depth[row[order], column[order]] = inverse_depth[order]
        self.owner[row[order], column[order]] = panel[order]

    def covers(
        self, panel: Int[np.ndarray, "*#points"] | np.integer, u: Float[np.ndarray, "*#u"], v: Float[np.ndarray, "*#v"]
    ) -> tuple[Float[np.ndarray, "*points"], Bool[np.ndarray, "*points"]]:
        """Returns the inverse depths of one or more panels at the pixels (u, v), and whether they are opaque there."""
        planes = self.planes[..., panel].astype(u.dtype)
        inverse_depth, a, b = evaluate_planes(planes[:3], u, v)
        solid = (np.abs(a) < inverse_depth) & (np.abs(b) < inverse_depth)
        if self.has_holes[panel].any():
            depth = 1 / np.maximum(inverse_depth, 1e-5)
            column, row = (
                np.minimum(np.maximum((texel * depth).astype(int), first[panel]), last[panel])
                for texel, first, last in zip(
                    evaluate_planes(planes[3:], u, v), self.first_texel, self.last_texel, strict=True
                )
            )
            solid &= self.world.atlas.alpha[row, column] >= _OPAQUE
        return inverse_depth, solid


def evaluate_planes(
    planes: Float[np.ndarray, "k 3 *#points"], u: Float[np.ndarray, "*#points"], v: Float[np.ndarray, "*#points"]
) -> list[Float[np.ndarray, "*points"]]:
    """Returns a * u + b * v + c for each of the k planes (a, b, c)."""
    return [a * u + (b * v + c) for a, b, c in planes]


def _inverse(matrices: Float[np.ndarray, "n 3 3"], near: Bool[np.ndarray, " n"]) -> Float[np.ndarray, "n 3 3"]:
    """Inverts the matrices by cofactors, which is faster than LAPACK for many small ones.

    Returns 0 for panels that are not near or show their back, as these are not drawn.
    """
    x, y, z = matrices.transpose(2, 0, 1)  # columns
    rows = np.stack([np.cross(y, z), np.cross(z, x), np.cross(x, y)], axis=1)
    determinants = np.einsum("ni,ni->n", x, rows[:, 0])
    return rows / np.where(near & (determinants > 1e-6), determinants, np.inf)[:, None, None]


def _extents(corners: Float[np.ndarray, "n 4 3"]) -> tuple[Float[np.ndarray, "n 2"], Float[np.ndarray, "n 2"]]:
    """Returns the smallest and largest (u, v) in pixels of the part of each panel that lies in front of the camera.

    The corners of that part are the panel's corners in front of the camera, and the points where its edges cross the
    depth _NEAREST_METRES.
    """
    following = np.roll(corners, -1, axis=1)
    depth, next_depth = corners[..., 2], following[..., 2]
    crosses = (depth > _NEAREST_METRES) != (next_depth > _NEAREST_METRES)
    share = (_NEAREST_METRES - depth) / np.where(crosses, next_depth - depth, 1)
    points = np.concatenate([corners, corners + share[..., None] * (following - corners)], axis=1)
    valid = np.concatenate([depth > _NEAREST_METRES, crosses], axis=1)[..., None]
    pixels = points[..., :2] / np.where(valid, points[..., 2:], 1)
    return np.where(valid, pixels, np.inf).min(axis=1), np.where(valid, pixels, -np.inf).max(axis=1)
