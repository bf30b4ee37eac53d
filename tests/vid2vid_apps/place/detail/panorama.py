"""A camera that pans over a known panorama, and a stand-in for a generator: the true frame, shrunk and blurred."""

import cv2
import numpy as np

from vid2vid_apps.place.detail.guides import SmallPlaceFrame
from vid2vid_apps.place.detail.references import PlaceReferences, TrainingFrame

WIDTH, HEIGHT, SCALE = 64, 40, 4
SKY, GROUND, HOUSE, CAR, UNSEEN = range(5)
RED, YELLOW = (220, 30, 30), (250, 250, 0)


def _panorama():
    random = np.random.default_rng(0)
    label = np.full((HEIGHT, 4 * WIDTH), SKY, np.uint8)
    label[HEIGHT // 2 :] = GROUND
    for left in range(5, label.shape[1], 31):
        label[6 + left % 5 : HEIGHT // 2, left : left + 14] = HOUSE
    rgb = np.array([[120, 160, 220], [80, 110, 60], [150, 120, 100]], np.float32)[
        label.repeat(SCALE, 0).repeat(SCALE, 1)
    ]
    for sigma, levels in ((0.8, 50), (5, 200)):
        rgb += levels * cv2.GaussianBlur(random.standard_normal(rgb.shape[:2], np.float32), (0, 0), sigma)[..., None]
    return rgb.clip(0, 255).astype(np.uint8), label


RGB, LABEL = _panorama()


def view(left, *, car=None, unseen=False, filmed=False):
    """Returns the true large frame and the small one. `car`: the column at which a striped, red car begins."""
    large, label = RGB[:, SCALE * left : SCALE * (left + WIDTH)].copy(), LABEL[:, left : left + WIDTH].copy()
    if car is not None:
        label[24:32, car : car + 14] = CAR
        large[24 * SCALE : 32 * SCALE, car * SCALE : (car + 14) * SCALE] = RED
        large[24 * SCALE : 32 * SCALE : 2, car * SCALE : (car + 14) * SCALE, 0] = 160
    if unseen:
        label[4:16, 20:40], large[4 * SCALE : 16 * SCALE, 20 * SCALE : 40 * SCALE] = UNSEEN, YELLOW
    small = cv2.resize(large, (WIDTH, HEIGHT), interpolation=cv2.INTER_AREA)
    return large, SmallPlaceFrame(cv2.GaussianBlur(small, (0, 0), 1), label, None, small if filmed else None)


def references(*, car=None):
    """The camera moves to the right by a pixel a frame."""
    examples = []
    for left in range(2, 60, 8):
        (before, _), (large, frame) = view(left - 1, car=car), view(left, car=car)
        examples.append(TrainingFrame(large, frame, np.stack([before, large])))
    return PlaceReferences.from_examples(examples, [CAR])
