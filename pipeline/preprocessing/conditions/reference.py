"""Warps a reference frame to later frames, along the motion of the conditioning maps alone.

The result is the guidance of Mallya et al. (World-Consistent Video-to-Video Synthesis, 2020), with optical flow in
place of their 3D points. models/reference_generator.py describes its channels.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.io import arrays, stored_flow
from pipeline.io.images.pixels import Picture, resized, round_to_uint8
from pipeline.preprocessing.conditions.edges import EdgeCondition
from pipeline.preprocessing.conditions.extra import ExtraMapCondition
from pipeline.preprocessing.conditions.maps import MapKind, Maps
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
BETTER_MATCH, REAL_MATCH = 0.6, 0.42
MATCH_MARGIN = 0.5
"""The direct flow to the reference replaces the composed one where its error is below these shares of the other's error
and of the outline's contrast, by this many levels. A weaker rule leaves seams, and matches what the reference lacks."""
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

    def advance(self, maps: Mapping[str, np.ndarray], kind: MapKind) -> MapMotion:
        """Takes the maps of the next frame. The flows are composed, so that the reference is resampled only once."""
        now = outline(maps, kind)
        if self.first is None or self.previous is None or self.flow is None:
            self.first, flow = now, np.zeros((*now.shape, 2), np.float32)
        else:
            step = _optical_flow(now, self.previous)
            composed = step + warping.warped(self.flow, step)
            # Composing drifts, and loses the background that an object has covered. Matching the first frame does not.
            direct = _optical_flow(now, self.first)
            is_better = _is_better_match(now, self.first, direct=direct, composed=composed)
            flow = np.where(is_better[..., None], direct, composed)
        self.previous, self.flow = now, flow
        mismatch = cv2.addWeighted(now, 0.5, warping.warped(self.first, flow), -0.5, NEUTRAL)
        rounded = stored_flow.as_float16(np.rint(flow / FLOW_STEP) * FLOW_STEP)  # as it is stored
        return MapMotion(stored_flow.as_float32(rounded), mismatch)


def guidance(reference: Picture, motion: MapMotion) -> Guidance:
    """Returns the warped reference, 255 where it covers the frame, and the mismatch, all at the reference's size."""
    size = reference.shape[1], reference.shape[0]
    covered = warping.stays_inside(motion.flow) * np.uint8(255)
    warped = warping.warped(reference, motion.flow, cv2.INTER_CUBIC)
    return cv2.merge([warped, resized(covered, size), resized(motion.mismatch, size)])


def without_reference(height: int, width: int) -> Guidance:
    """Returns grey that covers nothing."""
    return np.tile(np.array([NEUTRAL, NEUTRAL, NEUTRAL, 0, NEUTRAL], np.uint8), (height, width, 1))


def write_motion(maps: Maps, file: Path) -> None:
    """Stores the motion from each frame of a clip to its first."""
    tracker, kind = MapTracker(), maps.kind
    with arrays.writing(file, {}) as writer:
        for frame_maps in maps.read_each_frame(range(len(maps))):
            motion = tracker.advance(frame_maps, kind)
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
        grey = _relief(maps[condition.name], condition)
    return round_to_uint8(cv2.GaussianBlur(grey, (0, 0), BLUR))


def _relief(values: Float32[np.ndarray, "h w c"], condition: ExtraMapCondition) -> Float32[np.ndarray, "_ _"]:
    """Returns the levels of a map such as depth, with brighter slopes.

    They have the range of this frame, because that of the dataset changes with each new clip.
    """
    if condition.inverse:
        values = 1 / np.where(values > 0, values, np.inf)
    levels = _downscaled(np.nan_to_num(values, posinf=0, neginf=0).mean(axis=-1))
    low, high = np.percentile(levels, [1, 99])
    levels = ((levels - low) / (high - low or 1)).clip(0, 1).astype(np.float32)
    slope = np.hypot(cv2.Sobel(levels, -1, 1, 0), cv2.Sobel(levels, -1, 0, 1))
    return np.asarray(128 * (levels + np.sqrt(slope).clip(0, 1)), np.float32)


def _downscaled(image: np.ndarray) -> Float32[np.ndarray, "_ _"]:
    height, width = image.shape
    scale = min(1, MOTION_SIDE / min(height, width))
    return resized(image.astype(np.float32), (round(width * scale), round(height * scale)))


def _optical_flow(start: Outline, end: Outline) -> Float32[np.ndarray, "small_h small_w 2"]:
    dis = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    dis.setFinestScale(0)
    dis.setPatchStride(4)
    dis.setVariationalRefinementAlpha(12)  # less smooth than the default, so that it follows small objects
    return dis.calc(start, end, None)  # type: ignore[call-overload]


def _is_better_match(now: Outline, first: Outline, *, direct: np.ndarray, composed: np.ndarray) -> np.ndarray:
    def local_difference(other: np.ndarray) -> np.ndarray:
        return cv2.GaussianBlur(cv2.absdiff(now, other).astype(np.float32), (0, 0), MATCH_BLUR)

    direct_error, composed_error = (local_difference(warping.warped(first, flow)) for flow in (direct, composed))
    contrast = local_difference(cv2.blur(now, (MATCH_BLUR + 1,) * 2))
    return np.asarray(direct_error + MATCH_MARGIN < np.minimum(BETTER_MATCH * composed_error, REAL_MATCH * contrast))
