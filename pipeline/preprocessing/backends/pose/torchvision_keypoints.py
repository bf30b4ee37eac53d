"""17 body points by Keypoint R-CNN of torchvision."""

import numpy as np
from jaxtyping import UInt8
from torch import Tensor

from pipeline.io.keypoints import COCO_BODY, expand_keypoints
from pipeline.params import Fraction, Pixels
from pipeline.preprocessing.backends import _torchvision
from pipeline.preprocessing.backends.pose import Person, Poses
from pipeline.weights import load_once, path_of


def build(
    weights: str, device: str, min_score: Fraction = 0.7, min_point_score: float = 0.0, shortest_side: Pixels = 800
) -> Poses:
    """Loads Keypoint R-CNN, and returns a backend that finds keypoints.

    `min_score`: people with a lower score are ignored. `min_point_score`: points with a lower logit are missing.

    `shortest_side`: frames are resized so that their shorter side has this many pixels.
    """
    sides = shortest_side, shortest_side * 5 // 3  # published: 800, 1333
    network = load_once(_torchvision.load, path_of(weights), "keypointrcnn_resnet50_fpn", sides, min_score, device)

    def find(rgb: UInt8[np.ndarray, "b h w 3"]) -> list[list[Person]]:
        return [_people(detections, min_point_score) for detections in _torchvision.detect(network, rgb, device)]

    return Poses(find, keypoints=True, surface=False)


def _people(detections: dict[str, Tensor], min_point_score: float) -> list[Person]:
    """Converts COCO's points to our order, and their logits to scores."""
    position, logit = detections["keypoints"][..., :2].cpu().numpy(), detections["keypoints_scores"].cpu().numpy()
    score = np.where(logit >= min_point_score, 1 / (1 + np.exp(-logit.astype(np.float64))), 0)
    # Pixel centres are whole numbers here, but end in .5 in torchvision.
    points = np.concatenate([position - 0.5, score[..., None]], axis=-1).astype(np.float32)
    return [
        Person(expand_keypoints(person_points, COCO_BODY), None, total)
        for person_points, total in zip(points, detections["scores"].tolist(), strict=True)
    ]
