"""Synthetic body keypoints."""

from pathlib import Path

import numpy as np

from pipeline.io import arrays
from pipeline.io.keypoints import POINTS


def standing(x: float, feet: float, height: float, num_frames: int = 5) -> np.ndarray:
    """A person with nose, neck, hips and ankles, who walks to the right by a pixel a frame."""
    points = np.zeros((num_frames, 1, POINTS, 3), np.float32)
    for number, up in {0: 1.0, 1: 0.8, 8: 0.5, 11: 0.0, 14: 0.0}.items():
        for t in range(num_frames):
            points[t, 0, number] = (x + t, feet - up * height, 1)
    return points


def write_pose(folder: Path, keypoints: np.ndarray) -> None:
    folder.mkdir(parents=True)
    with arrays.writing(folder / "pose.zip", {"height": 90, "width": 60, "missing": [1]}) as writer:
        for people in keypoints:
            writer.append("keypoints", people)
