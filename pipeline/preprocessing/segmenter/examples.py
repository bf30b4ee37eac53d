"""Training batches of labelled frames, randomly scaled, cropped and mirrored."""

import math

import cv2
import numpy as np
from jaxtyping import UInt8

from pipeline import params
from pipeline.io.palettes import VOID
from pipeline.preprocessing.segmenter.labelled_frames import LabelledFrame
from pipeline.preprocessing.segmenter.network import MEAN


def batch(
    seen: list[LabelledFrame], p: params.SegmentationModel, step: int
) -> tuple[UInt8[np.ndarray, "b h w 3"], UInt8[np.ndarray, "b h w"]]:
    """Returns frames and labels for one training step, chosen at random from `seen`.

    They only depend on the seed and the step, so that a resumed training gets the same batches.
    """
    random = np.random.Generator(np.random.Philox(key=[p.seed, step]))
    chosen = random.choice(len(seen), p.batch_size, replace=len(seen) < p.batch_size)
    examples = [augment(seen[i].rgb(), seen[i].label(), p.crop, p.scale_range, random) for i in chosen]
    return np.stack([rgb for rgb, _ in examples]), np.stack([label for _, label in examples])


def augment(
    rgb: UInt8[np.ndarray, "h w 3"],
    label: UInt8[np.ndarray, "h w"],
    crop: list[int] | None,
    scale_range: list[float],
    random: np.random.Generator,
) -> tuple[UInt8[np.ndarray, "height width 3"], UInt8[np.ndarray, "height width"]]:
    """Scales, crops and mirrors at random. `crop`: width and height of the result; None = size of the frame.

    Frames that are too small after scaling are padded with the mean colour, and labels with VOID.
    """
    width, height = crop or label.shape[::-1]
    scale = math.exp(random.uniform(*np.log(scale_range)))  # halving is as likely as doubling
    size = [max(1, round(side * scale)) for side in label.shape[::-1]]  # width, height
    rgb = cv2.resize(rgb, size, interpolation=cv2.INTER_LINEAR)
    label = cv2.resize(label, size, interpolation=cv2.INTER_NEAREST_EXACT)
    padding = (0, max(0, height - size[1]), 0, max(0, width - size[0]))
    rgb = cv2.copyMakeBorder(rgb, *padding, cv2.BORDER_CONSTANT, value=MEAN)
    label = cv2.copyMakeBorder(label, *padding, cv2.BORDER_CONSTANT, value=VOID)
    top, left = random.integers(label.shape[0] - height + 1), random.integers(label.shape[1] - width + 1)
    window = slice(top, top + height), slice(left, left + width)
    rgb, label = rgb[window], label[window]
    return (rgb[:, ::-1], label[:, ::-1]) if random.random() < 0.5 else (rgb, label)
