"""The unpacked archives of ApolloScape's scene parsing data: roadNN_ins and roadNN_seg.

    road01_ins/ColorImage/Record001/Camera 5/170908_061502408_Camera_5.jpg
    road01_ins/Label/Record001/Camera 5/170908_061502408_Camera_5_bin.png           class ids
    road01_ins/Label/Record001/Camera 5/170908_061502408_Camera_5_instanceIds.png   objects; only in roadNN_ins

Each camera of a record is a sequence. Records with an even number are for testing, the others for training.
"""

import re
from datetime import datetime
from functools import partial
from itertools import pairwise
from pathlib import Path, PurePosixPath
from statistics import median_low

from pipeline import params
from pipeline.io import palettes
from pipeline.io.annotations import instance_files
from pipeline.io.annotations.label_files import LabelImages
from pipeline.preprocessing.clips.sources import (
    Footage,
    SequenceParameters,
    SourceSequence,
    format_rate,
    image_files,
    sequence_name,
)

IMAGE = re.compile(r"(?:.*/)?(road\d+_(?:ins|seg))/ColorImage/(Record(\d+)/Camera \d)/(\d{6}_\d{9})_Camera_\d\.jpg")
"""Groups: 1 top folder, 2 record and camera, 3 number of the record, 4 date and time."""

PUBLISHED_IDS = (
    *((0,), (1,), (17,)),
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
    sequences: dict[str, list[re.Match[str]]] = {}
    for match in sorted(filter(None, map(IMAGE.fullmatch, files)), key=lambda match: match[4]):
        sequences.setdefault(f"{match[1]}/{match[2]}", []).append(match)
    palette, all_files = palettes.load("apolloscape").as_attributes(), set(files)
    return [_make_sequence(source, name, sequences[name], all_files, palette) for name in sorted(sequences)]


def open_sequence(sequence: SourceSequence, root: Path) -> Footage:
    palette = palettes.load("apolloscape")
    new_ids = {old: id_ for id_, group in enumerate(PUBLISHED_IDS) for old in group}
    labels = LabelImages(image_files.truth_files(sequence, root, "label"), palette, new_ids)
    readers: image_files.Readers = {
        "label": labels.read,
        "instance": partial(instance_files.read_instance_ids, single=SINGLE_OBJECTS),
    }
    return image_files.open_images(sequence, root, readers)


def _make_sequence(
    source: params.Apolloscape, name: str, images: list[re.Match[str]], all_files: set[str], palette: dict[str, object]
) -> SourceSequence:
    truth: dict[str, dict[int, str]] = {"label": {}, "instance": {}}
    for t, image in enumerate(images):
        label = PurePosixPath(image[0].replace("/ColorImage/", "/Label/"))
        for field, ending in {"label": "bin", "instance": "instanceIds"}.items():
            file = str(label.with_name(f"{label.stem}_{ending}.png"))
            if file in all_files:
                truth[field][t] = file
    times = [datetime.strptime(image[4], "%y%m%d_%H%M%S%f") for image in images]
    gaps = [(later - earlier).total_seconds() for earlier, later in pairwise(times)]
    # The real rate varies with the speed of the car, because the camera takes a picture every metre.
    frames_per_second = format_rate(1 / max(median_low(gaps), 0.001)) if gaps else "1/1"
    parameters: SequenceParameters = {
        "test_frames": 0 if int(images[0][3]) % 2 else "all",
        "frames_per_second": frames_per_second,
        "shots": [t for t, gap in enumerate(gaps, start=1) if gap > LONGEST_GAP],
        "palette": palette,
    }
    return SourceSequence(sequence_name(name), source.kind, tuple(image[0] for image in images), parameters, truth)
