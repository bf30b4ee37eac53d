"""The image encoder: Hiera (Ryali et al. 2023), and a feature pyramid network (FPN) as its neck."""

from functools import lru_cache

import torch
from einops import rearrange
from jaxtyping import Float
from torch import Tensor, nn
from torch.nn import functional as F

from vid2vid_apps.shared.sam2.layers import Conv2d, Int8Linear, apply_2d, sequential

BLOCK_WINDOWS = {96: (8,), 192: (8, 4), 384: (4, 14, 0, 14, 0, 14, 0), 768: (14, 7)}
"""For each of Hiera's four resolutions: its channels -> the side of the attention windows in each of its blocks.
The sides are in tokens. 0 means global attention."""

HEAD_CHANNELS = 96


class ImageEncoder(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.backbone = Hiera()
        self.neck = nn.ModuleDict(
            {"convs": nn.ModuleList(nn.Linear(channels, 256) for channels in reversed(BLOCK_WINDOWS))}
        )

    def forward(self, image: Float[Tensor, "h w 3"]) -> list[Float[Tensor, "_ _ 256"]]:
        """Returns the features at strides 4, 8 and 16. Only the last of them gets the FPN's top-down path."""
        stages = zip(self.neck["convs"].children(), reversed(self.backbone(image)), strict=True)
        stride32, stride16, stride8, stride4 = (conv(x) for conv, x in stages)
        top_down = stride32.repeat_interleave(2, dim=0).repeat_interleave(2, dim=1)
        return [stride4, stride8, stride16 + top_down]


class Hiera(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.patch_embed = sequential(projection=Conv2d(3, 96, 7, stride=4, padding=3))
        self.pos_embed = nn.Parameter(torch.empty(1, 96, 7, 7))
        self.pos_embed_window = nn.Parameter(torch.empty(1, 96, 8, 8))
        self.blocks = nn.ModuleList()
        in_channels = 96
        for channels, windows in BLOCK_WINDOWS.items():
            for window in windows:
                self.blocks.append(HieraBlock(in_channels, channels, window))
                in_channels = channels

    def forward(self, image: Float[Tensor, "h w 3"]) -> list[Float[Tensor, "_ _ _"]]:
        """Returns the output of each stage."""
        x = self.patch_embed(image)
        x = x + _position_embedding(self.pos_embed, self.pos_embed_window, x.shape[:2])
        outputs = {}
        for block in self.blocks:
            x = block(x)
            outputs[x.shape[2]] = x  # the last block with these channels ends the stage
        return list(outputs.values())


class HieraBlock(nn.Module):
    """A transformer block. If it doubles the channels, it also halves the height and width."""

    def __init__(self, in_channels: int, channels: int, window: int) -> None:
        super().__init__()
        self.layer_norm1 = nn.LayerNorm(in_channels, eps=1e-6)
        self.proj = Int8Linear(in_channels, channels) if channels > in_channels else None
        self.attn = WindowAttention(in_channels, channels, window)
        self.layer_norm2 = nn.LayerNorm(channels, eps=1e-6)
        self.mlp = nn.ModuleDict(
            {"proj_in": Int8Linear(channels, 4 * channels), "proj_out": Int8Linear(4 * channels, channels)}
        )

    def forward(self, x: Float[Tensor, "h w c"]) -> Float[Tensor, "y x d"]:
        normed = self.layer_norm1(x)
        if self.proj is not None:
            x = apply_2d(self.attn.pool, self.proj(normed))
        x = x + self.attn(normed)
        hidden = self.mlp["proj_in"](self.layer_norm2(x), gelu=True)
        return x + self.mlp["proj_out"](hidden)


class WindowAttention(nn.Module):
    def __init__(self, in_channels: int, channels: int, window: int) -> None:
        super().__init__()
        self.window = window
        self.query_stride = channels // in_channels
        self.qkv = Int8Linear(in_channels, 3 * channels)
        self.pool = nn.MaxPool2d(2) if self.query_stride == 2 else nn.Identity()
        self.proj = Int8Linear(channels, channels)

    def forward(self, x: Float[Tensor, "h w c"]) -> Float[Tensor, "y x d"]:
        height, width = x.shape[:2]
        qkv = self.qkv(x)
        # pad to whole windows; the projection of zeros is the bias
        if self.window and (height % self.window or width % self.window):
            missing_rows, missing_columns = -height % self.window, -width % self.window
            padded = self.qkv.bias.repeat(height + missing_rows, width + missing_columns, 1)
            padded[:height, :width] = qkv
            qkv = padded
        if self.window:
            rows, columns = (side // self.window for side in qkv.shape[:2])
        else:  # global attention has one window
            rows = columns = 1
        query, key, value = qkv.chunk(3, dim=2)
        query = apply_2d(self.pool, query)
        window_height = len(query) // rows
        query, key, value = (_partition(tokens, rows, columns) for tokens in (query, key, value))
        x = F.scaled_dot_product_attention(query, key, value)
        x = rearrange(x, "(rows columns) heads (h w) d -> (rows h) (columns w) (heads d)", rows=rows, h=window_height)
        return self.proj(x[: height // self.query_stride, : width // self.query_stride])


def _partition(x: Float[Tensor, "h w c"], rows: int, columns: int) -> Float[Tensor, "windows heads tokens d"]:
    """Cuts a feature map into rows and columns of windows."""
    x = rearrange(
        x, "(rows h) (columns w) (heads d) -> (rows columns) (h w) heads d", rows=rows, columns=columns, d=HEAD_CHANNELS
    )
    return x.transpose(1, 2)


@lru_cache(maxsize=2)
def _position_embedding(
    global_embedding: Tensor, window_embedding: Tensor, size: tuple[int, int]
) -> Float[Tensor, "h w 96"]:
    stretched = F.interpolate(global_embedding, size, mode="bicubic")
    tiled = window_embedding.tile(size[0] // 8, size[1] // 8)
    return rearrange(stretched + tiled, "1 c h w -> h w c").contiguous()
