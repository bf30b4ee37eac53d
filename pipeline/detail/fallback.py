"""Shows the enlarged frame where real pixels would make it worse.

This happens where they have the wrong class, and in a place that the references do not show. There, a good generator draws windows where
the labels ask for them, but the real pixels have windows elsewhere.
"""

from collections import deque
from statistics import median

import numpy as np
from jaxtyping import Float32

from pipeline.detail.guides import CLASS_LEVELS, CLASSES, SHAPES, Guide, blurred, enlarged, ramp, squared_difference
from pipeline.detail.references import References
from pipeline.io.images.pixels import Picture, resized
from pipeline.progress import notice
from pipeline.vision.masks import Colours, Weight, mixed

# Each pair of numbers is a ramp: the enlarged frame begins to show at the first, and has taken over at the second.
GOOD_GENERATOR = 0.25, 0.45
"""The share of the real detail that the generator gets right."""
FRAME_MISFIT = 65.0, 90.0
"""In squared levels: the mean of what the generator has drawn, but the real pixels do not show."""
LARGE_FRAME_MISFIT = 280.0, 340.0
"""Above this misfit, the enlarged frame is used even if the generator is weak."""
REGION_MISFIT = 5.0, 25.0
"""The misfit from which a region of such a frame is replaced. The sky stays real."""
VISIBLE_DIFFERENCE = 2000.0, 4000.0
"""In squared levels: how different a wrong class must look. Classes that were found in the footage can look alike."""

REMEMBERED = 5
"""The median of this many keyframes decides about the place, so that detail does not come and go."""
AGREEMENT = 120.0
"""In squared levels. Where real pixels in doubt differ this much from the generated frame, half of their detail is left out."""


class Fallback:
    """Decides for the keyframes of one film where the generated frame is better."""

    def __init__(self, references: References) -> None:
        pairs = zip(references.layouts, references.colours, strict=True)
        error, detail = np.sum([[_fine(layout.rgb - real).mean(), _fine(real).mean()] for layout, real in pairs], axis=0)
        self.trust = float(ramp(1 - float(error / (detail + 1e-6)), *GOOD_GENERATOR))
        """0 for a weak generator, up to 1 for a good one."""
        self._misfits = deque[float](maxlen=REMEMBERED)

    def doubt(self, shown: Guide, wanted: Guide, visible: Weight) -> Weight:
        """Returns 1 where real pixels are worse. `shown`: their guide. `visible`: 0 behind objects."""
        misfit = _fine(shown[..., SHAPES] - wanted[..., SHAPES]) * visible
        self._misfits.append(float(misfit.sum() / (visible.sum() + 1)))
        recent = median(self._misfits)
        of_place = np.maximum(self.trust * ramp(recent, *FRAME_MISFIT), ramp(recent, *LARGE_FRAME_MISFIT))
        if of_place > 0.5:
            notice("The references do not show a place like this, so parts of the film stay soft: train on more footage of it")
        of_region = np.maximum(ramp(blurred(misfit, 10), *REGION_MISFIT), 1 - visible)
        return np.maximum(of_place * of_region, _wrong_class(shown, wanted, visible))


def _wrong_class(shown: Guide, wanted: Guide, visible: Weight) -> Weight:
    of_classes, of_shapes = (blurred(squared_difference(shown[..., part], wanted[..., part]) * visible, 1) for part in (CLASSES, SHAPES))
    return ramp(of_classes / CLASS_LEVELS**2, 0.5, 1) * ramp(of_shapes, *VISIBLE_DIFFERENCE)


def with_generated(picture: Colours, generated: Picture, doubt: Weight) -> Colours:
    """In doubt, a large picture only adds what is finer than the generated frame, as far as it agrees with that."""
    if not doubt.any():
        return picture
    size, small = (picture.shape[1], picture.shape[0]), generated.astype(np.float32)
    missing = small - resized(picture, small.shape[1::-1])
    agreement = 1 / (1 + blurred(_fine(missing), 1) / AGREEMENT)
    detailed = mixed(enlarged(small, size), picture + enlarged(missing, size), resized(agreement, size))
    return mixed(picture, detailed, resized(doubt, size))


def _fine(colours: Colours) -> Float32[np.ndarray, "h w"]:
    """Returns the squared detail. The colour of a whole area does not count, because labels do not say it."""
    return squared_difference(colours, blurred(colours, 2))
