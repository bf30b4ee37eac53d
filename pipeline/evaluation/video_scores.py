"""FVD and the video FID: Fréchet distances between all real and all generated windows of frames."""

from collections.abc import Callable
from pathlib import Path

import numpy as np
import torch
from jaxtyping import Float, UInt8
from torch import Tensor, nn

from models.i3d import i3d
from pipeline import params
from pipeline.errors import InputError
from pipeline.evaluation.perceptual_distance import FrameFeatures
from pipeline.evaluation.real_clips import Comparison, RealClip, Samples
from pipeline.evaluation.video_fid import KineticsNetwork, frechet_distance
from pipeline.io.torch_files import load_weights
from pipeline.params.metrics import BY_KEY
from pipeline.weights import load_once, path_of

FVD_FRAMES: int = BY_KEY["fvd"].recorded["window"]
FVD_SIDE = 224
FRAMES_FOR_FID = 2000
"""With fewer single frames, the video FID mostly says which ones were chosen."""


def fvd(c: Comparison) -> Samples:
    """Returns the samples for FVD (Unterthiner et al. 2018): I3D's 400 logits for windows that do not overlap."""
    network = load_once(_load_i3d, path_of(BY_KEY["fvd"].weights), c.device)

    @torch.inference_mode()
    def logits(window: np.ndarray) -> np.ndarray:
        return network(scaled_for_fvd(window)[None].to(c.device))[0].cpu().numpy()

    return _samples(c, "fvd", _windows(c.clip, FVD_FRAMES, FVD_FRAMES), logits)


def scaled_for_fvd(window: UInt8[np.ndarray, "t h w 3"]) -> Float[Tensor, "3 t side side"]:
    """Scales frames like `resize_bilinear` of TensorFlow 1, which the reference code calls.

    It has no antialiasing, and takes pixel i from position i * scale, without the usual half pixel.
    """
    video = torch.from_numpy(window)
    for axis in (1, 2):
        length = video.shape[axis]
        position = torch.arange(FVD_SIDE) * (length / FVD_SIDE)
        before = video.index_select(axis, position.long())
        after = video.index_select(axis, (position.long() + 1).clamp(max=length - 1))
        share = position.frac().view(-1, *[1] * (3 - axis))
        video = torch.lerp(before.float(), after.float(), share)
    return video.movedim(-1, 0) / 127.5 - 1


def check_fvd(clips: list[RealClip], p: params.Evaluate) -> None:
    if (count := sum(len(clip.times) // FVD_FRAMES for clip in clips)) < 2:
        longest = max(len(clip.times) for clip in clips)
        problem = f"the videos have {count}: use longer or more ones"
        if not count:
            problem = f"the longest video has {longest} scored frames: use longer videos, or leave out fvd"
        raise InputError(f"fvd needs at least 2 windows of {FVD_FRAMES} frames, but {problem}")


def video_fid(c: Comparison) -> Samples:
    p = c.p.video_network
    network = KineticsNetwork(p, c.device) if p else FrameFeatures(c.device)
    return _samples(c, "video FID", _fid_windows(c.clip, p), network.window_features)


def check_video_fid(clips: list[RealClip], p: params.Evaluate) -> None:
    count = sum(len(_fid_windows(clip, p.video_network)) for clip in clips)
    if p.video_network and count < 2:
        raise InputError(
            f"evaluate.video_network needs at least 2 windows of {p.video_network.window_frames} frames, "
            f"but the test clips have {count}: use longer test clips, or lower window_frames or window_stride"
        )
    if not p.video_network and count < FRAMES_FOR_FID:
        raise InputError(
            f"--fid needs at least {FRAMES_FOR_FID} frames, but the videos have {count}: "
            "the other scores need only a few"
        )


def frechet(samples: np.ndarray, real: np.ndarray) -> float | None:
    """Returns the Fréchet distance of the samples from the real ones.

    For the real video, compares every second window with the others. That shows what chance alone gives.
    """
    if samples is not real:
        return frechet_distance(real, samples)
    return frechet_distance(real[::2], real[1::2]) if len(real) >= 4 else None


def _load_i3d(file: Path, device: str) -> nn.Module:
    network = i3d()
    load_weights(network, file)
    return network.to(device).eval()


def _fid_windows(clip: RealClip, p: params.VideoNetwork | None) -> list[range]:
    """Returns the frames of each window. Without a video network, a window is a single frame."""
    return _windows(clip, p.window_frames, p.window_stride) if p else _windows(clip, 1, 1)


def _windows(clip: RealClip, length: int, stride: int) -> list[range]:
    return [range(start, start + length) for start in range(0, len(clip.times) - length + 1, stride)]


def _samples(c: Comparison, title: str, windows: list[range], network: Callable[[np.ndarray], np.ndarray]) -> Samples:
    samples: Samples = {method: [] for method in c.videos}
    for window in c.track(windows, title):
        for method, video in c.videos.items():
            samples[method].append(network(np.stack([video(t) for t in window])).tolist())
    return samples
