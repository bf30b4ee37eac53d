"""The box that follows a person. It is given as x and y of its centre, and its height, in pixels of the whole frame."""

import cv2
import numpy as np
import scipy  # loads ndimage on first use, which is slow
from jaxtyping import Float, Float32

from pipeline.io.keypoints import MIDDLE_OF_HIPS, NECK
from pipeline.vision.boxes import Box

PersonBox = Float[np.ndarray, "3"]
ASPECT = 0.75
"""Width divided by height."""
TORSO = 0.3
"""From the neck to the hips, relative to the height of a person."""
MARGIN = 0.11
"""Around the keypoints, relative to that height: hair and shoes."""


def follow_person(keypoints: Float32[np.ndarray, "t 137 3"]) -> Float[np.ndarray, "t 3"]:
    """Returns a box for each frame. It moves with the person, and slowly grows and shrinks so that they fit.

    It glides through frames without them.
    """
    seen = np.flatnonzero((keypoints[..., 2] > 0).any(axis=1))
    points = np.where(keypoints[seen, :, 2:] > 0, keypoints[seen, :, :2], np.nan)
    low, high = np.nanmin(points, axis=1), np.nanmax(points, axis=1)
    torso = np.linalg.norm(points[:, NECK] - points[:, MIDDLE_OF_HIPS], axis=1)
    margin = MARGIN * np.fmax(torso / TORSO, (high - low).max(axis=1))[:, None]

    def in_all_frames(values: np.ndarray) -> np.ndarray:
        return np.stack([np.interp(range(len(keypoints)), seen, column) for column in values.T], axis=1)

    low, high = in_all_frames(low - margin), in_all_frames(high + margin * (1, 0.6))
    centre = scipy.ndimage.gaussian_filter1d((low + high) / 2, 2, axis=0, mode="nearest")
    needed = (2 * np.maximum(high - centre, centre - low) / (ASPECT, 1)).max(axis=1)
    heights = scipy.ndimage.gaussian_filter1d(scipy.ndimage.maximum_filter1d(needed, 25), 8, mode="nearest")
    return np.column_stack([centre, heights.clip(16)])


def frame_to_box(box: PersonBox, width: int, height: int) -> Float[np.ndarray, "2 3"]:
    """Returns the affine map from the whole frame to a picture of the box.

    A picture of another shape shows its middle.
    """
    scale = max(height, width / ASPECT) / box[2]
    shift_x = (width - 1) / 2 - scale * box[0]  # takes the centre of the box to that of the picture
    shift_y = (height - 1) / 2 - scale * box[1]
    return np.array([[scale, 0, shift_x], [0, scale, shift_y]])


def window(box: PersonBox, shape: tuple[int, ...]) -> Box:
    """Returns the pixels of the box that are inside a frame of this shape."""
    reach = box[2] * np.array([ASPECT, 1]) / 2
    corners = np.array([box[:2] - reach, box[:2] + reach]).round().astype(int)
    (left, top), (right, bottom) = corners.clip(0, shape[1::-1]).tolist()
    return Box(left, top, right - left, bottom - top)


def crop_to_box(image: np.ndarray, box: PersonBox, width: int, height: int, margin: int = 0) -> np.ndarray:
    """Returns a picture of the box. `margin`: more pixels on the left and on the right."""
    matrix = frame_to_box(box, width, height)
    matrix[0, 2] += margin
    smooth = cv2.GaussianBlur(image, (0, 0), 0.35 / matrix[0, 0]) if matrix[0, 0] < 0.7 else image
    return cv2.warpAffine(
        smooth, matrix, (width + 2 * margin, height), flags=cv2.INTER_CUBIC, borderMode=cv2.BORDER_REPLICATE
    )


def points_in_frame(
    points: Float[np.ndarray, "t n 2"], boxes: Float[np.ndarray, "t 3"], width: int, height: int
) -> Float[np.ndarray, "t n 2"]:
    """Returns the places in the whole frame of points in pictures of the boxes."""
    matrices = np.stack([frame_to_box(box, width, height) for box in boxes])
    return (points - matrices[:, None, :, 2]) / matrices[:, :1, :1]


def keypoints_in_box(
    keypoints: Float32[np.ndarray, "*people 137 3"], box: PersonBox, width: int, height: int
) -> Float32[np.ndarray, "*people 137 3"]:
    matrix, score = frame_to_box(box, width, height), keypoints[..., 2:]
    places = keypoints[..., :2] @ matrix[:, :2].T + matrix[:, 2]
    return np.concatenate([np.where(score > 0, places, 0), score], axis=-1).astype(np.float32)
