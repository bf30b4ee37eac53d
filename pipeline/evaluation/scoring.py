"""Compare videos with the real ones, frame by frame. Used by the stages evaluate and tables, and by `vid2vid score`."""

from collections import defaultdict, deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
from jaxtyping import Float64

from pipeline import params, progress
from pipeline.errors import InputError
from pipeline.evaluation import motion_distance, perceptual_distance
from pipeline.evaluation.frame_metrics import (
    gradient_energy,
    own_flicker,
    psnr,
    rounded,
    shrunk,
    squared_error,
    warping_errors,
)
from pipeline.evaluation.metric_names import METRICS, REAL
from pipeline.evaluation.perceptual_distance import FeatureCloud, FrameFeatures
from pipeline.evaluation.real_clips import ReadFrame, RealClip, Videos
from pipeline.evaluation.video_fid import VideoNetwork, frechet_distance
from pipeline.io import arrays, stored_flow
from pipeline.io.images.pixels import Picture, resized

ForClips = Callable[[str, Mapping[str, Callable[[], Any]], int], list[Any]]
"""Takes a title, a function for each clip, and the number of pixels that they read.
Returns the results, which must suit JSON.
A function that needs a GPU is a `partial` with the keyword `device`.

The engine has one that uses all workers, and stores each result: see pipeline/engine/parts.py.
"""

Features = dict[str, Float64[np.ndarray, "n d"]]
"""The network's features of each window of frames, by method. For the video FID."""

SLOW_CLIP = 20_000_000
"""With more values in its frames, each video of a clip takes seconds, so progress is shown."""
FRAMES_FOR_FID = 2000
"""With fewer single frames, the video FID mostly says which ones were chosen."""


def one_by_one(title: str, calls: Mapping[str, Callable[[], Any]], pixels: int) -> list[Any]:
    return [call() for call in progress.track(calls.values(), title, len(calls))]


def pixels_of(clips: list[RealClip]) -> int:
    return clips[0].rgb(0).size // 3 * sum(len(clip.times) for clip in clips)


def score(
    videos: Videos,
    clips: list[RealClip],
    p: params.Evaluate,
    device: str,
    *,
    with_fid: bool = False,
    for_clips: ForClips = one_by_one,
) -> dict[str, Any]:
    """Returns the content of metrics.json: the mean scores of each method, and the scores of each clip.
    Undefined scores are None.

    The video FID is computed if `with_fid` is true or the settings name a network for it.
    """
    with_fid = with_fid or bool(p.video_network)
    if with_fid:
        _require_windows(clips, p.video_network)
    calls = {clip.name: partial(_score_clip, videos, clip, p, device=device, with_fid=with_fid) for clip in clips}
    results = for_clips("scores", calls, pixels_of(clips))
    rows = [row for result in results for row in result["rows"]]
    windows = {
        method: np.array([one for result in results for one in result["windows"][method]])
        for method in results[0]["windows"]
    }
    methods = dict.fromkeys(row["method"] for row in rows)  # without duplicates, in order
    scores = {method: _means([row for row in rows if row["method"] == method]) for method in methods}
    test: dict[str, Any] = {
        "clips": len(clips),
        "frames": sum(len(clip.times) for clip in clips),
        "given_frames": sum(clip.given for clip in clips),
    }
    if windows:
        test |= {
            "video_fid_network": p.video_network.name if p.video_network else "ResNet-50",
            "video_fid_windows": len(windows[REAL]),
        }
        for method, means in scores.items():
            means |= rounded({"video_fid": _video_fid(windows, method)})
    return {**scores, "test": test, "clips": rows}


def _score_clip(videos: Videos, clip: RealClip, p: params.Evaluate, device: str, with_fid: bool) -> dict[str, Any]:
    """Returns a row of scores for each method, and the features of its windows for the video FID."""
    by_method = videos(clip)
    distances = _distances(by_method, clip, FrameFeatures(device), p.pairs)
    of_frames = _frame_scores(by_method, clip, p.stride)
    rows = [
        {
            "clip": clip.name,
            "method": method,
            "frames": len(clip.times),
            **rounded(distances[method] | of_frames[method]),
        }
        for method in by_method
    ]
    return {"rows": rows, "windows": _window_features(by_method, clip, p.video_network, device) if with_fid else {}}


def _windows(clip: RealClip, p: params.VideoNetwork | None) -> list[range]:
    """Without a video network, a window is a single frame."""
    length, stride = (p.window_frames, p.window_stride) if p else (1, 1)
    return [range(start, start + length) for start in range(0, len(clip.times) - length + 1, stride)]


def _require_windows(clips: list[RealClip], p: params.VideoNetwork | None) -> None:
    count = sum(len(_windows(clip, p)) for clip in clips)
    if p and count < 2:
        raise InputError(
            f"evaluate.video_network needs at least 2 windows of {p.window_frames} frames, "
            f"but the test clips have {count}: "
            "use longer test clips, or lower window_frames or window_stride"
        )
    if not p and count < FRAMES_FOR_FID:
        raise InputError(
            f"--fid needs at least {FRAMES_FOR_FID} frames, but the videos have {count}: "
            "the other scores need only a few"
        )


