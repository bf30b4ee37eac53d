"""Reads masks as people save them: white on black, or opaque on transparent, with the number of their frame in their name."""

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params
from pipeline.editing.key_files import MOST_STRETCHED, likeliest_numbers
from pipeline.editing.layers import ALWAYS
from pipeline.editing.things.following.outlines import Mask
from pipeline.editing.things.thing import Thing
from pipeline.errors import InputError
from pipeline.io import images
from pipeline.io.images.pixels import as_levels, resized
from pipeline.io.recording import Recording

NOISE = 24
"""In levels of 255. Compression changes black and white by less."""
MOST_LABELS = 32
"""Labelling tools write a few small numbers or dark colours in place of white."""
MOST_GREY = 0.3
"""A file is refused if more than this share of its pixels is neither black nor white."""


def read_things(folder: Path, files: Sequence[str], settings: Mapping[str, Any], recording: Recording) -> tuple[list[Thing], list[str]]:
    """Returns the things of `source.things`, and notices. `files` are the images in the folder, which has a subfolder for each thing."""
    things = []
    for name, values in settings.items():
        if not (own := [folder / file for file in files if file.startswith(f"{name}/")]):
            raise InputError(f"source.things names {name}, but {folder / name} has no mask: save one there, as in frame_0010.png")
        done = params.Thing.model_validate(values)
        if not (frames := between(done.frames, recording.numbers)):
            raise InputError(
                f"source.things.{name}.frames has none of the frames, which are {recording.numbers[0]} to {recording.numbers[-1]}"
            )
        things.append(Thing(name, done, read_masks(own, recording), frames))
    notices = []
    for name in sorted({file.partition("/")[0] for file in files} - settings.keys()):
        advice = "add it to source.things in params.yaml" if (folder / name).is_dir() else "move it into the folder of its thing"
        notices.append(f"nothing is done with {folder.name}/{name}: {advice}")
    return things, notices


def between(ends: Sequence[int] | None, numbers: Sequence[int]) -> range:
    """Returns the frames whose numbers lie between the first and the last of `ends`."""
    if ends is None:
        return ALWAYS
    inside = [t for t, number in enumerate(numbers) if ends[0] <= number <= ends[1]]
    return range(inside[0], inside[-1] + 1) if inside else range(0)


def read_masks(files: Iterable[Path], recording: Recording) -> dict[int, Mask]:
    """Returns the masks of one thing by their frame. No file is left out, because that could leave a face in the picture."""
    found, numbers = dict[int, Path](), recording.numbers
    for file in files:
        number = next(iter(likeliest_numbers(file.name)), None)
        if number is None or number not in numbers:
            example = f"mask_{numbers[0]:04d}{file.suffix}"
            raise InputError(f"{file} needs the number of its frame in its name, {numbers[0]} to {numbers[-1]}: rename it, as in {example}")
        if (t := numbers.index(number)) in found:
            raise InputError(f"{found[t]} and {file} are both masks of frame {number}: remove one, or give each thing its own folder")
        found[t] = file
    return {t: read_mask(file, recording.size) for t, file in sorted(found.items())}


def read_mask(path: Path, size: tuple[int, int]) -> Mask:
    """`size`: the width and height of the footage. The file may have another size of the same shape."""
    rgb, alpha = images.read_layer(path, use_profile=False)
    mask = alpha if alpha is not None and alpha.min() < 128 else rgb.max(axis=-1)
    height, width = mask.shape
    if abs(width * size[1] / (height * size[0]) - 1) > MOST_STRETCHED:
        raise InputError(f"{path} is {width}x{height}, but the frames are {size[0]}x{size[1]}: save the mask without cropping it")
    if images.is_lossy(path):
        mask = as_levels((mask - np.float32(NOISE)) * 255 / (255 - 2 * NOISE))
    if mask.max() < 255 and len(np.unique(mask)) <= MOST_LABELS:
        mask = (mask > 0) * np.uint8(255)
    elif mask.any():
        mask = as_levels(mask * np.float32(255 / mask.max()))
    if ((mask > NOISE) & (mask < 255 - NOISE)).mean() > MOST_GREY:
        raise InputError(f"{path} looks like a photo, not a mask: make the thing white and all else black, or all else transparent")
    return resized(mask, size)
