"""The geometry of a painted surface.

A `Patch` is a rectangle of the keyframe around the paint. A `Warp` says by a coarse mesh where it lies in a frame, and
`MeshFit` fits that mesh.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

import cv2
import numpy as np
from jaxtyping import Float, Float32, UInt8

from pipeline.vision.boxes import Box
from pipeline.vision.masks import Weight
from pipeline.vision.warping import Points, apply_homography, grid, is_inside, pixel_grid, sample_at

Plane = Float32[np.ndarray, "_ _"]
Mesh = Float32[np.ndarray, "_ _ 2"]
"""Where the nodes of a patch lie in a frame."""

PATCH_SIDE = 144
"""In pixels. A larger patch is shrunk to this, which limits the cost of following it."""
MARGIN = 0.4
"""The width of the surroundings that are followed with the paint, as a share of the paint's longer side."""
LEAST_MARGIN = 28
"""In pixels: the least width of these surroundings."""
CELLS = 10
"""Along the longer side of a patch."""
BLOCK = 4
"""In pixels. The equations of a block are summed before they are spread to the nodes, which is faster."""
NOISE = 0.006
"""In log brightness. No view is trusted to be more exact."""
STIFFNESS = 30.0
"""The cost of bending the mesh. Like the next three, it is for each squared pixel at a node (see MeshFit).
Texture gives a node about 1000, so these costs rule on plain or hidden parts."""
FLATNESS = 0.3
"""The cost of the mesh's distance from a homography."""
RIGIDITY = 0.5
"""The cost of that homography's distance from a similarity: a shift, turn and zoom."""
INERTIA = 2.0
"""The cost of moving a node in one step of the fit."""
ITERATIONS = 3


def blurred(image: np.ndarray, sigma: float) -> np.ndarray:
    return cv2.GaussianBlur(image, (0, 0), sigma)


def local_mean(values: Plane, weight: Weight, sigma: float, prior: float = 1e-3) -> Plane:
    """Returns blur(weight * values) / (blur(weight) + prior), computed at a quarter of the size."""
    total, count = (blurred(_block_means(image), sigma / BLOCK) for image in (values * weight, weight))
    return cv2.resize(total / (count + np.float32(prior)), values.shape[::-1])


def _block_means(image: Plane) -> Plane:
    return cv2.resize(image, None, fx=1 / BLOCK, fy=1 / BLOCK, interpolation=cv2.INTER_AREA)


@dataclass(frozen=True)
class Patch:
    """A rectangle of the keyframe around the paint, with pixels of its own."""

    left: int
    top: int
    width: int
    height: int
    step: float
    """Pixels of the keyframe for each pixel of the patch."""

    @classmethod
    def around(cls, mask: UInt8[np.ndarray, "h w"]) -> Patch:
        left, top, width, height = Box.around_mask(mask)
        margin = max(LEAST_MARGIN, round(MARGIN * max(width, height)))
        step = max(1.0, (max(width, height) + 2 * margin) / PATCH_SIDE)
        columns, rows = (BLOCK * round((side + 2 * margin) / step / BLOCK) for side in (width, height))
        return cls(left - margin, top - margin, columns, rows, step)

    @cached_property
    def pixels(self) -> Points:
        """Where the pixels lie in the keyframe."""
        return self.to_keyframe(grid(np.arange(self.width), np.arange(self.height)))

    @cached_property
    def nodes(self) -> Mesh:
        """The mesh in the keyframe."""
        longer = max(self.width, self.height)
        x, y = (np.linspace(0, side - 1, 1 + round(CELLS * side / longer)) for side in (self.width, self.height))
        return self.to_keyframe(grid(x, y))

    def to_keyframe(self, points: Points) -> Points:
        return points * np.float32(self.step) + np.array([self.left, self.top], np.float32)

    def from_keyframe(self, points: Points) -> Points:
        return (points - np.array([self.left, self.top], np.float32)) / np.float32(self.step)

    def at(self, values: np.ndarray, points: Points) -> np.ndarray:
        """Interpolates values at points of the keyframe.

        The values may lie on any regular grid from corner to corner of the patch, such as its nodes.
        """
        rows, columns = values.shape[:2]
        scale = np.array([(columns - 1) / (self.width - 1), (rows - 1) / (self.height - 1)]) / self.step
        matrix = np.column_stack([np.diag(scale), -scale * (self.left, self.top)])
        return sample_at(values, cv2.transform(points, matrix))


