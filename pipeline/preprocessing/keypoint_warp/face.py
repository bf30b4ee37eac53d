"""Warps the reference of a face to other landmarks. The eyeballs and the inside of the mouth are separate layers."""

import cv2
import numpy as np
import scipy  # loads interpolate on first use, which is slow

from pipeline.io.images.pixels import Picture, round_to_uint8
from pipeline.maps.conditions.reference import NEUTRAL, Guidance
from pipeline.maps.keypoints import eyes
from pipeline.maps.keypoints.face_sketch import IRIS_RADIUS
from pipeline.preprocessing.keypoint_warp import geometry
from pipeline.preprocessing.keypoint_warp.geometry import (
    Points,
    as_xy,
    carried,
    paint,
    part_around,
    pixels,
    polygon,
    without_noise,
)
from pipeline.vision.boxes import Box
from pipeline.vision.inpainting import smooth_fill
from pipeline.vision.masks import Weight, distance_to, eroded
from pipeline.vision.warping import sample_at

RIGID = [0, 1, 15, 16, 27, 28, 36, 39, 42, 45]
"""The landmarks that expressions do not move."""
JAW, CHIN, BETWEEN_EYES = slice(0, 17), 8, 27
EYE_OUTLINES = ([36, 37, 38, 39], [36, 41, 40, 39]), ([42, 43, 44, 45], [42, 47, 46, 45])
LIPS = [60, 61, 62, 63, 64], [60, 67, 66, 65, 64]
"""The upper and the lower edge of each opening, from left to right in the image."""
OTHERS = [*range(36), *range(48, 60)]
"""The landmarks that are not on an opening."""
BROWS = [18, 19, 20, 23, 24, 25]
EDGE_POINTS = 7
"""The number of control points on each edge of an opening."""

HAIR = 0.85 * np.exp(1j * np.linspace(-1.6, 1.6, 9))
"""Points around the hair, from the one between the eyes, in units of the vector from the chin to it."""
HAIR_MOTION = 0.6
"""They follow the face by this share, because a head turns about a point behind its face."""
HEAD_NOISE = 0.03
"""In face widths: how far the outline of a still head seems to move when the expression changes."""
FALLOFF = 0.1
"""In face widths. Beyond this distance from the head, nothing moves. It grows with the head's motion."""
MIN_GAP = 1.5
"""In pixels. The control points of closed lids and lips stay this far apart, so that each keeps its side."""
LASHES = 0.12
"""In eye widths. This much of the upper lid moves with its edge, and is not stretched."""
BROW_HEIGHT = 0.11
"""Relative to the distance between the outer corners of the eyes. The landmarks are on the upper edge of a brow."""
OPENING = {0.4: 0.0, 0.8: 0.8, 2.0: 2.0}
"""A curve for the opening of an eye, relative to the reference's. The landmarks of a closed eye stay partly open."""
WIDER = 1.2, 1.8
"""The drawn mouth replaces the real one between these multiples of the reference's opening."""
TOOTH_WIDTH, TOOTH_HEIGHT = 0.135, 0.15
"""In mouth widths."""
TEETH, CAVITY = np.array([0.95, 0.86, 0.77]), np.array([0.36, 0.17, 0.16])
"""Their colours, relative to the brightest channel of the skin."""


def control_points(before: Points, after: Points, hair_motion: float = HAIR_MOTION) -> tuple[Points, Points]:
    """Returns points on and around the reference's face, and their new places."""
    hair = before[BETWEEN_EYES] + HAIR * (before[BETWEEN_EYES] - before[CHIN])
    noise = HEAD_NOISE * np.ptp(before.real)
    moved_hair = hair + hair_motion * without_noise(carried(hair, before[RIGID], after[RIGID]) - hair, noise)
    after = after.copy()
    after[JAW] = before[JAW] + without_noise(after[JAW] - before[JAW], noise)
    return np.append(_on_face(before), hair), np.append(_on_face(after), moved_hair)


def _on_face(points: Points) -> Points:
    parts = [points[OTHERS], points[BROWS] + BROW_HEIGHT * 1j * (points[45] - points[36])]
    for opening in (*EYE_OUTLINES, LIPS):
        upper, lower = _edges(points, opening)
        across = upper[-1] - upper[0]
        down = 1j * np.exp(1j * np.angle(across))
        lacking = down * np.maximum(MIN_GAP - ((lower - upper) / down).real, 0) / 2
        parts += [upper[[0, -1]], (upper - lacking)[1:-1], (lower + lacking)[1:-1]]
        if opening is not LIPS:
            parts.append((upper - lacking)[1:-1] - 1j * LASHES * across)
    return np.concatenate(parts)


def _edges(points: Points, opening: tuple[list[int], list[int]], count: int = EDGE_POINTS) -> list[Points]:
    """Returns smooth curves through the upper and the lower landmarks."""
    curves = (scipy.interpolate.CubicSpline(np.linspace(0, 1, len(edge)), points[edge]) for edge in opening)
    return [curve(np.linspace(0, 1, count)) for curve in curves]


def _opening(points: Points, opening: tuple[list[int], list[int]], box: Box) -> tuple[np.ndarray, np.ndarray, float]:
    """Returns how far each pixel is inside, its place below the upper edge and along it, and the largest gap."""
    upper, lower = _edges(points, opening, 4 * EDGE_POINTS)
    width = max(abs(upper[-1] - upper[0]), 1e-3)
    turn = np.exp(-1j * np.angle(upper[-1] - upper[0]))
    grid, upper, lower = ((z - upper[0]) * turn for z in (pixels(box), upper, lower))
    top, bottom = (np.interp(grid.real, np.maximum.accumulate(edge.real), edge.imag) for edge in (upper, lower))
    inside = np.minimum(grid.imag - top, bottom - grid.imag)
    opacity = (0.5 + inside / 1.5).clip(0, 1) * (bottom - top - 1).clip(0, 1)
    return opacity.astype(np.float32), (grid.real + 1j * (grid.imag - top)) / width, (lower - upper).imag.max() / width


