"""Follows something that moves behind the hole, such as a car. It is a second layer, in front of the background.

Only one mover is followed at a time, and its motion is affine. All sizes are in pixels of the small frames.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace

import cv2
import numpy as np
from jaxtyping import Float

from pipeline.io.images.pixels import resized
from pipeline.vision.inpainting import smooth_fill
from pipeline.vision.masks import Area, grown
from pipeline.vision.warping import Flow, Grey, Homography, apply_homography, is_inside, pixel_grid, similarity, warped
from vid2vid_apps.edit.removal.background_motion import BackgroundMotion
from vid2vid_apps.edit.removal.scratch import PerFrame
from vid2vid_apps.edit.removal.source_map import SearchFrame, SourceMap

REACH = 40
"""The mover's motion is measured up to this far from the hole."""
POINT_SPACING = 4
"""In pixels: the distance between the points that are followed."""
WINDOW = 9
"""In pixels: the side of the square around each of these points."""
INLIER = 0.7
"""How far a point may be from the mover's motion."""
MIN_POINTS = 20
"""Fewer points may agree by chance."""
MIN_SHARE = 0.2
"""If a smaller share of the moving points agrees, they are not one rigid thing."""
MAJORITY = 0.4
"""From -1 for the background to 1 for the mover.
It is above 0, so that the mover takes little of its surroundings along."""
OWN_MOTION = 2.0
"""In pixels a frame. What moves this much like the removed object may be a part of it, or its shadow."""
MAX_AGE = 25
"""In frames. The mover has turned too much in a frame that is further away."""


@dataclass(frozen=True)
class Mover:
    to_before: Homography
    """Leads to the frame before."""
    area: Area
    known: Area
    """Where this frame and the one before show enough to tell the mover from the background."""


def find_mover(view: SearchFrame, before: SearchFrame, motion: BackgroundMotion) -> Mover | None:
    """Returns what moves by itself near the hole, or None if nothing rigid does."""
    if not (view.hole.any() and before.hole.any()):
        return None
    grey, grey_before = (cv2.cvtColor(frame.rgb, cv2.COLOR_RGB2GRAY) for frame in (view, before))
    candidates = motion.moving & grown(view.hole, REACH) & ~grown(view.hidden, WINDOW // 2)
    own_motion = _centre(before.hole) - _centre(view.hole)
    matrix = _affine_motion(grey, grey_before, candidates=candidates, guess=motion.measured, own_motion=own_motion)
    if matrix is None:
        return None
    pixels = pixel_grid(*grey.shape)
    flows = apply_homography(pixels, matrix) - pixels, motion.flow
    as_mover, as_background = (similarity(grey, warped(grey_before, flow), blur=1.5, levels=12) for flow in flows)
    hidden_before = [warped(before.hidden.view(np.uint8), flow) > 0 for flow in flows]
    known = ~grown(view.hidden | hidden_before[0] | hidden_before[1], 2)
    return Mover(matrix, _mover_area((as_mover - as_background) * known), known)


def mover_sources(t: int, step: int, *, wanted: Area, movers: PerFrame[Mover]) -> SourceMap:
    """Follows the wanted pixels along the mover's motion to the first frame that shows them.

    It goes back in time if `step` is -1.

    Those that are not a part of the mover there are marked as doubtful.
    """
    # an array of its own, to write to
    sources = replace(SourceMap.empty(*wanted.shape), offset=np.zeros((*wanted.shape, 2), np.float32))
    points = pixel_grid(*wanted.shape)[wanted]
    for other, matrix, mover in _chained_motions(t, step, movers):
        if not len(points):
            break
        moved = apply_homography(points, matrix)
        inside = is_inside(moved, wanted.shape)
        points, moved = points[inside], moved[inside]
        x, y = np.rint(moved).astype(int).T
        seen = mover.known[y, x]
        columns, rows = points[seen].astype(int).T
        sources.frame[rows, columns] = other
        sources.offset[rows, columns] = (moved - points)[seen]
        sources.doubtful[rows, columns] = ~mover.area[y, x][seen]
        points = points[~seen]
    return sources


def _chained_motions(t: int, step: int, movers: PerFrame[Mover]) -> Iterator[tuple[int, Homography, Mover]]:
    """Yields the frames on one side of t while they have a mover, each with the mover's motion from t to there."""
    matrix = np.eye(3)
    for other in range(t + step, t + step * (MAX_AGE + 1), step):
        if other not in movers or other - step not in movers:
            return
        mover = movers[other]
        matrix = (np.linalg.inv(mover.to_before) if step > 0 else movers[other + 1].to_before) @ matrix
        yield other, matrix, mover


def _affine_motion(
    grey: Grey, before: Grey, *, candidates: Area, guess: Flow, own_motion: Float[np.ndarray, "2"]
) -> Homography | None:
    """Returns the motion that most of the candidates share. None if they are too few."""
    start, shift = (
        values[::POINT_SPACING, ::POINT_SPACING][candidates[::POINT_SPACING, ::POINT_SPACING]]
        for values in (pixel_grid(*grey.shape), guess)
    )
    if len(start) < MIN_POINTS:
        return None
    end, is_tracked, _ = cv2.calcOpticalFlowPyrLK(
        grey,
        before,
        start,
        start + shift,
        winSize=(WINDOW, WINDOW),
        maxLevel=0,
        flags=cv2.OPTFLOW_USE_INITIAL_FLOW,
        minEigThreshold=1e-3,
    )
    good = (is_tracked.ravel() > 0) & (np.linalg.norm(end - start - own_motion, axis=-1) > OWN_MOTION)
    if good.sum() < MIN_POINTS:
        return None
    matrix, inliers = cv2.estimateAffine2D(start[good], end[good], ransacReprojThreshold=INLIER)
    if matrix is None or inliers.sum() < max(MIN_POINTS, MIN_SHARE * good.sum()):
        return None
    return np.vstack([matrix, [0, 0, 1]])


def _mover_area(evidence: Float[np.ndarray, "h w"]) -> Area:
    """Returns the pixels that belong to the mover.

    Evidence is positive where the mover's motion fits better.

    Plain areas fit both, and take the side of what is around them.
    """
    height, width = evidence.shape
    half = resized(evidence, (width // 2, height // 2))
    # smooth_fill needs two channels
    signs = smooth_fill(cv2.merge([np.sign(half)] * 2), np.minimum(np.square(2 * half), 1))
    return resized(signs[..., 0], (width, height)) > MAJORITY


def _centre(area: Area) -> Float[np.ndarray, "2"]:
    return cv2.findNonZero(area.view(np.uint8)).reshape(-1, 2).mean(axis=0)
