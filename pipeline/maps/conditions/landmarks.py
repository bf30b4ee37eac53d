"""The landmarks of a face alone, which a portrait sees as masks of its parts: uint8 `h w 6`.

See vid2vid_apps/portrait/.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from fractions import Fraction
from typing import Any

import numpy as np
from jaxtyping import Float32

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.io import arrays, manifest
from pipeline.io.images.pixels import Picture
from pipeline.maps.conditions.condition import Condition, TrainingStatistics
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.maps.keypoints import face_shape
from pipeline.maps.keypoints.pose_map import DroppedBodyParts

SIDE = 384
"""The faces of other videos are cropped to this size to find their landmarks."""
COLOURS = np.array([(70, 80, 110), (150, 10, -10), (-200, -70, -80), (180, 170, 140)])
"""What the first masks add to a picture."""


@dataclass(frozen=True)
class Landmarks(Condition):
    stage = "edges"
    name = "landmarks"
    title = "face landmarks"
    finder = "face_landmarks"
    shows_person = True

    @property
    def channels(self) -> int:
        return face_shape.MASKS

    @classmethod
    def from_file(cls, file: arrays.ArrayFile) -> Condition | None:
        return cls() if file.names() == [cls.name] else None

    def read(self, file: arrays.ArrayFile, frames: Sequence[int], dropped: DroppedBodyParts) -> np.ndarray:
        side = file.attributes["width"]
        return np.stack(
            [face_shape.masks(face_shape.from_pixels(points, side), side) for points in file[self.name].take(frames)]
        )

    def description(self) -> dict[str, Any]:
        return {"landmarks": True}

    @classmethod
    def from_description(cls, description: dict[str, Any]) -> Condition | None:
        return cls() if description.get("landmarks") else None

    def draw(self, frame_map: np.ndarray) -> list[Picture]:
        return [(frame_map[..., : len(COLOURS)] / 255 @ COLOURS).clip(0, 255).astype(np.uint8)]

    def frame_size(self, aspect_ratio: float, preprocessing: Preprocessing) -> tuple[int, int]:
        return SIDE, SIDE

    def training_statistics(self, dataset: str, source: params.Source) -> TrainingStatistics:
        clips = paths.stage(dataset, "clips")
        rows = manifest.clips(clips) if paths.manifest(clips).is_file() else []
        return {"frames_per_second": np.array(float(Fraction(rows[0]["frames_per_second"])))} if rows else {}

    @staticmethod
    def find_in_largest_face(rgb: Picture) -> Float32[np.ndarray, "68 2"]:
        """Returns x and y of the landmarks of the largest face in a camera's picture, in pixels."""
        from pipeline.vision import (
            face_mesh,
            face_tracking,  # slow to import
        )

        faces = face_tracking.detect_faces([rgb], every=1)[0]
        points = face_mesh.landmarks(rgb, max(faces, key=lambda face: face.right - face.left)) if faces else None
        if points is None:
            raise InputError("There is no face in the image.")
        return points