class FaceWarp:
    def __init__(self, rgb: Picture, points: Points) -> None:
        self.points, self.box = points, Box(0, 0, *rgb.shape[1::-1])
        self.skin, self.eyeballs = rgb.astype(np.float32), rgb.astype(np.float32)
        for eye in EYE_OUTLINES:
            if part := part_around(points[eye[0]], abs(points[eye[0][0]] - points[eye[0][-1]]), self.box):
                inside = _opening(points, eye, part)[0]
                self.eyeballs[part.slices] = smooth_fill(self.eyeballs[part.slices], inside > 0.9)
                self.skin[part.slices] = smooth_fill(self.skin[part.slices], eroded(inside, 1) < 0.5)
        self.brightness = float(sample_at(cv2.blur(rgb, (9, 9)), as_xy(points[None, 28:31])).max(axis=-1).mean())
        self.lip_gap = _opening(points, LIPS, Box(0, 0, 1, 1))[2]

    def __call__(self, points: Points, box: Box) -> Guidance:
        """Returns the guidance for these landmarks, in a box."""
        own, points = self.points, self._with_closed_lids(points)
        before, after = control_points(own, points)
        grid = as_xy(pixels(box))
        offsets = geometry.sources(before, after, box) - grid
        places = grid + offsets * self._near_head(before, after, box)[..., None]
        colours = sample_at(self.skin, places, cv2.INTER_CUBIC)
        canvas = np.dstack([colours, np.broadcast_to(np.array([255, NEUTRAL], np.float32), (*colours.shape[:2], 2))])
        for number, eye in enumerate(EYE_OUTLINES):
            self._draw_eye(canvas, box, points, eye, eyes.NUM_LANDMARKS + number)
        self._draw_mouth(canvas, box, points)
        return round_to_uint8(canvas)

    def _near_head(self, before: Points, after: Points, box: Box) -> Weight:
        """Returns 1 on the head, in both places, and 0 on the background and the shoulders."""
        reach = FALLOFF * np.ptp(self.points.real) + 2 * np.abs(after - before)[-len(HAIR) :].max()
        small = Box(0, 0, self.box.width // 4 + 1, self.box.height // 4 + 1)  # the weight is smooth
        distance = 4 * distance_to(polygon(geometry.hull(np.append(before, after)) / 4, small) > 0)
        return sample_at(np.exp(-np.square(distance / np.float32(reach))), as_xy(pixels(box)) / 4)

    def _with_closed_lids(self, points: Points) -> Points:
        opening = eyes.relative_opening(as_xy(points[None]), as_xy(self.points[None]))[0, :, None]
        share = np.interp(opening, [*OPENING], [*OPENING.values()]) / np.maximum(opening, 1e-3)
        closed = points.copy()
        closed[eyes.UPPER_LIDS] += (1 - share) * (points[eyes.LOWER_LIDS] - points[eyes.UPPER_LIDS])
        return closed

    def _draw_eye(
        self, canvas: np.ndarray, box: Box, points: Points, eye: tuple[list[int], list[int]], iris: int
    ) -> None:
        """Shows the eyeball between the lids. The iris keeps its shape, and the white beside it is stretched."""
        if not (part := part_around(points[[*eye[0], *eye[1]]], 3, box)):
            return
        corners = eye[0][::3]
        opacity, local, _ = _opening(points, eye, part)
        places = carried(pixels(part), points[corners], self.points[corners])
        if len(points) > iris:
            centre = ((points[iris] - points[corners[0]]) / (points[corners[1]] - points[corners[0]])).real
            ends = np.clip([centre - IRIS_RADIUS, centre + IRIS_RADIUS], 0.05, 0.95)
            gaze = self.points[iris] - carried(points[[iris]], points[corners], self.points[corners])
            places = places + gaze * np.interp(local.real, (0, *ends, 1), (0, 1, 1, 0))
        colours = sample_at(self.eyeballs, as_xy(places), cv2.INTER_CUBIC)
        paint(canvas[..., :4], box, part, np.dstack([colours, np.full_like(opacity, NEUTRAL)]), opacity)

    def _draw_mouth(self, canvas: np.ndarray, box: Box, points: Points) -> None:
        """Draws teeth and a dark cavity, as far as the mouth is more open than in the reference."""
        if not (part := part_around(points[60:68], 3, box)):
            return
        opacity, local, gap = _opening(points, LIPS, part)
        between = np.cos(np.pi * (local.real - 0.5) / TOOTH_WIDTH) ** 8  # 1 between two teeth
        is_tooth = ((min(TOOTH_HEIGHT, 0.9 * gap) * (1 - 0.15 * between) - local.imag) / 0.02).clip(0, 1)
        light = is_tooth * (1 - (2.1 * local.real - 1.05) ** 2).clip(0, 1) * (1 - 0.2 * between)
        light *= min(1, gap / TOOTH_HEIGHT)  # nearly closed lips cast a shadow
        colours = self.brightness * (CAVITY + light[..., None] * (TEETH - CAVITY))
        share = np.interp(gap / max(self.lip_gap, 0.02), WIDER, (0, 1))
        values = np.dstack([colours, np.zeros_like(opacity), np.full_like(opacity, 255)]).astype(np.float32)
        paint(canvas, box, part, values, opacity * np.float32(share))
