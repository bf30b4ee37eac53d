"""Body surfaces by DensePose and keypoints by OpenPose, as in the paper."""

from typing import Literal

import numpy as np
from jaxtyping import UInt8

from pipeline.params import Fraction, Pixels
from pipeline.preprocessing.backends.pose import Person, Poses, densepose, openpose
from pipeline.preprocessing.backends.pose._matching import match


def build(
    weights: str,
    folder_weights: str,
    device: str,
    network: Literal["R_50_FPN_s1x", "R_101_FPN_s1x", "R_50_FPN_DL_s1x", "R_101_FPN_DL_s1x"] = "R_50_FPN_s1x",
    min_score: Fraction = 0.7,
    shortest_side: Pixels = 800,
    net_resolution: str = "-1x368",
    face: bool = True,
    hands: bool = True,
) -> Poses:
    """Returns a backend that runs both networks, and matches their people.

    The options are those of densepose.py (up to `shortest_side`) and openpose.py.
    """
    surfaces = densepose.build(weights, device, network, min_score, shortest_side)
    skeletons = openpose.build(folder_weights, net_resolution, face, hands)

    def find(rgb: UInt8[np.ndarray, "b h w 3"]) -> list[list[Person]]:
        pairs = zip(skeletons.find(rgb), surfaces.find(rgb), strict=True)
        return [match(with_keypoints, with_surfaces) for with_keypoints, with_surfaces in pairs]

    return Poses(find, keypoints=True, surface=True)
