"""Poses, as uint8 `h w c`: a body surface, a drawing of keypoints or both, and channels with the position (extraction/pose_map.py).

In a new video, the person gets the height and the position of the feet that the person in the training had, in the median over all
frames, as in "Everybody Dance Now" (arXiv:1808.07371).
"""

from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import cv2
import numpy as np
from jaxtyping import Float, Float32

from pipeline import params, paths
from pipeline.clips.fit import scaled
from pipeline.conditions.condition import Condition, Picture, Usual
from pipeline.conditions.finding import Finding
from pipeline.errors import InputError
from pipeline.extraction import backends, pose_map
from pipeline.io import arrays, manifest
from pipeline.io.keypoints import BODY

SEEN = 0.7
"""Only points that are found in this share of the frames of both videos are compared. For example, the legs may be outside the picture."""
REMEMBERED = 60
"""Number of pictures of a camera from which the size of a person is estimated."""


@dataclass(frozen=True)
class Pose(Condition):
    layers: int
    """1 for a surface or keypoints, 2 for both."""

    stage, name, title, finder = "pose", "pose", "poses", "mediapipe"
    shows_person = True

    @property
    def channels(self) -> int:
        return self.body_channels + pose_map.POSITION_CHANNELS

    @property
    def body_channels(self) -> int:
        return 3 * self.layers

    def __str__(self) -> str:
        return f"poses of {self.channels} channels"

    @classmethod
    def stored_in(cls, file: arrays.Clip) -> Condition:
        return cls(("iuv" in file) + ("keypoints" in file))

    def read(self, file: arrays.Clip, frames: Sequence[int], dropped: pose_map.Dropped) -> np.ndarray:
        drawn = {t: pose_map.pose_map(file, t, dropped) for t in sorted(set(frames))}  # a repeated frame is drawn only once
        return np.stack([drawn[t] for t in frames])

    @classmethod
    def described_by(cls, description: dict[str, Any]) -> Condition | None:
        return cls((description["pose"] - pose_map.POSITION_CHANNELS) // 3) if description["pose"] else None

    def blank(self, height: int, width: int) -> np.ndarray:
        return np.concatenate([np.zeros((height, width, self.body_channels), np.uint8), pose_map.position(height, width)], axis=-1)

    def draw(self, one: np.ndarray) -> list[Picture]:
        return pose_map.pictures(one)

    def frame_size(self, aspect_ratio: float, finding: Finding) -> tuple[int, int]:
        """All of the video is searched. `fit` then moves the poses into the frame of the training."""
        return round(finding.height * aspect_ratio), finding.height

    def usual(self, dataset: str, source: params.Source) -> Usual:
        clips = manifest.clips(paths.stage(dataset, "clips"), "train")
        files = (arrays.reading(paths.stage(dataset, "pose") / row["clip"] / "pose.zip") for row in clips)
        points = [body_points(file["keypoints"][:][:, 0]) for file in files if "keypoints" in file]
        return {"body_points": np.concatenate(points)} if points else {}

    def fit(self, found: arrays.Clip, finding: Finding, usual: Usual, out: Path) -> str:
        fit = find_fit(body_points(found["keypoints"][:][:, 0]), usual["body_points"]) if usual and "keypoints" in found else None
        how = f"scaled by {fit.scale:.2f}, and moved to where the person in the training stands" if fit else "not scaled"
        fit = fit or Fit(1.0, (finding.width - found.attributes["width"]) // 2, 0.0)
        matrix, size = np.array([[fit.scale, 0, fit.right], [0, fit.scale, fit.down]]), (finding.width, finding.height)
        with arrays.writing(out, {**found.attributes, "width": finding.width, "height": finding.height}) as writer:
            for name in found.names():
                for one in found[name]:
                    writer.append(
                        name, fit.apply(one) if name == "keypoints" else cv2.warpAffine(one, matrix, size, flags=cv2.INTER_NEAREST)
                    )
        return f"the person is {how}"

    def in_picture(self, finding: Finding, usual: Usual) -> Callable[[Picture], np.ndarray] | None:
        if self.layers > 1:
            return None
        poses, seen = backends.load(finding.section(self.stage), device="cpu"), deque[np.ndarray](maxlen=REMEMBERED)

        def find(rgb: Picture) -> np.ndarray:
            (people,) = poses.find(scaled(rgb, finding.width, finding.height)[None])
            if not people:
                raise InputError("There is no person in the picture.")
            keypoints = max(people, key=lambda person: person.score).keypoints
            seen.append(body_points(keypoints))
            if usual and (fit := find_fit(np.stack(seen), usual["body_points"])):
                keypoints = fit.apply(keypoints)
            size = finding.height, finding.width
            return np.concatenate([pose_map.draw_keypoints(keypoints[None], *size), pose_map.position(*size)], axis=-1)

        return find if poses.keypoints else None


@dataclass(frozen=True)
class Fit:
    """x and y become scale * (x, y) + (right, down)."""

    scale: float
    right: float
    down: float

    def apply(self, keypoints: Float32[np.ndarray, "*people 137 3"]) -> Float32[np.ndarray, "*people 137 3"]:
        """Points that were not found stay 0."""
        places, score = keypoints[..., :2], keypoints[..., 2:]
        return np.concatenate([np.where(score > 0, places * self.scale + (self.right, self.down), 0), score], axis=-1).astype(np.float32)


def body_points(keypoints: Float32[np.ndarray, "*t 137 3"]) -> Float[np.ndarray, "*t 25 2"]:
    """Returns x and y of the body; NaN = not found."""
    body = keypoints[..., BODY, :]
    return np.where(body[..., 2:] > 0, body[..., :2], np.nan).astype(np.float64)


def find_fit(person: Float[np.ndarray, "t1 25 2"], trained: Float[np.ndarray, "t2 25 2"]) -> Fit | None:
    person = person[np.isfinite(person).any(axis=(1, 2))]  # without the frames in which nobody was found
    if not len(person):
        return None
    both = (np.isfinite(person).all(axis=2).mean(axis=0) > SEEN) & (np.isfinite(trained).all(axis=2).mean(axis=0) > SEEN)
    whole = [points[:, both][np.isfinite(points[:, both]).all(axis=(1, 2))] for points in (person, trained)]
    if both.sum() < 2 or not all(map(len, whole)):
        return None
    (height, x, feet), (trained_height, trained_x, trained_feet) = map(_measures, whole)
    scale = trained_height / max(height, 1.0)
    return Fit(scale, trained_x - scale * x, trained_feet - scale * feet)


def _measures(points: Float[np.ndarray, "t n 2"]) -> tuple[float, float, float]:
    """Returns the medians of a person's height, x position, and y position of the lowest point."""
    x, y = points[..., 0], points[..., 1]
    return float(np.median(np.ptp(y, axis=1))), float(np.median(x.mean(axis=1))), float(np.median(y.max(axis=1)))