def _window_features(
    videos: Mapping[str, ReadFrame], clip: RealClip, p: params.VideoNetwork | None, device: str
) -> dict[str, list[Any]]:
    network = VideoNetwork(p, device) if p else FrameFeatures(device)
    windows = _windows(clip, p)
    features: dict[str, list[Any]] = {method: [] for method in videos}
    for window in progress.track(windows, _bar("video FID", clip), len(windows)):
        for method, video in videos.items():
            features[method].append(network.of_window(np.stack([video(t) for t in window])).tolist())
    return features


def _bar(title: str, clip: RealClip) -> str:
    return f"{title} of {clip.name}" if clip.rgb(0).size * len(clip.times) > SLOW_CLIP else ""


def _video_fid(windows: Features, method: str) -> float | None:
    """For the real video, compares every second window with the others: no video can be expected to come
    much nearer.
    """
    real = windows[REAL]
    if method != REAL:
        return frechet_distance(real, windows[method])
    return frechet_distance(real[::2], real[1::2]) if len(real) >= 4 else None


def _distances(
    videos: Mapping[str, ReadFrame], clip: RealClip, network: FrameFeatures, pairs: int
) -> dict[str, dict[str, float | None]]:
    """Compares `pairs` pairs of frames, spread evenly over the clip. All frames would take too long."""
    differences = {method: np.zeros((2, perceptual_distance.LAYERS)) for method in videos}
    movements = {method: np.zeros(2) for method in videos}
    clouds = {method: FeatureCloud() for method in videos} if clip.with_frechet_distance else {}
    spacing = min(motion_distance.SPACING, len(clip.times) - 1)
    possible = len(clip.times) - spacing
    chosen = min(pairs, possible)
    for number in range(chosen):
        t = int((number + 0.5) * possible / chosen)  # the middle of one of `chosen` equal parts
        real = np.stack([clip.rgb(t), clip.rgb(t + spacing)])
        real_features, real_movement = network(real), motion_distance.movement(real)
        for method, video in videos.items():
            fake = real if method == REAL else np.stack([video(t), video(t + spacing)])
            features, movement = (
                (real_features, real_movement) if method == REAL else (network(fake), motion_distance.movement(fake))
            )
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
class _Frame:
    rgb: Picture
    small: Picture
    energy: float


def _frame_scores(videos: Mapping[str, ReadFrame], clip: RealClip, stride: int) -> dict[str, dict[str, float | None]]:
    """Computes PSNR, sharpness and flicker of all videos in one pass.

    The warping error compares frames that are `stride` apart.
    """
    values = defaultdict[tuple[str, str], list[float]](list)  # by method and name
    recent = {method: deque[_Frame](maxlen=stride + 1) for method in videos}
    for t in progress.track(range(len(clip.times)), _bar("frames", clip), len(clip.times)):
        for method, frames in recent.items():
            rgb = videos[method](t)
            is_still = t > 0 and rgb is frames[-1].rgb
            frames.append(frames[-1] if is_still else _Frame(rgb, shrunk(rgb), gradient_energy(rgb)))
        real = recent[REAL][-1].rgb
        for method, frames in recent.items():
            values[method, "squared_error"].append(squared_error(real, frames[-1].rgb))
            values[method, "energy"].append(frames[-1].energy)
            if t > 0:
                values[method, "own_flicker"].append(own_flicker(frames[-1].small, frames[-2].small))
        if clip.optical_flow and t >= stride:
            pairs = [(frames[-1].rgb, frames[0].rgb) for frames in recent.values()]
            errors = warping_errors(pairs, *_motion(clip.optical_flow, clip.times[t], stride, real.shape[1::-1]))
            for method, error in zip(recent, errors, strict=False):
                values[method, "warping_error"].append(error)
    means = {key: float(np.mean(found)) for key, found in values.items()}
    return {
        method: {
            "warping_error": means.get((method, "warping_error")),
            "own_flicker": means.get((method, "own_flicker")),
            "sharpness": means[method, "energy"] / means[REAL, "energy"] if means[REAL, "energy"] else None,
            "psnr": psnr(means[method, "squared_error"]),
        }
        for method in videos
    }


def _motion(folder: Path, time: int, stride: int, size: tuple[int, ...]) -> tuple[np.ndarray, np.ndarray]:
    """Returns optical flow and its confidence with this width and height. They may be stored at a smaller size."""
    file = arrays.reading(folder / "optical_flow.zip")
    optical_flow, confidence = file[f"optical_flow_{stride}"][time], file[f"confidence_{stride}"][time]
    if size == confidence.shape[::-1]:
        return optical_flow, confidence
    scale = np.divide(size, confidence.shape[::-1], dtype=np.float32)
    return stored_flow.as_float16(resized(optical_flow * scale, size)), resized(confidence, size)


def _means(rows: list[dict[str, Any]]) -> dict[str, float | None]:
    """Averages the scores of one method's clips, weighted by their numbers of frames."""
    means: dict[str, float | None] = {}
    for key in [metric.key for metric in METRICS if metric.key in rows[0]]:
        known = [row for row in rows if row[key] is not None]
        means[key] = (
            float(np.average([row[key] for row in known], weights=[row["frames"] for row in known])) if known else None
        )
    return rounded(means)
