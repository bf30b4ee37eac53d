"""Finds the outline of a person in one image, with the network that also finds MediaPipe's keypoints."""

import threading

import cv2
import numpy as np

from pipeline.io.images.pixels import Picture, resized
from pipeline.io.keypoints import MIDDLE_OF_HIPS, NECK
from pipeline.preprocessing.keypoint_warp.geometry import Points, as_xy
from pipeline.preprocessing.keypoint_warp.keypoints import ARMS, body_size, has_guessed_wrist
from pipeline.vision.boxes import Box
from pipeline.vision.masks import Area, dilated, distance_to, eroded
from pipeline.vision.warping import sample_at
from pipeline.weights.networks.mediapipe import Square, network

REGION = 2.1
"""The network sees a square around the hips, which reaches this many times as far as the neck."""
UNSURE = 0.08
"""In shoulder widths. Within this distance of the network's coarse outline, the colours decide."""
MAX_SIZE = 100
"""For that, the image is downscaled until the shoulders are at most this many pixels wide."""
FOREARM_RADIUS = 0.1
"""In shoulder widths."""
BENDS = np.array(sorted(np.linspace(-0.4, 0.4, 17), key=abs))
"""In radians: the angles that are tried for a guessed forearm."""

_LOCK = threading.Lock()
"""The threads of a data loader share the network."""


def find_outline(rgb: Picture, points: Points) -> Area:
    hips, neck = as_xy(points[[MIDDLE_OF_HIPS, NECK]])
    with _LOCK:
        net = network("person_points")
        to_input = Square.from_centre_and_edge(hips, neck, REGION).to_input(net.size)
        square = cv2.warpAffine(rgb, to_input, (net.size, net.size), borderMode=cv2.BORDER_REPLICATE)
        logits = net.run(square / np.float32(255))[2][..., 0]
    flags = cv2.WARP_INVERSE_MAP | cv2.INTER_LINEAR
    coarse = cv2.warpAffine(logits, to_input, rgb.shape[1::-1], flags=flags, borderValue=-20) > 0
    return _along_colours(rgb, coarse, body_size(points)) if coarse.any() else coarse


def with_fitted_wrists(points: Points, person: Area) -> Points:
    """Turns each guessed forearm by the smallest angle that puts it inside the person."""
    fitted, depth = points.copy(), (distance_to(~person) / body_size(points)).clip(max=FOREARM_RADIUS)
    for arm in (arm for arm in ARMS if has_guessed_wrist(points[arm])):
        elbow, wrist = points[arm[1:]]
        forearms = (wrist - elbow) * np.exp(1j * BENDS)
        samples = as_xy(elbow + np.outer(forearms, np.linspace(0, 1, 16)))
        fitted[arm[2]] = elbow + forearms[sample_at(depth, samples).round(2).sum(axis=1).argmax()]
    return fitted


def _along_colours(rgb: Picture, coarse: Area, size: float) -> Area:
    """Moves the outline to the nearest change of colour, with GrabCut (Rother et al., 2004)."""
    box, scale = Box.around_mask(coarse, round(3 * UNSURE * size)), min(1, MAX_SIZE / size)
    small_size = max(1, round(box.width * scale)), max(1, round(box.height * scale))
    inside = resized(coarse[box.slices].astype(np.float32), small_size) > 0.5
    is_sure = distance_to(inside) + distance_to(~inside) > UNSURE * size * scale
    if not ((is_sure & inside).any() and (is_sure & ~inside).any()):
        return coarse
    labels = (inside + np.where(is_sure, cv2.GC_BGD, cv2.GC_PR_BGD)).astype(np.uint8)  # foreground labels are odd
    cv2.setRNGSeed(0)
    cv2.grabCut(resized(rgb[box.slices], small_size), labels, None, None, None, 1, cv2.GC_INIT_WITH_MASK)  # type: ignore[call-overload]
    radius = round(UNSURE * size * scale / 2)  # a print in the background's colour would leave a notch
    closed = eroded(dilated((labels % 2).astype(np.float32), radius), radius)
    fine = coarse.copy()
    fine[box.slices] = cv2.resize(cv2.GaussianBlur(closed, (0, 0), 1), box[2:]) > 0.5
    return fine
