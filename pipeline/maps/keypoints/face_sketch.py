"""Draws face landmarks as NVIDIA's vid2vid does: a channel with a sketch, and 14 with the distance to each line."""

import cv2
import numpy as np
from jaxtyping import Float, UInt8, UInt16

from pipeline.maps.keypoints import eyes

CONTOUR = (*range(17), *range(82, 67, -1), 0)
"""The outline of the face: the jaw, and the points 68 to 82 that `forehead` adds to the 68 landmarks."""

LINES = (
    CONTOUR,
    *((17, 18, 19, 20, 21), (22, 23, 24, 25, 26)),  # brows
    *((28, 31), (31, 32, 33, 34, 35), (35, 28)),  # nose
    *((36, 37, 38, 39), (39, 40, 41, 36), (42, 43, 44, 45), (45, 46, 47, 42)),  # eyes
    *((48, 49, 50, 51, 52, 53, 54), (54, 55, 56, 57, 58, 59, 48)),  # mouth, outside
    *((60, 61, 62, 63, 64), (64, 65, 66, 67, 60)),  # mouth, inside
)
"""The landmarks that each line connects."""

CHANNELS = 1 + len(LINES)

MIRRORED = (0, 1, 3, 2, 6, 5, 4, 9, 10, 7, 8, 11, 12, 13, 14)
"""Order of the channels in a mirrored sketch, where left and right lines change places."""

FOREHEAD = 2 / 3
"""Height of the forehead divided by that of the jaw."""

CANNY = (100.0, 200.0)
"""Thresholds of cv2.Canny for the edges outside the face."""

MIN_END_DISTANCE = 0.1
"""Minimum distance of the middle point of a parabola from both ends, divided by its length."""

MAX_COORDINATE = 1e4
"""Pixels. Larger coordinates are clipped, because OpenCV cannot draw them."""

EYELIDS = (slice(6, 8), slice(8, 10))
"""The two LINES around each eye."""
IRIS_RADIUS = 0.21
"""In eye widths: an iris is about 12 mm wide, and an eye 28 mm."""
SCLERA = 96
"""The grey level of an open eye beside its iris."""


def draw(rgb: UInt8[np.ndarray, "h w 3"], landmarks: Float[np.ndarray, "n 2"]) -> UInt8[np.ndarray, "h w 15"]:
    """Returns the sketch (255 on the lines of the face and on edges outside it), then the distances to the lines.

    If the points include irises, the eyes are filled. All channels are 0 if landmarks are NaN.
    """
    return draw_over(edges(rgb), landmarks)


def edges(rgb: UInt8[np.ndarray, "h w 3"]) -> UInt8[np.ndarray, "h w"]:
    return cv2.Canny(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), *CANNY)


def draw_over(sketch: UInt8[np.ndarray, "h w"], landmarks: Float[np.ndarray, "n 2"]) -> UInt8[np.ndarray, "h w 15"]:
    """Draws as `draw` does, into `sketch`, which has the edges of the frame and is changed."""
    if np.isnan(landmarks).any():
        return np.zeros((*sketch.shape, CHANNELS), np.uint8)
    landmarks, irises = np.split(landmarks, [eyes.NUM_LANDMARKS])
    points = np.concatenate([landmarks, forehead(landmarks)])
    lines = [curve(points[list(line)]) for line in LINES]
    cv2.fillPoly(sketch, [lines[0]], 0)  # no edges inside the face
    eye_width = np.linalg.norm(np.diff(landmarks[eyes.CORNERS], axis=1), axis=-1).max()  # the less foreshortened eye
    for iris, lids in zip(irises, EYELIDS, strict=False):
        _fill_eye(sketch, np.concatenate(lines[lids]), iris=iris, radius=IRIS_RADIUS * float(eye_width))
    cv2.polylines(sketch, lines, False, 255)
    return cv2.merge([sketch, *(distance(line, *sketch.shape) for line in lines)])


