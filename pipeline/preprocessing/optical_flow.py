"""clips -> optical_flow: the motion from each frame to earlier frames, with its confidence.

A stride k stands for the motion from frame t to frame t - k. optical_flow_<k> has (dx, dy) in pixels, and
confidence_<k> is 0 to 255.
"""

from collections import deque
from collections.abc import Collection, Iterator, Sequence
from functools import partial
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Float16, Float32, UInt8

from pipeline import params
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.io import arrays, stored_flow
from pipeline.io.images.pixels import resized
from pipeline.preprocessing import backends
from pipeline.preprocessing.backends.optical_flow import KnownMotion, Measure, Motion
from pipeline.runtime.prefetch import background_writer, read_ahead
from pipeline.runtime.progress import track_frames
from pipeline.vision.warping import bands, pixel_grid, sample_at

ROUNDING = 1 / 16
"""Flow is rounded to multiples of this many pixels, so that files are smaller."""

ERROR = 0.02
"""Difference of colours at which the confidence is 1/2. NVIDIA's vid2vid only uses pixels with smaller ones."""

MIN_SIDE = 16
"""Frames are not scaled to fewer pixels than this. OpenCV's DIS fails with smaller ones."""


def run_clip(clips: Path, p: params.OpticalFlow, context: StageContext) -> None:
    """Writes `optical_flow.zip` with the arrays of pipeline/io/stored_flow.py."""
    backend: Measure | KnownMotion = backends.load(p, clips=clips, device=context.device)
    strides = sorted(set(p.strides))
    clip, attributes = arrays.reading(clips / "frames.zip"), {**context.made_by, "strides": strides}
    rgb = clip["rgb"]
    size = rgb.shape[2], rgb.shape[1]
    measure_all = partial(measure_motions, strides=strides, forward_only=p.coarse_strides, round_trip=p.round_trip)
    if isinstance(backend, KnownMotion):
        motions = backend.motions(strides)
    elif p.store_scaled and p.scale < 1 and clip.attributes.get("split") == "train":
        small = _scaled_size(size, p.scale)
        frames = (resized(rgb.take_for_size([t], small)[0], small) for t in range(len(rgb)))
        motions = _in_pixels_of(size, measure_all(backend, track_frames(read_ahead(frames), context.bar, len(rgb))))
        attributes["upscale_to"] = size
    else:
        motions = measure_all(scaled_measure(backend, p.scale), track_frames(read_ahead(rgb), context.bar, len(rgb)))
    with (
        arrays.writing(context.out / "optical_flow.zip", attributes) as writer,
        background_writer(writer.append) as append,
    ):
        for by_stride in motions:
            for k, motion in by_stride.items():
                flow = stored_flow.as_float32(motion.optical_flow)
                if k in p.coarse_strides:
                    coarse = flow if "upscale_to" in attributes else stored_flow.shrink(flow)
                    append(f"{stored_flow.COARSE}{k}", _round_flow(coarse))
                else:
                    append(f"optical_flow_{k}", _round_flow(flow))
                    append(f"confidence_{k}", _binary(motion.confidence) if p.binary_confidence else motion.confidence)


def _scaled_size(size: tuple[int, int], scale: float) -> tuple[int, int]:
    return max(MIN_SIDE, round(size[0] * scale)), max(MIN_SIDE, round(size[1] * scale))


def _in_pixels_of(size: tuple[int, int], motions: Iterator[dict[int, Motion]]) -> Iterator[dict[int, Motion]]:
    """Lengthens the vectors of downscaled frames to pixels of frames of this width and height."""
    for by_stride in motions:
        yield {
            k: Motion(
                _lengthened(motion.optical_flow, np.divide(size, motion.confidence.shape[::-1])), motion.confidence
            )
            for k, motion in by_stride.items()
        }


def _lengthened(
    flow: Float32[np.ndarray, "h w 2"], factors: Sequence[float] | np.ndarray
) -> Float32[np.ndarray, "h w 2"]:
    """Multiplies dx and dy. NumPy is ten times as fast with whole rows as with pairs."""
    row = np.tile(np.array(factors, np.float32), (flow.shape[1], 1))
    return np.asarray(flow * row)


def _round_flow(flow: Float32[np.ndarray, "h w 2"]) -> Float16[np.ndarray, "h w 2"]:
    return stored_flow.as_float16(np.rint(flow / ROUNDING) * ROUNDING)


def _binary(confidence: UInt8[np.ndarray, "h w"]) -> UInt8[np.ndarray, "h w"]:
    return (confidence >= arrays.CONFIDENT) * np.uint8(255)


