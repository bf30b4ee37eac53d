"""Reads sequences of images, and image files with their ground truth: labels, instances and others."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path

import cv2
import numpy as np
from jaxtyping import UInt8

from pipeline import paths
from pipeline.errors import BadFootage, MixedSizes
from pipeline.io import folders
from pipeline.io.annotations import keypoint_files, label_files
from pipeline.io.file_order import recording_starts
from pipeline.io.images import page_numbers, read_frames
from pipeline.io.palettes import VOID, Palette
from pipeline.preprocessing.clips.sources import Footage, SequenceParameters, SourceFrame, SourceSequence, first_frames

Readers = Mapping[str, Callable[[Path], np.ndarray]]
"""Field of SourceFrame -> function that reads a file with this ground truth."""


def parameters(files: list[str], gaps: Sequence[int] = ()) -> SequenceParameters:
    """Returns `shots`, if there are any: the first frame of each later recording, and the frames in `gaps`."""
    shots = sorted({*recording_starts(files), *gaps})
    return {"shots": shots} if shots else {}


def expand_pages(folder: str, files: list[str]) -> tuple[list[str], list[int]]:
    """Returns the file and the page of each frame, for files with several pages, such as TIFF stacks.

    If the first file has a single page, all must have one, and the pages are an empty list.
    """
    root = folders.root(paths.raw(folder))
    if not files or len(page_numbers(root / files[0])) == 1:
        return files, []
    frames = [(file, page) for file in files for page in page_numbers(root / file)]
    return [file for file, _ in frames], [page for _, page in frames]


def open_images(sequence: SourceSequence, root: Path, readers: Readers | None = None) -> Footage:
    """Opens a sequence of images.

    By default, the ground truth is in the formats of label_files.py and keypoint_files.py.
    """
    palette = Palette(**sequence.parameters["palette"]) if sequence.parameters["palette"] else None
    openpose = keypoint_files.OpenPoseFiles(truth_files(sequence, root, "keypoints"), root / sequence.files[0])
    default: dict[str, Callable[[Path], np.ndarray]] = {
        "landmarks": keypoint_files.read_landmarks,
        "irises": partial(keypoint_files.read_landmarks, count=2),
        "keypoints": openpose.read,
        "iuv": keypoint_files.DensePoseImages(truth_files(sequence, root, "iuv")).read,
    }
    if palette:
        default["label"] = label_files.LabelImages(truth_files(sequence, root, "label"), palette).read
    whole = Footage(
        frames=_read_source_frames(sequence, root, {**default, **(readers or {})}),
        num_frames=len(sequence.files),
        frames_per_second=sequence.parameters["frames_per_second"],
        truth=frozenset(name for name, files in sequence.truth.items() if files),
        palette=palette,
        shots=tuple(sequence.parameters.get("shots", ())),
        pictures=lambda: read_images(root, sequence.files, sequence.parameters.get("pages", ())),
    )
    return first_frames(whole, sequence.max_frames)


def truth_files(sequence: SourceSequence, root: Path, name: str) -> list[Path]:
    """Returns the files with one kind of ground truth. `name`: a field of SourceFrame."""
    return [root / file for file in sequence.truth.get(name, {}).values()]


def _read_source_frames(sequence: SourceSequence, root: Path, readers: Readers) -> Iterator[SourceFrame]:
    for t, rgb in enumerate(read_images(root, sequence.files, sequence.parameters.get("pages", ()))):
        read = {name: readers[name](root / files[t]) for name, files in sequence.truth.items() if t in files}
        for name in {"label", "instance", "iuv"} & read.keys():
            read[name] = _scale_to_frame(rgb, read[name], root / sequence.truth[name][t])
        if "instance" in read and "label" in read:
            read["instance"] = np.where(read["label"] == VOID, 0, read["instance"]).astype(np.uint16)
        else:
            read.pop("instance", None)  # instances are only used with labels, which tell their classes
        # `read` has only arrays, not the fields that are dicts
        yield SourceFrame(rgb, **read)


def _scale_to_frame(rgb: UInt8[np.ndarray, "h w 3"], truth: np.ndarray, path: Path) -> np.ndarray:
    """Scales ground truth to the size of its frame, without smoothing. Raises BadFootage if it has another shape."""
    size, truth_size = rgb.shape[1::-1], truth.shape[1::-1]
    if truth_size == size:
        return truth
    if _have_same_shape(truth_size, size):
        return cv2.resize(truth, size, interpolation=cv2.INTER_NEAREST_EXACT)
    is_turned = _have_same_shape(truth_size[::-1], size)
    advice = "turn it as the frame is shown in a viewer" if is_turned else "crop both in the same way"
    raise BadFootage(f"{path}: is {_format_size(truth)}, but the frame is {_format_size(rgb)}: {advice}")


def _have_same_shape(a: tuple[int, ...], b: tuple[int, ...]) -> bool:
    """Compares width and height of two images. When one is scaled, its size is rounded to whole pixels."""
    # If the larger image is scaled to the first side of the smaller, the second sides must differ by under a pixel.
    return a == b or abs(a[0] * b[1] - a[1] * b[0]) < max(a[0], b[0])


def read_images(root: Path, files: Sequence[str], pages: Sequence[int] = ()) -> Iterator[UInt8[np.ndarray, "h w 3"]]:
    """Yields RGB frames. Raises InputError if they differ in size. `pages`: as for `read_frames`."""
    first = None
    for file, rgb in zip(files, read_frames([root / file for file in files], pages), strict=True):
        first = rgb if first is None else first
        if rgb.shape != first.shape:
            raise MixedSizes(f"{file}: is {_format_size(rgb)}, but the first frame is {_format_size(first)}")
        yield rgb


def _format_size(pixels: np.ndarray) -> str:
    return f"{pixels.shape[1]}x{pixels.shape[0]}"
