"""Poses, as uint8 `h w c`: a body surface, a drawing of keypoints or both, and channels with the position.

keypoints/pose_map.py draws them.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import cv2
import numpy as np
from jaxtyping import Bool

from pipeline import params, paths
from pipeline.io import arrays
from pipeline.io.annotations import keypoint_files
from pipeline.io.exclusions import included_names
from pipeline.io.images.pixels import Picture
from pipeline.maps.conditions.body_fit import BodyFit, add_missing_legs, body_points, fit_shots
from pipeline.maps.conditions.condition import Condition, FileFormat, TrainingStatistics
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.maps.keypoints import pose_map
from pipeline.vision import visualize


@dataclass(frozen=True)
class PoseCondition(Condition):
    layers: int
    """1 for a surface or keypoints, 2 for both."""

    stage = "pose"
    name = "pose"
    title = "poses"
    finder = "mediapipe"
    shows_person = True

    @property
    def channels(self) -> int:
        return self.body_channels + pose_map.POSITION_CHANNELS

    @property
    def body_channels(self) -> int:
        return 3 * self.layers

    @property
    def averaged_channels(self) -> int:
        return self.body_channels

    def salient_pixels(self, frame_map: np.ndarray) -> Bool[np.ndarray, "h w"]:
        return np.asarray(frame_map[..., : self.body_channels].any(axis=-1))

    def __str__(self) -> str:
        return f"poses of {self.channels} channels"

    @classmethod
    def from_file(cls, file: arrays.ArrayFile) -> Condition:
        return cls(("iuv" in file) + ("keypoints" in file))

    def read(self, file: arrays.ArrayFile, frames: Sequence[int], dropped: pose_map.DroppedBodyParts) -> np.ndarray:
        # a repeated frame is drawn only once
        drawn = {t: pose_map.pose_map(file, t, dropped) for t in sorted(set(frames))}
        return np.stack([drawn[t] for t in frames])

    @classmethod
    def from_description(cls, description: dict[str, Any]) -> Condition | None:
        return cls((description["pose"] - pose_map.POSITION_CHANNELS) // 3) if description.get("pose") else None

    def blank(self, height: int, width: int) -> np.ndarray:
        return np.concatenate(
            [np.zeros((height, width, self.body_channels), np.uint8), pose_map.position(height, width)], axis=-1
        )

    def file_formats(self) -> dict[str, FileFormat]:
        return {
            "keypoints": FileFormat("openpose", ".json", keypoint_files.write_openpose),
            # the number of the body part is in the blue channel, as DensePose saves it
            "iuv": FileFormat("densepose", ".png", lambda path, iuv: visualize.save(path, iuv[..., ::-1])),
        }

    def draw(self, frame_map: np.ndarray) -> list[Picture]:
        return pose_map.pictures(frame_map)

    def frame_size(self, aspect_ratio: float, preprocessing: Preprocessing) -> tuple[int, int]:
        """Returns a size with the video's own shape. `fit` then moves the poses into the frame of the training."""
        height = preprocessing.search_height or preprocessing.height
        return round(height * aspect_ratio), height

    def training_statistics(self, dataset: str, source: params.Source) -> TrainingStatistics:
        clips = included_names(dataset, "train")
        files = (arrays.reading(paths.stage(dataset, "pose") / clip / "pose.zip") for clip in clips)
        points = [body_points(file["keypoints"][:][:, 0]) for file in files if "keypoints" in file]
        return {"body_points": np.concatenate(points)} if points else {}

    def fit(
        self, new_maps: arrays.ArrayFile, preprocessing: Preprocessing, statistics: TrainingStatistics, out: Path
    ) -> str:
        trained = statistics.get("body_points")
        cuts = [] if trained is None else arrays.reading(out.with_name("frames.zip")).attributes["cuts"]
        fitted = fit_poses(
            new_maps, trained, cuts=cuts, size=(preprocessing.width, preprocessing.height), width=preprocessing.width
        )
        arrays.write(out, fitted.attributes, **fitted.arrays)
        return fitted.description


@dataclass(frozen=True)
class FittedPoses:
    arrays: dict[str, Iterable[np.ndarray]]
    attributes: dict[str, Any]
    """Both are those of pose.zip."""
    description: str
    """A sentence that says how the person was moved."""


def fit_poses(
    poses: arrays.ArrayFile, trained: np.ndarray | None, *, cuts: list[int], size: tuple[int, int], width: int
) -> FittedPoses:
    """Scales and moves the poses of each shot to the body points of the training, `trained`.
    Without these, only centres them.

    `size`: width and height of the maps. `width`: of the frame that `trained` is from.
    """
    people = poses["keypoints"][:] if "keypoints" in poses else None
    fits = None
    if people is not None and trained is not None:
        fits = fit_shots(body_points(people[:, 0]), cuts, trained, width)
    how = _describe_fits(fits) if fits else "not scaled"
    centred = BodyFit(1.0, (width - poses.attributes["width"]) // 2, 0.0)
    fits = fits or [centred] * len(poses[poses.names()[0]])
    fitted: dict[str, Iterable[np.ndarray]] = {
        name: map(
            lambda frame, fit: cv2.warpAffine(frame, fit.matrix, size, flags=cv2.INTER_NEAREST), poses[name], fits
        )
        for name in poses.names()
    }
    if people is not None:
        people = np.stack([fit.apply(frame) for frame, fit in zip(people, fits, strict=True)])
        if trained is not None:
            people[:, 0] = add_missing_legs(people[:, 0], trained)
        fitted["keypoints"] = people
    return FittedPoses(fitted, {**poses.attributes, "width": size[0], "height": size[1]}, f"the person is {how}")


def _describe_fits(fits: list[BodyFit]) -> str:
    scales = " and ".join(dict.fromkeys(f"{fit.scale:.2f}" for fit in fits))
    is_held = len(set(fits)) > len({fit.scale for fit in fits})
    shortened = "; their way is shortened to fit the image" if is_held else ""
    return f"scaled by {scales}, and moved to where the person in the training stands{shortened}"
