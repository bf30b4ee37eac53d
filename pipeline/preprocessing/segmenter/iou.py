"""Intersection over union of predicted labels and the ground truth."""

import numpy as np
from jaxtyping import Float64, Int64, UInt8

from pipeline.io.palettes import VOID, Palette


def confusion(
    truth: UInt8[np.ndarray, "*t h w"], predicted: UInt8[np.ndarray, "*t h w"], num_labels: int
) -> Int64[np.ndarray, "n 256"]:
    """Counts pixels by ground truth (row) and prediction (column). The matrices of several frames can be added.

    Pixels without ground truth are ignored.
    """
    known = truth != VOID
    pairs = truth[known].astype(np.int64) * 256 + predicted[known]
    return np.bincount(pairs, minlength=num_labels * 256).reshape(num_labels, 256)


def iou(counts: Int64[np.ndarray, "n 256"]) -> Float64[np.ndarray, " n"]:
    """Returns the IoU of each label; NaN for labels that are not in the truth."""
    shared, true_pixels, predicted_pixels = np.diagonal(counts), counts.sum(axis=1), counts.sum(axis=0)[: len(counts)]
    return np.where(true_pixels > 0, shared / np.maximum(true_pixels + predicted_pixels - shared, 1), np.nan)


def iou_by_class(counts: Int64[np.ndarray, "n 256"], palette: Palette) -> dict[str, float]:
    """Returns the IoU of each class in the truth, by its name."""
    names = palette.names()
    return {names[id_]: round(value, 6) for id_, value in enumerate(iou(counts).tolist()) if not np.isnan(value)}


def mean_iou(counts: Int64[np.ndarray, "n 256"]) -> float:
    """Averages over the labels in the truth. Returns NaN if there are none."""
    values = iou(counts)
    return float(np.nanmean(values)) if np.isfinite(values).any() else float("nan")
