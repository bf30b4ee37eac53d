import cv2
import numpy as np
import pytest

from pipeline.errors import InputError
from pipeline.io import video
from pipeline.vision.face_tracking import FaceBox, detect_faces, smooth_track, track_in_clip
from tests.support.face_boxes import face


@pytest.mark.parametrize(
    ("seen", "lefts"),
    [
        # the largest on average, in any order
        ([[(100, 40), (20, 30)], [(22, 50), (103, 40)], [(106, 40), (24, 30)]], [100, 103, 106]),
        # moves by its own width, next to another
        ([[(0, 20), (33, 19)], [(20, 20), (53, 19)], [(40, 20), (73, 19)]], [0, 20, 40]),
        ([[(0, 24), (22, 20)], [(22, 20)], [(21, 20)]], [22, 22, 21]),  # the larger neighbour leaves
        ([[(0, 20)], [], [(4, 20)], [(5, 20)]], [0, 4, 5]),  # lost once
    ],
)
def test_largest_face_is_tracked(seen, lefts):
    faces = {5 * n: [face(left, 0, size) for left, size in found] for n, found in enumerate(seen)}
    assert [found.left for found in track_in_clip(faces, range(20), len(seen) - len(lefts)).values()] == lefts


def test_clip_without_a_face_raises():
    seen = {0: [face(0, 0, 20)], 5: [face(0, 0, 20)], 10: [face(100, 0, 20)], 15: [face(100, 0, 20)], 20: []}
    with pytest.raises(InputError, match="a face was found in 2 of 4 searched frames, but source.face_lost is 1"):
        track_in_clip(seen, range(20), 1)
    with pytest.raises(InputError, match="found in 0 of 1 searched frames"):
        track_in_clip(seen, range(16, 24), 9)


def test_short_gaps_are_interpolated():
    person = {t: face(10 + 2 * t, 5, 20) for t in range(14) if t not in (8, 9)}
    boxes = smooth_track(person, range(20), 2, 1.0)
    assert list(boxes) == list(range(14))
    assert [boxes[t].left for t in range(4, 10)] == pytest.approx([10 + 2 * t for t in range(4, 10)], abs=1e-3)
    assert list(smooth_track(person, range(20), 1, 1.0)) == [*range(8), *range(10, 14)]


def overlap(one: FaceBox, other: FaceBox) -> float:
    """Intersection over union."""
    low, high = np.maximum(one.points[0], other.points[0]), np.minimum(one.points[1], other.points[1])
    shared, areas = np.prod(high - low), [np.prod(np.ptp(face.points, axis=0)) for face in (one, other)]
    return shared / (sum(areas) - shared)


def test_real_face_is_detected_at_any_size_and_angle(shared_data):
    """The box was measured by hand."""
    frame = next(video.frames(shared_data / "clips/face/face_talk_512x480.mp4", accurate=False))
    turned = cv2.warpAffine(frame, cv2.getRotationMatrix2D((240, 240), -20, 1), (480, 480))
    (upright,), nobody, (tilted,) = detect_faces([frame, np.zeros_like(frame), turned], 1).values()
    assert overlap(upright, FaceBox(125.0, 90.0, 354.0, 405.0)) > 0.85
    assert nobody == []
    assert np.degrees(tilted.roll - upright.roll) == pytest.approx(20, abs=3)
    ((large,),) = detect_faces([frame.repeat(3, 0).repeat(3, 1)], 1).values()
    assert overlap(large, FaceBox(375.0, 270.0, 1062.0, 1215.0)) > 0.85
