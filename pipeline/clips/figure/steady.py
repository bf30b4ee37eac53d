"""Takes out the sway of a camera in the hand: all frames are seen as in one of them."""

import cv2
import numpy as np
from jaxtyping import Float, UInt8

from pipeline.clips.figure.boxes import ASPECT, PersonBox
from pipeline.io.images.pixels import Picture, fitting_size, resized

Homography = Float[np.ndarray, "3 3"]
SIDE = 960
"""Frames are compared at this size."""
LEAST_MATCHES = 30
NOISE = 8
"""A pixel is unchanged if its brightness differs by less than this."""
UNCHANGED = 0.8
"""A plain wall has too few features. Then the camera is taken to stand still if this share of the pixels is unchanged."""
MOST_SWAY = 0.15
"""A camera sways if the corners of its picture move by at most this share of the diagonal. Otherwise, it moves."""


class Steady:
    def __init__(self, reference: Picture) -> None:
        self.size: tuple[int, int] = reference.shape[1::-1]
        self._small = fitting_size(self.size, SIDE)
        self._grey = self._scaled(reference)
        self._points, self._features = self._described(self._grey, None)

    def find(self, rgb: Picture, person: PersonBox | None = None) -> Homography | None:
        """Returns how pixels move to the reference. None if the camera has moved too far, or the picture has too few features.

        `person` is the box around somebody, whose movement would be taken for that of the camera.
        """
        grey, outside = self._scaled(rgb), np.ones(self._grey.shape, np.uint8)
        if person is not None:
            x, y, height = person * self._small[0] / self.size[0]
            half_width, half_height = ASPECT * height / 2, height / 2
            cv2.rectangle(outside, (int(x - half_width), int(y - half_height)), (int(x + half_width), int(y + half_height)), 0, -1)
        found = self._matched(*self._described(grey, outside))
        unchanged = cv2.absdiff(grey, self._grey)[outside > 0] < NOISE
        is_still = unchanged.sum() > UNCHANGED * outside.sum()
        return np.eye(3) if found is None and is_still else found

    def _matched(self, points: np.ndarray, features: np.ndarray) -> Homography | None:
        if min(len(points), len(self._points)) < LEAST_MATCHES:
            return None
        pairs = cv2.BFMatcher(cv2.NORM_HAMMING, crossCheck=True).match(features, self._features)
        if len(pairs) < LEAST_MATCHES:
            return None
        own, theirs = points[[pair.queryIdx for pair in pairs]], self._points[[pair.trainIdx for pair in pairs]]
        found, agree = cv2.findHomography(own, theirs, cv2.USAC_MAGSAC, 2.0 * self.size[0] / self._small[0])
        if found is None or agree.sum() < LEAST_MATCHES:
            return None
        corners = np.array([[0.0, 0], [1, 0], [0, 1], [1, 1]]) * self.size
        return found if np.linalg.norm(moved(corners, found) - corners, axis=1).mean() <= MOST_SWAY * np.hypot(*self.size) else None

    def _scaled(self, rgb: Picture) -> np.ndarray:
        return cv2.cvtColor(resized(rgb, self._small), cv2.COLOR_RGB2GRAY)

    def _described(self, grey: np.ndarray, mask: np.ndarray | None) -> tuple[np.ndarray, np.ndarray]:
        points, features = cv2.ORB.create(1000, nlevels=3).detectAndCompute(grey, mask)
        return (np.array([point.pt for point in points]).reshape(-1, 2) + 0.5) * self.size[0] / self._small[0] - 0.5, np.asarray(features)


def moved(points: Float[np.ndarray, "n 2"], homography: Homography) -> Float[np.ndarray, "n 2"]:
    return cv2.perspectiveTransform(points[None], homography)[0]


def steadied(rgb: Picture, homography: Homography, behind: Picture) -> Picture:
    """Where the frame shows nothing, the result is `behind`."""
    return cv2.warpPerspective(rgb, homography, rgb.shape[1::-1], behind.copy(), cv2.INTER_CUBIC, cv2.BORDER_TRANSPARENT)


def shown(homography: Homography, size: tuple[int, int]) -> UInt8[np.ndarray, "h w"]:
    """1 where a steadied frame shows something."""
    return cv2.erode(cv2.warpPerspective(np.ones(size[::-1], np.uint8), homography, size, flags=cv2.INTER_NEAREST), np.ones((5, 5)))
