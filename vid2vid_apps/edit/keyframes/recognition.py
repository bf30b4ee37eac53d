"""Finds the frames of keyframes in a video by their content, also in a trimmed, scaled or compressed copy."""

from collections.abc import Iterable, Iterator

import cv2
import numpy as np
from jaxtyping import Float32

from pipeline.io.images.pixels import Picture, resized
from vid2vid_apps.edit.keyframes.keyframe import READER_ERROR, Keyframe, Keyframes

THUMBNAIL = 128, 128
MEAN_DIFFERENCE = 2.5
"""In levels of 255. Thumbnails of one frame differ by less on average, also after compression or scaling."""
LARGEST_DIFFERENCE = 24
"""In levels of 255. No pixel of such thumbnails differs this much in brightness."""
OFFSET_WEIGHT = 0.05
"""A brighter frame differs a little, so that the right one is found in a fade."""


class KeyframeSearch:
    """Compares the frames of a video with keyframes, which are given by their frame in their own footage."""

    def __init__(self, keyframes: Keyframes) -> None:
        self._keyframes = keyframes
        self._thumbnails = {
            t: resized(keyframe.source, THUMBNAIL).astype(np.float32) for t, keyframe in keyframes.items()
        }
        self._differences: dict[int, list[float]] = {t: [] for t in keyframes}

    def comparing(self, frames: Iterable[Picture]) -> Iterator[Picture]:
        """Yields the frames of a video, and compares each with all keyframes."""
        for rgb in frames:
            thumbnail = resized(rgb, THUMBNAIL)
            for t, wanted in self._thumbnails.items():
                self._differences[t].append(_difference(wanted, thumbnail))
            yield rgb

    def recognized_keyframes(self) -> dict[int, Keyframe]:
        """Returns the keyframes that were recognized, by their frame in that video.

        Of equal frames, the nearest to its own counts.
        """
        recognized = {}
        for own_frame, differences in self._differences.items():
            if np.isfinite(least := min(differences)):
                best = [t for t, difference in enumerate(differences) if difference == least]
                recognized[min(best, key=lambda t: abs(t - own_frame))] = self._keyframes[own_frame]
        return dict(sorted(recognized.items()))


def _difference(keyframe: Float32[np.ndarray, "h w 3"], frame: Picture) -> float:
    """Compares the thumbnail of the frame of a keyframe with another one.
    Returns infinity if they show different frames.

    Models of release 0.2 have read the frame of the keyframe too dark, and with other colours at edges.
    """
    difference = frame - keyframe
    offset = difference.mean(axis=(0, 1)).clip(0, READER_ERROR)
    mean = float(np.abs(difference - offset).mean())
    largest = np.abs(cv2.cvtColor(difference, cv2.COLOR_RGB2GRAY)).max()
    if mean >= MEAN_DIFFERENCE or largest >= LARGEST_DIFFERENCE:
        return np.inf
    return mean + OFFSET_WEIGHT * float(offset.mean())
