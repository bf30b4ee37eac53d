"""Scores how well a video follows its maps: labels, edges and poses are found again in its frames."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import cv2
import numpy as np
from jaxtyping import Float32
from scipy.optimize import linear_sum_assignment

from pipeline.errors import InputError
from pipeline.evaluation.real_clips import Comparison, ReadFrame, Samples, Scores, TrueLabels
from pipeline.io import arrays
from pipeline.io.images.pixels import resized
from pipeline.io.keypoints import COCO_BODY, POINTS
from pipeline.io.palettes import Palette
from pipeline.params.metrics import BY_KEY, REAL
from pipeline.preprocessing.backends.edges import canny
from pipeline.preprocessing.segmenter.iou import confusion, mean_iou
from pipeline.preprocessing.segmenter.network import Segmenter
from pipeline.preprocessing.segmenter.scores import kept_given
from pipeline.weights import load_once

Bodies = Float32[np.ndarray, "_ 17 3"]
"""x, y and score of COCO's keypoints, for each person of a frame."""


def edge_f1(c: Comparison) -> Scores:
    """Returns the F1 score of each method's Canny edges against those of the real video.

    An edge pixel is right if the other frame has one nearby. Precision and recall count all frames of the clip.
    """
    draw = canny.build()
    nearby = np.ones([2 * BY_KEY["edge_f1"].recorded["tolerance"] + 1] * 2, np.uint8)

    def count(edges: np.ndarray, others: np.ndarray) -> list[int]:
        return [cv2.countNonZero(edges & cv2.dilate(others, nearby)), cv2.countNonZero(edges)]

    counts = {method: np.zeros(4, np.int64) for method in c.videos}
    for t in c.times("edges"):
        edges = {method: draw(video(t))[..., 0] for method, video in c.videos.items()}
        for method, of_method in edges.items():
            counts[method] += [*count(of_method, edges[REAL]), *count(edges[REAL], of_method)]
    return {method: {"edge_f1": _f1(*of_method.tolist())} for method, of_method in counts.items()}


def _f1(right: int, drawn: int, recalled: int, wanted: int) -> float | None:
    """Returns the harmonic mean of precision and recall, or None if neither video has edges."""
    if not right:
        return 0.0 if drawn or wanted else None
    return 2 / (drawn / right + wanted / recalled)


def pck(c: Comparison) -> Samples:
    """Returns the samples for the percentage of correct keypoints: one for each person in each real frame."""
    keypoints = {method: _keypoints(c, video) for method, video in c.videos.items()}
    samples: Samples = {method: [] for method in c.videos}
    for _ in c.times("poses"):
        bodies = {method: next(of_video) for method, of_video in keypoints.items()}
        for method, of_method in bodies.items():
            samples[method] += correct_keypoints(bodies[REAL], of_method)
    return samples


def _keypoints(c: Comparison, video: ReadFrame) -> Iterator[Bodies]:
    """Yields the people in each frame."""
    from pipeline.preprocessing.backends.pose import detr_mediapipe  # slow to import

    frames = map(video, range(len(c.clip.times)))
    for people in detr_mediapipe.in_shot(frames, device=c.device):
        keypoints = np.array([person.keypoints for person in people], np.float32).reshape(-1, POINTS, 3)
        yield keypoints[:, list(COCO_BODY)]


def correct_keypoints(real: Bodies, fake: Bodies) -> list[list[int]]:
    """Returns the numbers of correct and of all keypoints of each real person. People are paired one to one.

    The threshold is a share of the longer side of the box around the real keypoints (Yang and Ramanan 2013).
    """
    real = real[(real[..., 2] > 0).sum(axis=1) > 1]
    seen = real[..., 2] > 0
    correct = np.zeros((len(real), len(fake)), int)
    for number, (person, points) in enumerate(zip(real, seen, strict=True)):
        limit = BY_KEY["pck"].recorded["threshold"] * np.ptp(person[points, :2], axis=0).max()
        is_near = np.linalg.norm(fake[..., :2] - person[:, :2], axis=-1) <= limit
        correct[number] = (is_near & points & (fake[..., 2] > 0)).sum(axis=1)
    rows, columns = linear_sum_assignment(correct, maximize=True)
    paired = np.zeros(len(real), int)
    paired[rows] = correct[rows, columns]
    return np.column_stack([paired, seen.sum(axis=1)]).tolist()


def correct_share(samples: np.ndarray, real: np.ndarray) -> float | None:
    return float(samples[:, 0].sum() / samples[:, 1].sum()) if len(samples) else None


def true_labels(segmentation: Path | None, segmentation_model: Path, clip: str) -> TrueLabels | None:
    """Returns None if there is no segmentation model, or if one has made the labels."""
    network = segmentation_model / "network.safetensors"
    if segmentation and network.is_file() and not _are_predicted(segmentation, clip):
        return TrueLabels(segmentation, network)
    return None


def open_labels(segmentation: Path, clip: str) -> arrays.ArrayView:
    return arrays.reading(segmentation / clip / "segmentation.zip")["label"]


def _are_predicted(segmentation: Path, clip: str) -> bool:
    """Returns whether a network has found the labels. Otherwise, they came with the data."""
    made_by = arrays.reading(segmentation / clip / "segmentation.zip").attributes
    backend = made_by.get("parameters", {}).get("p", {}).get("backend", "given")
    return backend != "given" and not kept_given(segmentation, clip)


def confusions(c: Comparison) -> Samples:
    """Compares the labels that the segmentation model finds in a video with the labels that the video was made from.

    Takes twice `evaluate.pairs` frames, evenly spread. The clip's only sample is its confusion matrix.
    """
    assert c.labels
    segmentation, network = c.labels
    clip = c.clip
    model = load_once(Segmenter.load, network, c.device)
    palette = arrays.reading(segmentation / clip.name / "segmentation.zip").attributes["palette"]
    if model.palette != Palette(**palette):
        raise InputError(
            f"{network.parent}: "
            f"the model's palette is {model.palette.name}, but that of the labels is {palette['name']}; "
            "see segmentation.weights_from"
        )
    counts: dict[str, Any] = {}
    label = open_labels(segmentation, clip.name)
    chosen = np.linspace(0, len(clip.times) - 1, min(2 * c.p.pairs, len(clip.times))).round().astype(int).tolist()
    for method, video in c.videos.items():
        for t in chosen:
            predicted = model.predict(resized(video(t), label.shape[:0:-1])[None])[0]
            matrix = confusion(model.palette.learned_labels(label[clip.times[t]]), predicted, model.palette.num_labels)
            counts[method] = counts.get(method, 0) + matrix
    return {method: [matrix.tolist()] for method, matrix in counts.items()}


def miou(samples: np.ndarray, real: np.ndarray) -> float:
    return mean_iou(samples.sum(axis=0))
