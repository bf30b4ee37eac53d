"""Steadies the labels of a video: each pixel gets the label that its point has in most of the nearby frames.

Optical flow follows the point. A frame's vote counts less the more the point's colour differs there. So a small, fast
object keeps its label although the flow has lost it.

The votes need optical flow in both directions, whereas the stage `optical_flow` stores only backward flow.
"""

from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

import cv2
import numpy as np
from jaxtyping import Float32, UInt8

from pipeline.io.images.pixels import Picture, resized
from pipeline.vision import warping

Label = UInt8[np.ndarray, "h w"]

COLOUR_LEVELS = 30
"""A vote has the weight exp(-(difference of colours / COLOUR_LEVELS)^2), in levels of 255."""
BLUR = 1.0
"""The difference is smoothed over this many pixels, so that noise and outlines do not decide."""


@dataclass
class _Voter:
    rgb: Picture
    label: Label
    grey: warping.Grey
    flows: dict[int, warping.Flow] = field(default_factory=dict)
    """To the frames before (-1) and after (1), in the size of `grey`."""


def steady_labels(frames: Iterable[tuple[Picture, Label]], reach: int) -> Iterator[Label]:
    """Yields new labels for the frames of one shot. `reach` frames on each side vote, and only they are in memory."""
    earlier: deque[_Voter] = deque(maxlen=reach)
    waiting: deque[_Voter] = deque()

    def decide_next() -> Label:
        frame = waiting.popleft()
        votes = [*_votes(frame, reversed(earlier), -1), *_votes(frame, waiting, 1)]
        earlier.append(frame)
        return _count(frame.label, votes)

    for rgb, label in frames:
        new = _Voter(rgb, label, warping.small_grey(rgb))
        if waiting:
            new.flows[-1] = warping.optical_flow(new.grey, waiting[-1].grey)
            waiting[-1].flows[1] = warping.optical_flow(waiting[-1].grey, new.grey)
        waiting.append(new)
        if len(waiting) > reach:
            yield decide_next()
    while waiting:
        yield decide_next()


def _votes(frame: _Voter, others: Iterable[_Voter], direction: int) -> Iterator[tuple[Label, warping.Weight]]:
    """Yields the labels of other frames at the pixels of `frame`, and their weights. The nearest comes first."""
    height, width = frame.label.shape
    scale = np.divide((width, height), frame.grey.shape[::-1], dtype=np.float32)
    flow = np.zeros((*frame.grey.shape, 2), np.float32)
    previous = frame
    for other in others:
        flow += warping.warped(previous.flows[direction], flow)
        points = resized(flow * scale, (width, height)) + warping.pixel_grid(height, width)
        weight = _similarity(frame.rgb, warping.sample_at(other.rgb, points))
        weight *= warping.is_inside(points, (height, width))
        yield warping.sample_at(other.label, points, cv2.INTER_NEAREST), weight
        previous = other


def _similarity(first: Picture, second: Picture) -> Float32[np.ndarray, "h w"]:
    difference = np.maximum.reduce(cv2.split(cv2.absdiff(first, second)))
    return warping.similarity(difference, np.zeros_like(difference), blur=BLUR, levels=COLOUR_LEVELS)


def _count(own: Label, votes: list[tuple[Label, warping.Weight]]) -> Label:
    """Returns the label with the largest sum of weights. The frame's own label has the weight 1."""
    disputed = np.flatnonzero(np.any([label != own for label, _ in votes], axis=0))
    labels = np.stack([own.flat[disputed], *(label.flat[disputed] for label, _ in votes)])
    weights = np.stack([np.ones(len(disputed), np.float32), *(weight.flat[disputed] for _, weight in votes)])
    sums = [(weights * (labels == candidate)).sum(axis=0) for candidate in labels]
    decided = own.copy()
    decided.flat[disputed] = labels[np.argmax(sums, axis=0), np.arange(len(disputed))]
    return decided
