"""The scores that are always computed. Several share a function, so that frames and features are read once."""

from collections import defaultdict, deque
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from pipeline.evaluation import motion_distance, perceptual_distance
from pipeline.evaluation.frame_metrics import (
    gradient_energy,
    own_flicker,
    psnr,
    shrink_frame,
    squared_error,
    warping_errors,
)
from pipeline.evaluation.perceptual_distance import FeatureCloud, FrameFeatures
from pipeline.evaluation.real_clips import Comparison, Scores
from pipeline.io import arrays, stored_flow
from pipeline.io.images.pixels import Picture, resized
from pipeline.params.metrics import REAL


def distances(c: Comparison) -> Scores:
    """Compares `evaluate.pairs` pairs of frames, spread evenly over the clip. All frames would take too long."""
    videos, clip = c.videos, c.clip
    network = FrameFeatures(c.device)
    differences = {method: np.zeros((2, perceptual_distance.LAYERS)) for method in videos}
    movements = {method: np.zeros(2) for method in videos}
    clouds = {method: FeatureCloud() for method in videos} if clip.with_frechet_distance else {}
    spacing = min(motion_distance.SPACING, len(clip.times) - 1)
    possible = len(clip.times) - spacing
    chosen = min(c.p.pairs, possible)
    for number in range(chosen):
        t = int((number + 0.5) * possible / chosen)  # the middle of one of `chosen` equal segments
        real = np.stack([clip.rgb(t), clip.rgb(t + spacing)])
        real_features, real_movement = network(real), motion_distance.movement(real)
        for method, video in videos.items():
            if method == REAL:
                features, movement = real_features, real_movement
            else:
                fake = np.stack([video(t), video(t + spacing)])
                features, movement = network(fake), motion_distance.movement(fake)
            differences[method] += perceptual_distance.differences(features, real_features)
            movements[method] += motion_distance.differences(movement, real_movement)
            if clouds:
                clouds[method].add(features)
    return {
        method: {
            "resnet_distance": perceptual_distance.distance(differences[method]),
            "flow_distance": motion_distance.distance(movements[method]),
            **({"frechet_distance": clouds[method].distance_to(clouds[REAL])} if clouds else {}),
        }
        for method in videos
    }


@dataclass(frozen=True)
class _ScoredFrame:
    rgb: Picture
    small: Picture
    energy: float


def frame_scores(c: Comparison) -> Scores:
    """Computes PSNR, sharpness and flicker of all videos in one pass.

    The warping error compares frames that are `evaluate.stride` apart.
    """
    videos, clip = c.videos, c.clip
    stride = c.p.stride
    values = defaultdict[tuple[str, str], list[float]](list)  # by method and name
    recent = {method: deque[_ScoredFrame](maxlen=stride + 1) for method in videos}
    for t in c.times("frames"):
        for method, frames in recent.items():
            rgb = videos[method](t)
            is_still = t > 0 and rgb is frames[-1].rgb
            frames.append(frames[-1] if is_still else _ScoredFrame(rgb, shrink_frame(rgb), gradient_energy(rgb)))
        real = recent[REAL][-1].rgb
        for method, frames in recent.items():
            values[method, "squared_error"].append(squared_error(real, frames[-1].rgb))
            values[method, "energy"].append(frames[-1].energy)
            if t > 0 and c.needs("own_flicker"):
                values[method, "own_flicker"].append(own_flicker(frames[-1].small, frames[-2].small))
        if clip.optical_flow and t >= stride:
            pairs = [(frames[-1].rgb, frames[0].rgb) for frames in recent.values()]
            errors = warping_errors(pairs, *_read_flow(clip.optical_flow, clip.times[t], stride, real.shape[1::-1]))
            for method, error in zip(recent, errors, strict=False):
                values[method, "warping_error"].append(error)
    means = {key: float(np.mean(of_all_frames)) for key, of_all_frames in values.items()}
    return {
        method: {
            "warping_error": means.get((method, "warping_error")),
            "own_flicker": means.get((method, "own_flicker")),
            "sharpness": means[method, "energy"] / means[REAL, "energy"] if means[REAL, "energy"] else None,
            "psnr": psnr(means[method, "squared_error"]),
        }
        for method in videos
    }


def _read_flow(folder: Path, time: int, stride: int, size: tuple[int, ...]) -> tuple[np.ndarray, np.ndarray]:
    """Returns optical flow and its confidence with this width and height. They may be stored at a smaller size."""
    file = arrays.reading(folder / "optical_flow.zip")
    optical_flow, confidence = file[f"optical_flow_{stride}"][time], file[f"confidence_{stride}"][time]
    if size == confidence.shape[::-1]:
        return optical_flow, confidence
    scale = np.divide(size, confidence.shape[::-1], dtype=np.float32)
    return stored_flow.as_float16(resized(optical_flow * scale, size)), resized(confidence, size)
