"""The unpacked archives of ApolloScape's scene parsing data: roadNN_ins and roadNN_seg.

    road01_ins/ColorImage/Record001/Camera 5/170908_061502408_Camera_5.jpg
    road01_ins/Label/Record001/Camera 5/170908_061502408_Camera_5_bin.png           class ids
    road01_ins/Label/Record001/Camera 5/170908_061502408_Camera_5_instanceIds.png   objects; only in roadNN_ins

Each camera of a record is a sequence. The published lists, such as road01_ins_train.lst, decide its split: `val` is
for testing, and `test`, whose labels are hidden, is not used. Of other records, the even ones are for testing.
"""

import re
from collections.abc import Collection, Iterator
from datetime import datetime
from functools import partial
from itertools import groupby, pairwise
from operator import itemgetter
from pathlib import Path
from statistics import median_low

from pipeline import params, paths
from pipeline.errors import InputError, suppress_unless_encoding
from pipeline.io import palettes
from pipeline.io.annotations import instance_files
from pipeline.preprocessing.clips.sources import (
    Footage,
    SequenceParameters,
    SourceSequence,
    format_rate,
    image_files,
    sequence_name,
)
from pipeline.preprocessing.clips.sources.street_downloads import label_coding, label_images, lacking
from pipeline.runtime.text import read_text

FILE = r"(?:.*/)?(road\d+_(?:ins|seg))/%s/(Record(\d+)/Camera[ _]\d)/(\d{6}_\d{9})_Camera_\d%s"
"""Groups: 1 top folder, 2 record and camera, 3 number of the record, 4 date and time."""
IMAGE, LABEL = re.compile(FILE % ("ColorImage", r"\.(?:jpe?g|png)")), re.compile(FILE % ("Label", r"_bin\.png"))
LIST = re.compile(r"(?:.*/)?road\d+_(?:ins|seg)_(train|val|test)\.lst")
Frame = tuple[str, ...]
"""Top folder, record and camera, date and time."""
SKY = 17
MAX_UNMATCHED = 0.01
"""The share of images or labels that may lack the other. Users report a few such files in whole downloads."""
PUBLISHED = 146_997
"""The number of frames in all archives."""

PUBLISHED_IDS = (
    *((0,), (1,), (SKY,)),
    *((33, 161), (34, 162), (35, 163), (36, 164), (37, 165), (38, 166), (39, 167), (40, 168)),
    *((49,), (50,), (65,), (66,), (67,), (81,), (82,), (83,), (84,), (85,), (86,), (97,), (98,), (99,), (100,), (113,)),
)
"""For each class of our palette, in the order of its ids, the ids in the label images.
The second one is for groups of objects."""

SINGLE_OBJECTS = range(33_000, 41_000)
"""Instance ids of single objects: 1000 * class id in the label images + n. They differ from frame to frame."""

LONGEST_GAP = 2.0
"""In seconds. The camera takes no pictures while the car stands still. After a longer stop, a new clip begins."""


def find_sequences(source: params.Apolloscape, files: list[str]) -> list[SourceSequence]:
    split_of, palette, all_files = _listed_splits(source, files), palettes.load("apolloscape"), set(files)
    images, labels = (_by_frame(pattern, files, split_of) for pattern in (IMAGE, LABEL))
    truth = {"label": {frame: labels[frame][0] for frame in sorted(labels)}}
    instances = {frame: file.replace("_bin.png", "_instanceIds.png") for frame, file in truth["label"].items()}
    truth["instance"] = {frame: file for frame, file in instances.items() if file in all_files}
    sequences = []
    for road, frames in groupby(sorted(images), key=itemgetter(0)):  # only some archives lack the sky
        coding = label_coding(
            source.path, [file for frame, file in truth["label"].items() if frame[0] == road], palette, SKY
        )
        shared = coding | {"palette": palette.as_attributes()}
        for _, of_camera in groupby(frames, key=itemgetter(1)):
            sequences.append(_make_sequence([images[frame] for frame in of_camera], truth, split_of, shared))
    return sequences


def _listed_splits(source: params.Apolloscape, files: list[str]) -> dict[str, str]:
    """Returns the split of each frame in the published lists, by its date and time."""
    split_of: dict[str, str] = {}
    for match in filter(None, map(LIST.fullmatch, files)):
        with suppress_unless_encoding(InputError):  # the footage is absent
            text = read_text(paths.raw(source.path) / match[0])
            split_of |= dict.fromkeys(re.findall(r"\d{6}_\d{9}", text), match[1])
    return split_of


def _by_frame(pattern: re.Pattern[str], files: list[str], split_of: dict[str, str]) -> dict[Frame, re.Match[str]]:
    """Returns the images or labels in use. Of copies, it takes the shortest path."""
    matches = filter(None, map(pattern.fullmatch, sorted(files, key=lambda file: (file.endswith(".jpg"), -len(file)))))
    return {match.group(1, 2, 4): match for match in matches if split_of.get(match[4]) != "test"}


def count_published(sequences: list[SourceSequence]) -> str:
    return f"{sum(len(sequence.files) for sequence in sequences):,} of ApolloScape's {PUBLISHED:,} frames"


def incomplete(source: params.Apolloscape, files: list[str], needed: Collection[str]) -> Iterator[str]:
    """Compares the images with their labels. `needed`: the kinds of ground truth in use."""
    split_of = _listed_splits(source, files)
    images, labels = (_by_frame(pattern, files, split_of).keys() for pattern in (IMAGE, LABEL))
    unlabelled = images - labels if "label" in needed else set()
    for what, frames in {"images without labels": unlabelled, "labels without images": labels - images}.items():
        if len(frames) > MAX_UNMATCHED * len(images):
            yield from lacking(source.path, what, [f"{road}/{camera}" for road, camera, _ in frames], "their archives")


def open_sequence(sequence: SourceSequence, root: Path) -> Footage:
    new_ids = {old: id_ for id_, group in enumerate(PUBLISHED_IDS) for old in group}
    readers: image_files.Readers = {
        "label": label_images(sequence, root, new_ids).read,
        "instance": partial(instance_files.read_instance_ids, single=SINGLE_OBJECTS),
    }
    return image_files.open_images(sequence, root, readers)


def _make_sequence(
    images: list[re.Match[str]],
    all_truth: dict[str, dict[Frame, str]],
    split_of: dict[str, str],
    shared: SequenceParameters,
) -> SourceSequence:
    frames = [image.group(1, 2, 4) for image in images]
    truth = {
        field: {t: files[frame] for t, frame in enumerate(frames) if frame in files}
        for field, files in all_truth.items()
    }
    times = [datetime.strptime(image[4], "%y%m%d_%H%M%S%f") for image in images]
    gaps = [(later - earlier).total_seconds() for earlier, later in pairwise(times)]
    # The real rate varies with the speed of the car, because the camera takes a picture every metre.
    frames_per_second = format_rate(1 / max(median_low(gaps), 0.001)) if gaps else "1/1"
    listed = {split_of[image[4]] for image in images if image[4] in split_of}
    is_test = "val" in listed if listed else int(images[0][3]) % 2 == 0
    parameters: SequenceParameters = {
        "test_frames": "all" if is_test else 0,
        "frames_per_second": frames_per_second,
        "shots": [t for t, gap in enumerate(gaps, start=1) if gap > LONGEST_GAP],
    }
    name = sequence_name(f"{images[0][1]}/{images[0][2]}")
    return SourceSequence(name, "apolloscape", tuple(image[0] for image in images), parameters | shared, truth)
