"""Finds the person or the face in the photograph that a user gives to a model."""

from dataclasses import dataclass
from pathlib import Path

import numpy as np

from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.inference import video_maps
from pipeline.io import arrays
from pipeline.io.images.pixels import Picture
from pipeline.io.keypoints import EYES, MIDDLE_OF_HIPS, SHOULDERS
from pipeline.maps.conditions.condition import Condition
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.preprocessing import pose_tracking
from pipeline.preprocessing.clips.sources.faceforensics import crop_boxes
from pipeline.preprocessing.keypoint_warp import hands, keypoints, tracks
from pipeline.preprocessing.keypoint_warp.geometry import Points
from pipeline.runtime.progress import notice, transient_bars
from pipeline.vision import face_tracking
from pipeline.vision.fitting import fit_picture

MAX_UPSCALING = 2.5
"""A smaller photograph gets a warning."""
MIN_SHOULDER_WIDTH = 0.65
"""Relative to the width that the trunk's length suggests. A person with narrower shoulders has turned away."""
FOREHEAD, MIN_RISE = 0.35, 0.05
"""In shoulder widths: from the eyes to the top of the head, and how much of a head may be cut off unnoticed."""


@dataclass(frozen=True)
class Photograph:
    rgb: Picture
    """It has the size of the generated frames."""
    points: Points

    @classmethod
    def find(cls, rgb: Picture, name: str, preprocessing: Preprocessing, device: str) -> Photograph:
        """Scales the image, or crops it to the face. Raises InputError unless it shows exactly one person."""
        height, width = rgb.shape[:2]
        size = Condition().frame_size(width / height, preprocessing)
        if crop := preprocessing.face_crop:
            faces = face_tracking.detect_faces([rgb], every=1)[0]
            _require_one(len(faces), name, "face", "faces")
            (box,) = crop_boxes({0: faces[0]}, range(1), None, crop.enlarge, height, width)
            rgb, size = rgb[box.slices], (preprocessing.width, preprocessing.height)
        own_height, rgb = len(rgb), fit_picture(rgb, *size)
        with arrays.temporary_folder() as folder, transient_bars():
            video_maps.write_frames([(rgb, False)], folder)
            points = _find_points(folder, name, preprocessing, device)
        if tracks.is_body(points) and not tracks.is_usable(points):
            raise InputError(f"{name}: both shoulders must be visible: use a wider shot, or a model of faces")
        if not tracks.is_usable(points):
            raise InputError(f"{name}: the face is not clear enough: use a sharp photograph, taken from the front")
        if (factor := len(rgb) / own_height) > MAX_UPSCALING:
            notice(f"warning: {name} is upscaled {factor:.0f} times, so the result will be blurred: use a larger image")
        if tracks.is_body(points) and (problem := pose_problem(points, len(rgb))):
            notice(f"warning: {name}: {problem}")
        return cls(rgb, points)


def _find_points(clip: Path, name: str, preprocessing: Preprocessing, device: str) -> Points:
    if "pose" not in preprocessing.stages:
        return tracks.read_track(video_maps.find_maps(clip, preprocessing, Path(), device), range(1))[0]
    (people,) = pose_tracking.detect(clip, preprocessing.section("pose"), StageContext(clip, device=device)).by_frame
    _require_one(len(people), name, "person", "people")
    return keypoints.completed(people[0].keypoints[None])[0]


def pose_problem(points: Points, height: int) -> str | None:
    """Returns why a person in this pose will be animated badly, and what to do."""
    left, right = sorted(points[list(SHOULDERS)].real)
    size = keypoints.body_size(points)
    if right - left < MIN_SHOULDER_WIDTH * size:
        return "the person is seen from the side, so the body will be distorted: use a photograph taken from the front"
    # Wrists do not count, because a detector puts those that are outside the image at its border.
    fingers = np.concatenate([hands.hand_points(points, side, size)[1:] for side in (0, 1)])
    bottom = min(points[MIDDLE_OF_HIPS].imag, height)
    if ((left < fingers.real) & (fingers.real < right) & (fingers.imag < bottom)).any():
        return "a hand covers the body, so that part is guessed: keep the arms beside the body"
    return None


def lacks_headroom(photograph: Points, moved: Points, driver: Points) -> bool:
    """Returns whether the moved head crosses the top of a frame, although the driver's head does not."""
    if not tracks.is_body(photograph):
        return False
    own_top, moved_top, driver_top = (
        points[list(EYES)].imag.mean() - FOREHEAD * keypoints.body_size(points)
        for points in (photograph, moved, driver)
    )
    return bool(driver_top >= 0 and moved_top < min(0, own_top) - MIN_RISE * keypoints.body_size(photograph))


def _require_one(count: int, name: str, singular: str, plural: str) -> None:
    if not count:
        raise InputError(f"{name}: no {singular} was found: use a photograph of one {singular}, taken from the front")
    if count > 1:
        raise InputError(f"{name}: {count} {plural} were found: crop the photograph to one of them")