class Warp:
    """Leads from the keyframe to a frame: frame point = homography(keyframe point + bend(keyframe point))."""

    def __init__(self, patch: Patch, mesh: Mesh) -> None:
        self.patch, self.mesh = patch, mesh
        fitted = cv2.findHomography(patch.nodes.reshape(-1, 2), mesh.reshape(-1, 2))[0]
        self.homography = np.eye(3) if fitted is None else fitted
        self.inverse = cv2.invert(self.homography)[1]
        self.bend = apply_homography(mesh, self.inverse) - patch.nodes

    def to_frame(self, points: Points) -> Points:
        return apply_homography(points + self.patch.at(self.bend, points), self.homography)

    def to_keyframe(self, points: Points) -> Points:
        """Returns where points of the frame lie in the keyframe. The bend is inverted by two fixed-point steps."""
        flat = apply_homography(points, self.inverse)
        rough = flat - self.patch.at(self.bend, flat)
        return flat - self.patch.at(self.bend, rough)

    @property
    def skew(self) -> Mesh:
        """How far the nodes lie from the best similarity (shift, turn and zoom), in pixels of the keyframe."""
        # Points become complex numbers x + iy. Multiplying them by one number then turns and zooms them.
        nodes, mesh = (
            (points - points.mean(axis=(0, 1))) @ np.array([1, 1j]) for points in (self.patch.nodes, self.mesh)
        )
        skew = mesh * np.vdot(nodes, nodes) / np.vdot(nodes, mesh) - nodes
        return np.stack([skew.real, skew.imag], axis=-1).astype(np.float32)

    @cached_property
    def scales(self) -> tuple[float, float]:
        """The largest and the smallest magnification at the centre.

        The second is negative if the surface shows its back.
        """
        centre = self.patch.nodes.mean(axis=(0, 1))
        moved = apply_homography(centre + np.array([[0, 0], [4, 0], [0, 4]], np.float32), self.homography)
        jacobian = np.nan_to_num(moved[1:] - moved[0]) / 4
        larger, smaller = np.linalg.svd(jacobian, compute_uv=False)
        return max(float(larger), 1e-3), float(smaller * np.sign(np.linalg.det(jacobian)))

    @property
    def is_plausible(self) -> bool:
        """False if the surface has exploded, collapsed or turned its back."""
        larger, smaller = self.scales
        has_plausible_size = larger < 30 and smaller > max(0.03, 0.06 * larger)
        return has_plausible_size and bool(np.abs(self.bend).max() < 30 * self.patch.step)

    def rectified(self, frame: np.ndarray) -> tuple[Float32[np.ndarray, "..."], Weight]:
        """Returns the patch as this frame shows it, and 1 where it is inside the frame."""
        points = self.to_frame(self.patch.pixels)
        inside = is_inside(points, frame.shape).astype(np.float32)
        if not inside.any():
            return np.zeros((*inside.shape, 3), np.float32), inside
        spacing = self.patch.step * max(self.scales[1], 0)
        box = Box.around_points(points, frame.shape, 4 * spacing + 2)
        crop, points = frame[box.slices], points - np.array([box.left, box.top], np.float32)
        while spacing > 3 and min(crop.shape[:2]) > 4:
            crop, points, spacing = cv2.pyrDown(crop), points / 2, spacing / 2
        return sample_at(blurred(crop.astype(np.float32), 0.55 * max(spacing, 1)), points), inside


def robust_affine(start: Points, flow: Points, trust: Float[np.ndarray, " n"]) -> Float[np.ndarray, "2 3"]:
    """Fits an affine motion by reweighted least squares, starting from the shift that most points agree with."""
    centre, side = start.mean(axis=0), np.ptp(start)
    basis = np.column_stack([(start - centre) / side, np.ones(len(start))])
    votes = np.exp(-sum(np.square(along_axis[:, None] - along_axis) for along_axis in flow.T) / 2) @ trust
    residual = flow - flow[votes.argmax()]
    for tolerance in (3, 2, 1, 1):  # in pixels
        weighted = basis.T * trust / (1 + np.square(residual).sum(axis=-1) / tolerance**2) ** 2
        fit = np.linalg.solve(weighted @ basis + np.diag([0.1, 0.1, 0.03]), weighted @ flow)
        residual = flow - basis @ fit
    linear = fit[:2].T / side
    return np.column_stack([np.eye(2) + linear, fit[2] - linear @ centre])


