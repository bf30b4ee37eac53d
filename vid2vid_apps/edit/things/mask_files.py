"""Reads the masks of things. Each has the number of its frame in its name."""

from collections.abc import Mapping, Sequence
from pathlib import Path

import cv2
import numpy as np

from pipeline import params
from pipeline.errors import InputError
from pipeline.io.annotations.mask_files import read_masks
from pipeline.io.file_order import likeliest_numbers
from pipeline.io.recording import Recording
from pipeline.vision.masks import Mask
from vid2vid_apps.edit.layers import frames_between
from vid2vid_apps.edit.things.thing import MarkedThing

INVERTED_BORDER, INVERTED_AREA = 0.6, 0.25
"""A mask is taken for black on white if it covers more than these shares of the image's border and of its area."""
LEAST_IMAGE = 0.6
"""A mask whose box has this share of the frame may be an inverted one inside black bars."""


def read_things(
    folder: Path, files: Sequence[str], settings: Mapping[str, params.Thing], recording: Recording
) -> list[MarkedThing]:
    """Returns the things of `source.things`. `files` are the images in the folder, which has a subfolder for each.

    A mask that belongs to no thing is an error, because it may be meant to hide somebody.
    """
    things, numbers = [], recording.numbers
    for name, thing in settings.items():
        if not (own_files := [folder / file for file in files if file.startswith(f"{name}/")]):
            raise InputError(
                f"source.things names {name}, but {folder / name} has no mask: save one there, as in frame_0010.png"
            )
        frames = _frames_of(thing.frames, numbers, f"{name}.frames")
        absent = [_frames_of(ends, numbers, f"{name}.absent") for ends in thing.absent]
        by_frame = files_by_frame(own_files, recording)
        masks = read_masks(by_frame, recording.size)
        if thing.hides_footage:
            require_white_on_black(masks, by_frame)
        if seen := [t for t, mask in masks.items() if any(t in span for span in absent) and mask.any()]:
            raise InputError(
                f"source.things.{name}.absent includes frame {numbers[seen[0]]}, in which {by_frame[seen[0]]} marks "
                "it: shorten that range, or remove the mask"
            )
        things.append(MarkedThing(name, thing, masks, frames, absent))
    if unused := sorted({file.partition("/")[0] for file in files} - settings.keys()):
        path = folder / unused[0]
        advice = f"add `{path.name}: blur` or another action to source.things in params.yaml"
        raise InputError(
            f"nothing is done with {path}: {advice if path.is_dir() else 'put it into the folder of its thing'}, "
            "or move it away"
        )
    return things


def _frames_of(ends: Sequence[int] | None, numbers: Sequence[int], setting: str) -> range:
    if not (frames := frames_between(ends, numbers)):
        raise InputError(f"source.things.{setting} has none of the frames, which are {numbers[0]} to {numbers[-1]}")
    return frames


def require_white_on_black(masks: Mapping[int, Mask], files: Mapping[int, Path]) -> None:
    """Raises InputError if a mask seems to be inverted. A blur would then hide all but the face."""
    for t, mask in masks.items():
        left, top, width, height = cv2.boundingRect((mask > 127).view(np.uint8))
        image = mask[top : top + height, left : left + width] if width * height > LEAST_IMAGE * mask.size else mask
        border = np.concatenate([image[0], image[-1], image[:, 0], image[:, -1]])
        if (border > 127).mean() > INVERTED_BORDER and (mask > 127).mean() > INVERTED_AREA:
            raise InputError(
                f"{files[t]} seems to be inverted, because it covers most of the frame's border: mark the thing "
                "itself, white on black; `invert: true` then blurs or cuts out all else"
            )


def files_by_frame(files: Sequence[Path], recording: Recording, *, may_shift: bool = False) -> dict[int, Path]:
    """Returns the mask files by their frame.

    No file is left out, because that could leave a face in the picture.

    `may_shift`: accept a mask for each frame whose numbers are all one too high or too low, as when they are counted
    from 1.
    """
    taken, frame_of = dict[int, Path](), {number: t for t, number in enumerate(recording.numbers)}
    numbers = [next(iter(likeliest_numbers(file.name)), None) for file in files]
    ends = recording.numbers[0], recording.numbers[-1]
    shift = next(
        (shift for shift in (1, -1) if len(files) > 1 and {*numbers} == {number + shift for number in frame_of}), 0
    )
    if shift and not may_shift:
        raise InputError(
            f"{files[0].parent}: "
            f"the numbers of all masks are one too {'high' if shift > 0 else 'low'}, because the frames are "
            f"{ends[0]} to {ends[1]}: rename them, or give the folder to `vid2vid new`"
        )
    for file, number in zip(files, numbers, strict=True):
        if number is None or (t := frame_of.get(number - shift)) is None:
            example = f"mask_{ends[0]:04d}{file.suffix}"
            raise InputError(
                f"{file} needs the number of its frame in its name, {ends[0]} to {ends[1]}: rename it, as in {example}"
            )
        if t in taken:
            raise InputError(
                f"{taken[t]} and {file} are both masks of frame {number}: remove one, or give each thing its own folder"
            )
        taken[t] = file
    return taken
