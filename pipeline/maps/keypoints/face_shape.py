"""The geometry of 68 face landmarks: how the head is held, the expression, and the flow from one face to another.

Coordinates run from -1 to 1 across a square picture, so that they fit any size.
"""

from functools import lru_cache

import cv2
import numpy as np
from jaxtyping import Float, Float32, UInt8

Points = Float[np.ndarray, "*faces n 2"]
STEADY = [0, 1, 15, 16, *range(27, 36), 36, 39, 42, 45]
"""Landmarks that speech does not move: beside the ears, the nose, the corners of the eyes."""
BROWS, EYES, LIPS, INNER_LIPS = slice(17, 27), slice(36, 48), slice(48, 60), slice(60, 68)
ALL_LIPS = slice(48, 68)
BESIDE_EARS = [0, 1, 15, 16]
NOSE_TIP = [29, 30]
BELOW_NOSE = [33]
MIDDLE_OF_BROWS = [18, 19, 20, 23, 24, 25]
EYE_CORNERS = [36, 39, 42, 45]
UPPER_EYELIDS, LOWER_EYELIDS = [37, 38, 43, 44], [40, 41, 46, 47]
BELOW_UPPER_EYELIDS = [41, 40, 47, 46]
"""The lower eyelids, in the order in which each point is opposite to that of UPPER_EYELIDS."""
LEFT_MOUTH_CORNER, RIGHT_MOUTH_CORNER = [48], [54]
"""As seen in the picture."""
TOP_OF_UPPER_LIP = [51]
INNER_UPPER_LIP, INNER_LOWER_LIP = [61, 62, 63], [65, 66, 67]
"""Clockwise around the mouth, so the two run in opposite directions."""
MIDDLE_OF_MOUTH = [62, 66]
GRID = 48
"""Flows are computed at this size, and upscaled."""
MASKS = 6
"""The face with the forehead, the lips, the inside of the mouth, the eyes; then soft regions around the mouth and
around the eyes."""


def from_pixels(points: Points, side: int) -> Points:
    return (points.astype(np.float64) + 0.5) / side * 2 - 1


def to_pixels(points: Points, side: int) -> Points:
    return (points + 1) / 2 * side - 0.5


def upright(points: Points) -> tuple[Points, Float[np.ndarray, "*faces 4"]]:
    """Returns the face centred, with level eyes and the size 1, and its placement.

    The placement is x, y, the logarithm of the size, and the roll.
    """
    z = points[..., 0] + 1j * points[..., 1]  # points as complex numbers: a product turns and scales them
    centre = z[..., STEADY].mean(axis=-1, keepdims=True)
    size = np.sqrt(np.square(np.abs(z[..., STEADY] - centre)).mean(axis=-1, keepdims=True))
    # the direction from left to right, added up over both eyes and the line from ear to ear
    roll = np.angle((z[..., [42, 45, 16]] - z[..., [39, 36, 0]]).sum(axis=-1, keepdims=True))
    shape = (z - centre) * np.exp(-1j * roll) * (1 / size)  # dividing by a complex NaN would warn
    placement = np.concatenate([centre.real, centre.imag, np.log(size), roll], axis=-1)
    return np.stack([shape.real, shape.imag], axis=-1), placement


def apply_placement(shape: Points, placement: Float[np.ndarray, "*faces 4"]) -> Points:
    """Moves, scales and turns a face to its placement: the opposite of `upright`."""
    x, y, size, roll = np.split(placement, 4, axis=-1)
    points = shape[..., 0] + 1j * shape[..., 1]  # as complex numbers: a product turns and scales them
    scale_and_turn = np.exp(size + 1j * roll)
    z = points * scale_and_turn + x + 1j * y
    return np.stack([z.real, z.imag], axis=-1)


