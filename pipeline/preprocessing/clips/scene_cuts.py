"""Finds cuts in a video with PySceneDetect."""

from collections.abc import Iterable, Iterator
from itertools import pairwise, repeat

import cv2
import numpy as np
from jaxtyping import UInt8

from pipeline.io import arrays
from pipeline.preprocessing.clips.changes import SuddenChanges

DETECTOR_WIDTH = 256
"""Wider frames are scaled down to this width, in pixels. This saves time and removes noise."""

USUAL_THRESHOLD = 3.0
"""For videos that drive a model."""

LONG = 500
"""In frames. The search in longer footage shows its progress."""

NEIGHBOURS = 2
"""Each frame is compared with this many before and after it."""


def find_cuts(frames: Iterable[UInt8[np.ndarray, "h w 3"]], threshold: float) -> tuple[int, ...]:
    """Returns the first frame of each shot, except the first shot.

    At a cut, the difference to the previous frame is at least `threshold` times as large as in the neighbouring frames.
    A fast camera movement changes all frames alike, so it is not a cut. Neither is a flash of up to three frames,
    nor the next picture of an animation that holds each for up to four.
    """
    from scenedetect import FrameTimecode  # type: ignore[import-untyped]
    from scenedetect.detectors import AdaptiveDetector  # type: ignore[import-untyped]

    detector = AdaptiveDetector(adaptive_threshold=threshold, min_scene_len=1, window_width=NEIGHBOURS)
    cuts: set[int] = set()
    changes, smaller = SuddenChanges(), map(_shrink_for_detector, frames)
    for t, small in enumerate(_pad_ends(changes.watch(smaller))):
        # `_pad_ends` adds NEIGHBOURS frames at the start. The frame rate does not matter.
        cuts.update(cut.frame_num - NEIGHBOURS for cut in detector.process_frame(FrameTimecode(t, fps=25.0), small))
    return tuple(sorted(changes.cuts(cuts, threshold)))


def shot_ranges(cuts: Iterable[int], num_frames: int) -> list[range]:
    """Returns the frames of each shot. `cuts` are in ascending order, as `find_cuts` returns them."""
    return [range(start, stop) for start, stop in pairwise([0, *cuts, num_frames])]


def shots_of_clip(frames: arrays.ArrayFile) -> list[range]:
    """Returns the shots in a frames.zip. Only that of a video which drives a model can have several."""
    return shot_ranges(frames.attributes.get("cuts", []), len(frames["rgb"]))


def _pad_ends(frames: Iterable[UInt8[np.ndarray, "h w 3"]]) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
    """Repeats the first and last frames, so that cuts near the ends are also found."""
    frames = iter(frames)
    last = next(frames, None)
    if last is not None:
        yield from repeat(last, 1 + NEIGHBOURS)
        for last in frames:
            yield last
        yield from repeat(last, NEIGHBOURS)


def _shrink_for_detector(rgb: UInt8[np.ndarray, "h w 3"]) -> UInt8[np.ndarray, "height width 3"]:
    """Returns a smaller frame in BGR, as the detector expects."""
    height, width = rgb.shape[:2]
    scale = min(1.0, DETECTOR_WIDTH / width)
    size = (max(1, round(width * scale)), max(1, round(height * scale)))
    return cv2.cvtColor(cv2.resize(rgb, size, interpolation=cv2.INTER_AREA), cv2.COLOR_RGB2BGR)
