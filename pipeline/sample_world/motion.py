"""The exact optical flow of every pixel to an earlier frame, and whether its surface point was visible there.

The street consists of panels: flat textured rectangles.
A RasterFrame knows which panel each pixel shows, and where the panels are.
"""

import numpy as np
from jaxtyping import Bool, Float, Float32, Int

from pipeline.sample_world.raster import RasterFrame, evaluate_planes

_DEPTH_TOLERANCE = 1e-4  # relative; a panel must be nearer by more than this to hide a point
_BEHIND_METRES = 0.05  # points with less depth than this count as behind the camera
_ROUNDING_PIXELS = 1e-6  # a point on the border that did not move is still inside


def flow_and_visibility(
    now: RasterFrame, then: RasterFrame
) -> tuple[Float32[np.ndarray, "h w 2"], Bool[np.ndarray, "h w"]]:
    """Returns the optical flow in pixels from `now` to `then`, and whether `then` shows each pixel's surface point."""
    owner = now.owner[1::2, 1::2]  # the panel at the centre of each pixel
    v, u = np.mgrid[: owner.shape[0], : owner.shape[1]].astype(float)
    (inverse_depth,) = evaluate_planes(np.take(now.planes[:1], owner, axis=2), u, v)
    # For each panel, a matrix that takes the pixel (u, v, 1) to (u_then, v_then, 1) * z_then / z, where z is the depth.
    to_then = (then.to_image @ now.to_texture).transpose(1, 2, 0)
    u_then, v_then, scale = evaluate_planes(np.take(to_then, owner, axis=2), u, v)
    in_front = scale > _BEHIND_METRES * inverse_depth
    scale = np.where(in_front, scale, 1)
    u_then, v_then = np.where(in_front, u_then / scale, u), np.where(in_front, v_then / scale, v)
    visible = in_front
    for place, last in ((u_then, u.max()), (v_then, v.max())):
        visible = visible & (place > -_ROUNDING_PIXELS) & (place < last + _ROUNDING_PIXELS)
    visible[visible] = _are_visible(
        then, owner[visible], (inverse_depth / scale)[visible], u_then[visible], v_then[visible]
    )
    return np.stack([u_then - u, v_then - v], axis=-1).astype(np.float32), visible


def _are_visible(
    then: RasterFrame,
    panel: Int[np.ndarray, " points"],
    inverse_depth: Float[np.ndarray, " points"],
    u: Float[np.ndarray, " points"],
    v: Float[np.ndarray, " points"],
) -> Bool[np.ndarray, " points"]:
    """Returns whether the frame shows these points.

    `panel` is the panel to which each point belongs; u and v are its place in pixels.
    A point is visible if all four samples around it show its panel.
    Otherwise, it is hidden if one of the panels that these samples show covers it and is nearer.
    """
    column, row = (2 * u + 1).astype(int), (2 * v + 1).astype(int)
    around = np.stack([then.owner[row + down, column + right] for down in (0, 1) for right in (0, 1)])
    seen = (around == panel).all(axis=0)
    uncertain = np.flatnonzero(~seen)
    candidates = np.concatenate([panel[None], around])[:, uncertain]
    depths, solid = then.covers(candidates, u[uncertain], v[uncertain])
    hides = solid & (candidates != candidates[0]) & (depths > inverse_depth[uncertain] * (1 + _DEPTH_TOLERANCE))
    # the panel itself may have a hole there, as holes grow with distance
    seen[uncertain] = solid[0] & ~hides.any(axis=0)
    return seen
