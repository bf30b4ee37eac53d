"""Finds the maps of camera pictures one by one, while they are taken. The stages of a data set see whole clips instead."""

from collections import deque
from collections.abc import Callable

import numpy as np
from jaxtyping import Float, UInt8

from pipeline import params
from pipeline.clips import face_tracking
from pipeline.clips.face_tracking import Face
from pipeline.clips.fit import fit
from pipeline.clips.sources import Box, SourceFrame
from pipeline.errors import InputError
from pipeline.extraction import backends, face_mesh, face_sketch, pose_map
from pipeline.io.keypoints import BODY
from pipeline.synthesis.body_fit import find_fit
from pipeline.synthesis.map_files import fitted

Picture = UInt8[np.ndarray, "h w 3"]
Camera = Callable[[Picture], dict[str, np.ndarray]]
"""Returns the maps of a picture by name. Raises InputError if it has no face or person."""

STEADY = 0.85
"""How much of its last place and size the square around a face keeps in each frame."""

REMEMBERED = 60
"""Number of frames from which the size of a person is estimated."""


def edge_camera(section: params.Edges, width: int, height: int) -> Camera:
    draw = backends.load(section, device="cpu")
    return lambda rgb: {"edge": draw(fitted(SourceFrame(rgb), width, height).rgb)}


def face_camera(enlarge: float, width: int, height: int) -> Camera:
    """Follows the largest face with a square that is `enlarge` times as wide, as in the training clips."""
    last: list[np.ndarray] = []

    def maps(rgb: Picture) -> dict[str, np.ndarray]:
        faces = face_tracking.detect_faces([rgb], every=1)[0]
        if not faces:
            raise InputError("There is no face in the picture.")
        corners = max(faces, key=lambda one: one.right - one.left).points
        square = np.array([*corners.mean(axis=0), enlarge * (corners[1] - corners[0])[0]])
        last[:] = [STEADY * last[0] + (1 - STEADY) * square if last else square]
        x, y, side = last[0]
        side = min(round(side), *rgb.shape[:2])
        left, top = np.clip((x - side / 2, y - side / 2), 0, (rgb.shape[1] - side, rgb.shape[0] - side)).astype(int).tolist()
        cropped = fit(SourceFrame(rgb), Box(left, top, side, side), width, height).rgb
        face = (corners - (left, top)) * (width / side, height / side)
        points = face_mesh.landmarks(cropped, Face(*face.ravel().tolist()))
        if points is None:
            raise InputError("The face cannot be seen well enough.")
        return {"edge": face_sketch.draw(cropped, points)}

    return maps


def person_camera(section: params.Pose, trained: Float[np.ndarray, "t 25 2"] | None, width: int, height: int) -> Camera:
    """Moves and scales the person to where the one in the training stood. `trained`: the body points of the training, if they are known."""
    poses, seen = backends.load(section, device="cpu"), deque[np.ndarray](maxlen=REMEMBERED)

    def maps(rgb: Picture) -> dict[str, np.ndarray]:
        (people,) = poses.find(fitted(SourceFrame(rgb), width, height).rgb[None])
        if not people:
            raise InputError("There is no person in the picture.")
        keypoints = max(people, key=lambda person: person.score).keypoints
        seen.append(np.where(keypoints[:, 2:] > 0, keypoints[:, :2], np.nan)[BODY].astype(np.float64))
        if trained is not None and (to_trained := find_fit(np.stack(seen), trained)):
            keypoints = to_trained.apply(keypoints)
        layers = pose_map.draw_keypoints(keypoints[None], height, width), pose_map.position(height, width)
        return {"pose": np.concatenate(layers, axis=-1)}

    return maps