class MeshFit:
    """Aligns a patch with other views of it by Gauss-Newton steps. It minimizes, over the nodes:

    sum(w r^2) + STIFFNESS |second differences|^2 + FLATNESS |mesh - homography|^2 + RIGIDITY |homography -
    similarity|^2 + INERTIA |step|^2

    r is the difference of log brightness without its local mean, which is light. w falls with the local variance of r.
    """

    def __init__(self, patch: Patch) -> None:
        self.patch = patch
        rows, columns = patch.nodes.shape[:2]
        self.down, self.across = _node_weights(patch.height, rows), _node_weights(patch.width, columns)
        self.down_pairs, self.across_pairs = (
            np.einsum("ia,ib->iab", weights, weights).reshape(len(weights), -1) for weights in (self.down, self.across)
        )
        differences = [
            np.kron(np.diff(np.eye(rows), n, axis=0), np.diff(np.eye(columns), 2 - n, axis=0)) for n in range(3)
        ]
        x, y = (patch.from_keyframe(patch.nodes).reshape(-1, 2).astype(float) / patch.width - 0.5).T
        shifts = np.kron(np.eye(2), np.ones((len(x), 1)))
        similarities = np.column_stack([shifts, np.r_[x, y], np.r_[-y, x]])
        homographies = np.column_stack(
            [similarities, np.r_[x, -y], np.r_[y, x], np.r_[x * x, x * y], np.r_[x * y, y * y]]
        )
        shift, similar, planar = (basis @ np.linalg.pinv(basis) for basis in (shifts, similarities, homographies))
        identity = np.eye(2 * len(x))
        bending = np.kron(np.eye(2), sum(difference.T @ difference for difference in differences))
        self.bend_cost = STIFFNESS * bending + FLATNESS * (identity - planar)
        self.skew_cost = RIGIDITY * (planar - similar)
        self.step_cost = INERTIA * (identity - 0.98 * shift)  # a shift of all nodes is nearly free

    def refined(self, warp: Warp, now: Plane, views: Sequence[tuple[Plane, Weight]]) -> Warp:
        """Returns the warp, aligned with the views.

        `now` is the log brightness of the patch as `warp` rectifies it.

        Each view is such an image with its weights.
        """
        patch, moved = self.patch, now
        bend, skew = (np.moveaxis(offsets, -1, 0).ravel() / patch.step for offsets in (warp.bend, warp.skew))
        prior, pull = self.bend_cost + self.skew_cost + self.step_cost, self.bend_cost @ bend + self.skew_cost @ skew
        step = np.zeros(len(bend))
        for iteration in range(ITERATIONS):
            matrix, gradient = self._normal_equations(np.sum([_block_sums(moved, *view) for view in views], axis=0))
            column = (gradient + pull + prior @ step)[:, None]
            step -= cv2.solve(matrix + prior, column, flags=cv2.DECOMP_CHOLESKY)[1].ravel()
            shift = cv2.merge(list(step.reshape(2, *patch.nodes.shape[:2]).astype(np.float32)))
            if iteration < ITERATIONS - 1:
                moved = sample_at(now, pixel_grid(*now.shape) + patch.at(shift, patch.pixels), cv2.INTER_CUBIC)
        return Warp(patch, warp.to_frame(patch.nodes + shift * np.float32(patch.step)))

    def _normal_equations(
        self, sums: Float[np.ndarray, "5 h w"]
    ) -> tuple[Float[np.ndarray, "n n"], Float[np.ndarray, " n"]]:
        rows, columns = self.patch.nodes.shape[:2]
        pairs = (self.down_pairs.T @ sums[:3] @ self.across_pairs).reshape(3, rows, rows, columns, columns)
        xx, xy, yy = pairs.transpose(0, 1, 3, 2, 4).reshape(3, rows * columns, -1)
        return np.block([[xx, xy], [xy, yy]]), (self.down.T @ sums[3:] @ self.across).ravel()


def _node_weights(side: int, nodes: int) -> Float[np.ndarray, "blocks nodes"]:
    centres = (np.arange(0, side, BLOCK) + (BLOCK - 1) / 2) * (nodes - 1) / (side - 1)
    return np.maximum(1 - np.abs(centres[:, None] - np.arange(nodes)), 0)


def _block_sums(now: Plane, other: Plane, weight: Weight) -> Float32[np.ndarray, "5 h w"]:
    """Returns the sums of w * (gx gx, gx gy, gy gy, gx r, gy r), where g is the gradient."""
    residual = now - other - local_mean(now - other, np.sign(weight), 5)
    gx, gy = (cv2.Sobel(now + other, cv2.CV_32F, dx, 1 - dx, ksize=1, scale=0.25) for dx in (1, 0))
    # no single edge may rule
    variance = cv2.blur(residual * residual, (7, 7)) + 0.02 * cv2.blur(gx * gx + gy * gy, (3, 3))
    ox, oy = (cv2.Sobel(other, cv2.CV_32F, dx, 1 - dx, ksize=1, scale=0.5) for dx in (1, 0))
    # an edge that the view lacks is no evidence
    other_edges, mean_edges = ox * ox + oy * oy + 1e-7, gx * gx + gy * gy + 1e-7
    shared = np.minimum(other_edges / mean_edges, 1)
    weight = weight * shared * BLOCK**2 / (variance + NOISE**2)
    wx, wy = weight * gx, weight * gy
    return np.stack([_block_means(product) for product in (wx * gx, wx * gy, wy * gy, wx * residual, wy * residual)])
