"""The four parts of SAM 2.1 tiny (Ravi et al. 2024): image encoder, memory attention, mask decoder and memory encoder.

Apart from rounding, they compute the same as Sam2VideoModel of transformers. But they take pictures of any size, do less work
on a CPU, and start without the import of transformers, which takes longer than following a thing through ten frames.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache

import numpy as np
import torch
from jaxtyping import Float
from torch import Tensor
from torch.nn import functional as F

from pipeline.editing.things.following import sam_layers as layers
from pipeline.editing.things.following.sam_layers import Weights
from pipeline.io.images.pixels import Picture

MEAN, DEVIATION = np.array([123.675, 116.28, 103.53], np.float32), np.array([58.395, 57.12, 57.375], np.float32)

STAGES = ((8,), (8, 4), (4, 14, 0, 14, 0, 14, 0), (14, 7))
"""The side of the attention windows in each block of the image encoder, in tokens; 0 = the whole picture."""

HEAD_CHANNELS = 96

POINTERS = 16
"""SAM was trained with the object pointers of this many frames."""

Click = tuple[float, float, bool]
"""x, y, and whether that point is inside the thing."""


@dataclass(frozen=True)
class Features:
    """Of a picture, at 1/4, 1/8 and 1/16 of its size."""

    fine: Float[Tensor, "_ _ 32"]
    middle: Float[Tensor, "_ _ 64"]
    coarse: Float[Tensor, "_ _ 256"]


@dataclass(frozen=True)
class Answers:
    """Answer 0 is for a prompt that leaves no doubt. The other three are alternatives, such as a shirt and the person in it."""

    logits: Float[Tensor, "4 h w"]
    quality: Float[Tensor, "4"]
    """The IoU that SAM expects."""
    pointers: Float[Tensor, "4 256"]
    """Each sums up the thing in one vector."""
    presence: float
    """A logit: positive if the thing is visible."""


class Network:
    def __init__(self, tensors: dict[str, Tensor], device: str) -> None:
        self.device = device
        self._weights = Weights({name: tensor.to(device) for name, tensor in tensors.items()})

    def encode(self, rgb: Picture) -> Features:
        """The height and width must be multiples of 32."""
        backbone = self._weights / "vision_encoder.backbone"
        x = torch.from_numpy((rgb - MEAN) / DEVIATION).to(self.device)
        x = (backbone / "patch_embed.projection").conv(x, 4, padding=3)
        x = x + _learned_positions(backbone["pos_embed"], backbone["pos_embed_window"], (x.shape[0], x.shape[1]))
        levels, block = [], 0
        for number, stage in enumerate(STAGES):
            for window in stage:
                x = _encoder_block(backbone / "blocks" / block, x, window)
                block += 1
            levels.append((self._weights / "vision_encoder.neck.convs" / (3 - number)).linear(x))
        decoder = self._weights / "mask_decoder"
        coarse = levels[2] + levels[3].repeat_interleave(2, dim=0).repeat_interleave(2, dim=1)
        return Features((decoder / "conv_s0").linear(levels[0]), (decoder / "conv_s1").linear(levels[1]), coarse)

    def remember(self, features: Features, mask: Float[Tensor, "h w"]) -> Float[Tensor, "n 64"]:
        """Returns the memory of a picture. `mask` has the picture's size, and values from 0 to 1."""
        encoder = self._weights / "memory_encoder"
        x = mask[..., None] * 20 - 10
        for number in range(4):
            layer = encoder / "mask_downsampler.layers" / number
            x = F.gelu((layer / "layer_norm").norm((layer / "conv").conv(x, 2, padding=1)))
        x = (encoder / "mask_downsampler.final_conv").linear(x) + (encoder / "feature_projection").linear(features.coarse)
        for number in range(2):
            layer = encoder / "memory_fuser.layers" / number
            mixed = (layer / "layer_norm").norm((layer / "depthwise_conv").conv(x, padding=3, groups=256))
            x = x + layer["scale"] * (layer / "pointwise_conv2").fast_linear((layer / "pointwise_conv1").fast_linear(mixed, gelu=True))
        return (encoder / "projection").linear(x).flatten(0, 1)

    def recall(self, features: Features, memories: Sequence[Tensor], pointers: Sequence[Tensor]) -> Answers:
        """Finds the thing in a square picture. Both sequences start with the marked frame, and go on from the latest to the oldest."""
        side = len(features.coarse)
        rotation = layers.rotations(side, self.device)
        ages = self._weights["memory_temporal_positional_encoding"][[-1, *range(len(memories) - 1)], 0]
        memory = torch.stack([*memories])
        placed_memory = memory + layers.sine_positions(side, 64, self.device) + ages
        pointer = torch.stack([*pointers]).view(-1, 4, 64)
        placed_pointer = (pointer + self._pointer_ages(len(pointers))[:, None]).flatten(0, 1)
        values = torch.cat([memory.flatten(0, 1), pointer.flatten(0, 1)])
        x = features.coarse.flatten(0, 1) + 0.1 * layers.sine_positions(side, 256, self.device)
        for number in range(4):
            layer = self._weights / "memory_attention.layers" / number
            to_keys = (layer / "cross_attn_image.k_proj").linear
            keys = torch.cat([layers.rotated(to_keys(placed_memory), rotation).flatten(0, 1), to_keys(placed_pointer)])
            x = _memory_block(layer, x, keys=keys, values=values, rotation=rotation)
        x = (self._weights / "memory_attention.layer_norm").norm(x, 1e-5).view(side, side, -1)
        return self._decode(features, x, [], None)

    def answer(self, features: Features, clicks: Sequence[Click], logits: Float[Tensor, "h w"] | None = None) -> Answers:
        """Finds a thing without memories. `clicks` are in fractions of the picture's sides. `logits` is an earlier answer."""
        return self._decode(features, features.coarse + self._weights["no_memory_embedding"][0], clicks, logits)

    def pointer(self, features: Features, mask: Float[Tensor, "h w"]) -> Float[Tensor, "256"]:
        """Returns the object pointer of a given mask."""
        answers = self._decode(features, features.coarse, [], (self._weights / "mask_downsample").conv(mask[..., None], 4)[..., 0])
        if answers.presence <= 0:
            return self._weights["no_object_pointer"][0]
        return answers.pointers[1 + int(answers.quality[1:].argmax())]

    def _pointer_ages(self, count: int) -> Float[Tensor, "count 64"]:
        turned = layers.angles(torch.tensor([count, *range(1, count)], device=self.device) / (POINTERS - 1), 64).repeat_interleave(2, dim=1)
        return (self._weights / "temporal_positional_encoding_projection_layer").linear(torch.cat([turned.sin(), turned.cos()], dim=1))

    def _fourier(self, points: Float[Tensor, "n 2"]) -> Float[Tensor, "n 256"]:
        turned = 2 * math.pi * (2 * points - 1) @ self._weights["shared_image_embedding.positional_embedding"]
        return torch.cat([turned.sin(), turned.cos()], dim=1)

    def _tokens(self, clicks: Sequence[Click]) -> Float[Tensor, "n 256"]:
        outputs = [self._weights[f"mask_decoder.{name}.weight"] for name in ("obj_score_token", "iou_token", "mask_tokens")]
        padding = self._weights["prompt_encoder.not_a_point_embed.weight"]
        if not clicks:
            return torch.cat([*outputs, padding, padding])
        places = self._fourier(torch.tensor([[x, y] for x, y, _ in clicks], dtype=torch.float32, device=self.device))
        labels = self._weights["prompt_encoder.point_embed.weight"][[int(is_inside) for _, _, is_inside in clicks]]
        return torch.cat([*outputs, places + labels, padding])

    def _mask_prompt(self, logits: Float[Tensor, "h w"] | None) -> Float[Tensor, "*tokens 256"]:
        if logits is None:
            return self._weights["prompt_encoder.no_mask_embed.weight"]
        embed, x = self._weights / "prompt_encoder.mask_embed", logits[..., None]
        for number in (1, 2):
            x = F.gelu((embed / f"layer_norm{number}").norm((embed / f"conv{number}").conv(x, 2)))
        return (embed / "conv3").linear(x)

    def _decode(self, features: Features, x: Float[Tensor, "h w 256"], clicks: Sequence[Click], logits: Tensor | None) -> Answers:
        x = x + self._mask_prompt(logits)
        decoder = self._weights / "mask_decoder"
        height, width = x.shape[:2]
        centres = (layers.grid(height, width, self.device) + 0.5) / torch.tensor([width, height], device=self.device)
        tokens, x = _two_way(decoder / "transformer", self._tokens(clicks), x.flatten(0, 1), self._fourier(centres.flatten(0, 1)))
        x = (decoder / "upscale_conv1").upconv(x.view(height, width, -1)) + features.middle
        x = F.gelu((decoder / "upscale_conv2").upconv(F.gelu((decoder / "upscale_layer_norm").norm(x))) + features.fine)
        filters = torch.stack([(decoder / "output_hypernetworks_mlps" / number).mlp(tokens[2 + number]) for number in range(4)])
        return Answers(
            logits=(x @ filters.T).permute(2, 0, 1),
            quality=(decoder / "iou_prediction_head").mlp(tokens[1]).sigmoid(),
            pointers=(self._weights / "object_pointer_proj").mlp(tokens[2:6]),
            presence=float((decoder / "pred_obj_score_head").mlp(tokens[0])),
        )


