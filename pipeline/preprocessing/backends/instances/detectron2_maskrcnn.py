"""Mask R-CNN, or another instance segmentation network, from the model zoo of detectron2."""

from functools import partial
from pathlib import Path
from typing import Literal

import numpy as np
from detectron2 import model_zoo
from detectron2.engine import DefaultPredictor
from jaxtyping import UInt8

from pipeline.errors import InputError, as_input_error
from pipeline.io.palettes import Palette
from pipeline.maps.regions import Objects
from pipeline.params import CountOrZero, Fraction, Pixels
from pipeline.preprocessing.backends import _detectron2
from pipeline.preprocessing.backends.instances import Find
from pipeline.preprocessing.instance_masks import Mask, combine
from pipeline.weights import load_once, path_of


def build(
    palette: Palette,
    min_pixels: int,
    device: str,
    *,
    config: str,
    weights: str,
    score: Fraction,
    margin: CountOrZero,
    rest: Literal["none", "components"],
    shortest_side: Pixels | None = None,
) -> Find:
    """Loads the network, and returns a function that combines its masks with the labels.

    `config`: a file of the model zoo, such as Cityscapes/mask_rcnn_R_50_FPN.yaml.

    `score`: detections with a lower score are ignored. `margin`, `rest`: see pipeline/preprocessing/instance_masks.py.
    `shortest_side`: frames are resized so that their shorter side has this many pixels; null = the value in `config`.
    """
    objects = partial(combine, palette=palette, min_pixels=min_pixels, margin=margin, rest=rest)
    predictor = load_once(_load, path_of(weights), config, score, shortest_side, device)

    def find(rgb: UInt8[np.ndarray, "b h w 3"], labels: UInt8[np.ndarray, "b h w"]) -> list[Objects]:
        return [objects(_masks(predictor, frame), label) for frame, label in zip(rgb, labels, strict=True)]

    return find


def _masks(predictor: DefaultPredictor, rgb: UInt8[np.ndarray, "h w 3"]) -> list[Mask]:
    instances = predictor(np.ascontiguousarray(rgb[..., ::-1]))["instances"].to("cpu")  # BGR
    names = predictor.metadata.thing_classes
    each = zip(instances.pred_masks.numpy(), instances.pred_classes.tolist(), instances.scores.tolist(), strict=True)
    return [Mask(mask, names[number], score) for mask, number, score in each]


def _load(file: Path, config: str, score: float, shortest_side: int | None, device: str) -> DefaultPredictor:
    if not config.endswith(".yaml"):
        raise InputError(f"instances.options.config: {config} is not supported: choose a .yaml file of the model zoo")
    with as_input_error(f"instances.options.config: detectron2 has no {config}"):
        settings = model_zoo.get_config(config)
    if not settings.MODEL.MASK_ON:
        raise InputError(
            f"instances.options.config: {config} finds no masks: "
            "choose one from COCO-InstanceSegmentation or Cityscapes"
        )
    if shortest_side is not None:
        sizes = settings.INPUT  # the limit for the longer side changes in proportion
        longest_side = shortest_side * sizes.MAX_SIZE_TEST // sizes.MIN_SIZE_TEST
        sizes.MIN_SIZE_TEST, sizes.MAX_SIZE_TEST = shortest_side, longest_side
    settings.MODEL.WEIGHTS, settings.MODEL.DEVICE, settings.MODEL.ROI_HEADS.SCORE_THRESH_TEST = "", device, score
    predictor = DefaultPredictor(settings)
    _detectron2.load_weights(predictor.model, file)
    return predictor
