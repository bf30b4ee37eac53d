"""`vid2vid new --stills`: tells folders of still images from the frames of videos, and chooses what is tested."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from math import ceil
from pathlib import Path
from statistics import median

import cv2
import numpy as np

from pipeline.errors import BadFootage, InputError, format_names
from pipeline.io import video
from pipeline.io.file_order import sort_by_number
from pipeline.io.images import read_frames
from pipeline.preprocessing.clips.published_splits import HELD_OUT
from pipeline.project.clip_length import STILL_FRAMES
from pipeline.project.raw_data.label_source import LabelledSequence
from pipeline.project.raw_data.sequence_table import SequenceRow
from pipeline.runtime.progress import notice, track
from pipeline.vision import warping

TEST_SHARE = 0.1
FRAMES_PER_SECOND = 15.0
PAIRS = 15
"""This many pairs of successive images are compared in a folder."""
SAMPLED_FOLDERS = 3
"""Without --stills, only this many folders are looked at."""
THUMBNAIL = (160, 120)
MIN_CORRELATION = 0.6
"""Between successive frames, warped and high-pass filtered. Videos give 0.7 to 0.9, a drive at 1 Hz about 0.3."""
COMPARED_STILLS = 200
SAME_IMAGE = 0.9
"""The least correlation between the detail of a still and of the video frame that it was saved from."""


def is_video(root: Path, images: list[str]) -> bool:
    """Returns whether optical flow explains most of the difference between successive images."""
    images = sort_by_number(images)
    starts = range(len(images) - 1)[:: ceil(len(images) / PAIRS) or 1]
    correlations = [_correlation(root / images[t], root / images[t + 1]) for t in starts]
    return bool(correlations) and median(correlations) > MIN_CORRELATION


def _thumbnail(rgb: np.ndarray) -> np.ndarray:
    return cv2.resize(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), THUMBNAIL, interpolation=cv2.INTER_AREA)


def _correlation(*files: Path) -> float:
    try:
        before, now = map(_thumbnail, read_frames(files))
    except BadFootage:  # the stage `clips` reports it
        return 0.0
    warped = warping.warped(before, warping.optical_flow(now, before), cv2.INTER_CUBIC)
    a, b = (image - cv2.GaussianBlur(image.astype(np.float32), (0, 0), 1) for image in (warped, now))
    return float((np.vdot(a, b) + 1) / (np.linalg.norm(a) * np.linalg.norm(b) + 1))  # flat images give 1


def _largest(sequences: Mapping[str, LabelledSequence]) -> list[LabelledSequence]:
    return sorted(sequences.values(), key=lambda sequence: -len(sequence.labels))[:SAMPLED_FOLDERS]


def unrelated_folders(root: Path, sequences: Mapping[str, LabelledSequence]) -> list[LabelledSequence]:
    """Returns those of the largest folders whose successive images are unrelated."""
    return [one for one in _largest(sequences) if len(one.labels) > 1 and not is_video(root, one.frames)]


def hold_most_labels(unrelated: list[LabelledSequence], sequences: Mapping[str, LabelledSequence]) -> bool:
    """Compares with the other sampled folders. One fast shot does not turn a collection of videos into stills."""
    return 2 * sum(len(one.labels) for one in unrelated) > sum(len(one.labels) for one in _largest(sequences))


def suggest_option(folders: str) -> None:
    notice(
        f"warning: successive images in {folders} seem unrelated. "
        "Read as a video, they teach the model to flicker: if they are still images, add --stills"
    )


def video_folders(root: Path, sequences: Mapping[str, LabelledSequence], rows: Sequence[SequenceRow]) -> list[str]:
    """Returns the folders that are videos. Folders that hold most of the labels are treated as stills."""
    long = [name for name, sequence in sequences.items() if len(sequence.frames) >= STILL_FRAMES]
    shown = track(long, "looking for videos" if len(long) > SAMPLED_FOLDERS else "", len(long))
    videos = {name for name in shown if is_video(root, sequences[name].frames)}
    label_counts = {name: len(sequence.labels) for name, sequence in sequences.items() if sequence.labels}
    return sorted(videos - _needed_as_stills(videos, label_counts, rows))


def _needed_as_stills(videos: set[str], label_counts: dict[str, int], rows: Sequence[SequenceRow]) -> set[str]:
    """Returns the labelled videos that cannot be held out for testing, because training would lose most labels."""
    labelled = set(label_counts)
    if labelled <= videos:
        return labelled
    tested = videos & labelled & {row.sequence for row in rows if not row.published}
    trained = labelled - tested - {row.sequence for row in rows if row.published in HELD_OUT}
    if sum(label_counts[name] for name in tested) <= sum(label_counts[name] for name in trained):
        return set()
    notice(
        f"The images in {format_names(sorted(tested))} look like video, but are used as stills, "
        "because they hold most of the labels"
    )
    return tested


def choose_splits(rows: Sequence[SequenceRow], videos: list[str]) -> None:
    """Tests on real videos, unless they were published for training. Published test stills are then left out."""
    tested = [row for row in rows if row.sequence in videos and row.published != "train"]
    for row in tested:
        row.split = "test"
    for row in (row for row in rows if row.sequence not in videos):
        if not row.has_labels:
            row.leave_out("without labels")
        elif tested and row.published in HELD_OUT:
            row.leave_out(f"published as {row.published}, but real video is tested")


def leave_out_leaks(
    root: Path, sequences: Mapping[str, LabelledSequence], *, rows: Sequence[SequenceRow], videos: list[str]
) -> None:
    """Leaves out each test video that contains one of a sample of the training stills."""
    tested = {row.sequence: row for row in rows if row.sequence in videos and row.split == "test"}
    folders = [row.sequence for row in rows if row.sequence not in videos and row.split not in ("test", "none")]
    stills = [root / file for folder in folders for file in sequences[folder].frames] if tested else []
    details = {}
    for file in stills[:: ceil(len(stills) / COMPARED_STILLS) or 1]:
        with suppress(BadFootage):  # the stage `clips` reports it
            details[file] = _detail(next(read_frames([file])))
    for name in tested if details else ():
        images = [root / file for file in sequences[name].frames] if name in sequences else []
        frames = read_frames(images) if images else video.frames(root / name)
        if still := _find_still(track(frames, f"comparing {name} with the stills", None), details):
            tested[name].leave_out(f"because it contains the training still {still.relative_to(root)}")


def _find_still(frames: Iterable[np.ndarray], details: dict[Path, np.ndarray]) -> Path | None:
    known = np.array([*details.values()])
    with suppress(InputError):  # a damaged video is reported later
        for rgb in frames:
            correlations = known @ _detail(rgb)
            if correlations.max() > SAME_IMAGE:
                return [*details][correlations.argmax()]
    return None


def _detail(rgb: np.ndarray) -> np.ndarray:
    """Returns the high-pass filtered thumbnail as a unit vector."""
    grey = _thumbnail(rgb).astype(np.float32)
    detail = (grey - cv2.GaussianBlur(grey, (0, 0), 2)).ravel()
    return np.asarray(detail / (np.linalg.norm(detail) + 1))
