"""The keypoints of a video, of a body or of a face: how they are read, drawn as maps, and used for a warp."""

from collections.abc import Callable, Sequence
from functools import partial

import numpy as np
from jaxtyping import Complex

from pipeline.errors import InputError
from pipeline.io.images.pixels import Picture
from pipeline.io.keypoints import MIDDLE_OF_HIPS, NECK, POINTS
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.maps import Maps
from pipeline.maps.conditions.pose import PoseCondition
from pipeline.maps.conditions.reference import Guidance, without_reference
from pipeline.maps.keypoints import eyes, face_sketch, pose_map
from pipeline.preprocessing.keypoint_warp import keypoints
from pipeline.preprocessing.keypoint_warp.body import pose_body
from pipeline.preprocessing.keypoint_warp.body_layers import BodyLayers
from pipeline.preprocessing.keypoint_warp.face import FaceWarp
from pipeline.preprocessing.keypoint_warp.geometry import Points, as_complex, as_xy
from pipeline.vision.boxes import Box
from pipeline.vision.frame_gaps import has_all_points

Track = Complex[np.ndarray, "t n"]
"""The points in each frame: the 137 of a body, or the 68 or 70 of a face."""
Warp = Callable[[Points, Box], Guidance]
"""Takes the points of a frame, and returns the guidance in a box."""


def is_body(points: Points) -> bool:
    return points.shape[-1] == POINTS


def is_usable(points: Points) -> bool:
    """Returns whether a face has all its landmarks, or a body has a trunk of at least a pixel."""
    return bool(abs(points[NECK] - points[MIDDLE_OF_HIPS]) >= 1) if is_body(points) else keypoints.has_all(points)


def read_track(maps: Maps, frames: Sequence[int]) -> Track:
    """Returns the points in these frames of one shot. Frames without the person repeat an earlier one, if any."""
    (file,) = maps.files().values()
    if "iuv" in file or {"keypoints", "landmarks"}.isdisjoint(file.names()):
        raise InputError(f"a photograph moves by keypoints alone, but the maps are {maps.kind}: give keypoint files")
    if "keypoints" in file:
        stored = file["keypoints"].take(frames)[:, 0]
        return keypoints.completed(stored[_last_true(stored[..., 2].max(axis=1) > 0)])
    landmarks = eyes.read_points(file, frames)
    return as_complex(landmarks[_last_true(has_all_points(landmarks))])


def _last_true(flags: np.ndarray) -> np.ndarray:
    """Returns for each flag the index of the last true one up to it, or else of the first true one."""
    return np.maximum.accumulate(np.where(flags, np.arange(len(flags)), flags.argmax()))


def make_warp(rgb: Picture, points: Points, *, fills_texture: bool = True) -> Warp:
    """Prepares a reference. Without `fills_texture`, what the person hides is filled faster, and blurred."""
    if not is_usable(points):
        return lambda points, box: without_reference(box.height, box.width)
    if is_body(points):
        return partial(pose_body, BodyLayers(rgb, points, fills_texture=fills_texture))
    return FaceWarp(rgb, points)


def draw_maps(points: Points, height: int, width: int) -> dict[str, np.ndarray]:
    """Returns the maps of one frame, as `Maps.read_each_frame` does."""
    if not is_body(points):
        return {FaceCondition.name: face_sketch.draw_over(np.zeros((height, width), np.uint8), as_xy(points))}
    lines = pose_map.draw_keypoints(keypoints.as_keypoints(points[None], (height, width)), height, width)
    return {PoseCondition.name: np.dstack([lines, pose_map.position(height, width)])}
