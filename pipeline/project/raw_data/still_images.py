"""`vid2vid new --stills`: tells folders of still images from the frames of videos, and chooses what is tested."""

from collections.abc import Mapping, Sequence
from math import ceil
from pathlib import Path
from statistics import median

import cv2
import numpy as np

from pipeline.errors import BadFootage, format_names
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


def is_video(root: Path, images: list[str]) -> bool:
    """Returns whether optical flow explains most of the difference between successive images."""
    images = sort_by_number(images)
    starts = range(len(images) - 1)[:: ceil(len(images) / PAIRS) or 1]
    correlations = [_correlation(root / images[t], root / images[t + 1]) for t in starts]
    return bool(correlations) and median(correlations) > MIN_CORRELATION


def _correlation(*files: Path) -> float:
    try:
        grey = [cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY) for rgb in read_frames(files)]
    except BadFootage:  # the stage `clips` reports it
        return 0.0
    before, now = (cv2.resize(image, THUMBNAIL, interpolation=cv2.INTER_AREA) for image in grey)
    warped = warping.warped(before, warping.optical_flow(now, before), cv2.INTER_CUBIC)
    a, b = (image - cv2.GaussianBlur(image.astype(np.float32), (0, 0), 1) for image in (warped, now))
    return float((np.vdot(a, b) + 1) / (np.linalg.norm(a) * np.linalg.norm(b) + 1))  # flat images give 1


def unrelated_folders(root: Path, sequences: Mapping[str, LabelledSequence]) -> list[str]:
    """Returns those of the largest folders whose successive images are unrelated."""
    largest = sorted(sequences.values(), key=lambda sequence: -len(sequence.labels))[:SAMPLED_FOLDERS]
    stills = [sequence for sequence in largest if len(sequence.labels) > 1 and not is_video(root, sequence.frames)]
    return [str((root / sequence.frames[0]).parent) for sequence in stills]


def suggest_option(folders: list[str]) -> None:
    notice(
        f"warning: successive images in {format_names(folders)} seem unrelated. "
        "Read as a video, they teach the model to flicker: if they are still images, add --stills"
    )


def video_folders(root: Path, sequences: Mapping[str, LabelledSequence]) -> list[str]:
    """Returns the folders that are videos. If that leaves no stills, all labelled folders are stills, as asked."""
    long = [name for name, sequence in sequences.items() if len(sequence.frames) >= STILL_FRAMES]
    shown = track(long, "looking for videos" if len(long) > SAMPLED_FOLDERS else "", len(long))
    videos = {name for name in shown if is_video(root, sequences[name].frames)}
    labelled = {name for name, sequence in sequences.items() if sequence.labels}
    return sorted(videos if labelled - videos else videos - labelled)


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
