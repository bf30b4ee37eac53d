"""SAM 2 as a whole (figure 3 of the paper). The caller keeps the memories and object pointers.

It matches Sam2VideoModel of transformers, but accepts any image size, runs faster on a CPU, and imports faster.
Layers have the checkpoint's names. Feature maps have their channels last, and no batch axis.
"""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
import torch
from jaxtyping import Float
from torch import Tensor, nn

from pipeline.io.images.pixels import Picture
from vid2vid_apps.shared.sam2.image_encoder import ImageEncoder
from vid2vid_apps.shared.sam2.layers import Conv2d
from vid2vid_apps.shared.sam2.mask_decoder import ImageFeatures, MaskCandidates, MaskDecoder, mlp
from vid2vid_apps.shared.sam2.memory_attention import MemoryAttention, MemoryTokens
from vid2vid_apps.shared.sam2.memory_encoder import MemoryEncoder
from vid2vid_apps.shared.sam2.position_encodings import sine_encoding_1d, sine_encoding_2d
from vid2vid_apps.shared.sam2.prompt_encoder import Click, PromptEncoder

__all__ = ["MAX_POINTERS", "MEAN", "STD", "Click", "ImageFeatures", "MaskCandidates", "Sam2"]

MEAN = np.array([123.675, 116.28, 103.53], np.float32)
STD = np.array([58.395, 57.12, 57.375], np.float32)
MAX_POINTERS = 16  # SAM was trained with the object pointers of this many frames
UNUSED_WEIGHTS = (
    "no_memory_positional_encoding",
    "occlusion_spatial_embedding_parameter",
    "shared_image_embedding.positional_embedding",
)


class Sam2(nn.Module):
    def __init__(self, device: str) -> None:
        super().__init__()
        self.device = device
        self.vision_encoder = ImageEncoder()
        self.memory_attention = MemoryAttention()
        self.prompt_encoder = PromptEncoder()
        self.mask_decoder = MaskDecoder()
        self.memory_encoder = MemoryEncoder()
        self.object_pointer_proj = mlp(256)
        self.mask_downsample = Conv2d(1, 1, 4, stride=4)
        self.temporal_positional_encoding_projection_layer = nn.Linear(256, 64)
        self.memory_temporal_positional_encoding = nn.Parameter(torch.empty(7, 1, 1, 64))
        self.no_memory_embedding = nn.Parameter(torch.empty(1, 1, 256))
        self.no_object_pointer = nn.Parameter(torch.empty(1, 256))

    @classmethod
    def from_checkpoint(cls, tensors: dict[str, Tensor], device: str) -> "Sam2":
        """Loads the checkpoint in the format of transformers. Its 1x1 convolutions become linear layers."""
        with torch.device("meta"):
            model = cls(device).requires_grad_(False)
        state = {name: tensor.to(device) for name, tensor in tensors.items() if name not in UNUSED_WEIGHTS}
        state |= {name: tensor.flatten(1) for name, tensor in state.items() if tensor.shape[2:] == (1, 1)}
        model.load_state_dict(state, assign=True)
        return model

    def encode_image(self, rgb: Picture) -> ImageFeatures:
        """Returns the features of an image, whose height and width must be multiples of 32."""
        image = torch.from_numpy((rgb - MEAN) / STD).to(self.device)
        fine, middle, coarse = self.vision_encoder(image)
        return ImageFeatures(self.mask_decoder.conv_s0(fine), self.mask_decoder.conv_s1(middle), coarse)

    def encode_memory(self, features: ImageFeatures, mask: Float[Tensor, "h w"]) -> Float[Tensor, "n 64"]:
        """Returns the memory of a frame. `mask` has the image's size, and values from 0 to 1."""
        return self.memory_encoder(features.coarse, mask).flatten(0, 1)

    def track(self, features: ImageFeatures, memories: Sequence[Tensor], pointers: Sequence[Tensor]) -> MaskCandidates:
        """Finds the object in a square image.

        Both sequences start with the prompted frame, and go on from the latest to the oldest.
        """
        memory = self._memory_tokens(torch.stack([*memories]), torch.stack([*pointers]), side=len(features.coarse))
        conditioned = self.memory_attention(features.coarse, memory)
        return self._decode(replace(features, coarse=conditioned), [], None)

    def segment(
        self, features: ImageFeatures, clicks: Sequence[Click], logits: Float[Tensor, "h w"] | None = None
    ) -> MaskCandidates:
        """Finds an object without memories. `logits` is an earlier mask to correct, at 1/4 of the image's size."""
        unconditioned = features.coarse + self.no_memory_embedding[0]
        return self._decode(replace(features, coarse=unconditioned), clicks, logits)

    def object_pointer(self, features: ImageFeatures, mask: Float[Tensor, "h w"]) -> Float[Tensor, "256"]:
        """Returns the object pointer of a given mask, which has the image's size."""
        logits = self.mask_downsample(mask[..., None])[..., 0]
        candidates = self._decode(features, [], logits)
        if candidates.object_score <= 0:
            return self.no_object_pointer[0]
        best = 1 + int(candidates.iou[1:].argmax())
        return candidates.object_pointers[best]

    def _memory_tokens(
        self, memories: Float[Tensor, "frames n 64"], pointers: Float[Tensor, "p 256"], *, side: int
    ) -> MemoryTokens:
        """Adds the position encodings.

        The prompted frame counts as the oldest, and each pointer is split into four tokens.
        """
        memory_ages = [-1, *range(len(memories) - 1)]
        memory_keys = (
            memories
            + sine_encoding_2d(side, 64, memories.device)
            + self.memory_temporal_positional_encoding[memory_ages, 0]
        )
        pointer_ages = torch.tensor([len(pointers), *range(1, len(pointers))], device=self.device) / (MAX_POINTERS - 1)
        pointer_positions = self.temporal_positional_encoding_projection_layer(sine_encoding_1d(pointer_ages))
        pointer_tokens = pointers.view(-1, 64)
        pointer_keys = pointer_tokens + pointer_positions.repeat_interleave(4, dim=0)
        values = torch.cat([memories.flatten(0, 1), pointer_tokens])
        return MemoryTokens(memory_keys, pointer_keys, values)

    def _decode(
        self, features: ImageFeatures, clicks: Sequence[Click], logits: Float[Tensor, "h w"] | None
    ) -> MaskCandidates:
        sparse_prompt = self.prompt_encoder.encode_clicks(clicks)
        dense_prompt = self.prompt_encoder.encode_mask(logits)
        positions = self.prompt_encoder.image_positions(*features.coarse.shape[:2])
        features = replace(features, coarse=features.coarse + dense_prompt)
        return self.mask_decoder(features, positions, sparse_prompt, to_pointer=self.object_pointer_proj)
