"""Scores videos of the test clips, for the stages evaluate and tables. It adds the mIoU to the scores of scoring.py."""

from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params, progress
from pipeline.errors import InputError
from pipeline.evaluation.frame_metrics import rounded
from pipeline.evaluation.scoring import RealClip, Videos, score
from pipeline.extraction.segmenter.iou import confusion, mean_iou
from pipeline.extraction.segmenter.network import Segmenter
from pipeline.io import arrays
from pipeline.io.images.pixels import resized
from pipeline.io.palettes import Palette


def score_all(
    videos: Videos, clips: list[RealClip], segmentation: Path | None, segmentation_model: Path, p: params.Evaluate, device: str
) -> dict[str, Any]:
    """Returns the result of `score`. Adds the mIoU if there is a segmentation model that has not made the labels itself."""
    scores = score(videos, clips, p, device)
    if segmentation and (segmentation_model / "network.safetensors").is_file() and not _are_found(segmentation, clips[0].name):
        for method, miou in rounded(_mean_ious(videos, clips, segmentation, segmentation_model, 2 * p.pairs, device)).items():
            scores[method]["miou"] = miou
    return scores


def labels_of(segmentation: Path, clip: str) -> arrays.ArrayView:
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
        label = labels_of(segmentation, clip.name)
        chosen = np.linspace(0, len(clip.times) - 1, min(num_frames, len(clip.times))).round().astype(int).tolist()
        for method, video in videos(clip).items():
            for t in chosen:
                found = model.predict(resized(video(t), label.shape[:0:-1])[None])[0]
                counted = confusion(model.palette.learned_labels(label[clip.times[t]]), found, model.palette.num_labels)
                counts[method] = counts.get(method, 0) + counted
    return {method: mean_iou(counted) for method, counted in counts.items()}
