"""The landmarks that face_sketch finds, without sketches.

A model of them is a portrait: see vid2vid_apps/portrait/.
"""

from dataclasses import replace

from pipeline.preprocessing.backends.edges import LandmarkDetector, face_sketch

WEIGHTS = ("mediapipe-*",)


def build() -> LandmarkDetector:
    return replace(face_sketch.build(), sketches=False)
