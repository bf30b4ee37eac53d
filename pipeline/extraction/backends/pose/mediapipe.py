"""Keypoints of body, hands and face by MediaPipe's networks."""

from pipeline.clips.body_tracking import People
from pipeline.extraction.backends.pose import Person, Poses

WEIGHTS = ("mediapipe-*",)


def build() -> Poses:
    people = People()
    return Poses(
        lambda rgb: [[Person(points, None, score) for points, score in people.find(one)] for one in rgb],
        True,
        surface=False,
    )
