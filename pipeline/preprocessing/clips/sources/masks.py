"""Labels that are saved as one black-and-white mask for each class of a frame. Their names have one of these forms:

CLASS/FRAME.png
FRAME_CLASS.png
task-7-annotation-9-by-USER-TAG-CLASS-0.png    Label Studio, which names the frame of a task only in its export as JSON
"""

import json
import re
from collections.abc import Sequence
from pathlib import Path, PurePosixPath
from urllib.parse import unquote

import numpy as np
from jaxtyping import UInt8

from pipeline.errors import InputError, suppress_unless_encoding
from pipeline.io import tables
from pipeline.io.images import read_layer
from pipeline.runtime.progress import notice
from pipeline.runtime.text import read_text

LABEL_STUDIO = re.compile(r"task-(?P<task>\d+)-annotation-(?P<annotation>\d+)-by-[^-]*-[^-]+-(?P<name>.+)-\d+\.png")

AREA = 0.03
"""A grey value that covers more than this share of a mask is an area of its own, not a soft outline."""

Masks = dict[str, list[tuple[str, str]]]
"""Frame -> its masks, each with the name of its class. All are files of the source."""


def match_label_studio_name(file: str) -> re.Match[str] | None:
    return LABEL_STUDIO.fullmatch(file.rpartition("/")[2])


def group_by_frame(root: Path, files: list[str], frames: dict[str, str], masks: dict[str, str]) -> Masks:
    """Returns the masks of each frame. Raises InputError if a mask has no frame.

    `files` are all files in `root`. `frames` and `masks` are results of `frames.images_by_name`.
    """
    if tasks := {file: match for file in masks.values() if (match := match_label_studio_name(file))}:
        return _group_label_studio_masks(root, files, frames, tasks)
    frame_masks: Masks = {}
    for name, file in masks.items():
        segments = name.split("/")
        # Each option is (frame, class). The class is one of the folders, or else the text after a separator.
        options = [("/".join(segments[:n] + segments[n + 1 :]), segments[n]) for n in range(len(segments) - 1)]
        options += [(name[:n], name[n + 1 :]) for n in reversed(range(len(name) - 1)) if name[n] in "_-. "]
        if not (known := [(frames[frame], class_) for frame, class_ in options if frame in frames]):
            raise InputError(f"{file}: no frame belongs to this mask: name it CLASS/FRAME.png or FRAME_CLASS.png")
        frame_file, class_name = known[0]
        frame_masks.setdefault(frame_file, []).append((file, class_name))
    return frame_masks


def _group_label_studio_masks(
    root: Path, files: list[str], frames: dict[str, str], masks: dict[str, re.Match[str]]
) -> Masks:
    """Returns the masks of each frame for an export of Label Studio. The newest annotation of a task counts."""
    newest = dict(sorted((int(match["task"]), int(match["annotation"])) for match in masks.values()))
    addresses = _read_task_texts(root, files)
    frame_of = (
        _match_tasks_by_address(addresses, frames)
        if addresses
        else _match_tasks_by_order(root, [*frames.values()], sorted(newest))
    )
    frame_masks: Masks = {}
    for file, match in masks.items():
        if (task := int(match["task"])) not in frame_of:
            raise InputError(
                f"{file}: the JSON export in {root} does not name exactly one of the frames for task {task}: "
                "add or rename it"
            )
        if int(match["annotation"]) == newest[task]:
            frame_masks.setdefault(frame_of[task], []).append((file, tables.normalize_name(match["name"])))
    return frame_masks


def _read_task_texts(root: Path, files: list[str]) -> dict[int, list[str]]:
    """Returns the texts of each task in Label Studio's exports JSON and JSON-MIN.

    One of them is the address of its frame.
    """
    texts: dict[int, list[str]] = {}
    for file in (file for file in files if file.lower().endswith(".json")):
        with suppress_unless_encoding(ValueError, TypeError, KeyError, AttributeError):  # the file of another program
            for task in json.loads(read_text(root / file)):
                texts[task["id"]] = [
                    unquote(value) for value in task.get("data", task).values() if isinstance(value, str)
                ]
    return texts


