"""Bounding boxes of faces."""

from pipeline.vision.face_tracking import FaceBox


def face(left: float, top: float, size: float) -> FaceBox:
    return FaceBox(float(left), float(top), float(left + size), float(top + size))
