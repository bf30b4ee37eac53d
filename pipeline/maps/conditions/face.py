"""Face sketches, as uint8 `h w 15`: a face's lines with the edges around it, and the distance to each of the 14 lines.

In a new video, each landmark moves from its usual place in the training as it moves from its usual place there. Hair,
clothes and background are edges of the training frame in which the head is held most alike, because the model knows no
others.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
from jaxtyping import Bool, Float, Float32

from pipeline import params, paths
from pipeline.io import arrays
from pipeline.io.annotations import keypoint_files
from pipeline.io.exclusions import included_names
from pipeline.maps.conditions.condition import Condition, FileFormat, TrainingStatistics
from pipeline.maps.conditions.preprocessing import Preprocessing, for_new_video
from pipeline.maps.conditions.transform import Frames, Transform
from pipeline.maps.keypoints import eyes, face_sketch
from pipeline.maps.keypoints.pose_map import DroppedBodyParts
from pipeline.params.preprocessing import IRIS_WEIGHTS
from pipeline.runtime.progress import track

FAR = 255
"""Largest distance that a sketch can store, in pixels. It means this distance or more."""
HEAD = slice(0, 31)
"""Landmarks of the jaw, the brows and the bridge of the nose, which show how the head is held."""
EYES_AND_TEETH = [7, 8, 9, 10, 13, 14]
"""The channels with the distances to the eyelids and to the inside of the lips."""

VIEWS = "training_edges"
"""A fitted video stores this array instead of sketches. Its attribute `views` has an index into it for each frame."""

MAX_FRAMES = 1000
"""From longer trainings, this many frames are used, evenly spread."""

JUMP_COST = 0.5
"""Cost of a movement of the head between two chosen frames, relative to the difference from the new face.
With less than 1, they follow each movement, but do not jump to and fro."""


@dataclass(frozen=True)
class FaceCondition(Condition):
    stage = "edges"
    name = "edge"
    title = "face sketches"
    finder = "face_sketch"
    shows_person = True

    irises: bool = False

    def __str__(self) -> str:
        return f"{self.title} with irises" if self.irises else self.title

    @property
    def channel_name(self) -> str:
        return self.title  # a model without irises is a good start for one with them

    @property
    def channels(self) -> int:
        return face_sketch.CHANNELS

    @property
    def averaged_channels(self) -> int:
        return 1

    @property
    def distance_channels(self) -> range:
        return range(1, self.channels)

    def salient_pixels(self, frame_map: np.ndarray) -> Bool[np.ndarray, "h w"]:
        return np.asarray(frame_map[..., EYES_AND_TEETH].min(axis=-1) <= 1)

    @classmethod
    def from_file(cls, file: arrays.ArrayFile) -> Condition | None:
        return cls("irises" in file) if "landmarks" in file and ("edge" in file or VIEWS in file) else None

    def description(self) -> dict[str, Any]:
        return super().description() | ({"irises": True} if self.irises else {})

    @classmethod
    def from_description(cls, description: dict[str, Any]) -> Condition | None:
        return cls(bool(description.get("irises"))) if super().from_description(description) else None

    def read(self, file: arrays.ArrayFile, frames: Sequence[int], dropped: DroppedBodyParts) -> np.ndarray:
        if VIEWS not in file:
            return super().read(file, frames, dropped)
        packed = file[VIEWS].take([file.attributes["views"][t] for t in frames])
        edges = 255 * np.unpackbits(packed, axis=-1, count=file.attributes["width"])
        return np.stack([*map(face_sketch.draw_over, edges, eyes.read_points(file, frames))])

    def augment(self, maps: Frames, transform: Transform) -> np.ndarray:
        """Crops, scales and flips the sketches.

        Upscaling the image also upscales the distances. Flipping it swaps the channels of left and right lines.
        """
        changed = transform.maps(maps)
        if (scale := math.sqrt(math.prod(transform.scale))) != 1:
            distances = changed[..., 1:]
            grown = np.minimum(distances * scale, FAR).astype(np.uint8)
            changed = np.concatenate([changed[..., :1], np.where(distances == FAR, FAR, grown)], axis=-1)
        return np.take(changed, face_sketch.MIRRORED, axis=-1) if transform.flipped else changed

    def stages(self, entry: params.Entry) -> dict[str, params.Backend]:
        options = {"iris_weights": IRIS_WEIGHTS} if self.irises else {}
        return {self.stage: for_new_video(entry.edges, self.finder, **options)}

    def frame_size(self, aspect_ratio: float, preprocessing: Preprocessing) -> tuple[int, int]:
        return preprocessing.width, preprocessing.height

    def file_formats(self) -> dict[str, FileFormat]:
        return super().file_formats() | {
            "landmarks": FileFormat("keypoints", ".txt", keypoint_files.write_landmarks),
            "irises": FileFormat("irises", ".txt", keypoint_files.write_landmarks),
        }

    def training_statistics(self, dataset: str, source: params.Source) -> TrainingStatistics:
        """Returns the landmarks and edges of training frames, if they show one person."""
        if not isinstance(source, params.FaceForensics) or source.test_share:
            return {}
        clips = included_names(dataset, "train")
        landmarks = {
            clip: eyes.read_points(arrays.reading(paths.stage(dataset, "edges") / clip / "edges.zip")) for clip in clips
        }
        frames = [
            (clip, t) for clip, points in landmarks.items() for t in range(len(points)) if np.isfinite(points[t]).all()
        ]
        frames = frames[:: 1 + len(frames) // MAX_FRAMES]
        pictures = (arrays.reading(paths.stage(dataset, "clips") / clip / "frames.zip")["rgb"][t] for clip, t in frames)
        edges = [np.packbits(face_sketch.edges(rgb), axis=-1) for rgb in pictures]
        return {"face_landmarks": np.stack([landmarks[clip][t] for clip, t in frames]), "face_edges": np.stack(edges)}

    def fit(
        self, new_maps: arrays.ArrayFile, preprocessing: Preprocessing, statistics: TrainingStatistics, out: Path
    ) -> str | None:
        if not statistics:
            return None
        trained = statistics["face_landmarks"]
        cuts = arrays.reading(out.with_name("frames.zip")).attributes["cuts"]  # what is usual differs from shot to shot
        shots = np.split(eyes.read_points(new_maps), cuts)
        moved = np.concatenate([transfer_movements(shot, trained) for shot in shots])
        views = match_training_frames(moved[:, HEAD], trained[:, HEAD])
        under_the_hair = moved + (trained[views, HEAD] - moved[:, HEAD]).mean(axis=1, keepdims=True)
        attributes = new_maps.attributes | {"views": views, "width": preprocessing.width}
        arrays.write(out, attributes, **eyes.as_arrays(under_the_hair), **{VIEWS: statistics["face_edges"]})
        return "the movements of the face are given to the person in the training"


def transfer_movements(
    landmarks: Float32[np.ndarray, "t p 2"], trained: Float32[np.ndarray, "n p 2"]
) -> Float32[np.ndarray, "t p 2"]:
    """Returns the movements of the landmarks around their median places in the training.

    Frames without a face stay NaN.
    """
    if np.isnan(landmarks).all():
        return landmarks
    median, trained_median = np.nanmedian(landmarks, axis=0), np.median(trained, axis=0)
    scale = np.ptp(trained_median[:, 0]) / np.ptp(median[:, 0])
    moved = (trained_median + scale * (landmarks - median)).astype(np.float32)
    return eyes.transfer_eyes(moved, driver=landmarks, trained=trained) if eyes.has_irises(moved) else moved


def match_training_frames(heads: Float[np.ndarray, "t p 2"], trained: Float[np.ndarray, "n p 2"]) -> list[int]:
    """Returns the index of a training frame for each head.

    The sequence has the smallest sum of differences and jumps (Viterbi).
    """
    places = trained.mean(axis=1)
    jumps = JUMP_COST * np.linalg.norm(places[:, None] - places, axis=-1)
    total, earlier = np.zeros(len(trained)), []
    for head in track(heads, "choosing views", len(heads)):
        through = total[:, None] + jumps  # from each frame (row) to each next one (column)
        earlier.append(through.argmin(axis=0).astype(np.uint16))
        total = through.min(axis=0) + np.nan_to_num(np.linalg.norm(trained - head, axis=-1).mean(axis=-1))
    chosen = [int(total.argmin())]
    for best in reversed(earlier[1:]):
        chosen.append(int(best[chosen[-1]]))
    return chosen[::-1]
