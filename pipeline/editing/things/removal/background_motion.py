"""How the background moves from one small frame to the next, also where things hide it.

The motion is the camera's homography plus a smooth residual for parallax. Both are measured around the things.
"""

from dataclasses import dataclass

import cv2
import numpy as np
from jaxtyping import Float32

from pipeline.editing.things.removal.inpainting import Area, grown, smooth_fill
from pipeline.io.images.pixels import Picture, resized
from pipeline.warping import Flow, Grey, pixel_grid, similarity, warped

POINTS_A_ROW = 32
"""The homography is fitted to a grid of points."""
WINDOW = 15
"""In pixels: the side of the square that is followed around each point."""
MIN_POINTS = 8
"""With fewer followed points, the camera counts as still."""
MIN_HOMOGRAPHY_POINTS = 40
"""With fewer, a homography would bend wildly beside them. Then the camera only shifts, turns and zooms."""
INLIER = 0.7
"""In pixels: how far a point may be from the homography."""
STILL = 0.03
"""In pixels a frame. Less motion is noise, which would add up and make the fill creep."""
PARALLAX = 0.6
PARALLAX_SHARE = 0.5
"""A residual up to PARALLAX pixels plus this share of the camera's motion is parallax. A larger one is something that moves by itself."""
TEXTURE = 4.0
"""In levels a pixel. Flow counts less where the gradient is lower."""
MIN_FLOW_SIDE = 32
"""In pixels. OpenCV's flow needs this much."""
SAME_LIGHT = 0.04
"""Pixels whose brightness changes by a larger share than the median's show something else, not another light."""


@dataclass(frozen=True)
class Motion:
    flow: Flow
    """Leads from this frame to the other one."""
    moving: Area
    """What moves otherwise than the background."""
    gain: Float32[np.ndarray, "3"]
    """How many times brighter this frame is than the other one, in each channel."""


def background_motion(rgb: Picture, other: Picture, *, hidden: Area, other_hidden: Area) -> Motion:
    grey, other_grey = (cv2.cvtColor(one, cv2.COLOR_RGB2GRAY) for one in (rgb, other))
    camera = _camera_flow(grey, other_grey, hidden | other_hidden)
    visible = ~hidden & (warped(other_hidden.astype(np.uint8), camera) == 0) & stays_inside(camera)
    gain = _gain(rgb, warped(other, camera), visible)
    aligned = cv2.convertScaleAbs(warped(other_grey, camera, cv2.INTER_CUBIC), alpha=float(gain[1]))
    aligned = np.where(visible, aligned, grey)  # so the things do not drag the flow along
    residual = _dense_flow(grey, aligned)
    speed = cv2.magnitude(*cv2.split(camera))
    moving = visible & (cv2.magnitude(*cv2.split(residual)) > PARALLAX + PARALLAX_SHARE * speed)
    if not camera.any():
        return Motion(camera, moving, gain)
    weight = _texture(grey) * similarity(grey, warped(aligned, residual), blur=2, levels=12) * ~grown(moving | ~visible, 3)
    residual = _continued(residual, weight)
    return Motion(residual + warped(camera, residual), moving, gain)


def inverse(flow: Flow) -> Flow:
    """Solves back(p) = -flow(p + back(p)) by iteration."""
    back = -flow
    for _ in range(3):
        back = -warped(flow, back)
    return back


def stays_inside(flow: Flow) -> Area:
    height, width = flow.shape[:2]
    return cv2.inRange(flow + pixel_grid(height, width), (-0.5, -0.5), (width - 0.5, height - 0.5)) > 0  # type: ignore[call-overload]


def _camera_flow(grey: Grey, other: Grey, hidden: Area) -> Flow:
    grid = pixel_grid(*grey.shape)
    start, end = _followed_points(grey, other, hidden)
    if len(start) < MIN_POINTS or np.median(np.linalg.norm(end - start, axis=-1)) < STILL:
        return np.zeros_like(grid)
    if len(start) >= MIN_HOMOGRAPHY_POINTS:
        homography, _ = cv2.findHomography(start, end, cv2.RANSAC, INLIER)
        if homography is not None:
            return cv2.perspectiveTransform(grid, homography) - grid
    matrix, _ = cv2.estimateAffinePartial2D(start, end, ransacReprojThreshold=INLIER)
    return np.zeros_like(grid) if matrix is None else cv2.transform(grid, matrix) - grid


def _followed_points(grey: Grey, other: Grey, hidden: Area) -> tuple[np.ndarray, np.ndarray]:
    """Returns points of the background in both frames. Only those count that also find their way back."""
    step = max(3, max(grey.shape) // POINTS_A_ROW)
    on_grid = np.s_[step // 2 :: step, step // 2 :: step]
    start = pixel_grid(*grey.shape)[on_grid][~grown(hidden, WINDOW // 2)[on_grid]]
    if not len(start):
        return start, start
    end, found = _lucas_kanade(grey, other, start)
    back, found_back = _lucas_kanade(other, grey, end)
    good = found & found_back & (np.linalg.norm(back - start, axis=-1) < INLIER)
    return start[good], end[good]


def _lucas_kanade(grey: Grey, other: Grey, points: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    moved, found, _ = cv2.calcOpticalFlowPyrLK(grey, other, points, None, winSize=(WINDOW, WINDOW), maxLevel=4)  # type: ignore[call-overload]
    return moved, found.ravel() > 0


def _dense_flow(grey: Grey, other: Grey) -> Flow:
    if min(grey.shape) < MIN_FLOW_SIDE:
        return np.zeros((*grey.shape, 2), np.float32)
    finder = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    return finder.calc(grey, other, None)  # type: ignore[call-overload]


def _texture(grey: Grey) -> np.ndarray:
    gradient = cv2.magnitude(*(cv2.Sobel(grey, cv2.CV_32F, dx, 1 - dx, scale=1 / 8) for dx in (0, 1)))
    return np.minimum(cv2.blur(gradient, (5, 5)) / TEXTURE, 1) ** 2


def _continued(residual: Flow, weight: np.ndarray) -> Flow:
    """Works at half the size, which is enough for a smooth result."""
    size = weight.shape[::-1]
    half = size[0] // 2, size[1] // 2
    return resized(smooth_fill(resized(residual, half), resized(weight, half)), size)


def _gain(rgb: Picture, aligned: Picture, visible: Area) -> Float32[np.ndarray, "3"]:
    """Compares means of small squares. Single pixels would bias the gain, because warping has blurred one of the frames."""
    inside = ~grown(~visible, 4)[::4, ::4]
    now, before = (cv2.boxFilter(one, cv2.CV_32F, (9, 9))[::4, ::4][inside] + 1 for one in (rgb, aligned))
    if not len(now):
        return np.ones(3, np.float32)
    change = np.log(now[:, 1] / before[:, 1])
    same = np.abs(change - np.quantile(change, 0.5, method="lower")) < SAME_LIGHT
    return (now[same].sum(axis=0, dtype=float) / before[same].sum(axis=0, dtype=float)).astype(np.float32)