def _fill_eye(
    sketch: UInt8[np.ndarray, "h w"], lids: np.ndarray, *, iris: Float[np.ndarray, "2"], radius: float
) -> None:
    """Draws the iris between the lids. Its outline is anti-aliased, so that it can move by less than a pixel."""
    rows, columns = np.nonzero(cv2.fillPoly(np.zeros_like(sketch), [lids], 1).view(bool))
    coverage = (radius + 0.5 - np.hypot(columns - iris[0], rows - iris[1])).clip(0, 1)
    sketch[rows, columns] = np.rint(SCLERA + (255 - SCLERA) * coverage)


def forehead(landmarks: Float[np.ndarray, "68 2"]) -> Float[np.ndarray, "15 2"]:
    """Estimates points on the forehead.

    They are the jaw, mirrored at the line between its ends and scaled to FOREHEAD of its height.
    """
    first, last = landmarks[0], landmarks[16]
    along = (last - first) / max(float(np.linalg.norm(last - first)), 1e-6)
    across = np.array([-along[1], along[0]])
    height = (landmarks[1:16] - first) @ across
    mirrored: np.ndarray = landmarks[1:16] - (1 + FOREHEAD) * height[:, None] * across
    return mirrored


def curve(points: Float[np.ndarray, "n 2"]) -> np.ndarray:
    """Fits a parabola to points 0 to 2, another to points 2 to 4, and so on.

    Returns int32 `m 1 2` for cv2.polylines.
    """
    curves = [parabola(points[first : first + 3]) for first in range(0, len(points) - 1, 2)]
    return np.rint(np.concatenate(curves).clip(-MAX_COORDINATE, MAX_COORDINATE)).astype(np.int32)[:, None]


def parabola(points: Float[np.ndarray, "n 2"]) -> Float[np.ndarray, "m 2"]:
    """Fits a parabola to three points and samples it once per pixel: y(x), or x(y) if it is steep.

    Returns the points unchanged if there are only two, or if the middle one is too close to an end.
    """
    extent = np.abs(points[-1] - points[0])
    axis = int(extent[1] > extent[0])  # 0: y(x), 1: x(y)
    over, values = points[:, axis], points[:, 1 - axis]
    length = over[-1] - over[0]
    to_middle = (over[1] - over[0]) * np.sign(length)
    if len(points) < 3 or not MIN_END_DISTANCE * abs(length) < to_middle < (1 - MIN_END_DISTANCE) * abs(length):
        return points
    at = np.linspace(over[0], over[-1], 1 + min(int(np.ceil(abs(length))), int(MAX_COORDINATE)))
    fitted = np.polyval(np.polyfit(over - over[0], values, 2), at - over[0])
    return np.stack([at, fitted] if axis == 0 else [fitted, at], axis=-1)


def distance(line: np.ndarray, height: int, width: int) -> UInt8[np.ndarray, "h w"]:
    """Returns a third of the L1 distance to the line in pixels, at most 255."""
    background = np.full((height, width), 255, np.uint8)
    cv2.polylines(background, [line], False, 0)
    left, top, columns, rows = cv2.boundingRect(~background)
    if not rows:
        return background
    # Outside the line's bounding box, the L1 distance is that of the nearest point of the box, plus the way to it.
    inside = cv2.distanceTransform(background[top : top + rows, left : left + columns], cv2.DIST_L1, 3)
    border = top, height - top - rows, left, width - left - columns
    pixels = cv2.copyMakeBorder(inside.clip(max=3 * 255).astype(np.uint16), *border, cv2.BORDER_REPLICATE)
    pixels += _steps_to(top, rows, height)[:, None]
    pixels += _steps_to(left, columns, width)
    return cv2.convertScaleAbs(pixels, alpha=1 / 3, beta=-1 / 3)  # the offset makes it round down


def _steps_to(start: int, length: int, side: int) -> UInt16[np.ndarray, " side"]:
    """Returns how far each row or column is from a range of them."""
    places = np.arange(side)
    return np.abs(places - places.clip(start, start + length - 1)).astype(np.uint16)
