"""The camera's motion between two frames. Stored results depend on the exact numbers of each of these three ways:

camera_motion   from one frame to the next, quickly. It gives painted surfaces their first guess.
camera_flow     the same more exactly, and around what is hidden. A removal chains it over a whole shot.
Stabilizer      from any frame to one reference, by features, so that errors do not add up.
"""

from typing import Any

import cv2
import numpy as np
from jaxtyping import UInt8

from pipeline.io.images.pixels import Picture, fitting_size, resized
from pipeline.vision.masks import Area, grown
from pipeline.vision.warping import Flow, Grey, Homography, apply_homography, grid, pixel_grid

POINTS_A_ROW = 32
"""The homography is fitted to a grid of points."""
WINDOW = 15
"""In pixels: the side of the square that is followed around each point."""
MIN_POINTS = 8
"""With fewer followed points, `camera_flow` takes the camera to be still."""
MIN_QUICK_POINTS = 12
"""With fewer followed points, `camera_motion` takes the camera to be still."""
MIN_HOMOGRAPHY_POINTS = 40
"""With fewer, a homography would bend wildly beside them. Then the camera only shifts, turns and zooms."""
INLIER = 0.7
"""In pixels: how far a point may be from the homography."""
STILL = 0.03
"""In pixels a frame. Less motion is noise, which would add up."""
SIDE = 960
"""The stabilizer compares frames at this size."""
LEAST_MATCHES = 30
SPANNED = 0.4
"""The share of the picture between the points of a homography, at least. Outside of them, its errors grow quickly."""
NOISE = 8
"""A pixel is unchanged if its brightness differs by less than this."""
UNCHANGED = 0.8
"""A plain wall has too few features.
Then the camera is taken to stand still if this share of the pixels is unchanged."""
MOST_SHAKE = 0.15
"""A camera only shakes if the corners of its picture move by at most this share of the diagonal.
With more, it moves."""


def camera_motion(before: Grey, now: Grey, scale: float) -> Homography:
    """Returns the homography between two whole frames, or the identity if none is found.

    `before` and `now` are these frames, shrunk by `scale`.
    """
    height, width = now.shape
    start = grid(np.linspace(8, width - 9, 16), np.linspace(8, height - 9, 10)).reshape(-1, 2)
    end, is_tracked = _lucas_kanade(before, now, start, winSize=(16, 16), minEigThreshold=1e-3)
    if is_tracked.sum() < MIN_QUICK_POINTS:
        return np.eye(3)
    start, end = ((points[is_tracked] + 0.5) / scale - 0.5 for points in (start, end))
    # OpenCV's RANSAC has a fixed seed
    homography, inliers = cv2.findHomography(start, end, cv2.RANSAC, 0.5 / scale, maxIters=200)
    return np.eye(3) if homography is None or inliers.mean() < 0.25 else homography


def camera_flow(grey: Grey, other: Grey, hidden: Area) -> Flow:
    """Returns the flow to the other frame that the camera's motion alone would cause."""
    pixels = pixel_grid(*grey.shape)
    start, end = _background_points(grey, other, hidden)
    if len(start) < MIN_POINTS or np.median(np.linalg.norm(end - start, axis=-1)) < STILL:
        return np.zeros_like(pixels)
    if len(start) >= MIN_HOMOGRAPHY_POINTS:
        homography, _ = cv2.findHomography(start, end, cv2.RANSAC, INLIER)
        if homography is not None:
            return apply_homography(pixels, homography) - pixels
    matrix, _ = cv2.estimateAffinePartial2D(start, end, ransacReprojThreshold=INLIER)
    return np.zeros_like(pixels) if matrix is None else cv2.transform(pixels, matrix) - pixels


