"""`vid2vid new --remove`, `--cut-out` and `--blur`: copies masks into the project, one folder for each thing."""

import re
import shutil
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from pipeline.errors import InputError
from pipeline.io import folders, outputs
from pipeline.io.annotations.mask_files import read_masks
from pipeline.io.file_order import likeliest_numbers
from pipeline.io.images.files import filter_images
from pipeline.io.recording import Recording
from pipeline.preprocessing.clips.sources import sequence_name
from pipeline.runtime.progress import notice
from vid2vid_apps.edit.things.mask_files import files_by_frame, require_white_on_black

PAST_PARTICIPLES = {"remove": "removed", "cut_out": "cut out", "blur": "blurred"}


@dataclass(frozen=True)
class NewThing:
    do: str
    files: list[Path]


def find_things(given: Mapping[str, Sequence[Path]], recording: Recording) -> dict[str, NewThing]:
    """Returns the things that these masks mark, by their name.

    `given`: the masks or folders of masks for each action.

    Files of one folder that differ only in number are one thing.
    """
    things = dict[str, NewThing]()
    for do, path in ((do, path.expanduser()) for do, listed in given.items() for path in listed):
        option = f"--{do.replace('_', '-')}"
        if not path.exists():
            raise InputError(f"{option} {path}: no such folder or file")
        files = (
            [path / name for name in filter_images(folders.list_files(path)) if "/" not in name]
            if path.is_dir()
            else [path]
        )
        if not filter_images([file.name for file in files]):
            raise InputError(f"{option} {path} needs a mask as an image, such as a PNG file, or a folder of them")
        name = _thing_name(path)
        thing = things.setdefault(name, NewThing(do, []))
        if thing.do != do or any(file.parent != files[0].parent for file in thing.files):
            raise InputError(
                f"{option} {path}: another thing is called {name} already; begin its name with another word"
            )
        things[name].files.extend(files)
    for name, thing in things.items():
        by_frame = files_by_frame(thing.files, recording, may_shift=True)
        masks = read_masks(by_frame, recording.size)
        require_white_on_black(masks, by_frame)
        if not any(mask.any() for mask in masks.values()):
            raise InputError(
                f"{thing.files[0]} is empty: make {name} white and all else black, or all else transparent"
            )
    return things


def copy_masks(things: Mapping[str, NewThing], folder: Path, recording: Recording) -> str:
    """Copies the masks into the folder, and returns a sentence about the things.

    A copy gets a new name if its number is not that of its frame.
    """
    with outputs.creating_folder("the folder for the masks", folder) as unfinished:
        for name, thing in things.items():
            (unfinished / name).mkdir(parents=True)
            for t, file in files_by_frame(thing.files, recording, may_shift=True).items():
                number, kept = recording.numbers[t], file.name
                if likeliest_numbers(file.name)[0] != number:
                    notice(
                        f"The masks of {name} are counted from another number than the frames, "
                        "so their copies are numbered anew."
                    )
                    kept = f"frame_{number:04d}{file.suffix}"
                shutil.copyfile(file, unfinished / name / kept)
    listed = ", ".join(f"{name} is {PAST_PARTICIPLES[thing.do]}" for name, thing in things.items())
    return f"{listed}; the masks are copied to {folder}/: add further ones there"


def _thing_name(path: Path) -> str:
    """Returns the name without its frame number: horse_0010.png -> horse, and face2_0010.png -> face2."""
    if path.is_dir():
        return sequence_name(path.resolve().name) or "thing"
    longest = max(
        reversed([*re.finditer(r"[ _.-]*(?:frame[ _.-]?)?(\d+)", path.stem)]),
        key=lambda match: len(match[1]),
        default=None,
    )
    without_number = path.stem[: longest.start()] + path.stem[longest.end() :] if longest else path.stem
    return sequence_name(without_number).strip("_") or "thing"
