"""Reads the masks of things. Each has the number of its frame in its name."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from pipeline import params
from pipeline.errors import InputError
from pipeline.io.annotations.mask_files import read_masks
from pipeline.io.file_order import likeliest_numbers
from pipeline.io.recording import Recording
from pipeline.vision.masks import Mask
from vid2vid_apps.edit.layers import frames_between
from vid2vid_apps.edit.things.thing import MarkedThing

SUSPICIOUS_SHARE = 0.75
"""A mask that covers more of the frame gets a notice. It is below 1 to allow for letterbox bars."""


def read_things(
    folder: Path, files: Sequence[str], settings: Mapping[str, params.Thing], recording: Recording
) -> tuple[list[MarkedThing], list[str]]:
    """Returns the things of `source.things`, and notices.

    `files` are the images in the folder, which has a subfolder for each thing.
    """
    things, notices, numbers = [], [], recording.numbers
    for name, thing in settings.items():
        if not (own_files := [folder / file for file in files if file.startswith(f"{name}/")]):
            raise InputError(
                f"source.things names {name}, but {folder / name} has no mask: save one there, as in frame_0010.png"
            )
        if not (frames := frames_between(thing.frames, numbers)):
            raise InputError(
                f"source.things.{name}.frames has none of the frames, which are {numbers[0]} to {numbers[-1]}"
            )
        masks = read_masks(files_by_frame(own_files, recording), recording.size)
        things.append(MarkedThing(name, thing, masks, frames))
        notices += oversize_notices(masks, name)
    for name in sorted({file.partition("/")[0] for file in files} - settings.keys()):
        advice = (
            "add it to source.things in params.yaml"
            if (folder / name).is_dir()
            else "move it into the folder of its thing"
        )
        notices.append(f"nothing is done with {folder.name}/{name}: {advice}")
    return things, notices


def oversize_notices(masks: Mapping[int, Mask], name: str) -> list[str]:
    """Returns a notice if black and white may be swapped."""
    share = max(float((mask > 127).mean()) for mask in masks.values())
    advice = "the thing must be white on black; if it is black, invert the file"
    return [f"a mask of {name} covers {share:.0%} of the frame: {advice}"] if share > SUSPICIOUS_SHARE else []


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
