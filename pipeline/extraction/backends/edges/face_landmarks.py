"""The landmarks that face_sketch finds, without sketches. A model of them is a portrait: see pipeline/trained/portrait/."""

from dataclasses import replace

from pipeline.extraction.backends.edges import Landmarks, face_sketch


def build() -> Landmarks:
    return replace(face_sketch.build(), sketches=False)
