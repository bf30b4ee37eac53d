import numpy as np
from scipy.spatial.distance import pdist

from pipeline.io.palettes import colours


def test_the_sky_stays_blue_and_the_lawn_green():
    real = np.array([(120, 170, 230), (70, 130, 50)])
    assert abs(np.array(colours.resembling_colours(real)) - real).max() < 17


def test_parts_of_the_same_colour_can_be_told_apart():
    chosen = colours.resembling_colours(np.full((16, 3), 90))
    assert pdist(colours.as_lab(np.array(chosen))).min() >= colours.APART
