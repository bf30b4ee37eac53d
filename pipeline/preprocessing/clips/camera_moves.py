"""Turns a still image and its ground truth into a short clip, by a simulated zoom and pan."""

from collections.abc import Iterator
from dataclasses import replace

import cv2
import numpy as np
from jaxtyping import Float

from pipeline import params
from pipeline.preprocessing.clips.fit import fit
from pipeline.preprocessing.clips.sources import Footage, SourceFrame, SourceSequence
from pipeline.vision.fitting import crop_box

WIDEST_VIEW = 0.97
"""Relative to the image. All frames are resampled, because a copy of the image would be sharper than the others."""
ZOOM = (1.02, 1.12)
"""The range of the zoom over a whole clip. A larger one would visibly blur the closest frame."""
ZOOM_OUT_SHARE = 0.3
"""In these clips, new content enters at the borders. The others resemble a drive forwards."""
OVERSAMPLING = 2
"""Larger images are first downscaled to this multiple of the clips' size, which saves time."""


def animate_if_still(footage: Footage, sequence: SourceSequence, p: params.Clips) -> Footage:
    """Gives a still `clips.frames` frames. Other footage is returned unchanged."""
    if not sequence.is_still:
        return footage
    return replace(footage, frames=_frames(footage, sequence, p), num_frames=p.frames, instances_linked=True)


def camera_move(name: str, size: tuple[int, int], num_frames: int) -> list[Float[np.ndarray, "2 3"]]:
    """Returns an affine matrix for each frame, which maps its pixels into an image of this width and height."""
    random = np.random.default_rng(list(name.encode()))
    scales = np.array([WIDEST_VIEW, WIDEST_VIEW / random.uniform(*ZOOM)])
    if random.random() < ZOOM_OUT_SHARE:
        scales = scales[::-1]
    corners = random.uniform(0.1, 0.9, (2, 2)) * np.outer(1 - scales, np.subtract(size, 1))
    first, last = (np.column_stack([scale * np.eye(2), corner]) for scale, corner in zip(scales, corners, strict=True))
    return list(np.linspace(first, last, num_frames))


def _frames(footage: Footage, sequence: SourceSequence, p: params.Clips) -> Iterator[SourceFrame]:
    still = next(footage.frames)
    whole = crop_box(still.rgb.shape[1], still.rgb.shape[0], None, sequence.name)
    size = whole.width, whole.height
    if not p.crop and min(whole.width / p.width, whole.height / p.height) > OVERSAMPLING:
        size = OVERSAMPLING * p.width, OVERSAMPLING * p.height
        still = fit(still, whole, *size)
    for view in camera_move(sequence.parameters["still"], size, p.frames):
        yield SourceFrame(
            rgb=_resample(still.rgb, view, cv2.INTER_CUBIC),
            label=None if still.label is None else _resample(still.label, view, cv2.INTER_NEAREST),
            instance=None if still.instance is None else _resample(still.instance, view, cv2.INTER_NEAREST),
        )


def _resample(image: np.ndarray, view: Float[np.ndarray, "2 3"], interpolation: int) -> np.ndarray:
    flags = interpolation | cv2.WARP_INVERSE_MAP
    return cv2.warpAffine(image, view, image.shape[1::-1], flags=flags, borderMode=cv2.BORDER_REPLICATE)
