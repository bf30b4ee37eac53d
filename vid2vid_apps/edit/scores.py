"""Scores an edit: its flicker, how well the keyframes cover each frame, and how near it is to the truth, if any."""

import json
from collections import defaultdict
from collections.abc import Iterator
from itertools import zip_longest
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from pipeline.context import StageContext
from pipeline.evaluation.frame_metrics import psnr, round_scores
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture, fitting_size, resized
from pipeline.io.split_table import read_index
from pipeline.params.metrics import REAL, UNEDITED
from pipeline.runtime.prefetch import read_ahead
from pipeline.runtime.progress import track
from pipeline.vision import warping
from vid2vid_apps.edit.result import EditResult

NEAR_KEYFRAME = 3
"""Frames up to this distance from a keyframe are not compared with the truth: they would be too easy."""


def run(clips: Path, dataset: Path, synthesize: Path, root: Path, context: StageContext, **others: Any) -> None:
    """Writes metrics.json. This is the stage `evaluate`."""
    segments = [clips / name for name in read_index(dataset, "test")["clip"]]
    (context.out / "metrics.json").write_text(json.dumps(score(segments, synthesize, root)) + "\n")


def score(clips: list[Path], synthesize: Path, root: Path) -> dict[str, Any]:
    """Returns the content of metrics.json. `clips` are the segments' folders, and `root` that of the raw files."""
    result = EditResult(clips, synthesize, root)
    segments = result.segments
    keyframes = segments[0].attributes["keys"]
    coverage = dict(
        zip(result.frames, (value for file in result.files for value in file.attributes["coverage"]), strict=True)
    )
    measured = defaultdict[tuple[str, str], list[float]](list)  # by method and name
    before: dict[str, Picture] = {}
    for t, videos in track(read_ahead(_frames_by_method(result)), "scores", len(coverage)):
        if REAL in videos and all(abs(t - keyframe) > NEAR_KEYFRAME for keyframe in keyframes):
            for method, rgb in videos.items():
                measured[method, "squared_error"].append(
                    cv2.norm(rgb, videos[REAL], cv2.NORM_L2SQR) / rgb.size / 255**2
                )
        size = fitting_size(videos[UNEDITED].shape[1::-1], warping.SIDE)
        small = {method: resized(rgb, size) for method, rgb in videos.items()}
        if before:  # at a cut, the flow is wrong, so that it does not count
            for name, value in flicker(small, before).items():
                measured[name].append(value)
        before = small

    scores: dict[str, dict[str, float | None]] = {method: {} for method in before}
    for (method, metric), values in measured.items():
        mean = float(np.mean(values))
        scores[method] |= {"psnr": psnr(mean)} if metric == "squared_error" else {metric: mean}
    if not segments[0].attributes["is_pair"]:
        scores["vid2vid"]["coverage"] = float(np.mean([*coverage.values()]))
    footage = "later frames of the training videos" if segments[0].attributes["is_pair"] else "the edited video"
    given = sum(t in coverage for t in keyframes)
    test = {"clips": len(clips), "frames": len(coverage), "given_frames": given, "footage": footage}
    of_layers = defaultdict[str, list[tuple[int, float]]](list)
    for segment, file in zip(segments, result.files, strict=True):
        for name, values in file.attributes.get("coverage_of", {}).items():
            of_layers[name] += zip(segment.frames, values, strict=True)
    by_frame = {"coverage": [*coverage.items()], **({"coverage_of": of_layers} if of_layers else {})}
    return {**{method: round_scores(values) for method, values in scores.items()}, "test": test, **by_frame}


def _frames_by_method(result: EditResult) -> Iterator[tuple[int, dict[str, Picture]]]:
    """Yields the number of each frame, and its picture in the result, the footage and the truth, if there is one."""
    files = [segment.folder / "frames.zip" for segment in result.segments]
    truth = (rgb for file in files if file.is_file() for rgb in arrays.reading(file)["rgb"])
    for t, frame, real in zip_longest(result.frames, result, truth):
        yield t, {"vid2vid": frame.rgb, UNEDITED: frame.filmed, **({} if real is None else {REAL: real})}


def flicker(now: dict[str, Picture], before: dict[str, Picture]) -> dict[tuple[str, str], float]:
    """Returns the warping error and the flicker of the change between two successive frames of each method.

    The frames are compared along the motion of the unedited ones, where that motion is right.
    """
    grey, earlier = warping.small_grey(now[UNEDITED]), warping.small_grey(before[UNEDITED])
    back = warping.optical_flow(grey, earlier)
    right = warping.flow_is_right(warping.warped(earlier, back), grey) > 0.5
    steps = {method: now[method] - warping.warped(before[method].astype(np.float32), back) for method in now}
    # a faster step[right]
    steps = {method: step.reshape(-1, 3).compress(right.ravel(), axis=0) / 255 for method, step in steps.items()}
    errors = {(method, "warping_error"): step for method, step in steps.items()}
    errors |= {(method, "change_flicker"): step - steps[UNEDITED] for method, step in steps.items()}
    return {name: float(np.square(step).mean()) for name, step in errors.items() if step.size}
