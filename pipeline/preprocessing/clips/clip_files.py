"""Writes the files of a clip: frames.zip, and one for each kind of ground truth, such as segmentation.zip."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from fractions import Fraction
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np

from pipeline.io import arrays
from pipeline.io.palettes import VOID
from pipeline.io.video import stored
from pipeline.preprocessing.clips.sources import Footage, SourceFrame

VIDEO = "frames.mp4"
FILES = {
    "label": "segmentation",
    "instance": "instances",
    "landmarks": "edges",
    "irises": "edges",
    "iuv": "pose",
    "keypoints": "pose",
}
"""Ground truth (a field of SourceFrame and the name of an array) -> its file, without the extension."""


def write(
    frames: Iterable[SourceFrame],
    folder: Path,
    footage: Footage,
    made_by: dict[str, Any],
    *,
    as_video: bool = False,
) -> int:
    """Writes all files to the new folder `folder`. Returns the number of frames with labels.

    `as_video`: see `stored.writing`. Otherwise, frames are lossless.
    """
    folder.mkdir()
    known: dict[str, list[int]] = {name: [] for name in FILES}  # numbers of the frames that have this ground truth
    blank: list[int] = []  # numbers of the frames whose label images have no class
    own_attributes: dict[str, dict[str, Any]] = {
        "segmentation": {
            "palette": footage.palette and footage.palette.as_attributes(),
            "labelled_frames": known["label"],
            "blank_frames": blank,
        },
        "instances": {"linked": footage.instances_linked, "labelled_frames": known["instance"]},
    }
    files = {FILES.get(name, name) for name in footage.truth}
    people = []
    with ExitStack() as stack:
        writers = {
            name: stack.enter_context(
                arrays.writing(folder / f"{name}.zip", {**made_by, **own_attributes.get(name, {})})
            )
            for name in files
        }
        frames_writer = _writing_frames(folder, footage, dict(made_by), as_video=as_video)
        append_frame = stack.enter_context(frames_writer)
        for t, frame in enumerate(frames):
            append_frame(frame.planes or frame.rgb)
            for name in (name for name in FILES if name in footage.truth):
                values = getattr(frame, name)
                if values is None:
                    values = _empty_truth(name, *frame.rgb.shape[:2])
                elif name == "label" and values.min() == VOID:
                    blank.append(t)
                else:
                    known[name].append(t)
                if name == "keypoints":
                    people.append(values)
                else:
                    writers[FILES[name]].append(name, values)
            if frame.optical_flow:
                _append_optical_flow(writers["optical_flow"], frame, t)
        # The frames of an array must have the same shape, so keypoints are written when the largest number of people is
        # known.
        slots = max([1, *map(len, people)])
        for keypoints in people:  # empty slots have score 0
            writers["pose"].append("keypoints", np.pad(keypoints, ((0, slots - len(keypoints)), (0, 0), (0, 0))))
    return len(known["label"])


def _append_optical_flow(writer: arrays.Writer, frame: SourceFrame, t: int) -> None:
    for stride, optical_flow in frame.optical_flow.items():
        has_earlier = t >= stride  # the first frames of a clip have no earlier frame, and get zeros
        writer.append(f"optical_flow_{stride}", (optical_flow * has_earlier).astype(np.float16))
        writer.append(f"confidence_{stride}", (frame.visible[stride] * (255 * has_earlier)).astype(np.uint8))


@contextmanager
def _writing_frames(
    folder: Path, footage: Footage, attributes: dict[str, Any], *, as_video: bool
) -> Iterator[Callable[[Any], None]]:
    with arrays.writing(folder / "frames.zip", attributes) as writer:
        if as_video:
            rate, index = Fraction(footage.frames_per_second), attributes.setdefault("video", {})
            with stored.writing(folder / VIDEO, rate, index) as append:
                yield append
        else:
            yield partial(writer.append, "rgb")


def _empty_truth(name: str, height: int, width: int) -> np.ndarray:
    """Returns what is stored for a frame without this ground truth."""
    values: dict[str, np.ndarray] = {
        "label": np.full((height, width), VOID, np.uint8),
        "instance": np.zeros((height, width), np.uint16),
        "landmarks": np.full((68, 2), np.nan, np.float32),
        "irises": np.full((2, 2), np.nan, np.float32),
        "iuv": np.zeros((height, width, 3), np.uint8),
        "keypoints": np.zeros((0, 137, 3), np.float32),
    }
    return values[name]
