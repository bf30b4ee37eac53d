"""Scores the generated videos of the test clips -> metrics.json.

For comparison, the same scores are computed for two trivial methods (repeat the first frame; paint each label in its
mean colour) and for the real video.
"""

import json
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import Int64, UInt8

from pipeline import params
from pipeline.context import ForClips, StageContext, one_by_one
from pipeline.evaluation.map_scores import open_labels, true_labels
from pipeline.evaluation.real_clips import ReadFrame, RealClip, Videos, real_clips
from pipeline.evaluation.scoring import score
from pipeline.evaluation.seen_footage import SplitFacts, TrainingFootage, fair_test
from pipeline.io import arrays
from pipeline.io.images.pixels import resized
from pipeline.io.split_table import read_index
from pipeline.params.metrics import REAL

Colours = UInt8[np.ndarray, "256 3"]
FrameAndLabel = tuple[UInt8[np.ndarray, "h w 3"], UInt8[np.ndarray, "h w"]]


def run(
    clips: Path,
    segmentation: Path | None,
    optical_flow: Path | None,
    segmentation_model: Path,
    dataset: Path,
    synthesize: Path,
    p: params.Evaluate,
    context: StageContext,
    scored_as: Callable[[RealClip], RealClip] = lambda clip: clip,
    train: Path | None = None,
    split_facts: SplitFacts | None = None,
) -> None:
    """Writes metrics.json. The paths are the folders of the stages.

    Only applications pass `scored_as`, to score other frames than the generator's.
    """
    all_clips = real_clips(clips, optical_flow, dataset, synthesize)
    training = TrainingFootage.of_dataset(clips, dataset, train)
    unseen, about = fair_test(all_clips, clips, dataset, training, split_facts, context.for_clips)
    test = [scored_as(clip) for clip in unseen]
    videos = open_videos(clips, segmentation, dataset, synthesize, context.for_clips)
    labels = true_labels(segmentation, segmentation_model, test, p.segmenter)
    scores = score(videos, test, p, context.device, labels=labels, for_clips=context.for_clips)
    scores["test"] |= about
    (context.out / "metrics.json").write_text(json.dumps(scores, indent=1) + "\n")


def open_videos(
    clips: Path, segmentation: Path | None, dataset: Path, synthesize: Path | None, for_clips: ForClips = one_by_one
) -> Videos:
    """Returns a function that opens the generated video of a clip, if there is one, its baselines and the real one."""
    has_training = len(read_index(dataset, "train"))
    colours = _training_colours(clips, segmentation, dataset, for_clips) if segmentation and has_training else None
    return partial(_videos, synthesize, segmentation, colours)


def _videos(
    synthesize: Path | None, segmentation: Path | None, colours: Colours | None, clip: RealClip
) -> dict[str, ReadFrame]:
    """Returns the video of each method."""
    first = clip.rgb(0)
    size = first.shape[1], first.shape[0]
    videos = {"vid2vid": clip.open_synthesized(synthesize)} if synthesize else {}
    videos |= {"copy_first_frame": lambda t: first, REAL: clip.rgb}
    if segmentation and colours is not None:
        label = open_labels(segmentation, clip.name)

        def paint_labels(t: int) -> np.ndarray:
            return resized(cv2.applyColorMap(label[clip.times[t]], colours[:, None]), size)

        videos["mean_colour_per_label"] = paint_labels
    return videos | clip.baselines(synthesize) if synthesize else videos


def mean_colours(frames: Iterable[FrameAndLabel]) -> Colours:
    """Returns the mean colour of each label id. Ids that never occur get the mean of all pixels."""
    return _colour_means(_colour_sums(frames))


def _training_colours(clips: Path, segmentation: Path, dataset: Path, for_clips: ForClips) -> Colours:
    index = read_index(dataset, "train")
    frames = {row["clip"]: range(row["start"], row["start"] + row["num_frames"]) for row in index.to_dict("records")}
    calls = {name: partial(_sums_of_clip, clips / name, segmentation, used) for name, used in frames.items()}
    pixels = int((index["num_frames"] * index["width"] * index["height"]).sum())
    return _colour_means(np.sum(for_clips("mean colours", calls, pixels), axis=0))


def _sums_of_clip(clip: Path, segmentation: Path, frames: range) -> list[list[int]]:
    rgb, label = arrays.reading(clip / "frames.zip")["rgb"], open_labels(segmentation, clip.name)
    return _colour_sums((rgb[t], label[t]) for t in frames).tolist()


def _colour_sums(frames: Iterable[FrameAndLabel]) -> Int64[np.ndarray, "256 4"]:
    """Returns the sums of red, green and blue for each label id, and its number of pixels."""
    sums = np.zeros((256, 4), np.int64)
    for rgb, label in frames:
        ids = label.ravel()
        # Sum over runs of one id, which are far fewer than pixels
        starts = np.append(0, np.flatnonzero(ids[1:] != ids[:-1]) + 1)
        of_runs = [np.add.reduceat(channel.ravel(), starts, dtype=np.int64) for channel in cv2.split(rgb)]
        np.add.at(sums, ids[starts], np.column_stack([*of_runs, np.diff(starts, append=ids.size)]))
    return sums


def _colour_means(sums: Int64[np.ndarray, "256 4"]) -> Colours:
    sums = np.where(sums[:, 3:] > 0, sums, sums.sum(axis=0))
    return np.round(sums[:, :3] / sums[:, 3:]).astype(np.uint8)
