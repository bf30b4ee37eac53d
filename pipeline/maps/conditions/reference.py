"""Warps a reference frame to later frames, along the motion of the conditioning maps alone.

The result is the guidance of Mallya et al. (World-Consistent Video-to-Video Synthesis, 2020), with optical flow in
place of their 3D points. models/reference_generator.py describes its channels.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.io import arrays, stored_flow
from pipeline.io.images.pixels import Picture, resized, round_to_uint8
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.maps import MapKind, Maps
from pipeline.vision import warping

Guidance = UInt8[np.ndarray, "h w 5"]
Outline = UInt8[np.ndarray, "small_h small_w"]
"""The maps of a frame as a grey image, in which optical flow can be measured."""

MOTION_SIDE = 120
"""Motion is measured in maps that are downscaled to this shorter side, in pixels."""
BLUR = 0.7
"""The standard deviation of an outline's blur, in pixels. A line of one pixel has no gradient to follow."""
MATCH_BLUR = 8
"""The error of a flow is the difference of the outlines that it aligns, averaged over this many pixels."""
BETTER_MATCH, MATCH_MARGIN = 0.9, 0.5
"""The direct flow to the reference replaces the composed one where error + MATCH_MARGIN < BETTER_MATCH * the other's
error. That also fills new areas with similar parts of the reference. A stricter rule smears them instead."""
CUT_CORRELATION, CUT_DROP, RECENT_FRAMES = 0.6, 0.68, 4
"""A cut is detected if the correlation is below both CUT_CORRELATION and CUT_DROP times its recent minimum.
The minimum is used because the held frames of an animation correlate perfectly."""
DETAIL_BLUR = 3
"""The detail of an image is what a blur of this many pixels removes."""
SAME_DETAIL = 0.14
"""The detail of two outlines correlates less than this across a cut, and about 0.6 between successive frames."""
DISTORTIONS = 1.5, 3.0
"""The coverage falls from 1 to 0 between these factors of stretching or compression."""
FAR_LEVEL = 0.02
"""An offset for normalized depth, so that noise in the distance gives no outlines."""
FLOW_STEP = 1 / 32
"""The flow is rounded to this many pixels, so that files are smaller."""
NEUTRAL = 128


@dataclass(frozen=True)
class MapMotion:
    flow: Float32[np.ndarray, "small_h small_w 2"]
    """From a frame to its reference, in pixels of the outline."""
    mismatch: Outline
    """NEUTRAL plus half the difference between the frame's outline and the warped outline of the reference."""


@dataclass
class MapTracker:
    """Follows the maps of successive frames back to those of the first."""

    first: Outline | None = None
    previous: Outline | None = None
    flow: Float32[np.ndarray, "small_h small_w 2"] | None = None
    correlations: list[float] = field(default_factory=list)
    """The correlation of each recent outline with its warped predecessor."""

    @property
    def is_after_cut(self) -> bool:
        """Whether the last frame begins another shot. The cut detection for videos misses most cuts in edges."""
        *recent, last = self.correlations or [1.0]
        return last < min(CUT_CORRELATION, CUT_DROP * min(recent, default=0))

    def advance(self, now: Outline) -> MapMotion:
        """Takes the outline of the next frame. The flows are composed, so that the reference is resampled only once."""
        if self.first is None or self.previous is None or self.flow is None:
            self.first, flow = now, np.zeros((*now.shape, 2), np.float32)
        else:
            step = _optical_flow(now, self.previous)
            correlation = cv2.matchTemplate(now, warping.warped(self.previous, step), cv2.TM_CCOEFF_NORMED).item()
            self.correlations = [*self.correlations[-RECENT_FRAMES:], correlation]
            composed = step + warping.warped(self.flow, step)
            # Composing drifts, and loses the background that an object has covered. Matching the first frame does not.
            direct = _optical_flow(now, self.first)
            direct_error, composed_error = _error(now, self.first, direct), _error(now, self.first, composed)
            is_better = direct_error + MATCH_MARGIN < BETTER_MATCH * composed_error
            flow = np.where(is_better[..., None], direct, composed)
        self.previous, self.flow = now, flow
        return self.motion()

    def is_continued_by(self, now: Outline) -> bool:
        """Returns whether a frame could be the next one of the shot.

        A flexible flow can align even unrelated outlines roughly, so their detail must also match under a smooth one.
        """
        assert self.previous is not None
        smooth_flow = cv2.GaussianBlur(_optical_flow(now, self.previous), (0, 0), MATCH_BLUR)
        if _detail_correlation(now, warping.warped(self.previous, smooth_flow)) < SAME_DETAIL:
            return False
        trial = replace(self, correlations=self.correlations or [CUT_CORRELATION])
        trial.advance(now)
        return not trial.is_after_cut

    def motion(self) -> MapMotion:
        """Returns the motion of the last frame."""
        assert self.first is not None and self.previous is not None and self.flow is not None
        mismatch = cv2.addWeighted(self.previous, 0.5, warping.warped(self.first, self.flow), -0.5, NEUTRAL)
        rounded = stored_flow.as_float16(np.rint(self.flow / FLOW_STEP) * FLOW_STEP)  # as it is stored
        return MapMotion(stored_flow.as_float32(rounded), mismatch)


def guidance(reference: Picture, motion: MapMotion) -> Guidance:
    """Returns the warped reference, its coverage from 0 to 255, and the mismatch, all at the reference's size."""
    size = reference.shape[1], reference.shape[0]
    covered = round_to_uint8(255 * _coverage(motion.flow))
    warped = warping.warped(reference, motion.flow, cv2.INTER_CUBIC)
    return cv2.merge([warped, resized(covered, size), resized(motion.mismatch, size)])


