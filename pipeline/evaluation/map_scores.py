"""Scores how well a video follows its maps: labels, edges and poses are found again in its frames."""

from collections.abc import Iterator, Sequence
from pathlib import Path, PurePath
from typing import Any

import cv2
import numpy as np
from jaxtyping import Float32
from scipy.optimize import linear_sum_assignment

from pipeline import paths
from pipeline.errors import InputError, format_names
from pipeline.evaluation import segmenters
from pipeline.evaluation.real_clips import Comparison, ReadFrame, RealClip, Samples, Scores, TrueLabels
from pipeline.inference import provenance
from pipeline.io import arrays, manifest
from pipeline.io.images.pixels import resized
from pipeline.io.keypoints import COCO_BODY, POINTS
from pipeline.io.palettes import VOID, Palette
from pipeline.params.metrics import BY_KEY, REAL
from pipeline.preprocessing.backends.edges import canny
from pipeline.preprocessing.segmenter import pretrained_model
from pipeline.preprocessing.segmenter.iou import confusion, iou_by_class, mean_iou
from pipeline.preprocessing.segmenter.metadata import read_palette
from pipeline.preprocessing.segmenter.network import Segmenter
from pipeline.preprocessing.segmenter.scores import are_predicted, labeller_keys
from pipeline.weights import hub, load_once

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


def true_labels(
    segmentation: Path | None, segmentation_model: Path, clips: Sequence[RealClip], name: str | None = None
) -> TrueLabels | None:
    """`name`: the user has chosen that model. Without it, returns None for labels that a model has made."""
    network = segmentation_model / segmenters.NETWORK
    if not (segmentation and name):
        is_usable = segmentation and network.is_file() and not are_predicted(segmentation, clips[0].name)
        return TrueLabels(segmentation, network) if segmentation and is_usable else None
    if not (network.is_file() or (segmentation_model / hub.SETTINGS[0]).is_file()):
        raise InputError(f"the segmenter {name} has no segmentation model: name another one")
    network = network if network.is_file() else segmentation_model
    own = read_palette(network) if network.is_file() else pretrained_model.whole_palette(network)
    palette = label_palette(segmentation, clips[0].name)
    if len(known := {*segmenters.class_table(own, palette).tolist()} - {VOID}) < min(2, len(palette.learned)):
        raise InputError(
            f"the segmenter {name} knows {format_names([*own.names().values()])}, "
            f"but the labels have {format_names([*palette.names().values()])}: choose one with the same classes"
        )
    names = [clip.name for clip in clips]
    is_predicted = any(are_predicted(segmentation, clip) for clip in names)
    if network.is_file():
        is_labeller = _model_key(segmentation_model) in labeller_keys(segmentation, names)
    else:
        is_labeller = is_predicted and palette.name == PurePath(name.partition("@")[0]).name
    made_by = "predicted" if is_predicted else "given"
    description = {
        "name": PurePath(name).name if PurePath(name).is_absolute() else name,
        "labels": "own" if is_labeller else made_by,
        "unknown_classes": [palette.names()[id_] for id_ in palette.learned if id_ not in known],
    }
    return TrueLabels(segmentation, network, {"segmenter": description})


def _model_key(folder: Path) -> str | None:
    """Returns the cache key of a segmentation model: the output of its stage, or a part of an exported model."""
    if paths.manifest(folder).is_file():
        return manifest.keys(folder).get(manifest.WHOLE)
    return provenance.read(folder.parent).get("segmenter")


def open_labels(segmentation: Path, clip: str) -> arrays.ArrayView:
    return arrays.reading(segmentation / clip / "segmentation.zip")["label"]


def label_palette(segmentation: Path, clip: str) -> Palette:
    return Palette(**arrays.reading(segmentation / clip / "segmentation.zip").attributes["palette"])


def confusions(c: Comparison) -> Samples:
    """Compares the labels that the segmentation model finds in a video with the labels that the video was made from.

    Takes twice `evaluate.pairs` frames, evenly spread. The clip's only sample is its confusion matrix.
    Pixels of classes that the model lacks are ignored.
    """
    assert c.labels
    segmentation, network, is_named = c.labels
    clip = c.clip
    model = load_once(pretrained_model.load_whole if network.is_dir() else Segmenter.load, network, c.device)
    palette = label_palette(segmentation, clip.name)
    if model.palette != palette and not is_named:
        raise InputError(
            f"{network.parent}: "
            f"the model's palette is {model.palette.name}, but that of the labels is {palette.name}; "
            "see segmentation.weights_from"
        )
    as_labels = segmenters.class_table(model.palette, palette)
    if_known = np.full(256, VOID, np.uint8)
    if_known[as_labels] = as_labels
    counts: dict[str, Any] = {}
    label = open_labels(segmentation, clip.name)
    chosen = np.linspace(0, len(clip.times) - 1, min(2 * c.p.pairs, len(clip.times))).round().astype(int).tolist()
    for t in c.track(chosen, "labels"):
        truth = if_known[label[clip.times[t]]]
        for method, video in c.videos.items():
            predicted = model.predict(resized(video(t), label.shape[:0:-1])[None])[0]
            counts[method] = counts.get(method, 0) + confusion(truth, as_labels[predicted], palette.num_labels)
    return {method: [matrix.tolist()] for method, matrix in counts.items()}


def miou(samples: np.ndarray, real: np.ndarray) -> float:
    return mean_iou(samples.sum(axis=0))


def pixel_accuracy(samples: np.ndarray, real: np.ndarray) -> float | None:
    return float(np.trace(samples.sum(axis=0)) / samples.sum()) if samples.any() else None


def class_scores(samples: np.ndarray, labels: TrueLabels, clip: RealClip) -> dict[str, float]:
    return iou_by_class(samples.sum(axis=0), label_palette(labels.segmentation, clip.name))
