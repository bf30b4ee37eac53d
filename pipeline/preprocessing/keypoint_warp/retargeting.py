"""Gives the movements of a driver to the person in a photograph, who keeps their size, place, proportions and face.

Movements count from the anchor: the frame in which the driver is posed most like the photograph (Siarohin et al., First
Order Motion Model, 2019). If the photograph is a frame of the driver, the keypoints therefore stay the same, unless
the driver comes closer or steps back.
"""

import numpy as np
import scipy  # loads ndimage on first use, which is slow

from pipeline.io.keypoints import FACE, HIPS, MIDDLE_OF_HIPS, NECK, SHOULDERS
from pipeline.maps.keypoints import eyes
from pipeline.preprocessing.keypoint_warp import geometry, keypoints
from pipeline.preprocessing.keypoint_warp.face import LIPS, RIGID
from pipeline.preprocessing.keypoint_warp.geometry import Points, as_complex, as_xy, carried, rotation_and_scale
from pipeline.preprocessing.keypoint_warp.keypoints import ARMS, FEET, HANDS, HEAD, LEGS, TRUNK, body_size, has_all
from pipeline.preprocessing.keypoint_warp.tracks import Track, is_body, is_usable

MAX_CANDIDATES = 500
"""The anchor is one of this many evenly spaced frames."""
PROPORTIONS = 0.75, 1.33
"""The limits of a limb's length, relative to the driver's at the same size. Other ratios come from foreshortening."""
HEAD_REACH = 0.5
"""In face widths. A head moves at most this far, because it is tied to the shoulders and the background."""
ZOOM_NOISE = 0.05
"""The keypoints of a driver who stays in place change their size by this share."""
ZOOM_REACH = 4.0
"""In shoulder widths. The centre of a zoom is at most this far from the neck."""
TRUNK_AND_ARMS = [*TRUNK, *ARMS[0][1:], *ARMS[1][1:]]


def retargeted(driver: Track, photograph: Points, width: int) -> Track:
    """Returns the points of the photograph's person in each frame of a shot. `width`: that of the photograph."""
    if not is_usable(driver[0]):
        return np.tile(photograph, (len(driver), 1))
    if is_body(photograph):
        return _body(driver, photograph, width)
    face, anchor = _face(driver, photograph)
    motion = (driver - anchor)[:, RIGID].mean(axis=1) * abs(rotation_and_scale(anchor, photograph))
    return np.asarray(face + _limited(motion, HEAD_REACH * np.ptp(photograph.real))[:, None])


