"""Finds out which keypoints and which body surfaces belong to the same person, if they come from different networks."""

from dataclasses import replace

import cv2
import numpy as np
from jaxtyping import Float32, Shaped, UInt8
from scipy.optimize import linear_sum_assignment

from pipeline.io.keypoints import BODY
from pipeline.preprocessing.backends.pose import Person


def match(skeletons: list[Person], surfaces: list[Person]) -> list[Person]:
    """Merges people with keypoints (`skeletons`) and people with surfaces.

    As many keypoints as possible then lie inside the surfaces. People without a partner stay as they are.
    """
    # The number of keypoints of each skeleton (row) inside each surface (column).
    inside = np.zeros((len(skeletons), len(surfaces)), int)
    for row, column in np.ndindex(inside.shape):
        keypoints, surface = skeletons[row].keypoints, surfaces[column].surface
        assert keypoints is not None and surface is not None
        inside[row, column] = np.count_nonzero(_sample_keypoints(keypoints, surface[..., 0]))
    people, unmatched = list(skeletons), dict(enumerate(surfaces))
    for row, column in zip(*linear_sum_assignment(inside, maximize=True), strict=True):
        if inside[row, column]:
            partner = unmatched.pop(column)
            people[row] = replace(people[row], surface=partner.surface, score=partner.score)
    return [*people, *unmatched.values()]


def _sample_keypoints(
    keypoints: Float32[np.ndarray, "137 3"], image: Shaped[np.ndarray, "h w"]
) -> Shaped[np.ndarray, " n"]:
    """Returns the values of the image at the keypoints that were found."""
    x, y = np.rint(keypoints[keypoints[:, 2] > 0, :2]).astype(int).clip(0, np.array(image.shape[::-1]) - 1).T
    return image[y, x]


def split_surfaces(keypoints: list[Float32[np.ndarray, "137 3"]], iuv: UInt8[np.ndarray, "h w 3"]) -> list[Person]:
    """Splits the surfaces of a whole frame into people. Each connected piece belongs to one person.

    Without keypoints, all surfaces are one person.
    """
    count, pieces = cv2.connectedComponents((iuv[..., 0] > 0).astype(np.uint8), connectivity=8)
    if not keypoints:
        return [Person(None, iuv, 1.0)] if count > 1 else []
    # The index of the person that each piece belongs to. Piece 0 is the background.
    owners = np.array([-1, *(_owner(keypoints, pieces == piece) for piece in range(1, count))])
    people = []
    for n, points in enumerate(keypoints):
        own = owners[pieces] == n
        surface = iuv * own[..., None] if own.any() else None
        people.append(Person(points, surface, float(points[BODY, 2].mean())))
    return people


def _owner(keypoints: list[Float32[np.ndarray, "137 3"]], piece: np.ndarray) -> int:
    """Returns the index of the person with the most keypoints in this piece, or else of the nearest person."""
    distance = cv2.distanceTransform((~piece).astype(np.uint8), cv2.DIST_L2, 3)
    distances = [_sample_keypoints(points, distance) for points in keypoints]
    return max(
        range(len(keypoints)), key=lambda n: (np.count_nonzero(distances[n] == 0), -distances[n].min(initial=np.inf))
    )
