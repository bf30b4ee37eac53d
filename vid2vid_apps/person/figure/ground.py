"""The shadow of a person.

It is stored as a picture of the ground, with their feet in the middle and in units of their height.
"""

import cv2
import numpy as np
from jaxtyping import Float, UInt8

from pipeline.io.images.pixels import Picture, round_to_uint8
from pipeline.vision.inpainting import smooth_fill
from pipeline.vision.masks import Area, Weight, grown
from vid2vid_apps.person.figure.skeleton import FEET, Skeleton, pixel_centres
from vid2vid_apps.shared import shadows

Shadow = UInt8[np.ndarray, "_ _"]
"""255 = all light is taken."""
HEIGHT = 100
"""The height of the person, in pixels of a Shadow."""
SIZE = 320, 140
NEAR_FEET = 0.1
"""Relative to the height. A dark area that comes so near to a foot is the shadow of the person."""
FADING = 16
"""In pixels of a Shadow: a longer one fades out at the border."""
CONTACT_DARKNESS = 0.4
"""The darkness in the middle of the soft shadow under a foot, from 0 to 1."""
CONTACT_SIGMA_X = 0.07
"""Relative to the person's height: the standard deviation of that shadow from left to right."""
CONTACT_SIGMA_Y = 0.018
"""The same from top to bottom."""
LIFTED = 0.08
"""Relative to the height: the shadow of a foot that is so far above the other has faded to a third."""


def extract_shadow(rgb: Picture, background: Picture, person_area: Area, person: Skeleton) -> Shadow:
    """Returns the shadow in a frame. It goes on behind the person, whose outline will be another."""
    now, lit, hidden = (_image_on_ground(image, person) for image in (rgb, background, person_area * np.uint8(255)))
    hidden = grown(hidden > 0, 1)
    dark = shadows.darkening(np.where(hidden[..., None], lit, now), lit, blur=0.7)
    own = grown(at_feet(dark > shadows.FAINTEST, _skeleton_on_ground(person)), 1)
    filled = smooth_fill(np.dstack([dark * own] * 2), ~grown(hidden, 1))[..., 0]
    from_border = cv2.distanceTransform(np.pad(np.ones((SIZE[1] - 2, SIZE[0] - 2), np.uint8), 1), cv2.DIST_L2, 3)
    below_knees = ((pixel_centres(dark.shape).imag - SIZE[1] / 2) / HEIGHT + 0.3).clip(0, 0.1) * 10
    return round_to_uint8(255 * filled * np.minimum(from_border / FADING, 1) * np.where(hidden & ~own, below_knees, 1))


def at_feet(dark: Area, person: Skeleton) -> Area:
    """Returns the pieces of `dark` that begin at the feet."""
    near = np.zeros(dark.shape, np.uint8)
    for foot in person.points[FEET]:
        cv2.circle(near, (round(foot.real), round(foot.imag)), round(NEAR_FEET * person.height), 1, cv2.FILLED)
    opened = cv2.morphologyEx(dark.astype(np.uint8), cv2.MORPH_OPEN, np.ones((2, 2), np.uint8)) > 0
    return shadows.touching(opened, near > 0)


def shaded(background: Picture, filmed: Weight, person: Skeleton) -> Picture:
    """Darkens the background by a Shadow, given from 0 to 1. Where that is faint, each foot gets a soft one."""
    pixels, feet = pixel_centres(filmed.shape), _skeleton_on_ground(person).points[FEET].reshape(2, 2)
    # Pixels and feet are complex numbers x + iy.
    for x, y in zip(feet.real.mean(axis=1), feet.imag.max(axis=1), strict=True):
        offset = (pixels - complex(x, y)) / HEIGHT
        spread = (offset.real / CONTACT_SIGMA_X) ** 2 + (offset.imag / CONTACT_SIGMA_Y) ** 2
        lift = (SIZE[1] / 2 - y) / HEIGHT / LIFTED  # the shadow of a lifted foot fades
        filmed = np.maximum(filmed, CONTACT_DARKNESS * np.exp(-spread / 2 - lift**2))
    flags = cv2.INTER_LINEAR | cv2.WARP_INVERSE_MAP
    dark = cv2.warpAffine(filmed.astype(np.float32), _frame_to_ground(person), background.shape[1::-1], flags=flags)
    return cv2.blendLinear(background, np.zeros_like(background), 1 - dark, dark)


def _frame_to_ground(person: Skeleton) -> Float[np.ndarray, "2 3"]:
    """Returns the affine map from the frame to the picture of the ground."""
    scale = HEIGHT / person.height
    offset = complex(*SIZE) / 2 - scale * person.on_ground
    return np.array([[scale, 0, offset.real], [0, scale, offset.imag]])


def _skeleton_on_ground(person: Skeleton) -> Skeleton:
    matrix = _frame_to_ground(person)
    return person.moved(matrix[0, 0], complex(*matrix[:, 2]))


def _image_on_ground(image: np.ndarray, person: Skeleton) -> np.ndarray:
    side = round(person.height / HEIGHT) | 1
    return cv2.warpAffine(cv2.blur(image, (side, side)), _frame_to_ground(person), SIZE)