def _anchor(driver: Track, photograph: Points, numbers: list[int]) -> Points:
    """Returns the frame in which these points have the most similar shape, apart from their place and size."""
    candidates = driver[:: 1 + len(driver) // MAX_CANDIDATES]
    shapes = np.vstack([photograph, candidates])[:, numbers]
    shapes = shapes - shapes.mean(axis=1, keepdims=True)
    shapes /= np.linalg.norm(shapes, axis=1, keepdims=True) + 1e-9
    return np.asarray(candidates[np.abs(shapes[1:] - shapes[0]).sum(axis=1).argmin()])


def _limited(motion: np.ndarray | complex, reach: float) -> np.ndarray:
    """Keeps short movements, and slows down those that approach the reach."""
    return np.asarray(motion / (1 + (np.abs(motion) / reach) ** 4) ** 0.25)


def _face(driver: Track, photograph: Points) -> tuple[Track, Points]:
    """Returns the face with the driver's rotation and expression, in its own place. Also returns the anchor."""
    anchor = _anchor(driver, photograph, [*range(eyes.NUM_LANDMARKS)])
    to_photograph, centre = rotation_and_scale(anchor[RIGID], photograph[RIGID]), photograph[RIGID].mean()
    upright = np.stack([carried(points, points[RIGID], anchor[RIGID]) for points in driver])
    face = photograph + (upright - anchor) * to_photograph
    if eyes.has_irises(as_xy(face)):
        face = as_complex(eyes.transfer_eyes(as_xy(face), driver=as_xy(driver), trained=as_xy(photograph[None])))
    upper, lower = (edge[1:-1] for edge in LIPS)
    down = 1j * np.exp(1j * np.angle(face[:, [64]] - face[:, [60]]))
    face[:, lower] -= down * np.minimum(((face[:, lower] - face[:, upper]) / down).real, 0)  # lips do not cross
    rotations = np.array([rotation_and_scale(anchor[RIGID], points[RIGID]) for points in driver])
    return centre + (face - centre) * rotations[:, None], anchor


def _zoom(driver: Track, anchor: Points) -> np.ndarray:
    """Returns the driver's size in each frame, relative to the anchor.

    Width and height must both change, because turning and bending change only one. The head stands in for the trunk,
    which seems too short once the hips have left the frame.
    """
    head_and_neck = [NECK, *(n for n in HEAD if has_all(anchor[n]))]
    parts = list(SHOULDERS), head_and_neck, [NECK, MIDDLE_OF_HIPS]
    width, head, trunk = (np.log((driver[:, part].std(axis=1) + 1e-3) / (anchor[part].std() + 1e-3)) for part in parts)
    growth = np.median([np.zeros_like(width), width, np.fmax(head, trunk)], axis=0)
    growth = scipy.ndimage.gaussian_filter1d(growth, keypoints.TRUNK_SMOOTHING, mode="nearest")
    return np.asarray(np.exp(geometry.without_noise(growth, ZOOM_NOISE)))


def _at_constant_distance(driver: Track, anchor: Points) -> Track:
    """Undoes the zoom of a driver who comes closer or steps back: centre + (point - centre) / zoom.

    The centre is the least-squares solution of: shift of the neck = (zoom - 1) * (neck - centre).
    """
    zoom = _zoom(driver, anchor)
    growth, shift = zoom - 1, driver[:, NECK] - anchor[NECK]
    to_neck = growth @ shift / (growth @ growth + ZOOM_NOISE**2)
    centre = anchor[NECK] - _limited(to_neck, ZOOM_REACH * body_size(anchor))
    return np.asarray(centre + (driver - centre) / zoom[:, None])


def _body(driver: Track, photograph: Points, width: int) -> Track:
    """The trunk moves relative to the anchor. The limbs point where the driver's do, and have their own length."""
    driver = _at_constant_distance(driver, _anchor(driver, photograph, TRUNK_AND_ARMS))
    anchor = _anchor(driver, photograph, TRUNK_AND_ARMS)
    scale = body_size(photograph) / body_size(anchor)
    motion = scale * (driver - anchor)
    sideways, x = motion[:, NECK].real, photograph[NECK].real  # a driver who walks must not lead them out of the frame
    room = np.maximum(np.where(sideways < 0, x, width - x) - body_size(photograph), body_size(photograph) / 4)
    motion += (_limited(sideways / room, 1) * room - sideways)[:, None]
    if np.isnan(driver[:, LEGS[0][-1]]).all():  # such hips are often guessed
        motion[:, HIPS] = motion[:, [NECK]]
    moved = photograph + np.where(np.isnan(motion), motion[:, [NECK]], motion)
    for limbs, ends in ((ARMS, [np.r_[hand] for hand in HANDS]), (LEGS, np.array(FEET))):
        own, other = (np.abs(np.diff(points[np.array(limbs)])) for points in (photograph, scale * anchor))
        is_seen = np.isfinite(own + other)
        for points in (photograph, anchor) if limbs is ARMS else ():
            is_seen[:, 1] &= [not keypoints.has_guessed_wrist(points[arm]) for arm in ARMS]
        ratio = np.clip((own[is_seen].sum() + 1) / (other[is_seen].sum() + 1), *PROPORTIONS)
        for (root, middle, last), end in zip(limbs, ends, strict=True):
            for parent, joints, factor in ((root, [middle], ratio), (middle, [last], ratio), (last, end, 1)):
                bones = scale * factor * (driver[:, joints] - driver[:, [parent]])
                if limbs is LEGS:  # only those of the photograph exist, and they rest if the driver's are hidden
                    resting = photograph[joints] - photograph[parent]
                    bones = np.where(np.isnan(bones + resting), resting, bones)
                moved[:, joints] = moved[:, [parent]] + bones
    moved[:, MIDDLE_OF_HIPS] = moved[:, [leg[0] for leg in LEGS]].mean(axis=1)
    if has_all(photograph[FACE]) and has_all(anchor[FACE]):
        face, _ = _face(driver[:, FACE][:, : eyes.NUM_LANDMARKS], photograph[FACE][: eyes.NUM_LANDMARKS])
        moved[:, FACE][:, : eyes.NUM_LANDMARKS] = face + motion[:, FACE][:, RIGID].mean(axis=1, keepdims=True)
    elif has_all(motion[:, HEAD[0]]):
        moved[:, FACE] = photograph[FACE] + motion[:, [HEAD[0]]]
    return np.asarray(moved)