def _background_points(grey: Grey, other: Grey, hidden: Area) -> tuple[np.ndarray, np.ndarray]:
    """Returns points of the background in both frames. Only those count that also find their way back."""
    step = max(3, max(grey.shape) // POINTS_A_ROW)
    on_grid = np.s_[step // 2 :: step, step // 2 :: step]
    start = pixel_grid(*grey.shape)[on_grid][~grown(hidden, WINDOW // 2)[on_grid]]
    if not len(start):
        return start, start
    end, is_tracked = _lucas_kanade(grey, other, start, winSize=(WINDOW, WINDOW), maxLevel=4)
    back, is_tracked_back = _lucas_kanade(other, grey, end, winSize=(WINDOW, WINDOW), maxLevel=4)
    good = is_tracked & is_tracked_back & (np.linalg.norm(back - start, axis=-1) < INLIER)
    return start[good], end[good]


def _lucas_kanade(grey: Grey, other: Grey, points: np.ndarray, **options: Any) -> tuple[np.ndarray, np.ndarray]:
    """Returns where the points are in the other frame, and which of them were found."""
    moved, status, _ = cv2.calcOpticalFlowPyrLK(grey, other, points, points.copy(), **options)
    return moved, status.ravel() > 0


class Stabilizer:
    """Takes out camera shake: all frames are seen as in one of them."""

    def __init__(self, reference: Picture, people: Area) -> None:
        """Finds the features of the reference. `people`: where they are in it, at any size."""
        self.size: tuple[int, int] = reference.shape[1::-1]
        self._small = fitting_size(self.size, SIDE)
        self._grey = self._small_grey(reference)
        self._free = self._outside(people)
        self._points, self._features = self._detect_features(self._grey, self._free)

    def find_beside(self, rgb: Picture, people: Area) -> Homography | None:
        """Returns how pixels move to the reference. It ignores the people, who may fill most of the picture.

        None if the camera has moved too far, or the picture has too few features.
        Features cluster in a few places, so they only give a first guess.
        Points from all over the picture then correct it.
        """
        grey, free = self._small_grey(rgb), self._outside(people)
        scale = self._small[0] / self.size[0]
        to_small = np.array([[scale, 0, (scale - 1) / 2], [0, scale, (scale - 1) / 2], [0, 0, 1]])
        matched = self._match_features(*self._detect_features(grey, free))
        guess = np.eye(3) if matched is None else to_small @ matched @ np.linalg.inv(to_small)
        moved, moved_free = (
            cv2.warpPerspective(image, guess, self._small, borderMode=cv2.BORDER_REPLICATE) for image in (grey, free)
        )
        ends, starts = _background_points(
            self._grey, moved, (moved_free & self._free) * shown_area(guess, self._small) == 0
        )
        homography = None
        if len(ends) >= LEAST_MATCHES:
            homography = _fit_motion(apply_homography(starts, np.linalg.inv(guess)), ends, grey.size)
        if homography is not None:
            return self._if_only_shake(np.linalg.inv(to_small) @ homography @ to_small)
        return np.eye(3) if self._is_still(grey, free & self._free) else None

    def _is_still(self, grey: Grey, free: np.ndarray) -> bool:
        return bool((cv2.absdiff(grey, self._grey)[free > 0] < NOISE).mean() > UNCHANGED) if free.any() else False

    def _outside(self, people: Area) -> UInt8[np.ndarray, "h w"]:
        return cv2.resize(~people * np.uint8(255), self._small, interpolation=cv2.INTER_NEAREST)

    def _match_features(self, points: np.ndarray, features: np.ndarray) -> Homography | None:
        if min(len(points), len(self._points)) < LEAST_MATCHES:
            return None
        pairs = cv2.BFMatcher(cv2.NORM_HAMMING, crossCheck=True).match(features, self._features)
        if len(pairs) < LEAST_MATCHES:
            return None
        own, theirs = points[[pair.queryIdx for pair in pairs]], self._points[[pair.trainIdx for pair in pairs]]
        homography, agree = cv2.findHomography(own, theirs, cv2.USAC_MAGSAC, 2.0 * self.size[0] / self._small[0])
        if homography is None or agree.sum() < LEAST_MATCHES:
            return None
        return self._if_only_shake(homography)

    def _if_only_shake(self, homography: Homography) -> Homography | None:
        """Returns the homography if it is small enough to be camera shake, and else None."""
        corners = np.array([[0.0, 0], [1, 0], [0, 1], [1, 1]]) * self.size
        movement = np.linalg.norm(apply_homography(corners, homography) - corners, axis=1).mean()
        return homography if movement <= MOST_SHAKE * np.hypot(*self.size) else None

    def _small_grey(self, rgb: Picture) -> np.ndarray:
        return cv2.cvtColor(resized(rgb, self._small), cv2.COLOR_RGB2GRAY)

    def _detect_features(self, grey: np.ndarray, mask: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Returns the places of the ORB features, in pixels of the whole frame, and their descriptors."""
        points, features = cv2.ORB.create(1000, nlevels=3).detectAndCompute(grey, mask)
        in_small = np.array([point.pt for point in points]).reshape(-1, 2)
        return (in_small + 0.5) * self.size[0] / self._small[0] - 0.5, np.asarray(features)


def _fit_motion(starts: np.ndarray, ends: np.ndarray, pixels: int) -> Homography | None:
    """Returns a homography if the points that agree with it span the picture.

    Otherwise, the camera only shifts, turns and zooms.
    """
    homography, agree = cv2.findHomography(starts, ends, cv2.USAC_MAGSAC, 2 * INLIER)
    if homography is None or agree.sum() < LEAST_MATCHES:
        return None
    if cv2.contourArea(cv2.convexHull(ends[agree.ravel() > 0])) >= SPANNED * pixels:
        return homography
    matrix, _ = cv2.estimateAffinePartial2D(starts, ends, ransacReprojThreshold=2 * INLIER)
    return None if matrix is None else np.vstack([matrix, (0, 0, 1)])


def stabilized(rgb: Picture, homography: Homography, behind: Picture) -> Picture:
    """Returns the frame without its camera shake. Where it shows nothing, the result is `behind`."""
    return cv2.warpPerspective(
        rgb, homography, rgb.shape[1::-1], behind.copy(), cv2.INTER_CUBIC, cv2.BORDER_TRANSPARENT
    )


def shown_area(homography: Homography, size: tuple[int, int]) -> UInt8[np.ndarray, "h w"]:
    """Returns a mask that is 1 where a stabilized frame shows something."""
    return cv2.erode(
        cv2.warpPerspective(np.ones(size[::-1], np.uint8), homography, size, flags=cv2.INTER_NEAREST), np.ones((5, 5))
    )
