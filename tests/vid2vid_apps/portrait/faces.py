"""Made-up faces whose landmarks are known, and a portrait of them that needs no detector."""

from pathlib import Path

import cv2
import numpy as np
import pandas as pd

from pipeline.io import arrays, manifest
from pipeline.maps.keypoints import face_shape

SIDE = 96


def face(x=0.0, roll=0.0, turn=0.0, gap=0.0, eyes=1.0, size=0.4, long=1.0) -> np.ndarray:
    """Returns landmarks from -1 to 1. `long` makes it the face of another person."""

    def ring(centre, radii, count):
        angles = np.pi + 2 * np.pi * np.arange(count) / count
        return np.array(centre) + np.stack([np.cos(angles), np.sin(angles)], axis=1) * radii

    jaw = np.stack([-np.cos(np.linspace(0, np.pi, 17)), (1.2 + gap) * np.sin(np.linspace(0, np.pi, 17)) - 0.2], axis=1)
    brows = np.stack([np.linspace(-0.7, 0.7, 10), np.full(10, -0.5)], axis=1)
    nose = np.array(
        [*((turn * n / 3, -0.25 + 0.13 * n) for n in range(4)), *((turn / 2 + 0.08 * n, 0.25) for n in range(-2, 3))]
    )
    both_eyes = [ring((side * 0.42, -0.25), (0.17, 0.07 * eyes), 6) for side in (-1, 1)]
    lips = ring((0, 0.55 + gap / 2), (0.35, 0.1 + gap / 2), 12), ring((0, 0.55 + gap / 2), (0.28, gap / 2), 8)
    return face_shape.apply_placement(
        np.concatenate([jaw, brows, nose, *both_eyes, *lips]) * (1, long), np.array([x, 0, np.log(size), roll])
    )


def filmed(num_frames: int = 60) -> np.ndarray:
    random = np.random.default_rng(0)
    ranges = {"x": (-0.1, 0.1), "roll": (-0.1, 0.1), "turn": (-0.1, 0.1), "gap": (-0.1, 0.2), "eyes": (0.3, 2.0)}
    each = ({name: random.uniform(*ends) for name, ends in ranges.items()} for _ in range(num_frames))
    return np.stack(
        [face(**settings | {"gap": max(settings["gap"], 0), "eyes": min(settings["eyes"], 1)}) for settings in each]
    )


def picture(points: np.ndarray) -> np.ndarray:
    """The parts of the face in flat colours, before a wall with stripes."""
    wall = np.repeat(100 + 40 * np.sin(np.arange(SIDE) / 3)[None, :, None], SIDE, axis=0) * np.ones(3)
    for mask, colour in zip(
        cv2.split(face_shape.masks(points, SIDE)),
        [(220, 170, 140), (180, 60, 60), (20, 0, 0), (255,) * 3],
        strict=False,
    ):
        wall += mask[..., None] / 255 * (colour - wall)
    return cv2.GaussianBlur(wall, (0, 0), 1).round().astype(np.uint8)


def write_clips(root: Path, clips: dict[str, np.ndarray]) -> pd.DataFrame:
    """Writes what the stages `clips` and `edges` would, for the landmarks of the clips `train` and `test`.

    Returns their rows.
    """
    rows = []
    for split, points in clips.items():
        about = {
            "clip": split,
            "sequence": "a",
            "split": split,
            "first_frame": 0,
            "frames_per_second": "25/1",
            "num_frames": len(points),
        }
        rows.append({**about, "key": split, "item_key": "a", "labelled": 0, "width": SIDE, "height": SIDE})
        for stage in ("clips", "edges"):
            (root / stage / split).mkdir(parents=True)
        arrays.write(root / "clips" / split / "frames.zip", about, rgb=map(picture, points))
        whole = np.pad(picture(points[0]), ((0, 0), (20, 30), (0, 0)), mode="edge")
        arrays.write(root / "clips" / split / "whole.zip", {"box": [20, 0, SIDE, SIDE]}, rgb=[whole])
        landmarks = face_shape.to_pixels(points, SIDE).astype(np.float32)
        arrays.write(
            root / "edges" / split / "edges.zip", {"width": SIDE, "height": SIDE, "missing": []}, landmarks=landmarks
        )
    for stage in ("clips", "edges"):
        manifest.write(root / stage, rows)
    return pd.DataFrame(rows).assign(start=0)
