"""How the background moves from one small frame to the next, also where objects hide it.

The motion is the camera's homography plus a smooth residual for parallax. Both are measured around the objects.
"""

from dataclasses import dataclass

import cv2
import numpy as np
from jaxtyping import Float32

from pipeline.io.images.pixels import Picture, resized
from pipeline.vision.inpainting import smooth_fill
from pipeline.vision.masks import Area, grown
from pipeline.vision.warping import Flow, Grey, optical_flow, similarity, stays_inside, warped
from vid2vid_apps.shared.camera import camera_flow

PARALLAX = 0.6
PARALLAX_SHARE = 0.5
"""A residual up to PARALLAX pixels plus this share of the camera's motion is parallax.
A larger one is something that moves by itself."""
TEXTURE = 4.0
"""In levels a pixel. Flow counts less where the gradient is lower."""
MIN_FLOW_SIDE = 32
"""In pixels. OpenCV's flow needs this much."""
SAME_LIGHT = 0.04
"""Pixels whose brightness changes by a larger share than the median's show something else, not another light."""


@dataclass(frozen=True)
class BackgroundMotion:
    flow: Flow
    """Leads from this frame to the other one."""
    moving: Area
    """What moves otherwise than the background."""
    gain: Float32[np.ndarray, "3"]
    """How many times brighter this frame is than the other one, in each channel."""
    measured: Flow
    """The flow of each pixel, also of what moves. It is only right where both frames show the pixel."""


def background_motion(rgb: Picture, other: Picture, *, hidden: Area, other_hidden: Area) -> BackgroundMotion:
    """Measures how the background moves from a frame to another. The `hidden` areas of both are left out."""
    grey, other_grey = (cv2.cvtColor(picture, cv2.COLOR_RGB2GRAY) for picture in (rgb, other))
    camera = camera_flow(grey, other_grey, hidden | other_hidden)
    visible = ~hidden & (warped(other_hidden.astype(np.uint8), camera) == 0) & stays_inside(camera)
    gain = _gain(rgb, warped(other, camera), visible)
    aligned = cv2.convertScaleAbs(warped(other_grey, camera, cv2.INTER_CUBIC), alpha=float(gain[1]))
    aligned = np.where(visible, aligned, grey)  # so the objects do not drag the flow along
    residual = optical_flow(grey, aligned) if min(grey.shape) >= MIN_FLOW_SIDE else np.zeros_like(camera)
    speed = cv2.magnitude(*cv2.split(camera))
    moving = visible & (cv2.magnitude(*cv2.split(residual)) > PARALLAX + PARALLAX_SHARE * speed)
    measured = residual + warped(camera, residual)
    if not camera.any():
        return BackgroundMotion(camera, moving, gain, measured)
    weight = (
        _texture(grey) * similarity(grey, warped(aligned, residual), blur=2, levels=12) * ~grown(moving | ~visible, 3)
    )
    residual = _fill_residual(residual, weight)
    return BackgroundMotion(residual + warped(camera, residual), moving, gain, measured)


def _texture(grey: Grey) -> np.ndarray:
    gradient = cv2.magnitude(*(cv2.Sobel(grey, cv2.CV_32F, dx, 1 - dx, scale=1 / 8) for dx in (0, 1)))
    return np.minimum(cv2.blur(gradient, (5, 5)) / TEXTURE, 1) ** 2


def _fill_residual(residual: Flow, weight: np.ndarray) -> Flow:
    """Continues the residual flow smoothly into where its weight is low.

    It works at half the size, which is enough for a smooth result.
    """
    size = weight.shape[::-1]
    half = size[0] // 2, size[1] // 2
    return resized(smooth_fill(resized(residual, half), resized(weight, half)), size)


def _gain(rgb: Picture, aligned: Picture, visible: Area) -> Float32[np.ndarray, "3"]:
    """Returns how many times brighter a frame is than the aligned one, in each channel.

    Compares means of small squares.

    Single pixels would bias the gain, because warping has blurred one of the frames.
    """
    inside = ~grown(~visible, 4)[::4, ::4]
    now, before = (cv2.boxFilter(picture, cv2.CV_32F, (9, 9))[::4, ::4][inside] + 1 for picture in (rgb, aligned))
    if not len(now):
        return np.ones(3, np.float32)
    change = np.log(now[:, 1] / before[:, 1])
    same = np.abs(change - np.quantile(change, 0.5, method="lower")) < SAME_LIGHT
    return (now[same].sum(axis=0, dtype=float) / before[same].sum(axis=0, dtype=float)).astype(np.float32)
