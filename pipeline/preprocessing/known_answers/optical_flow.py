"""Checks optical flow on a frame that is shifted and zoomed by known amounts."""

from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Bool, Float

from pipeline import params
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.preprocessing import backends
from pipeline.preprocessing.backends.optical_flow import KnownMotion, Measure
from pipeline.preprocessing.known_answers.verdicts import BAD_WEIGHTS, Verdict
from pipeline.preprocessing.optical_flow import scaled_measure
from pipeline.vision.warping import pixel_grid, sample_at

SHIFT = (5.0, -4.0)
ZOOM = (2.0, -1.5)
"""In pixels, for x and y: the motion of the centre, and the further motion at the right and bottom edge.
Both axes differ in sign and length, so that every mix-up shows."""
SIDE = 256
"""The motion grows with frames whose shorter side is longer than this."""
SMALLEST_SIDE = 128
"""Frames are upscaled until the backend sees this shorter side. RAFT is unreliable on smaller ones."""
MOST_ERROR = 0.25
"""Relative to the error of no motion. Flow with half the scale has 0.5."""
MOST_SCALE_ERROR = 0.12
"""In each axis. An adapter that resizes the frames, but not the vectors, may stay below MOST_ERROR."""
LEAST_CORNER = 2e-5
"""A pixel has texture if the smaller eigenvalue of its structure tensor exceeds this: about a grey level per pixel."""
LEAST_TEXTURED = 0.02
"""A share of the frame."""

Vectors = Float[np.ndarray, "n 2"]


def check_clip(clips: Path, p: params.OpticalFlow, device: str, **_unused: object) -> list[Verdict]:
    measure = backends.load(p, clips=clips, device=device)
    if isinstance(measure, KnownMotion):
        return [Verdict("not checked", "the backend reads stored flow")]
    frames = arrays.reading(clips / "frames.zip")["rgb"]
    return [check(measure, frames[len(frames) // 2], p.scale)]


def check(measure: Measure, rgb: Picture, scale: float = 1.0) -> Verdict:
    """Checks a backend on known motions of an image. `scale`: the setting `optical_flow.scale`."""
    if (factor := SMALLEST_SIDE / (min(rgb.shape[:2]) * scale)) > 1:
        rgb = cv2.resize(rgb, None, fx=factor, fy=factor, interpolation=cv2.INTER_CUBIC)
    height, width = rgb.shape[:2]
    grid = pixel_grid(height, width)
    growth = max(1 / scale, min(height, width) / SIDE)
    motion = (growth * (SHIFT + (2 * grid / (width, height) - 1) * ZOOM)).astype(np.float32)
    truth = np.stack([motion, -motion])  # the constant output of an untrained network could match one of them
    moved = np.stack([sample_at(rgb, points, cv2.INTER_CUBIC) for points in grid + truth])
    scored = np.stack([_textured(frame, growth, margin=int(np.abs(motion).max()) + 2) for frame in moved])
    if scored.mean() < LEAST_TEXTURED:
        return Verdict("not checked", "the frame has too little texture")
    flow = scaled_measure(measure, scale)(moved, np.stack([rgb, rgb]))[scored]
    truth = truth[scored]
    error, of_no_motion = _end_point_error(flow, truth), _end_point_error(0 * truth, truth)
    figure = f"end-point error {error:.2f} px (no motion: {of_no_motion:.2f})"
    if error <= MOST_ERROR * of_no_motion and np.abs(_gains(flow, truth) - 1).max() <= MOST_SCALE_ERROR:
        return Verdict("passed", "recovers a known shift and zoom", figure)
    return Verdict("failed", _likely_cause(flow, truth, MOST_ERROR * of_no_motion), figure)


def _textured(rgb: Picture, growth: float, *, margin: int) -> Bool[np.ndarray, "h w"]:
    """Returns the pixels whose motion is visible in both axes, and which stay in the frame."""
    small = cv2.resize(rgb, None, fx=1 / growth, fy=1 / growth, interpolation=cv2.INTER_AREA)
    corners = cv2.cornerMinEigenVal(cv2.cvtColor(small, cv2.COLOR_RGB2GRAY), 7)
    return np.pad(cv2.resize(corners, rgb.shape[1::-1])[margin:-margin, margin:-margin] > LEAST_CORNER, margin)


def _end_point_error(flow: Vectors, truth: Vectors) -> float:
    return float(np.linalg.norm(flow - truth, axis=1).mean())


def _gains(flow: Vectors, truth: Vectors) -> Float[np.ndarray, " 2"]:
    """Returns the factors from the true dx and dy to the measured ones, by least squares."""
    return (flow * truth).sum(axis=0, dtype=float) / np.square(truth).sum(axis=0, dtype=float)


def _likely_cause(flow: Vectors, truth: Vectors, most_error: float) -> str:
    repaired = {
        "dx and dy seem to be swapped": flow[:, ::-1],
        "the sign seems to be wrong: the flow must lead from the first frame to the second": -flow,
        "the sign of dx seems to be wrong": flow * (-1, 1),
        "the sign of dy seems to be wrong": flow * (1, -1),
    }
    x, y = _gains(flow, truth)
    if x > 0 and y > 0 and _end_point_error(flow / (x, y), truth) <= most_error:
        return f"the scale seems to be wrong: dx and dy are {x:.2g} and {y:.2g} times the motion in pixels"
    errors = {cause: _end_point_error(vectors, truth) for cause, vectors in repaired.items()}
    best = min(errors, key=errors.__getitem__)
    return best if errors[best] <= most_error else BAD_WEIGHTS
