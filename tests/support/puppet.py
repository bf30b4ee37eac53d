"""A drawn person, whose picture is known in every pose."""

import cv2
import numpy as np

from pipeline.io.keypoints import POINTS
from vid2vid_apps.person.figure.skeleton import BONES, Skeleton

HEIGHT, SHAPE = 200.0, (240, 180)
FACE = np.kron(np.indices((4, 4)).sum(axis=0) % 2, np.ones((3, 3)))[..., None] * 255
COLOURS = [(230, 180, 150), (200, 40, 40), *[(240, 220, 60)] * 2, *[(40, 60, 200)] * 2]


def pose(arm=0.5, leg=0.15, x=90.0):
    """The angles of the left arm and the left leg are in radians from hanging down."""
    points = np.zeros(25, np.complex64)
    points[[0, 15, 16, 17, 18, 1, 8]] = 32j, -4 + 28j, 4 + 28j, -9 + 30j, 9 + 30j, 55j, 115j
    for first, start, length, angle in (
        (2, -18 + 55j, 28, -0.5),
        (5, 18 + 55j, 28, arm),
        (9, -10 + 115j, 42, -0.15),
        (12, 10 + 115j, 42, leg),
    ):
        points[first : first + 3] = start + length * np.arange(3) * 1j * np.exp(-1j * angle)
    points[[22, 24, 19, 21]] = points[[11, 11, 14, 14]] + [-6 + 8j, 4j, 6 + 8j, 4j]
    return Skeleton(points + np.complex64(x), HEIGHT)


def keypoints(person):
    values = np.zeros((POINTS, 3), np.float32)
    values[:25] = np.column_stack([person.points.real, person.points.imag, np.ones(25)])
    return values


def drawn(person, shape=SHAPE):
    """RGBA. The face is a chessboard."""
    rgba = np.zeros((*shape, 4), np.uint8)
    for bone in BONES[::-1]:
        start, end = (
            (round(point.real), round(point.imag)) for point in person.points[[bone.start, bone.end]].tolist()
        )
        cv2.line(
            rgba, start, end, (*COLOURS[bone.part], 255), round((1.2 if bone.part == 0 else 1.7) * bone.radius * HEIGHT)
        )
    x, y = round(float(person.points[0].real)), round(float(person.points[0].imag))
    rgba[y - 8 : y + 4, x - 6 : x + 6, :3] = FACE
    return rgba
