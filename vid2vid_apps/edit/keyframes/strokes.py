"""Strokes: a transparent layer over a frame, such as frame_0010.strokes.png.

Strokes are always paint, and lie over the keyframe of that frame.

They have their own file, so a keyframe from another program stays unchanged.
"""

from collections.abc import Sequence
from pathlib import Path, PurePosixPath

import numpy as np
from jaxtyping import UInt8

from pipeline.errors import InputError
from pipeline.io import images
from pipeline.io.images.pixels import Picture, resized, round_to_uint8
from pipeline.io.recording import Recording, numbers_in_name

Strokes = UInt8[np.ndarray, "_ _ 4"]
"""RGBA, not multiplied by alpha."""

STROKES_SUFFIX = ".strokes.png"


def is_strokes_file(name: str) -> bool:
    return name.lower().endswith(STROKES_SUFFIX)


def find_strokes(folder: Path, names: Sequence[str], recording: Recording) -> dict[int, Path]:
    """Returns the files of strokes among those of a folder of keyframes, by their frame."""
    files, numbers = dict[int, Path](), recording.numbers
    for name in filter(is_strokes_file, names):
        number = next(reversed(numbers_in_name(PurePosixPath(name).stem)), -1)
        if number not in numbers or numbers.index(number) in files:
            raise InputError(
                f"{folder / name} needs a frame number from {numbers[0]} to {numbers[-1]} that no other strokes have: "
                "rename it"
            )
        files[numbers.index(number)] = folder / name
    return files


def read_strokes(path: Path, size: tuple[int, int]) -> Strokes:
    rgb, alpha = images.read_layer(path)
    if alpha is None:
        raise InputError(
            f"{path} has no transparency: "
            "save only the paint in it, or take .strokes out of its name to make it a keyframe"
        )
    return resized(np.dstack([rgb, alpha]), size)


def with_strokes(rgb: Picture, strokes: Strokes) -> Picture:
    result, painted = rgb.copy(), strokes[..., 3] > 0
    colours, opacity = strokes[painted][:, :3], strokes[painted][:, 3:] / np.float32(255)
    if painted.any():
        result[painted] = round_to_uint8(colours * opacity + rgb[painted] * (1 - opacity))
    return result
