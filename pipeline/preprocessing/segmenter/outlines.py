"""Finds exact outlines in a picture.
This takes seconds, so it is only done for a few frames, from which a faster model learns.
Colours alone are not enough: a dark cyclist has no outline on a dark road.

DETR finds cars, people and 78 other kinds of objects, each with a box.
SAM 2 finds their outlines, and masks without a name, such as those of the sky or the road.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
import torch
from jaxtyping import Bool, Float, UInt8
from torch import Tensor
from torch.nn import functional as F

from pipeline.preprocessing.segmenter.network import normalise_frames
from pipeline.weights.networks.libraries import from_transformers

DETR_SIDE = 480
"""The shorter side of the frames that DETR sees."""

SAM_SIDE = 512
"""Both sides of the frames that SAM sees.
It was trained with 1024, which gives nearly the same outlines, and takes four times as long."""

UNSURE = 0.5
"""Objects with a lower score are ignored. Those with a score between this and SURE stay unlabelled."""
SURE = 0.8
"""Objects and masks count if their score is at least this."""

POINTS = 5
"""SAM looks for masks around POINTS x POINTS points."""

OVERLAP = 0.5
"""Two masks with a higher IoU are the same."""


@dataclass(frozen=True)
class Segment:
    name: str
    score: float
    pixels: Bool[np.ndarray, "h w"]

    @property
    def is_sure(self) -> bool:
        return self.score >= SURE


@dataclass(frozen=True)
class Outlines:
    objects: Sequence[Segment]
    unnamed_masks: Sequence[Bool[np.ndarray, "h w"]]
    """Pixels that belong together, but have no name. Masks can overlap, and do not cover the picture."""


def class_names() -> list[str]:
    """Returns the classes of DETR, by their number."""
    from torchvision.models import detection  # takes seconds to import

    return list(detection.FasterRCNN_ResNet50_FPN_Weights.COCO_V1.meta["categories"])


class OutlineFinder:
    def __init__(self, device: str) -> None:
        from transformers import Sam2Config, Sam2Model  # takes seconds

        self.device = device
        sam = Sam2Config()
        sam.prompt_encoder_config.image_size = SAM_SIDE
        sam.vision_config.backbone_feature_sizes = [[SAM_SIDE // stride] * 2 for stride in (4, 8, 16)]
        self.detr = load_detr(device)
        self.sam = from_transformers(Sam2Model, sam, "sam2.1-hiera-tiny", device)

    @torch.inference_mode()
    def __call__(self, rgb: UInt8[np.ndarray, "h w 3"], size: Sequence[int]) -> Outlines:
        """Returns the objects and the unnamed masks of a frame. `size`: the height and width of the masks."""
        image = normalise_frames(rgb[None], self.device)
        embeddings = self.sam.get_image_embeddings(_resize(image, [SAM_SIDE] * 2))
        return Outlines(self._objects(image, embeddings, size), self._unnamed_masks(embeddings, size))

    def _objects(self, image: Float[Tensor, "1 3 h w"], embeddings: list[Tensor], size: Sequence[int]) -> list[Segment]:
        from torchvision.ops import box_convert  # takes seconds to import

        detr_size = [round(side * DETR_SIDE / min(image.shape[2:])) for side in image.shape[2:]]
        detected = self.detr(_resize(image, detr_size))
        score, kind = detected.logits[0].softmax(dim=-1)[:, :-1].max(dim=-1)
        kept = score >= UNSURE
        if not kept.any():
            return []
        boxes = box_convert(detected.pred_boxes[:, kept], "cxcywh", "xyxy") * SAM_SIDE
        output = self.sam(image_embeddings=embeddings, input_boxes=boxes, multimask_output=False)
        names = [class_names()[n] for n in kind[kept]]
        return list(map(Segment, names, score[kept].tolist(), _masks(output.pred_masks, size)))

    def _unnamed_masks(self, embeddings: list[Tensor], size: Sequence[int]) -> list[Bool[np.ndarray, "h w"]]:
        positions = (torch.arange(POINTS, device=self.device) + 0.5) * SAM_SIDE / POINTS
        grid = torch.cartesian_prod(positions, positions)
        output = self.sam(image_embeddings=embeddings, input_points=grid[None, :, None])
        score, order = output.iou_scores.flatten().sort(descending=True)
        distinct = list[np.ndarray]()
        best_first = order[score >= SURE].tolist()
        for mask in _masks(output.pred_masks, size)[best_first]:
            # intersection over union must be below OVERLAP with each better mask
            if mask.any() and all((mask & better).sum() < OVERLAP * (mask | better).sum() for better in distinct):
                distinct.append(mask)
        return distinct


def load_detr(device: str) -> Any:
    """Loads DETR with its trained weights."""
    from transformers import DetrConfig, DetrForObjectDetection  # takes seconds

    config = DetrConfig(num_labels=len(class_names()), use_pretrained_backbone=False)
    return from_transformers(DetrForObjectDetection, config, "detr-resnet-50", device)


def _resize(image: Float[Tensor, "1 3 h w"], size: list[int]) -> Float[Tensor, "1 3 height width"]:
    return F.interpolate(image, size, mode="bicubic", antialias=True)


def _masks(logits: Float[Tensor, "1 prompts answers _ _"], size: Sequence[int]) -> Bool[np.ndarray, "n h w"]:
    return (F.interpolate(logits[0], list(size), mode="bilinear").flatten(0, 1) > 0).cpu().numpy()
