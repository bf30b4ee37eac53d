"""Fits a few parameters of a motion, so that one image looks like another (Lucas and Kanade 1981)."""

import numpy as np
from jaxtyping import Float, Float32

from pipeline.vision.masks import Area
from pipeline.vision.warping import Points, sample_at
from vid2vid_apps.place.detail.guides import blurred

MOST_POINTS = 3000
STEPS = 4
"""For each blur."""
BLURS = (2.0, 0.8)
"""Blurred images find a larger motion, and sharp ones a more exact one."""


def spread_points(area: Area) -> Points:
    """Returns x and y of evenly spread pixels of an area."""
    points = np.argwhere(area)[:, ::-1].astype(np.float32)
    return points[np.linspace(0, len(points) - 1, min(len(points), MOST_POINTS)).astype(int)]


def fit(
    source: Float32[np.ndarray, "h w c"],
    wanted: Float32[np.ndarray, "h w c"],
    *,
    points: Points,
    start: Float[np.ndarray, "n 2"],
    basis: Float[np.ndarray, "n 2 k"],
    stiffness: Float[np.ndarray, " k"],
) -> Float[np.ndarray, " k"]:
    """Returns the parameters p that minimize

        mean |source(start + basis p) - wanted(points)|^2 + sum stiffness p^2

    The motion must be near a shift, because the slopes of `wanted` stand in for those of `source`.
    """
    parameters = np.zeros(len(stiffness))
    x, y = points.astype(int).T
    for sigma in BLURS:
        moving, target = blurred(source, sigma), blurred(wanted, sigma)
        down, across = (slope[y, x] for slope in np.gradient(target, axis=(0, 1)))
        jacobian = (np.stack([across, down], axis=-1) @ basis).reshape(-1, len(stiffness))
        hessian = jacobian.T @ jacobian / len(points) + np.diag(stiffness)
        for _ in range(STEPS):
            moved = (start + basis @ parameters).astype(np.float32)
            residual = target[y, x] - sample_at(moving, moved[None])[0]
            parameters += np.linalg.solve(hessian, jacobian.T @ residual.ravel() / len(points) - stiffness * parameters)
    return parameters
