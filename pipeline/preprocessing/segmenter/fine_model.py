"""Fits the networks of hypercolumns.py to a sample of labelled pixels.

The frozen networks see each picture once. The sample has a fixed size, so more frames take no more memory.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import cv2
import numpy as np
import torch
from jaxtyping import Float, Float64, Int64, UInt8
from torch import Tensor
from torch.nn import functional as F

from pipeline import params
from pipeline.errors import InputError
from pipeline.io.images.pixels import Picture
from pipeline.params.preprocessing import GOOGLE_EFFICIENTNET, HUB_EFFICIENTNET
from pipeline.preprocessing.segmenter import hypercolumns, patches
from pipeline.preprocessing.segmenter.examples import augment
from pipeline.preprocessing.segmenter.labelled_frames import LabelledFrame
from pipeline.preprocessing.segmenter.network import FineSegmenter, normalise_frames
from pipeline.runtime.progress import track

MOST_VIEWS = 400
"""The networks see at most this many pictures. Of more labelled frames, these are evenly spread."""
VIEWS_PER_FRAME = 4
"""A frame is seen as it is, and then scaled, cropped and mirrored at random."""
MOST_PIXELS = 260_000
"""The size of the sample. With DINOv2, it takes 1 GB."""
OUTLINE_CHANCE = 5
"""Pixels near the outline of a label are sampled this many times as often as others."""

EPOCHS = 4
BATCH_SIZE = 512
LEARNING_RATE = 0.01
"""The peak of the one-cycle schedule."""
WEIGHT_DECAY = 0.1
EFFICIENTNET_NOISE = {GOOGLE_EFFICIENTNET: 0.3, HUB_EFFICIENTNET: 0.7}
DINOV2_NOISE = 2.0
"""Added to the features, in their standard deviations. It keeps the classifier from memorizing a few frames."""


@dataclass(frozen=True)
class _PixelSample:
    columns: Float[Tensor, "n c"]
    classes: Int64[Tensor, " n"]
    weights: Float[Tensor, " n"]
    """In the loss. They make up for the chances with which the pixels were drawn."""


def from_labels(labelled: Sequence[LabelledFrame], p: params.SegmentationModel, device: str) -> FineSegmenter:
    assert p.architecture
    torch.manual_seed(p.seed)
    segmenter = FineSegmenter.untrained(p.architecture, labelled[0].palette(), p.enlarge, device, p.efficientnet)
    chosen = np.linspace(0, len(labelled) - 1, min(len(labelled), MOST_VIEWS)).round().astype(int)
    sample = _sample_pixels(segmenter, [labelled[number] for number in chosen], p)
    noise = torch.full([sample.columns.shape[1]], EFFICIENTNET_NOISE[p.efficientnet])
    noise[: segmenter.backbone.channels[0]] = 0  # the colours
    if segmenter.backbone.dinov2:
        noise[-patches.FEATURES :] = DINOV2_NOISE
    _fit(segmenter.classifier, sample, noise)
    return segmenter


def _sample_pixels(segmenter: FineSegmenter, frames: list[LabelledFrame], p: params.SegmentationModel) -> _PixelSample:
    importance = _class_importance(frames, p.balance)
    num_views = min(VIEWS_PER_FRAME * len(frames), MOST_VIEWS)
    per_view = min(MOST_PIXELS // num_views, frames[0].label().size)
    random, device = np.random.default_rng(p.seed), segmenter.device
    columns = torch.empty(num_views, per_view, sum(segmenter.backbone.channels), device=device)
    classes: list[Tensor] = []
    weights = []
    for rgb, label in track(_views(frames, num_views, p, random), "segmentation_model: features", num_views):
        is_outline = cv2.morphologyEx(label, cv2.MORPH_GRADIENT, np.ones((5, 5), np.uint8)) > 0
        chance = importance[label] * np.where(is_outline, OUTLINE_CHANCE, 1)
        if not chance.any():
            continue
        chance /= chance.sum()
        y, x = np.unravel_index(random.choice(label.size, per_view, p=chance.ravel()), label.shape)
        points = (np.column_stack([x, y]) + 0.5) / label.shape[::-1] * 2 - 1
        levels = segmenter.backbone(normalise_frames(rgb[None], device))
        columns[len(classes)] = hypercolumns.at_points(levels, torch.from_numpy(points).float().to(device))
        classes.append(segmenter.labels_to_channels(label[y, x]))
        weights.append(torch.from_numpy(importance[label[y, x]] / chance[y, x]).float())
    if not classes:
        raise InputError(patches.NOTHING_TO_LEARN)
    return _PixelSample(
        columns[: len(classes)].flatten(0, 1), torch.cat(classes).to(device), torch.cat(weights).to(device)
    )


def _class_importance(frames: list[LabelledFrame], balance: float) -> Float64[np.ndarray, " 256"]:
    """Returns the weight of a pixel by its label id: see `segmentation_model.balance`. 0 if it is not learned."""
    pixels = np.sum([np.bincount(frame.label().ravel(), minlength=256) for frame in frames], axis=0)
    is_learned = np.isin(range(256), frames[0].palette().learned)
    return is_learned * (pixels + 1.0) ** -(balance / 2)


def _views(
    frames: list[LabelledFrame], count: int, p: params.SegmentationModel, random: np.random.Generator
) -> Iterator[tuple[Picture, UInt8[np.ndarray, "h w"]]]:
    for number in range(count):
        frame = frames[number % len(frames)]
        rgb, label = frame.rgb(), frame.label()
        if number >= len(frames):
            rgb, label = augment(rgb, label, None, p.scale_range, random)
        yield np.ascontiguousarray(rgb), np.ascontiguousarray(label)


def _fit(classifier: hypercolumns.PixelClassifier, sample: _PixelSample, noise: Float[Tensor, " c"]) -> None:
    """Trains on standardized features, and then folds the standardization into the first layer."""
    device = sample.columns.device
    deviation, mean = torch.std_mean(sample.columns[::10], dim=0)
    deviation += 1e-3
    columns = sample.columns.sub_(mean).div_(deviation)
    weights = sample.weights / sample.weights.mean()
    noises = (torch.randn(16, BATCH_SIZE, len(noise)) * noise).to(device)  # new noise would take longer than a step

    steps = EPOCHS * len(columns) // BATCH_SIZE
    optimizer = torch.optim.AdamW(classifier.parameters(), weight_decay=WEIGHT_DECAY, fused=True)
    schedule = torch.optim.lr_scheduler.OneCycleLR(optimizer, LEARNING_RATE, total_steps=steps)
    batches = torch.randint(len(columns), (steps, BATCH_SIZE)).to(device)
    for step, batch in enumerate(track(batches, "segmentation_model: training", steps)):
        logits = classifier(columns.index_select(0, batch) + noises[step % len(noises)])
        losses = F.cross_entropy(logits, sample.classes[batch], reduction="none")
        optimizer.zero_grad()
        (losses * weights[batch]).mean().backward()  # type: ignore[no-untyped-call]
        optimizer.step()
        schedule.step()
    classifier.eval().requires_grad_(False)
    classifier.first.weight.div_(deviation)
    classifier.first.bias.sub_(classifier.first.weight @ mean)
