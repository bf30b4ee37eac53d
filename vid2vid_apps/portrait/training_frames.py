"""The training frames of a portrait, and which of them show the face clearly."""

from dataclasses import dataclass
from pathlib import Path

import cv2
import numpy as np
import pandas as pd
from jaxtyping import Bool, Float
from scipy.ndimage import maximum_filter1d

from pipeline.errors import InputError
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture, resized
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.keypoints import face_shape
from pipeline.runtime.progress import notice, track
from pipeline.weights.networks.mediapipe import Square, network

HANDS_EVERY = 4
"""Hands are looked for in every fourth frame. The frames around one with a hand are left out, too."""
PROBES = (-0.3, 0.5, 1.6), (0.3, 0.5, 1.6), (0.0, -0.1, 1.6)
"""The squares in which hands are looked for: x and y from the middle of the face, and the side, all in widths of the
face."""
HAND = 0.8
"""The least probability of a hand."""
BLURRED = 0.7
"""A face with less than this share of the usual detail is taken to be blurred."""


@dataclass(frozen=True)
class TrainingFrames:
    frames: list[tuple[Path, int]]
    """The folder of the clip, and the number in it."""
    points: Float[np.ndarray, "n 68 2"]
    """From -1 to 1."""

    @classmethod
    def select_clear(cls, clips: Path, maps: Maps, index: pd.DataFrame) -> TrainingFrames:
        """Returns the frames of these clips in which the face is neither blurred nor covered, as by a hand."""
        frames, points = [], []
        for clip, start, length in index[["clip", "start", "num_frames"]].itertuples(index=False):
            file = maps.for_clip(clip).files()["edges"]
            frames += [(clips / clip, t) for t in range(start, start + length)]
            points.append(face_shape.from_pixels(file["landmarks"][start : start + length], file.attributes["width"]))
        whole = cls(frames, np.concatenate(points))
        kept = np.flatnonzero(_is_clear(whole))
        if len(kept) < len(frames):
            notice(
                f"{len(frames) - len(kept)} of {len(frames)} frames are not used, because a hand is before the face, "
                "or it is blurred"
            )
        return cls([frames[n] for n in kept], whole.points[kept])

    def __len__(self) -> int:
        return len(self.frames)

    def rgb(self, number: int) -> Picture:
        folder, t = self.frames[number]
        return arrays.reading(folder / "frames.zip")["rgb"][t]


def _is_clear(footage: TrainingFrames) -> Bool[np.ndarray, " n"]:
    hands, detail = np.zeros((2, len(footage)))
    for n in track(range(len(footage)), "looking for hands and blur", len(footage)):
        rgb = footage.rgb(n)
        points = face_shape.to_pixels(footage.points[n], len(rgb))
        hands[n] = n % HANDS_EVERY == 0 and _has_hand(rgb, points)
        detail[n] = _sharpness(rgb, points)
    clear = maximum_filter1d(hands, 4 * HANDS_EVERY + 1) == 0
    if clear.sum() < len(clear) / 20:
        raise InputError(
            "a hand is before the face in nearly all frames, but a portrait needs frames without one: "
            "film the face again"
        )
    return clear & (detail >= BLURRED * np.median(detail[clear]))


def _has_hand(rgb: Picture, points: Float[np.ndarray, "68 2"]) -> bool:
    """Returns whether a hand is near the face. MediaPipe's network for its points also says whether it sees one."""
    (x, y), width = points.mean(axis=0).tolist(), float(np.linalg.norm(points[16] - points[0]))
    squares = (Square(x + right * width, y + down * width, side * width) for right, down, side in PROBES)
    return any(network("hand_points").points(rgb, square)[1] > HAND for square in squares)


def _sharpness(rgb: Picture, points: Float[np.ndarray, "68 2"]) -> float:
    """Returns the strength of fine edges in the box around the face."""
    left, top = points.min(axis=0).clip(0, len(rgb) - 2).astype(int)
    right, bottom = points.max(axis=0).clip(0).astype(int)
    face = cv2.cvtColor(rgb[top : bottom + 2, left : right + 2], cv2.COLOR_RGB2GRAY)
    smaller = resized(face, (min(len(face), 128),) * 2)  # with less noise, which would count as detail
    return float(np.abs(cv2.Laplacian(smaller, cv2.CV_32F)).mean())
