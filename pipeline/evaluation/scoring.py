"""Compare videos with the real ones, frame by frame. Used by the stages evaluate and tables, and by `vid2vid score`."""

from collections import defaultdict
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

import numpy as np
from jaxtyping import Float64, UInt8

from pipeline import params, progress
from pipeline.errors import InputError
from pipeline.evaluation import motion_distance, perceptual_distance
from pipeline.evaluation.frame_metrics import gradient_energy, own_flicker, psnr, rounded, squared_error, warping_error
from pipeline.evaluation.metric_names import METRICS, REAL
from pipeline.evaluation.perceptual_distance import FeatureCloud, FrameFeatures
from pipeline.evaluation.video_fid import VideoNetwork, frechet_distance
from pipeline.io import arrays
from pipeline.io.images.pixels import resized
from pipeline.io.split_table import read_index

ReadFrame = Callable[[int], np.ndarray]
"""A video: returns the frame with this number (uint8 h w 3). 0 is the first scored frame."""


@dataclass(frozen=True)
class RealClip:
    """A real test clip, to compare videos with."""

    name: str
    times: range
    """Numbers of the scored frames in the clip's files: all frames that the data set uses, except those given to vid2vid."""
    given: int
    """Number of real frames that vid2vid started from."""
    folder: Path
    """Has frames.zip."""
    optical_flow: Path | None
    """The folder with optical_flow.zip."""
    with_frechet_distance: ClassVar[bool] = False

    @property
    def frames(self) -> arrays.Clip:
        """Opens the file only when it is needed, because the number of open files is limited."""
        return arrays.reading(self.folder / "frames.zip")

    def rgb(self, t: int) -> UInt8[np.ndarray, "h w 3"]:
        """Returns a real frame. 0 is the first scored frame."""
        return self.frames["rgb"][self.times[t]]

    def synthesized(self, stage: Path) -> ReadFrame:
        """Opens the video that a synthesis stage made of this clip."""
        rgb = arrays.reading(stage / self.name / "frames.zip")["rgb"]
        return lambda t: rgb[self.given + t]

    def baselines(self, stage: Path) -> dict[str, ReadFrame]:
        """Returns further videos to compare with, by the name of their method."""
        return {}


Videos = Callable[[RealClip], Mapping[str, ReadFrame]]
"""Returns the videos of a clip, by method. One of them is the real video."""

Features = dict[str, Float64[np.ndarray, "n d"]]
"""The network's features of each window of frames, by method. For the video FID."""

SLOW_CLIP = 20_000_000
"""With more values in its frames, each video of a clip takes seconds, so progress is shown."""
FRAMES_FOR_FID = 2000
"""With fewer single frames, the video FID mostly says which ones were chosen."""


def real_clips(clips: Path, optical_flow: Path | None, dataset: Path, synthesize: Path) -> list[RealClip]:
    """Returns the test clips that have scored frames, in the order of the data set."""
    found = []
    for row in read_index(dataset, "test").to_dict("records"):
        name, start = row["clip"], row["start"]
        given = arrays.reading(synthesize / name / "frames.zip").attributes["given_frames"]
        if given < row["num_frames"]:
            times = range(start + given, start + row["num_frames"])
            found.append(RealClip(name, times, given, clips / name, optical_flow and optical_flow / name))
    if not found:
        raise InputError(
            "there is nothing to score: all frames of the test clips were given to vid2vid; "
            "use longer test clips or another synthesize.first_frame"
        )
    return found


def score(videos: Videos, clips: list[RealClip], p: params.Evaluate, device: str, *, with_fid: bool = False) -> dict[str, Any]:
    """Returns the content of metrics.json: the mean scores of each method, and the scores of each clip. Undefined scores are None.

    The video FID is computed if `with_fid` is true or the settings name a network for it.
    """
    windows = _window_features(videos, clips, p.video_network, device) if with_fid or p.video_network else None
    network, rows = FrameFeatures(device), list[dict[str, Any]]()
    for clip in progress.track(clips, "scores", len(clips)):
        by_method = videos(clip)
        distances = _distances(by_method, clip, network, p.pairs)
        bar = f"videos of {clip.name}" if clip.rgb(0).size * len(clip.times) > SLOW_CLIP else ""
        for method, video in progress.track(by_method.items(), bar, len(by_method)):
            values = {**distances[method], **_frame_scores(video, clip, p.stride)}
            rows.append({"clip": clip.name, "method": method, "frames": len(clip.times), **rounded(values)})
    methods = dict.fromkeys(row["method"] for row in rows)  # without duplicates, in order
    scores = {method: _means([row for row in rows if row["method"] == method]) for method in methods}
    test: dict[str, Any] = {
        "clips": len(clips),
        "frames": sum(len(clip.times) for clip in clips),
        "given_frames": sum(clip.given for clip in clips),
    }
    if windows:
        test |= {"video_fid_network": p.video_network.name if p.video_network else "ResNet-50", "video_fid_windows": len(windows[REAL])}
        for method, means in scores.items():
            means |= rounded({"video_fid": _video_fid(windows, method)})
    return {**scores, "test": test, "clips": rows}


