"""Scores videos of the test clips, for the stages evaluate and tables. It adds the mIoU to the scores of scoring.py."""

from functools import partial
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params
from pipeline.errors import InputError
from pipeline.evaluation.frame_metrics import rounded
from pipeline.evaluation.real_clips import RealClip, Videos
from pipeline.evaluation.scoring import ForClips, pixels_of, score
from pipeline.extraction.segmenter.iou import confusion, mean_iou
from pipeline.extraction.segmenter.network import Segmenter
from pipeline.io import arrays
from pipeline.io.images.pixels import resized
from pipeline.io.palettes import Palette
from pipeline.weights import load_once


def score_all(
    videos: Videos,
    clips: list[RealClip],
    segmentation: Path | None,
    segmentation_model: Path,
    p: params.Evaluate,
    device: str,
    for_clips: ForClips,
) -> dict[str, Any]:
    """Returns the result of `score`.

    Adds the mIoU if there is a segmentation model that has not made the labels itself.
    """
    scores = score(videos, clips, p, device, for_clips=for_clips)
    if (
        segmentation
        and (segmentation_model / "network.safetensors").is_file()
        and not _are_found(segmentation, clips[0].name)
    ):
        calls = {
            clip.name: partial(_confusions, videos, clip, segmentation, segmentation_model, 2 * p.pairs, device=device)
            for clip in clips
        }
        counts = for_clips("mIoU", calls, pixels_of(clips))
        for method in counts[0]:
            scores[method] |= rounded({"miou": mean_iou(np.sum([of_clip[method] for of_clip in counts], axis=0))})
    return scores


def labels_of(segmentation: Path, clip: str) -> arrays.ArrayView:
    return arrays.reading(segmentation / clip / "segmentation.zip")["label"]


def _are_found(segmentation: Path, clip: str) -> bool:
    """Returns whether a network has found the labels. Otherwise, they came with the data."""
    made_by = arrays.reading(segmentation / clip / "segmentation.zip").attributes
    return bool(made_by.get("parameters", {}).get("p", {}).get("backend", "given") != "given")


def _confusions(
    videos: Videos, clip: RealClip, segmentation: Path, segmentation_model: Path, num_frames: int, device: str
) -> dict[str, list[Any]]:
    """Compares the labels that the segmentation model finds in a video with the labels that the video was made from.

    `num_frames`: at most so many frames are compared, evenly spread. Returns the confusion matrix of each method.
    """
    model = load_once(Segmenter.load, segmentation_model / "network.safetensors", device)
    palette = arrays.reading(segmentation / clip.name / "segmentation.zip").attributes["palette"]
    if model.palette != Palette(**palette):
        raise InputError(
            f"{segmentation_model}: "
            f"the model's palette is {model.palette.name}, but that of the labels is {palette['name']}; "
            "see segmentation.weights_from"
        )
    counts: dict[str, Any] = {}
    label = labels_of(segmentation, clip.name)
    chosen = np.linspace(0, len(clip.times) - 1, min(num_frames, len(clip.times))).round().astype(int).tolist()
    for method, video in videos(clip).items():
        for t in chosen:
            found = model.predict(resized(video(t), label.shape[:0:-1])[None])[0]
            counted = confusion(model.palette.learned_labels(label[clip.times[t]]), found, model.palette.num_labels)
            counts[method] = counts.get(method, 0) + counted
    return {method: counted.tolist() for method, counted in counts.items()}
