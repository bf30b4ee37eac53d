"""Body surfaces by DensePose, which has to be built from source."""

from pathlib import Path
from typing import Any, Literal

import numpy as np
import torch
from densepose import add_densepose_config
from densepose.vis.extractor import DensePoseResultExtractor
from detectron2 import model_zoo
from detectron2.config import get_cfg
from detectron2.engine import DefaultPredictor
from detectron2.structures import Instances
from jaxtyping import UInt8

from pipeline.params import Fraction, Pixels
from pipeline.preprocessing.backends import _detectron2
from pipeline.preprocessing.backends.pose import Person, Poses
from pipeline.weights import load_once, path_of


def build(
    weights: str,
    device: str,
    network: Literal["R_50_FPN_s1x", "R_101_FPN_s1x", "R_50_FPN_DL_s1x", "R_101_FPN_DL_s1x"] = "R_50_FPN_s1x",
    min_score: Fraction = 0.7,
    shortest_side: Pixels = 800,
) -> Poses:
    """Loads DensePose, and returns a backend that finds body surfaces.

    `network`: the name in DensePose's model zoo, without densepose_rcnn_.

    `min_score`: people with a lower score are ignored.
    `shortest_side`: frames are resized so that their shorter side has this many pixels.
    """
    predictor = load_once(_load, path_of(weights), network, min_score, shortest_side, device)

    def find(rgb: UInt8[np.ndarray, "b h w 3"]) -> list[list[Person]]:
        by_frame = [predictor(np.ascontiguousarray(frame[..., ::-1]))["instances"].to("cpu") for frame in rgb]  # BGR
        return [_people(instances, *rgb.shape[1:3]) for instances in by_frame]

    return Poses(find, keypoints=False, surface=True)


def _people(instances: Instances, height: int, width: int) -> list[Person]:
    results, boxes = DensePoseResultExtractor()(instances)
    if results is None:
        return []
    people = []
    for result, (left, top, *_), score in zip(results, boxes.int().tolist(), instances.scores.tolist(), strict=True):
        # The body part, and its U and V, which are scaled from 0..1 to 0..255.
        uv = (result.uv.clamp(0, 1) * 255).to(torch.uint8) * (result.labels > 0)
        iuv = np.stack([result.labels.to(torch.uint8).numpy(), *uv.numpy()], axis=-1)
        surface = np.zeros((height, width, 3), np.uint8)
        box = surface[top : top + iuv.shape[0], left : left + iuv.shape[1]]
        box[:] = iuv[: box.shape[0], : box.shape[1]]
        people.append(Person(None, surface, score))
    return people


def _load(file: Path, network: str, min_score: float, shortest_side: int, device: str) -> DefaultPredictor:
    predictor = DefaultPredictor(configuration(network, min_score, shortest_side, device))
    _detectron2.load_weights(predictor.model, file)
    return predictor


def configuration(network: str, min_score: float, shortest_side: int, device: str) -> Any:
    """Makes the settings of densepose_rcnn_<network>.yaml. This file is not part of the installed package."""
    cfg = get_cfg()
    add_densepose_config(cfg)
    cfg.merge_from_file(model_zoo.get_config_file("Base-RCNN-FPN.yaml"))
    cfg.INPUT.MIN_SIZE_TEST, cfg.INPUT.MAX_SIZE_TEST = shortest_side, shortest_side * 5 // 3  # published: 800, 1333
    cfg.MODEL.WEIGHTS, cfg.MODEL.DEVICE = "", device
    cfg.MODEL.RESNETS.DEPTH = 101 if network.startswith("R_101") else 50
    cfg.MODEL.DENSEPOSE_ON, cfg.MODEL.MASK_ON = True, False
    cfg.MODEL.ROI_HEADS.NAME, cfg.MODEL.ROI_HEADS.NUM_CLASSES = "DensePoseROIHeads", 1
    cfg.MODEL.ROI_HEADS.SCORE_THRESH_TEST = min_score
    cfg.MODEL.ROI_BOX_HEAD.POOLER_SAMPLING_RATIO, cfg.MODEL.ROI_BOX_HEAD.POOLER_TYPE = 2, "ROIAlign"
    head = cfg.MODEL.ROI_DENSEPOSE_HEAD
    head.NAME = "DensePoseDeepLabHead" if "_DL_" in network else "DensePoseV1ConvXHead"
    head.POOLER_TYPE, head.NUM_COARSE_SEGM_CHANNELS = "ROIAlign", 2
    return cfg