def _window_features(videos: Videos, clips: list[RealClip], p: params.VideoNetwork | None, device: str) -> Features:
    """Returns the features of all windows in all clips. Without a video network, a window is a single frame."""
    length, stride = (p.window_frames, p.window_stride) if p else (1, 1)
    starts = {clip.name: range(0, len(clip.times) - length + 1, stride) for clip in clips}  # the first frame of each window
    count = sum(map(len, starts.values()))
    if p and count < 2:
        raise InputError(
            f"evaluate.video_network needs at least 2 windows of {length} frames, but the test clips have {count}: "
            "use longer test clips, or lower window_frames or window_stride"
        )
    if not p and count < FRAMES_FOR_FID:
        raise InputError(f"--fid needs at least {FRAMES_FOR_FID} frames, but the videos have {count}: the other scores need only a few")
    network = VideoNetwork(p, device) if p else FrameFeatures(device)
    features = defaultdict[str, list[Any]](list)
    for clip in progress.track(clips, "video FID", len(clips)):
        for method, video in videos(clip).items():
            windows = (np.stack([video(start + t) for t in range(length)]) for start in starts[clip.name])
            features[method].extend(map(network.of_window, windows))
    return {method: np.stack(found) for method, found in features.items()}


def _video_fid(windows: Features, method: str) -> float | None:
    """For the real video, compares every second window with the others: no video can be expected to come much nearer."""
    real = windows[REAL]
    if method != REAL:
        return frechet_distance(real, windows[method])
    return frechet_distance(real[::2], real[1::2]) if len(real) >= 4 else None


def _distances(videos: Mapping[str, ReadFrame], clip: RealClip, network: FrameFeatures, pairs: int) -> dict[str, dict[str, float | None]]:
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
            fake = np.stack([video(t), video(t + spacing)])
            features, movement = (real_features, real_movement) if method == REAL else (network(fake), motion_distance.movement(fake))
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


def _frame_scores(video: ReadFrame, clip: RealClip, stride: int) -> dict[str, float | None]:
    """Computes PSNR, sharpness and flicker of one video. `stride`: the warping error compares frames that are this far apart."""
    errors, energies, warping_errors, own_errors = [], [], [], []
    motion = clip.optical_flow and arrays.reading(clip.optical_flow / "optical_flow.zip")
    for t, time in enumerate(clip.times):
        fake, real = video(t), clip.rgb(t)
        errors.append(squared_error(real, fake))
        energies.append([gradient_energy(fake), gradient_energy(real)])
        if t:
            own_errors.append(own_flicker(fake, video(t - 1)))
        if motion and t >= stride:
            optical_flow, confidence = motion[f"optical_flow_{stride}"][time], motion[f"confidence_{stride}"][time]
            if (size := fake.shape[1::-1]) != confidence.shape[::-1]:  # the flow may be stored at a smaller size
                scale = np.divide(size, confidence.shape[::-1], dtype=np.float32)
                optical_flow, confidence = resized(optical_flow * scale, size).astype(np.float16), resized(confidence, size)
            warping_errors.append(warping_error(fake, video(t - stride), optical_flow=optical_flow, confidence=confidence))
    energy, real_energy = np.mean(energies, axis=0)
    known = [error for error in warping_errors if error is not None]
    return {
        "warping_error": float(np.mean(known)) if known else None,
        "own_flicker": float(np.mean(own_errors)) if own_errors else None,
        "sharpness": energy / real_energy if real_energy else None,
        "psnr": psnr(float(np.mean(errors))),
    }


def _means(rows: list[dict[str, Any]]) -> dict[str, float | None]:
    """Averages the scores of one method's clips, weighted by their numbers of frames."""
    means: dict[str, float | None] = {}
    for key in [metric.key for metric in METRICS if metric.key in rows[0]]:
        known = [row for row in rows if row[key] is not None]
        means[key] = float(np.average([row[key] for row in known], weights=[row["frames"] for row in known])) if known else None
    return rounded(means)
