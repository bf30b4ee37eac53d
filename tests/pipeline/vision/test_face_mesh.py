"""The face mesh on real frames."""

import json
from itertools import islice
from pathlib import Path

import cv2
import numpy as np
import pytest

from pipeline.io import video
from pipeline.io.images import read_frames
from pipeline.vision import face_mesh, face_tracking

MIRRORED = [
    *range(16, -1, -1),
    *range(26, 16, -1),
    *range(27, 31),
    *range(35, 30, -1),
    45,
    44,
    43,
    42,
    47,
    46,
    39,
    38,
    37,
    36,
    41,
    40,
]
MIRRORED += [54, 53, 52, 51, 50, 49, 48, 59, 58, 57, 56, 55, 64, 63, 62, 61, 60, 67, 66, 65]
"""Order of the landmarks in a mirrored face."""


@pytest.fixture(scope="module")
def talking(shared_data: Path) -> np.ndarray:
    return np.stack(list(islice(video.frames(shared_data / "clips/face/face_talk_512x480.mp4"), 0, 81, 40)))


def test_landmarks_follow_mirrored_and_rotated_faces(talking):
    for rgb, degrees in zip(talking, (-35, 20, 10), strict=True):
        turn = cv2.getRotationMatrix2D((240, 240), degrees, 0.8)
        frames = [rgb, np.ascontiguousarray(rgb[:, ::-1]), cv2.warpAffine(rgb, turn, (480, 480))]
        faces = face_tracking.detect_faces(frames, 1)
        points, *others = (face_mesh.landmarks(frame, faces[t][0]) for t, frame in enumerate(frames))
        expected = [(points * (-1, 1) + (479, 0))[MIRRORED], points @ turn[:, :2].T + turn[:, 2]]
        for found, wanted in zip(others, expected, strict=True):
            assert np.linalg.norm(found - wanted, axis=1).mean() < 0.03 * np.linalg.norm(wanted[36] - wanted[45])


def landmark_error(rgb, person):
    """The mean distance from COCO-WholeBody's landmarks, relative to the distance of the outer corners of the eyes."""
    truth = np.reshape(person["face_kpts"], (68, 3))[:, :2]
    x, y = truth.mean(axis=0)
    (faces,) = face_tracking.detect_faces([rgb], 1).values()
    detected = (face for face in faces if face.left < x < face.right and face.top < y < face.bottom)
    left, top, width, height = person["face_box"]
    points = face_mesh.landmarks(rgb, next(detected, face_tracking.FaceBox(left, top, left + width, top + height)))
    return np.linalg.norm(points - truth, axis=1).mean() / np.linalg.norm(truth[36] - truth[45])


def test_landmarks_are_close_to_manual_annotations(shared_data):
    folder = shared_data / "frames/coco"
    errors = []
    for person in json.loads((folder / "test_coco_wholebody.json").read_text())["annotations"]:
        photo = folder / f"{person['image_id']:012d}.jpg"
        if person["face_valid"] and photo.is_file():
            errors.append(landmark_error(next(read_frames([photo])), person))
    assert len(errors) == 3 and max(errors) < 0.12 and sum(errors) / 3 < 0.09


def test_no_landmarks_are_found_on_a_wall(talking):
    assert face_mesh.landmarks(talking[0], face_tracking.FaceBox(375.0, 10.0, 469.0, 110.0)) is None
