"""Points as complex numbers, smooth deformations between them, and anti-aliased shapes."""

import cv2
import numpy as np
import scipy  # loads its modules on first use, which is slow
from jaxtyping import Complex, Float, Float32

from pipeline.vision.boxes import Box
from pipeline.vision.masks import Area, Colours, Weight

Points = Complex[np.ndarray, "..."]
Colour = Float32[np.ndarray, "3"]
Layer = Float32[np.ndarray, "_ _ 4"]
"""RGB and the coverage, which is 0 where the colours were filled in. All are in levels of 255."""

CIRCLE = 1j ** np.arange(0, 4, 0.5)
"""Eight points with the radius 1."""
GRID_STEP = 3
"""A deformation is computed for every n-th row and column, and then interpolated."""
SMOOTHING = 0.3
"""In pixels. Control points that are closer than about this are averaged."""
SAME_COLOUR = 28
"""In levels."""
SUBPIXEL_BITS = 4


def as_complex(xy: Float[np.ndarray, "*n 2"]) -> Points:
    return np.asarray(xy[..., 0] + 1j * xy[..., 1], complex)


def as_xy(points: Points) -> Float32[np.ndarray, "*n 2"]:
    return np.stack([points.real, points.imag], axis=-1).astype(np.float32)


def pixels(box: Box) -> Points:
    x, y = (np.arange(start, start + length, dtype=np.float32) for start, length in zip(box[:2], box[2:], strict=True))
    return x + np.complex64(1j) * y[:, None]


def part_around(points: Points, margin: float, box: Box) -> Box | None:
    """Returns the part of a box that holds these points, or None if they are outside."""
    inner = Box.around_points(as_xy(points) - box[:2], (box.height, box.width), margin)
    return inner.moved(box.left, box.top) if inner.width and inner.height else None


def rotation_and_scale(before: Points, after: Points) -> complex:
    """Returns the factor that best maps one set of points to the other, about their centres."""
    centred = before - before.mean()
    return complex(np.vdot(centred, after - after.mean()) / max(np.vdot(centred, centred).real, 1e-6))


def carried(points: Points, before: Points, after: Points) -> Points:
    """Moves points with the similarity transform that best maps `before` to `after`."""
    return np.asarray(after.mean() + (points - before.mean()) * rotation_and_scale(before, after))


def without_noise(change: np.ndarray | complex, noise: float) -> np.ndarray:
    """Returns about 0 for a change below the noise, and about the change for one far above it."""
    squared = np.abs(change) ** 2
    return np.asarray(change * squared / (squared + noise**2))


def sources(before: Points, after: Points, box: Box) -> Float32[np.ndarray, "h w 2"]:
    """Returns where each pixel of the box is in the reference, if the control points move from `before` to `after`.

    The kernel is linear, because with a thin-plate spline an opening jaw would move the whole head.
    """
    spline = scipy.interpolate.RBFInterpolator(
        as_xy(after), as_xy(before - after), smoothing=SMOOTHING, kernel="linear", degree=1
    )
    x, y = (GRID_STEP * (np.arange(-1, length // GRID_STEP + 2) + 0.5) - 0.5 for length in box[2:])
    grid = as_xy(x + box.left + 1j * (y[:, None] + box.top))
    coarse = spline(grid.reshape(-1, 2)).reshape(grid.shape).astype(np.float32)
    offsets = cv2.resize(coarse, None, fx=GRID_STEP, fy=GRID_STEP)[GRID_STEP:, GRID_STEP:]
    return offsets[: box.height, : box.width] + as_xy(pixels(box))


def distance_to_bone(points: Points, start: complex, end: complex) -> Float32[np.ndarray, "*n"]:
    offsets, bone = points - np.complex64(start), np.complex64(end - start)
    along = (offsets * bone.conjugate()).real / (abs(bone) ** 2 + np.float32(1e-6))
    return np.abs(offsets - along.clip(0, 1) * bone)


def polygon(points: Points, box: Box) -> Weight:
    """Returns 1 inside the polygon, for each pixel of the box."""
    corners = np.rint((as_xy(points) - box[:2]) * 2**SUBPIXEL_BITS).astype(np.int32)
    mask = cv2.fillPoly(np.zeros((box.height, box.width), np.uint8), [corners], 255, cv2.LINE_AA, SUBPIXEL_BITS)
    return mask / np.float32(255)


def hull(points: Points) -> Points:
    return as_complex(cv2.convexHull(as_xy(points))[:, 0])


def convex_area(area: Area) -> Area:
    if (inside := cv2.findNonZero(area.astype(np.uint8))) is None:
        return area
    return cv2.fillConvexPoly(np.zeros(area.shape, np.uint8), cv2.convexHull(inside), 1) > 0


def is_same_colour(first: Colours, second: Colours, blur: int = 1) -> Area:
    """Compares the means over squares of `blur` pixels, which can hide a pattern."""
    return np.asarray(np.maximum.reduce(cv2.split(np.abs(cv2.blur(first - second, (blur, blur))))) < SAME_COLOUR)


def paint(canvas: np.ndarray, box: Box, part: Box, values: np.ndarray, opacity: Weight) -> None:
    """Blends values into a part of the canvas, which shows `box`."""
    below = canvas[part.moved(-box.left, -box.top).slices]
    for channel in range(below.shape[-1]):  # broadcasting over so few channels is slower
        below[..., channel] += opacity * (values[..., channel] - below[..., channel])
