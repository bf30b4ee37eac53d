"""Compares the generated videos of the test clips with the real ones.

For comparison, the same scores are computed for two trivial methods (repeat the first frame; paint each label in its mean colour) and
for the real video. With `clips.full_size`, also for the enlarged frames of the generator, and for the frozen last frame of the training.
"""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import cv2
import numpy as np
from jaxtyping import UInt8

from pipeline import params, progress
from pipeline.apps.place import large_frames
from pipeline.errors import InputError
from pipeline.evaluation.frame_metrics import rounded
from pipeline.evaluation.metric_names import REAL
from pipeline.evaluation.scoring import LargeClip, ReadFrame, RealClip, Videos, WholeClip, real_clips, score
from pipeline.extraction.segmenter.iou import confusion, mean_iou
from pipeline.extraction.segmenter.network import Segmenter
from pipeline.io import arrays
from pipeline.io.images.pixels import resized
from pipeline.io.palettes import Palette
from pipeline.io.split_table import read_index

FrameAndLabel = tuple[UInt8[np.ndarray, "h w 3"], UInt8[np.ndarray, "h w"]]


def score_test_clips(
    clips: Path,
    segmentation: Path | None,
    optical_flow: Path | None,
    segmentation_model: Path,
    dataset: Path,
    synthesize: Path,
    p: params.Evaluate,
    device: str,
) -> dict[str, Any]:
    """Returns the content of metrics.json. The paths are the folders of the stages."""
    test = [LargeClip.of(WholeClip.of(clip)) for clip in real_clips(clips, optical_flow, dataset, synthesize)]
    colours = mean_colours(_training_frames(clips, segmentation, dataset)) if segmentation else None

    def videos(clip: RealClip) -> dict[str, ReadFrame]:
        """Returns the video of each method."""
        first = clip.rgb(0)
        size = first.shape[1], first.shape[0]
        found: dict[str, ReadFrame] = {
            "vid2vid": clip.synthesized(synthesize),
            "copy_first_frame": lambda t: first,
            REAL: clip.rgb,
        }
        if segmentation and colours is not None:
            label = _labels(segmentation, clip.name)
            found["mean_colour_per_label"] = lambda t: resized(colours[label[clip.times[t]]], size)
        if isinstance(clip, LargeClip):
            small, last = clip.generated(synthesize), _last_training_frame(clips, dataset, clip.frames.attributes["sequence"])
            found["enlarged"] = lambda t: cv2.resize(small(t), size, interpolation=cv2.INTER_CUBIC)
            found["last_training_frame"] = lambda t: last
        return found

    return score_all(videos, test, segmentation, segmentation_model, p, device)


def score_all(
    videos: Videos, clips: list[RealClip], segmentation: Path | None, segmentation_model: Path, p: params.Evaluate, device: str
) -> dict[str, Any]:
    """Returns the result of `score`. Adds the mIoU if there is a segmentation model that has not made the labels itself."""
    scores = score(videos, clips, p, device)
    if segmentation and (segmentation_model / "network.safetensors").is_file() and not _are_found(segmentation, clips[0].name):
        for method, miou in rounded(_mean_ious(videos, clips, segmentation, segmentation_model, 2 * p.pairs, device)).items():
            scores[method]["miou"] = miou
    return scores


def mean_colours(frames: Iterable[FrameAndLabel]) -> UInt8[np.ndarray, "256 3"]:
    """Returns the mean colour of each label id. Ids that never occur get the mean of all pixels."""
    sums, counts = np.zeros((256, 3)), np.zeros(256)
    for rgb, label in frames:
        ids = label.ravel()
        counts += np.bincount(ids, minlength=256)
        sums += np.stack([np.bincount(ids, weights=rgb[..., channel].ravel(), minlength=256) for channel in range(3)], axis=1)
    means = np.where(counts[:, None] > 0, sums / np.maximum(counts, 1)[:, None], sums.sum(axis=0) / counts.sum())
    return np.round(means).astype(np.uint8)


def _training_frames(clips: Path, segmentation: Path, dataset: Path) -> Iterator[FrameAndLabel]:
    for row in read_index(dataset, "train").to_dict("records"):
        rgb, label = arrays.reading(clips / row["clip"] / "frames.zip")["rgb"], _labels(segmentation, row["clip"])
        yield from ((rgb[t], label[t]) for t in range(row["start"], row["start"] + row["num_frames"]))


def _last_training_frame(clips: Path, dataset: Path, sequence: str) -> UInt8[np.ndarray, "h w 3"]:
    """Returns the last large frame of this sequence, or else of the whole training."""
    rows = read_index(dataset, "train").to_dict("records")
    stored = [row for row in rows if large_frames.numbers(clips / row["clip"])]
    last = ([row for row in stored if row["sequence"] == sequence] or stored)[-1]
    return large_frames.read(clips / last["clip"])[-1]


def _labels(segmentation: Path, clip: str) -> arrays.ArrayView:
    return arrays.reading(segmentation / clip / "segmentation.zip")["label"]


def _are_found(segmentation: Path, clip: str) -> bool:
    """Returns whether a network has found the labels. Otherwise, they came with the data."""
    made_by = arrays.reading(segmentation / clip / "segmentation.zip").attributes
    return bool(made_by.get("parameters", {}).get("p", {}).get("backend", "given") != "given")


def _mean_ious(
    videos: Videos, clips: list[RealClip], segmentation: Path, segmentation_model: Path, num_frames: int, device: str
) -> dict[str, float]:
    """Compares the labels that the segmentation model finds in a video with the labels that the video was made from.

    `num_frames`: at most so many frames of each clip are compared, evenly spread.
    """
    model = Segmenter.load(segmentation_model / "network.safetensors", device)
    palette = arrays.reading(segmentation / clips[0].name / "segmentation.zip").attributes["palette"]
    if model.palette != Palette(**palette):
        raise InputError(
            f"{segmentation_model}: the model's palette is {model.palette.name}, but that of the labels is {palette['name']}; "
            "see segmentation.weights_from"
        )
    counts: dict[str, Any] = {}
    for clip in progress.track(clips, "mIoU", len(clips)):
        label = _labels(segmentation, clip.name)
        chosen = np.linspace(0, len(clip.times) - 1, min(num_frames, len(clip.times))).round().astype(int).tolist()
        for method, video in videos(clip).items():
            for t in chosen:
                found = model.predict(resized(video(t), label.shape[:0:-1])[None])[0]
                counted = confusion(model.palette.learned_labels(label[clip.times[t]]), found, model.palette.num_labels)
                counts[method] = counts.get(method, 0) + counted
    return {method: mean_iou(counted) for method, counted in counts.items()}
