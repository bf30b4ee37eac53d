"""Synthetic face landmarks."""

import numpy as np

GREY = np.full((512, 512, 3), 128, np.uint8)


def face(x: float = 256, y: float = 230, size: float = 100) -> np.ndarray:
    """Landmarks of a symmetric face. `size` is half the width of the jaw."""
    angles = np.linspace(np.pi, 0, 17)
    jaw = np.stack([np.cos(angles), 1.2 * np.sin(angles)], axis=-1)
    brow = np.stack([np.linspace(-0.7, -0.2, 5), [-0.25, -0.32, -0.35, -0.33, -0.28]], axis=-1)
    nose = [(0, -0.1), (0, 0.1), (0, 0.3), (0, 0.45), (-0.2, 0.55), (-0.1, 0.58), (0, 0.6), (0.1, 0.58), (0.2, 0.55)]
    eye = np.array([(-0.6, 0), (-0.5, -0.07), (-0.35, -0.07), (-0.25, 0), (-0.35, 0.05), (-0.5, 0.05)])
    mouth = [(-0.35, 0.8), (-0.2, 0.74), (-0.08, 0.7), (0, 0.72), (0.08, 0.7), (0.2, 0.74), (0.35, 0.8)]
    mouth += [(0.2, 0.9), (0.08, 0.94), (0, 0.95), (-0.08, 0.94), (-0.2, 0.9)]
    opening = [(-0.3, 0.8), (-0.1, 0.78), (0, 0.78), (0.1, 0.78), (0.3, 0.8), (0.1, 0.84), (0, 0.85), (-0.1, 0.84)]
    flip = np.array([-1, 1])
    points = np.concatenate(
        [jaw, brow, (brow * flip)[::-1], nose, eye, (eye * flip)[[3, 2, 1, 0, 5, 4]], mouth, opening]
    )
    return (points * size + (x, y)).astype(np.float32)


def with_eyes(openings, gaze: float = 0) -> np.ndarray:
    """Faces with irises. Each has one opening, or one for each eye: 1 is a gap of 12 pixels between the lids."""
    faces = np.stack([face()] * len(openings))
    for points, opening in zip(faces, openings, strict=True):
        points[36:48, 1] = 230 + (points[36:48, 1] - 230) * np.broadcast_to(opening, 2).repeat(6)
    irises = faces[:, 36:48].reshape(-1, 2, 6, 2).mean(axis=2) + np.float32([gaze, 0])
    return np.concatenate([faces, irises], axis=1)
