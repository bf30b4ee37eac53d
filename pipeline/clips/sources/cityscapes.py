"""The unpacked zip files of Cityscapes: leftImg8bit_sequence, gtFine and the three videos in leftImg8bit/demoVideo.

A snippet has 30 frames; only the 20th has labels and instances.
`train` is used for training, `val` and the demo videos for testing. `test` has no labels and is not used.
"""

import re
from functools import partial
from itertools import groupby
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from pipeline import params
from pipeline.clips.sources import Footage, SequenceParameters, SourceSequence, image_files, sequence_name
from pipeline.io import palettes
from pipeline.io.annotations import instance_files

SNIPPET = 30
"""Frames of a snippet."""
ANNOTATED = 19
"""Index of the annotated frame in its snippet."""
SINGLE_OBJECTS = range(1000, 2**16)
"""Instance ids of single objects: 1000 * class id + n.
Smaller ids are class ids of groups and of areas such as road."""

TRAIN, VAL, DEMO = "leftImg8bit_sequence/train", "leftImg8bit_sequence/val", "leftImg8bit/demoVideo"
IMAGE = re.compile(rf"(?:.*/)?({TRAIN}|{VAL}|{DEMO})/(\w+)/(\2_\d{{6}})_(\d{{6}})_leftImg8bit\.png")


class Image(NamedTuple):
    """The file of a frame, with what its path says."""

    subset: str
    """TRAIN, VAL or DEMO"""
    sequence: str
    """City and number, such as aachen_000000."""
    number: int
    file: str


def find_sequences(source: params.Cityscapes, files: list[str]) -> list[SourceSequence]:
    truth_files = {PurePosixPath(file).name: file for file in files if "gtFine" in file}
    palette = palettes.load("cityscapes").as_attributes()
    return [_make_sequence(source, snippet, truth_files, palette) for snippet in snippets(files)]


def open_sequence(sequence: SourceSequence, root: Path) -> Footage:
    return image_files.open_images(
        sequence, root, {"instance": partial(instance_files.read_instance_ids, single=SINGLE_OBJECTS)}
    )


def snippets(files: list[str]) -> list[list[Image]]:
    """Groups the images into snippets.

    In some cities, a sequence has many of them, with gaps in the frame numbers between them.
    """
    images = sorted(Image(m[1], m[3], int(m[4]), file) for file in files if (m := IMAGE.fullmatch(file)))
    # Within a run of consecutive frames, number - position is constant.
    runs = groupby(enumerate(images), key=lambda pair: (pair[1].subset, pair[1].sequence, pair[1].number - pair[0]))
    return [[image for _, image in run] for _, run in runs]


def _make_sequence(
    source: params.Cityscapes, snippet: list[Image], truth_files: dict[str, str], palette: dict[str, object]
) -> SourceSequence:
    first, is_demo = snippet[0], snippet[0].subset == DEMO
    # A snippet is named after its annotated frame, like the files in gtFine. Demo videos have no annotated frame.
    name = f"{first.sequence}_{first.number + (0 if is_demo else ANNOTATED):06d}"
    file_of = {
        field: truth_files.get(f"{name}_gtFine_{kind}.png")
        for field, kind in (("label", "labelIds"), ("instance", "instanceIds"))
    }
    truth = {field: {ANNOTATED: file} for field, file in file_of.items() if file}
    problem = ""
    if not is_demo and len(snippet) != SNIPPET:
        problem = f"{first.file}: this snippet has {len(snippet)} frames instead of {SNIPPET}: unpack the city again"
    parameters: SequenceParameters = {
        "test_frames": 0 if first.subset == TRAIN else "all",
        "frames_per_second": "17/1",
        "palette": palette,
    }
    return SourceSequence(
        sequence_name(name), source.kind, tuple(image.file for image in snippet), parameters, truth, problem
    )
