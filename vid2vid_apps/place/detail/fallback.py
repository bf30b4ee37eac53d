"""Says where the upscaled frame is better than real pixels.

That is in a place that no reference shows, and where the real pixels have the wrong class.

A pixel shows one or the other. A mix of both has each wheel and window twice.
"""

import numpy as np

from pipeline.vision.masks import Area, Colours, Weight
from vid2vid_apps.place.detail.guides import CLASS_LEVELS, CLASSES, SHAPES, Guide, blurred, squared_difference
from vid2vid_apps.place.detail.references import PlaceReferences

KNOWN_MISFIT = 0.22
"""An unknown place is known again below this misfit.
The margin to UNKNOWN_MISFIT keeps detail from coming and going."""
UNKNOWN_MISFIT = 0.25
"""A place becomes unknown above this misfit.
The margin is narrow: CamVid has up to 0.21, and a fast pan 0.27 to 0.42."""
STRUCTURE = 1.5, 6.0
"""In pixels: the two blurs between which houses and trees show.
Leaves never fit, and labels do not say the colour of a whole area."""
VISIBLE = 2.0
"""A wrong class must differ by this many times the variance of the frame.
Classes that were found in the footage can look alike."""


def has_learned(references: PlaceReferences) -> bool:
    """Returns whether the generator explains half of the variance of its own training frames.

    Otherwise, any real pixels look better.
    """
    return bool(references.generator_error < references.colours.var(axis=(0, 1, 2), dtype=np.float64).sum() / 2)


def is_unknown(shown: Guide, wanted: Guide, visible: Weight, *, was_unknown: bool) -> bool:
    """Returns whether the references lack this place.

    `shown`: the guide of the real pixels. `visible`: 0 behind objects.

    misfit = sqrt(share of the pixels with a wrong class * |a - b|^2 / (|a|^2 + |b|^2)), where a and b are the structure
    of both guides
    """
    real, generated = (_structure(guide[..., SHAPES]) * visible[..., None] for guide in (shown, wanted))
    total_structure = np.square(real).sum() + np.square(generated).sum()
    of_structure = np.square(real - generated).sum() / (total_structure + 1)
    of_classes = (_has_other_class(shown, wanted) * visible).sum() / (visible.sum() + 1)
    return bool(np.sqrt(of_classes * of_structure) > (KNOWN_MISFIT if was_unknown else UNKNOWN_MISFIT))


def wrong_class(shown: Guide, wanted: Guide, visible: Weight) -> Area:
    difference = blurred(squared_difference(shown[..., SHAPES], wanted[..., SHAPES]) * visible, 1)
    return _has_other_class(shown, wanted) & (difference > VISIBLE * shown[..., SHAPES].var(axis=(0, 1)).sum())


def _has_other_class(shown: Guide, wanted: Guide) -> Area:
    return squared_difference(shown[..., CLASSES], wanted[..., CLASSES]) > CLASS_LEVELS**2 / 2


def _structure(colours: Colours) -> Colours:
    smooth = blurred(colours, STRUCTURE[0])
    return smooth - blurred(smooth, STRUCTURE[1])
