"""Extracts the maps of a camera's next picture, without waiting for later ones."""

from collections import deque
from collections.abc import Callable
from itertools import count
from pathlib import Path
from typing import Any

import numpy as np

from pipeline.errors import InputError
from pipeline.io.images.pixels import Picture
from pipeline.maps.conditions.body_fit import add_missing_legs, body_points, find_fit
from pipeline.maps.conditions.condition import Condition, TrainingStatistics
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.pose import PoseCondition
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.maps.instance_tracking import InstanceTracker
from pipeline.maps.keypoints import face_sketch, pose_map
from pipeline.maps.labels import FORGETTING_FRAMES
from pipeline.params.preprocessing import IRIS_WEIGHTS
from pipeline.preprocessing import backends
from pipeline.preprocessing.clips.fit import fit
from pipeline.preprocessing.clips.sources import SourceFrame
from pipeline.vision.fitting import fit_picture
from pipeline.vision.label_scaling import limit_frame, upscale_labels

Camera = Callable[[Picture], tuple[dict[str, np.ndarray], Picture]]
"""Returns the maps of a picture by name, and a drawing of them. Raises InputError if it has no face or person."""
ENLARGE = 2.2
"""Side of the square around a face, divided by its width, if the model does not say it."""
REMEMBERED = 60
"""Number of pictures from which the size of a person is estimated."""


def map_extractor(
    kind: MapKind, p: Preprocessing, labeller: Path, device: str
) -> Callable[[Picture], dict[str, np.ndarray]]:
    """Returns a function that runs the backends of the training on the next frame of a shot.

    Labels get no votes of later frames, and objects are tracked without optical flow.
    """
    finders: dict[str, Any] = {}
    for one in kind:
        section = p.section(one.stage)
        if one.shows_person or (isinstance(one, ExtraMapCondition) and not section.own_file):
            raise InputError(f"extracting {one.title} needs later frames: call `translate`, or give a stream the maps")
        inputs = {"segmentation_model": labeller.parent, "palette": kind.palette, "device": device}
        finders[one.name] = backends.load(section, **inputs, min_pixels=getattr(section, "min_pixels", 0))
    tracker, frames = InstanceTracker(), count()

    def extract(rgb: Picture) -> dict[str, np.ndarray]:
        maps: dict[str, np.ndarray] = {}
        for one, find in zip(kind, finders.values(), strict=True):
            if isinstance(one, LabelCondition):
                (label,) = find.find(limit_frame(rgb, p.section(one.stage).max_side)[None])
                maps[one.name] = upscale_labels(label, rgb.shape[:2])
            elif isinstance(one, InstanceCondition):
                if next(frames) % FORGETTING_FRAMES == 0:
                    tracker.start_segment()
                (objects,) = find(rgb[None], maps["label"][None])
                maps[one.name] = tracker.update(objects, np.zeros((*rgb.shape[:2], 2), np.float32))
            else:
                maps[one.name] = one.as_read(find(rgb[None]))[0] if isinstance(one, ExtraMapCondition) else find(rgb)
        return maps

    return extract


def camera_for(kind: Condition, preprocessing: Preprocessing, statistics: TrainingStatistics) -> Camera | None:
    """Returns the camera of `vid2vid play`, or None if this kind of map needs whole clips."""
    finders: dict[type, Any] = {EdgeCondition: _edges_finder, FaceCondition: _face_finder, PoseCondition: _pose_finder}
    if not (type(kind) in finders and (find := finders[type(kind)](kind, preprocessing, statistics))):
        return None

    def find_and_draw(rgb: Picture) -> tuple[dict[str, np.ndarray], Picture]:
        frame_map = find(rgb)
        return {kind.name: frame_map}, kind.draw(frame_map)[-1]

    return find_and_draw


def _edges_finder(
    kind: EdgeCondition, preprocessing: Preprocessing, statistics: TrainingStatistics
) -> Callable[[Picture], np.ndarray]:
    draw = backends.load(preprocessing.section(kind.stage), device="cpu")
    return lambda rgb: draw(fit_picture(rgb, preprocessing.width, preprocessing.height))


def _face_finder(
    kind: FaceCondition, preprocessing: Preprocessing, statistics: TrainingStatistics
) -> Callable[[Picture], np.ndarray]:
    from pipeline.vision import (
        face_mesh,
        face_tracking,  # slow to import
    )

    follow = face_tracking.make_face_follower(preprocessing.face_crop.enlarge if preprocessing.face_crop else ENLARGE)
    options = preprocessing.stages.get(kind.stage, {}).get("options", {})
    iris_weights = (options.get("iris_weights") or IRIS_WEIGHTS) if kind.irises else None

    def find(rgb: Picture) -> np.ndarray:
        corners, box = follow(rgb)
        cropped = fit(SourceFrame(rgb), box, preprocessing.width, preprocessing.height).rgb
        scale = preprocessing.width / box.width, preprocessing.height / box.height
        face = (corners - (box.left, box.top)) * scale
        points = face_mesh.landmarks(cropped, face_tracking.FaceBox(*face.ravel().tolist()), iris_weights)
        if points is None:
            raise InputError("The face cannot be seen well enough.")
        return face_sketch.draw(cropped, points)

    return find


def _pose_finder(
    kind: PoseCondition, preprocessing: Preprocessing, statistics: TrainingStatistics
) -> Callable[[Picture], np.ndarray] | None:
    if kind.layers > 1:
        return None
    poses = backends.load(preprocessing.section(kind.stage), device="cpu")
    seen = deque[np.ndarray](maxlen=REMEMBERED)

    def find(rgb: Picture) -> np.ndarray:
        (people,) = poses.find(fit_picture(rgb, preprocessing.width, preprocessing.height)[None])
        if not people:
            raise InputError("There is no person in the image.")
        keypoints = max(people, key=lambda person: person.score).keypoints
        seen.append(body_points(keypoints))
        if statistics and (fit := find_fit(np.stack(seen), statistics["body_points"])):
            keypoints = add_missing_legs(fit.apply(keypoints), statistics["body_points"])
        size = preprocessing.height, preprocessing.width
        return np.concatenate([pose_map.draw_keypoints(keypoints[None], *size), pose_map.position(*size)], axis=-1)

    return find if poses.keypoints else None
