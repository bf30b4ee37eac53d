"""Scores how well the methods predict the next frames of the test clips, as in Table 3 of the paper."""

from collections import defaultdict
from pathlib import Path
from typing import Any

import numpy as np
import torch
from jaxtyping import Float, UInt8
from torch import Tensor

from pipeline import paths
from pipeline.errors import InputError
from pipeline.evaluation.frame_metrics import psnr, squared_error
from pipeline.evaluation.perceptual_distance import FrameFeatures, differences, distance
from pipeline.evaluation.real_clips import RealClip
from pipeline.inference.generate import append_empty_maps, append_predicted_maps, predict_frames, read_for_prediction
from pipeline.inference.generator import TrainedGenerator
from pipeline.io.palettes import VOID
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.conditions.tensors import tensor_to_frames
from pipeline.preprocessing.segmenter.iou import confusion, mean_iou
from pipeline.runtime import progress
from pipeline.vision import visualize

FRAMES = (1, 5, 10, 30)
"""Which of the predicted frames are scored, if test clips are long enough. 1 is the first after the last seen one."""
SPACING = 30
"""Frames between the starts of two predictions in a test clip."""
COPY = "copy_last_frame-0"
"""The name of the baseline that repeats the last seen frame."""
MAPS = "predicted_maps"
"""The name of the method that predicts maps, from which the method vid2vid makes the frames."""


def score(
    methods: Path, names: list[str], clips: list[RealClip], maps: Maps, device: str, media: Path
) -> dict[str, dict[str, Any]]:
    """Returns the scores of each of `names` (METHOD-SEED), and of copies of the last seen frame.

    They look like {"psnr_1": ..., "psnr_5": ...}.

    Also writes a prediction of each method to `media`, as a picture of the scored frames.
    """
    network = FrameFeatures(device)
    measured = defaultdict[tuple[str, int], list[Any]](list)  # by method and frame
    generators = {name: TrainedGenerator(paths.networks(methods / name), device) for name in names}
    vid2vid = {
        name: TrainedGenerator(paths.networks(methods / name.replace(MAPS, "vid2vid")), device)
        for name in names
        if MAPS in name
    }
    num_labels = generators[names[0]].kind.num_labels
    pictures: dict[str, np.ndarray] = {}
    seen = max(generator.network.past_frames for generator in generators.values())
    continuations = _continuations(clips, seen)
    for clip, times in progress.track(continuations, "predictions", len(continuations)):
        rgb = clip.frames["rgb"].take(times)
        real_maps = read_for_prediction(generators[names[0]], maps.for_clip(clip.name), times)
        scored = [n for n in FRAMES if seen + n <= len(times)]
        real_features = {n: network(rgb[seen + n - 1][None]) for n in scored}
        pictures.setdefault("real", _picture(rgb[seen:], scored))
        for name in (COPY, *names):
            frames, predicted = _predict(
                rgb[:seen], real_maps[:seen], len(times) - seen, generators.get(name), vid2vid.get(name)
            )
            pictures.setdefault(name.rpartition("-")[0], _picture(frames, scored))
            for n in scored:
                fake, real = frames[n - 1], rgb[seen + n - 1]
                compared = differences(network(fake[None]), real_features[n])
                truth, labels = (_labels(x[n - 1], num_labels) for x in (real_maps[seen:], predicted))
                measured[name, n].append((squared_error(real, fake), compared, confusion(truth, labels, num_labels)))
    for name, picture in pictures.items():
        visualize.save(media / f"{name}.png", picture)
    scores: dict[str, dict[str, Any]] = {name: {} for name in (COPY, *names)}
    for (name, n), values in measured.items():
        error, compared, counts = (np.sum(column, axis=0) for column in zip(*values, strict=True))
        scores[name] |= {f"psnr_{n}": psnr(error / len(values)), f"resnet_distance_{n}": distance(compared)}
        if name == COPY or MAPS in name:
            scores[name][f"miou_{n}"] = mean_iou(counts)
    return scores


def _continuations(clips: list[RealClip], seen: int) -> list[tuple[RealClip, range]]:
    """Returns the clip and the frames of each prediction: `seen` frames, then those to predict.

    Shorter clips come last, and have fewer.
    """
    if max(len(clip.times) for clip in clips) <= seen:
        raise InputError(f"predictions need test clips of more than {seen} frames, but all are shorter")
    continuations = list[tuple[RealClip, range]]()
    for clip in sorted(clips, key=lambda clip: -len(clip.times)):
        length = seen + max((n for n in FRAMES if seen + n <= len(clip.times)), default=0)
        if length > seen:
            starts = range(clip.times.start, clip.times.stop - length + 1, SPACING)
            continuations += [(clip, range(start, start + length)) for start in starts]
    return continuations


def _predict(
    rgb: UInt8[np.ndarray, "seen h w 3"],
    maps: Float[Tensor, "seen c h w"],
    num_frames: int,
    generator: TrainedGenerator | None,
    vid2vid: TrainedGenerator | None,
) -> tuple[UInt8[np.ndarray, "t h w 3"], Float[Tensor, "t c h w"]]:
    """Returns the next frames and maps. Without `generator`, both are copies.

    `vid2vid` generates frames from predicted maps.
    """
    if generator is None:
        return np.stack([rgb[-1]] * num_frames), maps[-1:].expand(num_frames, -1, -1, -1)
    if vid2vid:
        maps = append_predicted_maps(generator, rgb, maps, num_frames)
        generator = vid2vid
    else:
        maps = append_empty_maps(maps, num_frames)
    return tensor_to_frames(predict_frames(generator, rgb, maps).image[0]), maps[len(rgb) :]


def _labels(maps: Float[Tensor, "c h w"], num_labels: int) -> UInt8[np.ndarray, "h w"]:
    if not num_labels:
        return np.full(maps.shape[1:], VOID, np.uint8)
    probability, label = maps[:num_labels].max(dim=0)
    return torch.where(probability > 0, label, VOID).byte().numpy()


def _picture(frames: UInt8[np.ndarray, "t h w 3"], shown: list[int]) -> UInt8[np.ndarray, "h width 3"]:
    return np.concatenate([frames[n - 1] for n in shown], axis=1)