def flows(
    points: Float[np.ndarray, "68 2"], others: Float[np.ndarray, "n 68 2"]
) -> Float32[np.ndarray, "n grid grid 2"]:
    """Returns smooth flows from each position in a picture of `points` to its match in the pictures of `others`.

    The skull moves with the face. The border of the picture stays in place, except where the head touches it.
    """
    own, theirs = _with_skull(points), _with_skull(others)
    border = _border()[np.linalg.norm(_border()[:, None] - own, axis=-1).min(axis=1) > 0.3]
    centres = np.concatenate([own, border])
    moves = np.pad(theirs - own, ((0, 0), (0, len(border) + 3), (0, 0)))
    terms = _spline_terms(centres, centres)
    system = np.concatenate([terms + 2e-3 * np.eye(*terms.shape), np.pad(terms[:, -3:].T, ((0, 0), (0, 3)))])
    factors = np.linalg.solve(system, np.concatenate(list(moves), axis=1)).astype(np.float32)
    on_grid = _spline_terms(pixel_coordinates(GRID).reshape(-1, 2), centres.astype(np.float32)) @ factors
    return np.ascontiguousarray(on_grid.reshape(GRID, GRID, -1, 2).transpose(2, 0, 1, 3))


def _with_skull(points: Points, wide: float = 1.3, high: float = 1.6) -> Float[np.ndarray, "*faces more 2"]:
    """Adds an arc from ear to ear, by default over the hair. Its size is in half widths of the face."""
    middle = (points[..., 16:17, :] + points[..., :1, :]) / 2
    half = (points[..., 16:17, :] - points[..., :1, :]) / 2
    upwards = half[..., ::-1] * (1, -1)  # `half`, turned by a right angle
    angles = np.linspace(0, np.pi, 7)[:, None]
    arc = middle + wide * np.cos(angles) * half + high * np.sin(angles) * upwards
    return np.concatenate([points, arc], axis=-2)


def _spline_terms(at: np.ndarray, centres: np.ndarray) -> np.ndarray:
    """Returns the distance to each centre, as in a biharmonic spline, and the terms of an affine map."""
    distances = np.sqrt(np.square(at[:, :1] - centres[:, 0]) + np.square(at[:, 1:] - centres[:, 1]) + 1e-5)
    return np.concatenate([-distances, np.ones_like(at[:, :1]), at], axis=1)


@lru_cache(maxsize=1)
def _border() -> Float[np.ndarray, "n 2"]:
    side = np.linspace(-1.05, 1.05, 5)
    return np.array([(x, y) for x in side for y in side if max(abs(x), abs(y)) > 1])


@lru_cache(maxsize=8)
def pixel_coordinates(side: int) -> Float32[np.ndarray, "side side 2"]:
    """Returns the coordinates of each pixel."""
    axis = (np.arange(side, dtype=np.float32) + 0.5) / side * 2 - 1
    return np.stack(np.meshgrid(axis, axis), axis=-1)


def masks(points: Float[np.ndarray, "68 2"], side: int) -> UInt8[np.ndarray, "side side 6"]:
    """Draws the six masks that MASKS describes. All are 0 if the points are NaN."""
    drawn = np.zeros((MASKS, side, side), np.uint8)
    if np.isfinite(points).all():
        with_forehead = _with_skull(points.clip(-9, 9), wide=1.0, high=1.25)
        pixels = np.rint(16 * to_pixels(with_forehead, side)).astype(np.int32)  # OpenCV takes sixteenths of a pixel
        around_eyes = [
            cv2.convexHull(np.concatenate([pixels[17:22], pixels[36:42]])),
            cv2.convexHull(pixels[[*range(22, 27), *range(42, 48)]]),
        ]
        face = cv2.convexHull(pixels)
        shapes = [
            [face],
            [pixels[LIPS]],
            [pixels[INNER_LIPS]],
            [pixels[36:42], pixels[42:48]],
            [pixels[LIPS]],
            around_eyes,
        ]
        for image, polygons in zip(drawn, shapes, strict=True):
            cv2.fillPoly(image, polygons, 255, cv2.LINE_AA, 4)
        blur = max(0.5, float(np.linalg.norm(points[16] - points[0])) * side / 50)
        for image, wider in zip(drawn[-2:], (4.0, 1.5), strict=True):
            grown = cv2.dilate(image, cv2.getStructuringElement(cv2.MORPH_ELLIPSE, (int(wider * blur) | 1,) * 2))
            image[:] = cv2.convertScaleAbs(cv2.GaussianBlur(grown, (0, 0), blur), alpha=1.3)
    return np.ascontiguousarray(drawn.transpose(1, 2, 0))
