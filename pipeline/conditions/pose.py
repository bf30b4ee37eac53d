"""Poses, as uint8 `h w c`: a body surface, a drawing of keypoints or both, and channels with the position (extraction/pose_map.py)."""

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from pipeline import params, paths
from pipeline.clips.figure import boxes
from pipeline.clips.figure.screen import FILE as SCENE
from pipeline.clips.figure.screen import Scene
from pipeline.clips.fit import scaled
from pipeline.conditions.body_fit import Fit, body_points, find_fit, fit_shots, with_legs
from pipeline.conditions.condition import Condition, Picture, Usual
from pipeline.conditions.finding import Finding
from pipeline.errors import InputError
from pipeline.extraction import backends, pose_map
from pipeline.io import arrays, manifest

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
        height = finding.search_height or finding.height
        return round(height * aspect_ratio), height

    def usual(self, dataset: str, source: params.Source) -> Usual:
        clips = [row["clip"] for row in manifest.clips(paths.stage(dataset, "clips"), "train")]
        files = (arrays.reading(paths.stage(dataset, "pose") / clip / "pose.zip") for clip in clips)
        points = [body_points(file["keypoints"][:][:, 0]) for file in files if "keypoints" in file]
        usual: Usual = {"body_points": np.concatenate(points)} if points else {}
        if points and (scene := Scene.of(paths.stage(dataset, "clips") / clips[0])):
            around = [arrays.reading(paths.stage(dataset, "clips") / clip / SCENE).attributes["boxes"] for clip in clips]
            size = np.array(arrays.reading(paths.stage(dataset, "clips") / clips[0] / "frames.zip")["rgb"].shape[2:0:-1])
            usual |= {"background": scene.background, "screen": scene.screen, "boxes": np.concatenate(around), "box_size": size}
            usual |= {"bars": np.array(scene.bars)} if scene.bars else {}
        return usual

    def fit(self, found: arrays.Clip, finding: Finding, usual: Usual, out: Path) -> str:
        """For a cut-out person, the poses are those of a box, and its `Scene` is written beside `out`."""
        size, attributes = (finding.width, finding.height), {**found.attributes, "width": finding.width, "height": finding.height}
        trained, width = usual.get("body_points"), finding.width
        if trained is not None and "background" in usual:
            trained, width = boxes.out_of(trained, usual["boxes"], *usual["box_size"].tolist()), usual["background"].shape[1]
        people, fits = found["keypoints"][:] if "keypoints" in found else None, None
        if people is not None and trained is not None:
            cuts = arrays.reading(out.with_name("frames.zip")).attributes["cuts"]
            fits = fit_shots(body_points(people[:, 0]), cuts, trained, width)
        how = _described(fits) if fits else "not scaled"
        fits = fits or [Fit(1.0, (width - found.attributes["width"]) // 2, 0.0)] * len(found[found.names()[0]])
        fitted: dict[str, Iterable[np.ndarray]] = {
            name: map(lambda one, fit: cv2.warpAffine(one, fit.matrix, size, flags=cv2.INTER_NEAREST), found[name], fits)
            for name in found.names()
        }
        if people is not None:
            fitted["keypoints"] = people = np.stack([fit.apply(one) for one, fit in zip(people, fits, strict=True)])
            if trained is not None:
                people[:, 0] = with_legs(people[:, 0], trained)
            if "background" in usual:
                bars = usual["bars"].tolist() if "bars" in usual else ()
                scene = Scene(usual["background"], usual["screen"], boxes.following(_held(people[:, 0])), bars)
                scene.write(out.parent, range(len(people)))
                fitted["keypoints"] = (boxes.keypoints_in(one, box, *size) for one, box in zip(people, scene.boxes, strict=True))
        arrays.write(out, attributes, **fitted)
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
                keypoints = with_legs(fit.apply(keypoints), usual["body_points"])
            size = finding.height, finding.width
            return np.concatenate([pose_map.draw_keypoints(keypoints[None], *size), pose_map.position(*size)], axis=-1)

        return find if poses.keypoints else None


def _held(keypoints: np.ndarray) -> np.ndarray:
    """Repeats the last pose in frames without one, so that its box stays in place, too."""
    is_found = keypoints.any(axis=(1, 2))
    return keypoints[is_found][np.maximum(is_found.cumsum() - 1, 0)]


def _described(fits: list[Fit]) -> str:
    scales = " and ".join(dict.fromkeys(f"{fit.scale:.2f}" for fit in fits))
    is_held = len(set(fits)) > len({fit.scale for fit in fits})
    return (
        f"scaled by {scales}, and moved to where the person in the training stands"
        + is_held * "; their way is shortened to fit the picture"
    )