def scaled_measure(measure: Measure, scale: float) -> Measure:
    """Returns a `Measure` that resizes frames by `scale` for the backend, and resizes the flow back."""
    if scale == 1:
        return measure

    def measure_scaled(
        source: UInt8[np.ndarray, "b h w 3"], target: UInt8[np.ndarray, "b h w 3"]
    ) -> Float32[np.ndarray, "b h w 2"]:
        height, width = source.shape[1:3]
        size = _scaled_size((width, height), scale)
        method = cv2.INTER_AREA if scale < 1 else cv2.INTER_LINEAR
        scaled = (
            np.stack([cv2.resize(frame, size, interpolation=method) for frame in frames]) for frames in (source, target)
        )
        flows = [cv2.resize(flow, (width, height), interpolation=cv2.INTER_LINEAR) for flow in measure(*scaled)]
        return np.stack([_lengthened(flow, (width / size[0], height / size[1])) for flow in flows])

    return measure_scaled


def measure_motions(
    measure: Measure,
    frames: Iterator[UInt8[np.ndarray, "h w 3"]],
    strides: list[int],
    forward_only: Collection[int] = (),
    *,
    round_trip: bool = True,
) -> Iterator[dict[int, Motion]]:
    """Yields a dictionary for each frame: stride k -> motion.
    The motion and its confidence are 0 for the first k frames.

    The strides in `forward_only` take half the time, and their confidence is always 0.
    """
    recent: deque[np.ndarray] = deque(maxlen=max(strides) + 1)
    for frame in frames:
        recent.append(frame)
        unknown = Motion(np.zeros((*frame.shape[:2], 2), np.float32), np.zeros(frame.shape[:2], np.uint8))
        yield {
            k: _motion(measure, frame, recent[-1 - k], k in forward_only, round_trip) if k < len(recent) else unknown
            for k in strides
        }


def _motion(
    measure: Measure,
    frame: UInt8[np.ndarray, "h w 3"],
    earlier: UInt8[np.ndarray, "h w 3"],
    forward_only: bool,
    round_trip: bool,
) -> Motion:
    if forward_only or not round_trip:
        flows = measure(frame[None], earlier[None])
    else:
        flows = measure(np.stack([frame, earlier]), np.stack([earlier, frame]))
    if not np.isfinite(flows).all():
        raise InputError(
            f"optical_flow: the flow of frames of {frame.shape[1]}x{frame.shape[0]} pixels is NaN: try larger frames"
        )
    return Motion(flows[0], np.zeros(frame.shape[:2], np.uint8) if forward_only else confidence(frame, earlier, *flows))


def confidence(
    frame: UInt8[np.ndarray, "h w 3"],
    earlier: UInt8[np.ndarray, "h w 3"],
    forward: Float32[np.ndarray, "h w 2"],
    backward: Float32[np.ndarray, "h w 2"] | None = None,
) -> UInt8[np.ndarray, "h w"]:
    """Returns the confidence of `forward`, the flow from `frame` to `earlier`.

    It is 256 * min(1 / (1 + e / ERROR), 1 / (1 + d)), at most 255, and 0 where the flow leaves the frame.
    e: squared difference of the frame and the warped earlier frame, summed over the colour channels, which are scaled
    to [-1, 1].
    d: distance in pixels between a point and the point where `forward` and then `backward` lead.
    Without `backward`, only e counts, as in NVIDIA's code.
    """
    height, width = forward.shape[:2]
    colours = earlier.astype(np.float32)
    backward = None if backward is None else np.ascontiguousarray(backward)
    levels = np.empty((height, width), np.uint8)
    for rows in bands(height, width):
        points = forward[rows] + pixel_grid(height, width)[rows]  # where each pixel was in the earlier frame
        difference = (frame[rows] - sample_at(colours, points)) / np.float32(127.5)
        error = np.einsum("hwc,hwc->hw", difference, difference)
        if backward is None:
            levels[rows] = np.minimum(256 / (1 + error / np.float32(ERROR)), 255)
            continue
        round_trip = forward[rows] + sample_at(backward, points)
        distance = np.hypot(round_trip[..., 0], round_trip[..., 1])
        trust = 1 / (1 + np.maximum(error / np.float32(ERROR), distance))
        x, y = cv2.split(points)
        inside = (x >= 0) & (x <= width - 1) & (y >= 0) & (y <= height - 1)
        levels[rows] = np.minimum(256 * trust, 255) * inside
    return levels