def _coverage(flow: Float32[np.ndarray, "h w 2"]) -> Float32[np.ndarray, "h w"]:
    """Returns 0 outside of the reference, and where the flow stretches or tears it, as behind a moving object.

    The distortion is the larger of s_max and 1 / s_min, the singular values of the warp's Jacobian.
    """
    (a, c), (b, d) = (cv2.split(cv2.Sobel(flow, -1, dx, dy, scale=1 / 8)) for dx, dy in ((1, 0), (0, 1)))
    mean, half_difference = cv2.magnitude(2 + a + d, c - b) / 2, cv2.magnitude(a - d, c + b) / 2
    distortion = np.maximum(mean + half_difference, 1 / np.maximum(mean - half_difference, 1e-3))
    return np.asarray(np.interp(distortion, DISTORTIONS, [1, 0]) * warping.stays_inside(flow), np.float32)


def without_reference(height: int, width: int) -> Guidance:
    """Returns grey that covers nothing."""
    return np.tile(np.array([NEUTRAL, NEUTRAL, NEUTRAL, 0, NEUTRAL], np.uint8), (height, width, 1))


def write_motion(maps: Maps, file: Path) -> None:
    """Stores the motion from each frame of a clip to its first."""
    tracker, kind = MapTracker(), maps.kind
    with arrays.writing(file, {}) as writer:
        for frame_maps in maps.read_each_frame(range(len(maps))):
            motion = tracker.advance(outline(frame_maps, kind))
            writer.append("flow", stored_flow.as_float16(motion.flow))
            writer.append("mismatch", motion.mismatch)


def read_motion(file: Path, t: int) -> MapMotion:
    stored = arrays.reading(file)
    return MapMotion(stored_flow.as_float32(stored["flow"][t]), stored["mismatch"][t])


def outline(maps: Mapping[str, np.ndarray], kind: MapKind) -> Outline:
    """Draws the map that shows the motion best: the edges, or else the labels, or else the first extra map."""
    if kind.has(EdgeCondition):
        grey = _downscaled(maps["edge"][..., 0])
        grey *= 1.5 * np.sqrt(len(maps["edge"]) / len(grey))  # averaging makes lines fainter
    elif kind.palette:
        grey = _downscaled(maps["label"] * np.uint8(97))  # it overflows, so that similar ids get different levels
    else:
        condition = next(condition for condition in kind if isinstance(condition, ExtraMapCondition))
        grey = _creases(maps[condition.name], condition)
    return round_to_uint8(cv2.GaussianBlur(grey, (0, 0), BLUR))


def alignment(image: Picture, lines: Outline, kind: MapKind) -> float:
    """Returns the correlation of an image's gradients with the outline of a frame's maps. Colours do not matter."""
    if kind.palette and not kind.has(EdgeCondition):  # the outline has regions
        lines = _gradients(lines[..., None])
    gradients = cv2.GaussianBlur(_downscaled(_gradients(image)), (0, 0), BLUR)
    return _detail_correlation(gradients, cv2.GaussianBlur(lines, (0, 0), BLUR))


def _detail_correlation(first: np.ndarray, second: np.ndarray) -> float:
    first, second = (grey - cv2.GaussianBlur(grey.astype(np.float32), (0, 0), DETAIL_BLUR) for grey in (first, second))
    return cv2.matchTemplate(first, second, cv2.TM_CCOEFF_NORMED).item()


def _gradients(image: UInt8[np.ndarray, "h w c"]) -> Float32[np.ndarray, "h w"]:
    """Returns the square root of the largest gradient of any channel, so that faint borders also count."""
    dx, dy = (np.atleast_3d(cv2.Sobel(image, cv2.CV_32F, *order)) for order in ((1, 0), (0, 1)))
    return np.sqrt(np.hypot(dx, dy).max(axis=-1))


def _creases(values: Float32[np.ndarray, "h w c"], condition: ExtraMapCondition) -> Float32[np.ndarray, "_ _"]:
    """Draws the steps and creases of a map such as depth: sqrt(|Laplacian| / value).

    Planes stay black, because their depth changes without moving with them. The scale of the values does not matter.
    """
    if condition.inverse:
        values = 1 / np.where(values > 0, values, np.inf)
    levels = _downscaled(np.nan_to_num(values, posinf=0, neginf=0).mean(axis=-1))
    levels = (levels - levels.min()) / (np.ptp(levels) or 1) + FAR_LEVEL
    curvature = np.abs(cv2.Laplacian(levels, -1, ksize=3)) / cv2.blur(levels, (3, 3))
    return np.pad(255 * np.sqrt(curvature[1:-1, 1:-1].clip(0, 1)), 1, mode="edge").astype(np.float32)


def _downscaled(image: np.ndarray) -> Float32[np.ndarray, "_ _"]:
    height, width = image.shape
    scale = min(1, MOTION_SIDE / min(height, width))
    return resized(image.astype(np.float32), (round(width * scale), round(height * scale)))


def _optical_flow(start: Outline, end: Outline) -> Float32[np.ndarray, "small_h small_w 2"]:
    dis = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    dis.setFinestScale(0)
    dis.setPatchStride(4)
    dis.setVariationalRefinementAlpha(12)  # less smooth than the default, so that it follows small objects
    return dis.calc(start, end, None)


def _error(now: Outline, first: Outline, flow: np.ndarray) -> np.ndarray:
    difference = cv2.absdiff(now, warping.warped(first, flow)).astype(np.float32)
    return cv2.GaussianBlur(difference, (0, 0), MATCH_BLUR)
