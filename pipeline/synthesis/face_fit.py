"""Lets the one person that a model knows make the movements of another face.

Each landmark moves from its usual place in the training as it moves from its usual place in the new video. Hair, clothes and background
are edges of the training frame in which the head is held most alike, because the model knows no others.
"""

from pathlib import Path

import numpy as np
from jaxtyping import Float, Float32

from pipeline import paths
from pipeline.clips.frame_gaps import present
from pipeline.extraction import face_sketch
from pipeline.io import arrays, manifest

HEAD = slice(0, 31)
"""Landmarks of the jaw, the brows and the bridge of the nose, which show how the head is held."""

MOST_FRAMES = 1000
"""From longer trainings, this many frames are used, evenly spread."""

JUMP = 0.5
"""Cost of a movement of the head between two chosen frames, relative to the difference from the new face. With less than 1, they follow
each movement, but do not jump to and fro."""


def fit_to_training(edges: Path, dataset: str, out: Path) -> bool:
    """Writes new sketches of the video in the folder `edges` to `out`. Returns False if these are no sketches of a face."""
    stored = arrays.reading(edges / "edges.zip")
    if "landmarks" not in stored:
        return False
    clips = [row["clip"] for row in manifest.clips(paths.stage(dataset, "clips"), "train")]
    landmarks = {clip: arrays.reading(paths.stage(dataset, "edges") / clip / "edges.zip")["landmarks"][:] for clip in clips}
    frames = [(clip, t) for clip, points in landmarks.items() for t in np.flatnonzero(present(points)).tolist()]
    frames = frames[:: 1 + len(frames) // MOST_FRAMES]
    trained = np.stack([landmarks[clip][t] for clip, t in frames])
    moved = moved_to(stored["landmarks"][:], trained)
    with arrays.writing(out / "edges.zip", stored.attributes) as writer:
        for points, number in zip(moved, most_alike(moved[:, HEAD], trained[:, HEAD]), strict=True):
            clip, t = frames[number]
            under_the_hair = points + (trained[number, HEAD] - points[HEAD]).mean(axis=0)
            rgb = arrays.reading(paths.stage(dataset, "clips") / clip / "frames.zip")["rgb"][t]
            writer.append("edge", face_sketch.draw(rgb, under_the_hair))
            writer.append("landmarks", under_the_hair)
    return True


def moved_to(landmarks: Float32[np.ndarray, "t 68 2"], trained: Float32[np.ndarray, "n 68 2"]) -> Float32[np.ndarray, "t 68 2"]:
    """Returns the movements of the landmarks around their median places in the training. Frames without a face stay NaN."""
    usual, usual_trained = np.nanmedian(landmarks, axis=0), np.median(trained, axis=0)
    scale = np.ptp(usual_trained[:, 0]) / np.ptp(usual[:, 0])
    return (usual_trained + scale * (landmarks - usual)).astype(np.float32)


def most_alike(heads: Float[np.ndarray, "t p 2"], trained: Float[np.ndarray, "n p 2"]) -> list[int]:
    """Returns the index of a training frame for each head. The sequence has the smallest sum of differences and jumps (Viterbi)."""
    places = trained.mean(axis=1)
    jumps = JUMP * np.linalg.norm(places[:, None] - places, axis=-1)
    total, earlier = np.zeros(len(trained)), []
    for head in heads:
        through = total[:, None] + jumps  # from each frame (row) to each next one (column)
        earlier.append(through.argmin(axis=0))
        total = through.min(axis=0) + np.nan_to_num(np.linalg.norm(trained - head, axis=-1).mean(axis=-1))
    chosen = [int(total.argmin())]
    for best in reversed(earlier[1:]):
        chosen.append(int(best[chosen[-1]]))
    return chosen[::-1]
