"""Scores the generated videos of the test clips -> metrics.json.

For comparison, the same scores are computed for two trivial methods (repeat the first frame; paint each label in its mean colour) and
for the real video.
"""

import json
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

import numpy as np
from jaxtyping import UInt8

from pipeline import params
from pipeline.evaluation.clip_scores import labels_of, score_all
from pipeline.evaluation.metric_names import REAL
from pipeline.evaluation.scoring import ReadFrame, RealClip, real_clips
from pipeline.io import arrays
from pipeline.io.images.pixels import resized
from pipeline.io.split_table import read_index

FrameAndLabel = tuple[UInt8[np.ndarray, "h w 3"], UInt8[np.ndarray, "h w"]]


def run(
    clips: Path,
    segmentation: Path | None,
    optical_flow: Path | None,
    segmentation_model: Path,
    dataset: Path,
    synthesize: Path,
    out: Path,
    p: params.Evaluate,
    device: str,
    scored_as: Callable[[RealClip], RealClip] = lambda clip: clip,
) -> None:
    """The paths are the folders of the stages. Only applications pass `scored_as`, to score other frames than the generator's."""
    test = [scored_as(clip) for clip in real_clips(clips, optical_flow, dataset, synthesize)]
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
            label = labels_of(segmentation, clip.name)
            found["mean_colour_per_label"] = lambda t: resized(colours[label[clip.times[t]]], size)
        return found | clip.baselines(synthesize)

    scores = score_all(videos, test, segmentation, segmentation_model, p, device)
    (out / "metrics.json").write_text(json.dumps(scores, indent=1) + "\n")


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
        rgb, label = arrays.reading(clips / row["clip"] / "frames.zip")["rgb"], labels_of(segmentation, row["clip"])
        yield from ((rgb[t], label[t]) for t in range(row["start"], row["start"] + row["num_frames"]))
