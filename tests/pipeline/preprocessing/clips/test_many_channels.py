"""A map may have any number of channels, but OpenCV averages at most four at a time."""

import numpy as np
import pytest

from pipeline.io.images.pixels import resized
from pipeline.maps.conditions.transform import Transform
from pipeline.vision.fitting import fit_smoothly

SCALINGS = {
    "image": lambda values: resized(values, (20, 14)),
    "clip": lambda values: fit_smoothly(values, 20, 14, bicubic=False),
    "training": lambda values: Transform(slice(0, 21), slice(0, 30), (14, 20), False, True).maps(values[None])[0],
}


@pytest.mark.parametrize("channels", [5, 9])
@pytest.mark.parametrize("name", SCALINGS)
def test_each_channel_is_scaled_as_it_is_alone(name, channels):
    values = np.random.default_rng(0).random((21, 30, channels), np.float32)
    alone = [SCALINGS[name](values[..., n : n + 1].copy()) for n in range(channels)]
    np.testing.assert_allclose(SCALINGS[name](values), np.dstack(alone), atol=1e-6)
