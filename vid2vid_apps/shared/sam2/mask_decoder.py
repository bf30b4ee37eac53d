"""The mask decoder (figure 8 of the paper): a two-way transformer, and heads for masks, IoU and occlusion."""

from dataclasses import dataclass

import torch
from jaxtyping import Float
from torch import Tensor, nn
from torch.nn import functional as F

from vid2vid_apps.shared.sam2.layers import apply_2d, embedding, sequential

Tokens = Float[Tensor, "n 256"]
ImageTokens = Float[Tensor, "m 256"]


@dataclass(frozen=True)
class ImageFeatures:
    """The features of an image at 1/4, 1/8 and 1/16 of its size."""

    fine: Float[Tensor, "_ _ 32"]
    middle: Float[Tensor, "_ _ 64"]
    coarse: Float[Tensor, "_ _ 256"]


@dataclass(frozen=True)
class MaskCandidates:
    """Mask 0 is for an unambiguous prompt. The other three are alternatives, such as a shirt and the person in it."""

    logits: Float[Tensor, "4 h w"]
    iou: Float[Tensor, "4"]  # as SAM predicts it
    object_pointers: Float[Tensor, "4 256"]  # each sums up the object in one vector
    object_score: float  # a logit: positive if the object is visible


class MaskDecoder(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.obj_score_token = embedding(1)
        self.iou_token = embedding(1)
        self.mask_tokens = embedding(4)
        self.transformer = TwoWayTransformer()
        self.conv_s0 = nn.Linear(256, 32)  # Sam2.encode_image applies these two, so that a click does not repeat them
        self.conv_s1 = nn.Linear(256, 64)
        self.upscale_conv1 = nn.ConvTranspose2d(256, 64, 2, stride=2)
        self.upscale_layer_norm = nn.LayerNorm(64, eps=1e-6)
        self.upscale_conv2 = nn.ConvTranspose2d(64, 32, 2, stride=2)
        self.output_hypernetworks_mlps = nn.ModuleList(mlp(32) for _ in range(4))
        self.iou_prediction_head = mlp(4)
        self.pred_obj_score_head = mlp(1)

    def forward(
        self, features: ImageFeatures, positions: ImageTokens, prompt: Tokens, *, to_pointer: nn.Module
    ) -> MaskCandidates:
        """Predicts four masks for a prompt. `features.coarse` must include the dense prompt.

        `to_pointer` projects a mask's output token to its object pointer.
        """
        tokens = torch.cat([self.obj_score_token.weight, self.iou_token.weight, self.mask_tokens.weight, prompt])
        tokens, image = self.transformer(tokens, features.coarse.flatten(0, 1), positions)
        score_token, iou_token, mask_tokens = tokens[0], tokens[1], tokens[2:6]
        x = apply_2d(self.upscale_conv1, image.view_as(features.coarse)) + features.middle
        x = F.gelu(self.upscale_layer_norm(x))
        x = apply_2d(self.upscale_conv2, x) + features.fine
        x = F.gelu(x)
        filters = torch.stack(
            [head(token) for head, token in zip(self.output_hypernetworks_mlps, mask_tokens, strict=True)]
        )
        return MaskCandidates(
            logits=(x @ filters.T).permute(2, 0, 1),
            iou=self.iou_prediction_head(iou_token).sigmoid(),
            object_pointers=to_pointer(mask_tokens),
            object_score=float(self.pred_obj_score_head(score_token)),
        )


class TwoWayTransformer(nn.Module):
    """The tokens and the image attend to each other. The input tokens also serve as the tokens' position encoding."""

    def __init__(self) -> None:
        super().__init__()
        self.layers = nn.ModuleList([TwoWayBlock(is_first=True), TwoWayBlock(is_first=False)])
        self.final_attn_token_to_image = Attention(128)
        self.layer_norm_final_attn = nn.LayerNorm(256)

    def forward(self, tokens: Tokens, image: ImageTokens, image_pos: ImageTokens) -> tuple[Tokens, ImageTokens]:
        token_pos = tokens
        for layer in self.layers:
            tokens, image = layer(tokens, image, token_pos=token_pos, image_pos=image_pos)
        tokens = tokens + self.final_attn_token_to_image(tokens + token_pos, image + image_pos, image)
        return self.layer_norm_final_attn(tokens), image


class TwoWayBlock(nn.Module):
    def __init__(self, *, is_first: bool) -> None:
        super().__init__()
        self.is_first = is_first
        self.self_attn = Attention(256)
        self.cross_attn_token_to_image = Attention(128)
        self.mlp = sequential(proj_in=nn.Linear(256, 2048), relu=nn.ReLU(inplace=True), proj_out=nn.Linear(2048, 256))
        self.cross_attn_image_to_token = Attention(128)
        self.layer_norm1, self.layer_norm2, self.layer_norm3, self.layer_norm4 = (nn.LayerNorm(256) for _ in range(4))

    def forward(
        self, tokens: Tokens, image: ImageTokens, *, token_pos: Tokens, image_pos: ImageTokens
    ) -> tuple[Tokens, ImageTokens]:
        if self.is_first:
            tokens = self.self_attn(tokens, tokens, tokens)
        else:
            tokens = tokens + self.self_attn(tokens + token_pos, tokens + token_pos, tokens)
        tokens = self.layer_norm1(tokens)
        image_with_pos = image + image_pos
        attended = self.cross_attn_token_to_image(tokens + token_pos, image_with_pos, image)
        tokens = self.layer_norm2(tokens + attended)
        tokens = self.layer_norm3(tokens + self.mlp(tokens))
        attended = self.cross_attn_image_to_token(image_with_pos, tokens + token_pos, tokens)
        return tokens, self.layer_norm4(image + attended)


class Attention(nn.Module):
    def __init__(self, inner_channels: int) -> None:
        super().__init__()
        self.q_proj, self.k_proj, self.v_proj = (nn.Linear(256, inner_channels) for _ in range(3))
        self.o_proj = nn.Linear(inner_channels, 256)

    def forward(
        self, query: Float[Tensor, "n 256"], key: Float[Tensor, "m 256"], value: Float[Tensor, "m 256"]
    ) -> Float[Tensor, "n 256"]:
        projected = self.q_proj(query), self.k_proj(key), self.v_proj(value)
        query, key, value = (x.view(1, len(x), 8, -1).transpose(1, 2) for x in projected)  # 8 heads
        x = F.scaled_dot_product_attention(query, key, value)
        return self.o_proj(x[0].transpose(0, 1).flatten(1))


def mlp(out_channels: int) -> nn.Sequential:
    hidden = nn.Sequential(nn.Linear(256, 256), nn.ReLU())
    return sequential(proj_in=nn.Linear(256, 256), relu=nn.ReLU(), layers=hidden, proj_out=nn.Linear(256, out_channels))