@lru_cache(maxsize=2)
def _learned_positions(overall: Tensor, in_window: Tensor, size: tuple[int, int]) -> Float[Tensor, "h w c"]:
    return layers.channels_last(F.interpolate(overall, size, mode="bicubic") + in_window.tile(size[0] // 8, size[1] // 8)).contiguous()


def _encoder_block(block: Weights, x: Float[Tensor, "h w c"], window: int) -> Float[Tensor, "y x d"]:
    """A block of Hiera. The first of each stage but the first halves the size, and doubles the channels."""
    halves = "proj.weight" in block
    normed = (block / "layer_norm1").norm(x)
    if halves:
        x = layers.pooled((block / "proj").fast_linear(normed))
    attended = _window_attention(block / "attn.qkv", normed, window, halves=halves)
    x = x + (block / "attn.proj").fast_linear(attended[: x.shape[0], : x.shape[1]])
    hidden = (block / "mlp.proj_in").fast_linear((block / "layer_norm2").norm(x), gelu=True)
    return x + (block / "mlp.proj_out").fast_linear(hidden)


def _window_attention(projection: Weights, x: Float[Tensor, "h w c"], window: int, *, halves: bool) -> Float[Tensor, "y x d"]:
    """The result is padded to whole windows."""
    height, width = x.shape[:2]
    size = (window or height, window or width)
    projected = projection.fast_linear(x)
    if height % size[0] or width % size[1]:  # the projection of the padding's zeros is the bias
        padded = projection["bias"].repeat(height + -height % size[0], width + -width % size[1], 1)
        padded[:height, :width] = projected
        projected = padded
    query, key, value = projected.chunk(3, dim=2)
    heads = query.shape[2] // HEAD_CHANNELS
    keys, values = layers.windows_of(key, size, heads), layers.windows_of(value, size, heads)
    if halves:
        query, size = layers.pooled(query), (size[0] // 2, size[1] // 2)
    return layers.joined(F.scaled_dot_product_attention(layers.windows_of(query, size, heads), keys, values), size, query.shape[1])


def _memory_block(layer: Weights, x: Float[Tensor, "n 256"], *, keys: Tensor, values: Tensor, rotation: Tensor) -> Float[Tensor, "n 256"]:
    def attend(attention: Weights, normed: Tensor, keys: Tensor, values: Tensor) -> Tensor:
        """Projects the values after averaging them. That gives the same, and a memory has only a quarter of the channels."""
        query = layers.rotated((attention / "q_proj").linear(normed), rotation) / math.sqrt(keys.shape[1])
        return (attention / "o_proj").linear((attention / "v_proj").linear((query @ keys.T).softmax(dim=1) @ values))

    normed = (layer / "layer_norm1").norm(x, 1e-5)
    x = x + attend(layer / "self_attn", normed, layers.rotated((layer / "self_attn.k_proj").linear(normed), rotation), normed)
    x = x + attend(layer / "cross_attn_image", (layer / "layer_norm2").norm(x, 1e-5), keys, values)
    return x + (layer / "linear2").fast_linear((layer / "linear1").fast_linear((layer / "layer_norm3").norm(x, 1e-5)).relu_())


def _two_way(transformer: Weights, prompt: Float[Tensor, "n 256"], x: Float[Tensor, "m 256"], positions: Tensor) -> tuple[Tensor, Tensor]:
    """The prompt's tokens and the picture attend to each other. Returns both."""
    tokens = prompt
    for number in range(2):
        layer = transformer / "layers" / number
        if number == 0:
            tokens = (layer / "self_attn").attention(tokens, tokens, tokens)
        else:
            tokens = tokens + (layer / "self_attn").attention(tokens + prompt, tokens + prompt, tokens)
        tokens = (layer / "layer_norm1").norm(tokens, 1e-5)
        placed = x + positions
        tokens = (layer / "layer_norm2").norm(tokens + (layer / "cross_attn_token_to_image").attention(tokens + prompt, placed, x), 1e-5)
        tokens = (layer / "layer_norm3").norm(tokens + (layer / "mlp").mlp(tokens), 1e-5)
        x = (layer / "layer_norm4").norm(x + (layer / "cross_attn_image_to_token").attention(placed, tokens + prompt, tokens), 1e-5)
    tokens = tokens + (transformer / "final_attn_token_to_image").attention(tokens + prompt, x + positions, x)
    return (transformer / "layer_norm_final_attn").norm(tokens, 1e-5), x
