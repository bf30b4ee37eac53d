"""Finds `train.generator.multiple` of a custom generator by trying."""

from math import ceil

import torch

from pipeline.errors import InputError
from pipeline.inference.custom_generator import CustomGenerator

CANDIDATES = (1, 2, 4, 8, 16, 32, 64, 128, 256, 14, 28, 56, 112, 224)
"""U-Nets need powers of two. Vision transformers may have patches of 14 pixels, or windows of 7 positions."""
PROBE_SIDE = 96
"""In pixels. Smaller frames could fail for another reason."""


def find_multiple(generator: CustomGenerator, size: tuple[int, int]) -> int | None:
    """Returns the first number with which the generator takes an odd multiple of it, and frames of this size.

    Returns 1 if it takes only this width and height, and None if it takes none.
    """
    for multiple in CANDIDATES:
        side = multiple * (ceil(PROBE_SIDE / multiple) | 1)
        if takes_size(generator, multiple, (side, side)) and takes_size(generator, multiple, size):
            return multiple
    return next((multiple for multiple in CANDIDATES if takes_size(generator, multiple, size)), None)


@torch.no_grad()
def takes_size(generator: CustomGenerator, multiple: int, size: tuple[int, int]) -> bool:
    generator.multiple = multiple
    try:
        generator(torch.rand(1, 2, generator.arguments["map_channels"], *size[::-1]), None, None)
    except InputError:
        return False
    return True
