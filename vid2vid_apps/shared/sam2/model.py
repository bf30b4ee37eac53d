"""SAM 2 from transformers, for a caller that keeps the memories and object pointers.

This module calls the parts of Sam2VideoModel, because its session takes only square images of one size,
and remembers every frame.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

import numpy as np
import torch
from jaxtyping import Float
from torch import Tensor

from pipeline.io.images.pixels import Picture
from pipeline.weights.networks.libraries import from_transformers
from vid2vid_apps.shared.sam2 import int8

MEAN = np.array([123.675, 116.28, 103.53], np.float32)
STD = np.array([58.395, 57.12, 57.375], np.float32)
MAX_POINTERS = 16  # SAM was trained with the object pointers of this many frames
INT8_LAYERS = r"^vision_encoder\.backbone\.|^memory_attention\..*\.linear\d$|\.pointwise_conv\d$"

Click = tuple[float, float, bool]
"""x and y as fractions of the image's width and height, and whether that point is inside the object."""
NO_CLICK = (0, 0, -1)


@dataclass(frozen=True)
class ImageFeatures:
    """The features of an image at 1/4, 1/8 and 1/16 of its size."""

    fine: Float[Tensor, "1 32 _ _"]
    middle: Float[Tensor, "1 64 _ _"]
    coarse: Float[Tensor, "1 256 _ _"]


@dataclass(frozen=True)
class MaskCandidates:
    """Three alternatives, such as a shirt and the person in it, or one mask for an unambiguous prompt."""

    logits: Float[Tensor, "n h w"]
    iou: Float[Tensor, " n"]  # as SAM predicts it
    object_pointers: Float[Tensor, "n 256"]  # each sums up the object in one vector
    object_score: float  # a logit: positive if the object is visible


class Sam2:
    def __init__(self, name: str, side: int, device: str) -> None:
        """Loads the weights `name`. `side`: of the images in which objects are tracked, in pixels."""
        from transformers import Sam2VideoConfig, Sam2VideoModel  # takes seconds

        config: Any = Sam2VideoConfig()
        config.memory_attention_rope_feat_sizes = [side // 16] * 2
        config.mask_decoder_config.dynamic_multimask_via_stability = False
        self.device = device
        self.network = from_transformers(Sam2VideoModel, config, name, device).requires_grad_(False)
        if device == "cpu" and int8.HAS_INT8:
            int8.quantize(self.network, INT8_LAYERS)

    def encode_image(self, rgb: Picture) -> ImageFeatures:
        """Returns the features of an image, whose height and width must be multiples of 32."""
        image = torch.from_numpy((rgb - MEAN) / STD).to(self.device)[None].movedim(-1, 1)
        fine, middle, coarse = self.network.vision_encoder(image).fpn_hidden_states
        decoder = self.network.mask_decoder
        return ImageFeatures(decoder.conv_s0(fine), decoder.conv_s1(middle), coarse)

    def encode_memory(self, features: ImageFeatures, mask: Float[Tensor, "h w"]) -> Float[Tensor, "1 64 y x"]:
        """Returns the memory of a frame. `mask` has the image's size, and values from 0 to 1."""
        memory, _ = self.network.memory_encoder(features.coarse, mask[None, None] * 20 - 10)  # as in SAM's training
        return memory

    def track(self, features: ImageFeatures, memories: Sequence[Tensor], pointers: Sequence[Tensor]) -> MaskCandidates:
        """Finds the object in a square image.

        Both sequences start with the prompted frame, which counts as the oldest, and go on from the latest.
        """
        network, coarse = self.network, features.coarse
        # The position encodings of the memories. Each pointer is split into four tokens.
        in_space = _tokens(network.memory_encoder.position_encoding(memories[0].shape, coarse.device, coarse.dtype))
        in_time = network.memory_temporal_positional_encoding[[-1, *range(len(memories) - 1)]]
        ages = [len(pointers), *range(1, len(pointers))]
        pointer_tokens, pointer_positions = network._process_object_pointers(
            ages, [*pointers], MAX_POINTERS, 1, 256, coarse.device
        )
        conditioned = network.memory_attention(
            _tokens(coarse),
            torch.cat([*map(_tokens, memories), pointer_tokens]),
            _tokens(network.vision_encoder.neck.position_encoding(coarse.shape, coarse.device, coarse.dtype)),
            torch.cat([*(in_space + in_time), pointer_positions]),
            num_object_pointer_tokens=len(pointer_tokens),
        )
        return self._decode(replace(features, coarse=conditioned[0].mT.view(coarse.shape)), [], None)

    def segment(
        self,
        features: ImageFeatures,
        clicks: Sequence[Click],
        logits: Float[Tensor, "h w"] | None = None,
        *,
        multimask: bool = True,
    ) -> MaskCandidates:
        """Finds an object without memories. `logits` is an earlier mask to correct, at 1/4 of the image's size."""
        unconditioned = features.coarse + self.network.no_memory_embedding.view(-1, 1, 1)
        return self._decode(replace(features, coarse=unconditioned), clicks, logits, multimask=multimask)

    def object_pointer(self, features: ImageFeatures, mask: Float[Tensor, "h w"]) -> Float[Tensor, "256"]:
        """Returns the object pointer of a given mask, which has the image's size."""
        candidates = self._decode(features, [], self.network.mask_downsample(mask[None])[0])
        if candidates.object_score <= 0:
            return self.network.no_object_pointer[0]
        return candidates.object_pointers[int(candidates.iou.argmax())]

    def _decode(
        self,
        features: ImageFeatures,
        clicks: Sequence[Click],
        logits: Float[Tensor, "h w"] | None,
        *,
        multimask: bool = True,
    ) -> MaskCandidates:
        encoder, coarse = self.network.prompt_encoder, features.coarse
        points = coarse.new_tensor([[clicks or [NO_CLICK]]])
        pixels, labels = points[..., :2] * encoder.input_image_size - 0.5, points[..., 2].int()
        sparse, dense = encoder(pixels, labels, None, None if logits is None else logits[None, None])
        if logits is None:
            dense = dense[..., :1, :1]  # it is the same everywhere, but has the size of a square image
        masks, iou, tokens, score = self.network.mask_decoder(
            coarse, self._image_positions(*coarse.shape[2:]), sparse, dense, multimask, [features.fine, features.middle]
        )
        return MaskCandidates(masks[0, 0], iou[0, 0], self.network.object_pointer_proj(tokens[0, 0]), float(score))

    def _image_positions(self, rows: int, columns: int) -> Float[Tensor, "1 256 rows columns"]:
        """Encodes the centre of each token of the image in the same way as the position of a click."""
        x, y = ((torch.arange(count, device=self.device) + 0.5) / count for count in (columns, rows))
        centres = torch.stack(torch.meshgrid(x, y, indexing="xy"), dim=-1)
        return self.network.shared_image_embedding(centres).movedim(-1, 0)[None]


def _tokens(features: Float[Tensor, "1 c h w"]) -> Float[Tensor, "n 1 c"]:
    return features.flatten(2).permute(2, 0, 1)