def _match_tasks_by_address(addresses: dict[int, list[str]], frames: dict[str, str]) -> dict[int, str]:
    """Returns the frame of each task, by its address. Leaves out tasks that fit no frame, or several.

    Uploaded files lose their folder, but those of a storage keep it.
    """
    by_name: dict[str, list[str]] = {}
    for name, file in frames.items():
        by_name.setdefault(_comparable_upload_name(file), []).append(name)
    frame_of: dict[int, str] = {}
    for task, address in ((task, address) for task, texts in addresses.items() for address in texts):
        folder = "/" + str(PurePosixPath(address.rpartition("?d=")[2]).parent)
        same = by_name.get(_comparable_upload_name(address), [])
        same = [
            name
            for name in same
            if "/" not in name or "/upload/" in folder or folder.endswith("/" + name.rpartition("/")[0])
        ]
        if len(same) == 1:
            frame_of[task] = frames[same[0]]
    return frame_of


def _comparable_upload_name(path: str) -> str:
    """Returns the name of a file without what an upload may change.

    Label Studio puts a random number before the name of a file, and replaces some characters.
    """
    return re.sub(r"^[0-9a-f]{8}-|[\W_]", "", tables.normalize_name(PurePosixPath(path.rpartition("?d=")[2]).stem))


def _match_tasks_by_order(root: Path, frames: list[str], tasks: list[int]) -> dict[int, str]:
    """Returns the N-th frame for task N, as in a first project of Label Studio.

    Refuses tasks without gaps, such as 1 to 3: they may be any three frames.
    """
    advice = f"export the project from Label Studio as JSON, too, and put that file into {root}"
    could_be_any_frames = len(tasks) == tasks[-1] < len(frames)  # no gaps, and fewer tasks than frames
    if tasks[0] != 1 or tasks[-1] > len(frames) or could_be_any_frames:
        raise InputError(f"{root}: the names of the masks do not say which frames they belong to: {advice}")
    example = f"task {tasks[-1]} is {frames[tasks[-1] - 1]}"
    notice(f"The tasks of the masks are taken to be the frames in their order: {example}. If that is wrong, {advice}.")
    return dict(enumerate(frames, start=1))


def read(masks: Sequence[tuple[Path, int]], background: int) -> UInt8[np.ndarray, "h w"]:
    """Returns the label image of a frame from its masks, each with the id of its class.

    Where they overlap, the smaller one is in front.
    """
    marked = sorted(((_read_mask(path), id_, path) for path, id_ in masks), key=lambda mask: -mask[0].sum())
    largest, _, largest_path = marked[0]
    label = np.full(largest.shape, background, np.uint8)
    for pixels, id_, path in marked:
        if pixels.shape != label.shape:
            raise InputError(
                f"{path}: has another size than {largest_path.name}: save all masks of a frame in one size"
            )
        if (pixels & (label != background) & (label != id_)).mean() > 0.5:
            raise InputError(
                f"{path}: this mask and another both cover most of the frame: paint each class white on black"
            )
        label[pixels] = id_
    return label


def has_one_class(path: Path) -> bool:
    """Returns whether an image has at most two colours, besides those of a soft outline."""
    rgb = read_layer(path)[0]
    counts = np.unique(rgb @ np.array([1 << 16, 1 << 8, 1]), return_counts=True)[1]
    return bool(np.count_nonzero(counts > AREA / 10 * counts.sum()) <= 2)


def _read_mask(path: Path) -> np.ndarray:
    """Returns which pixels a mask marks.

    A mask is light on black, or has any colour on nothing. Its outline may be soft, and its values may be 0 and 1.
    """
    rgb, alpha = read_layer(path)
    values = alpha if alpha is not None and alpha.min() < 255 else rgb.max(axis=-1)
    levels = values >> 4 if values.max() > 127 else values  # bright masks are compared in steps of 16
    areas = np.bincount(levels.ravel())[1:]  # without the background
    if np.count_nonzero(areas > AREA * values.size) > 1:
        raise InputError(
            f"{path}: has several colours, but a mask shows one class: if it is a label image, name it like its frame"
        )
    return np.asarray(values > values.max() / 2)
