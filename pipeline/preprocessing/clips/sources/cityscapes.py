"""The unpacked zip files of Cityscapes.

The paper's data is leftImg8bit_sequence and gtFine. A snippet has 30 frames; only the 20th has labels and instances.
`train` is used for training, `val` and the three demo videos for testing. `test` has no labels and is not used.

The usual download has only the labelled frames, in leftImg8bit: see `source.stills` and `source.single_images`.
"""

import re
from collections.abc import Collection, Iterator
from dataclasses import replace
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

from pipeline import params
from pipeline.io import manifest, palettes
from pipeline.io.annotations import instance_files
from pipeline.preprocessing.clips.sources import Footage, SequenceParameters, SourceSequence, image_files, sequence_name
from pipeline.preprocessing.clips.sources.street_downloads import label_coding, label_images, lacking

SNIPPET = 30
"""Frames of a snippet."""
ANNOTATED = 19
"""Index of the annotated frame in its snippet."""
SINGLE_OBJECTS = range(1000, 2**16)
"""Instance ids of single objects: 1000 * class id + n.
Smaller ids are class ids of groups and of areas such as road."""

TRAIN, VAL, DEMO = "leftImg8bit_sequence/train", "leftImg8bit_sequence/val", "leftImg8bit/demoVideo"
IMAGE_SPLITS = {"leftImg8bit/train": manifest.TRAIN_IMAGE, "leftImg8bit/val": manifest.TEST_IMAGE}
"""The folders of the single images, with their splits."""
SUBSETS = "|".join([TRAIN, VAL, DEMO, *IMAGE_SPLITS])
IMAGE = re.compile(rf"(?:.*/)?({SUBSETS})/(\w+)/(\2_\d{{6}})_(\d{{6}})_leftImg8bit\.(?:png|jpe?g)")
LABELS, TRAINING_LABELS, INSTANCES = "_gtFine_labelIds.png", "_gtFine_labelTrainIds.png", "_gtFine_instanceIds.png"
PUBLISHED = 2975
"""The number of snippets, or of labelled images, in `train`."""

SEQUENCES_ZIP, IMAGES_ZIP = "leftImg8bit_sequence_trainvaltest.zip", "leftImg8bit_trainvaltest.zip"
LABELS_ZIP, DEMO_ZIP = "gtFine_trainvaltest.zip", "leftImg8bit_demoVideo.zip"
ARCHIVES = {
    SEQUENCES_ZIP: "leftImg8bit_sequence/",
    IMAGES_ZIP: "leftImg8bit/train/",
    LABELS_ZIP: "gtFine/",
    DEMO_ZIP: f"{DEMO}/",
}
"""Each archive, with a folder that only it has."""


class Image(NamedTuple):
    """The file of a frame, with what its path says."""

    subset: str
    """TRAIN, VAL, DEMO, or one of IMAGE_SPLITS."""
    sequence: str
    """City and number, such as aachen_000000."""
    number: int
    file: str

    @property
    def name(self) -> str:
        return f"{self.sequence}_{self.number:06d}"


def find_sequences(source: params.Cityscapes, files: list[str]) -> list[SourceSequence]:
    sequences = _group_images(source, _images(files), _truth_files(files))
    labels = [file for sequence in sequences for file in sequence.truth.get("label", {}).values()]
    coding = label_coding(source.path, labels, palettes.load("cityscapes"))
    if labels and labels[0].endswith(TRAINING_LABELS):
        coding = {"training_ids": True}
    return [replace(one, parameters=one.parameters | coding) if one.truth else one for one in sequences]


def _images(files: list[str]) -> list[Image]:
    """Returns the sorted images. Of copies, it takes the PNG file with the shortest path."""
    best_last = sorted(files, key=lambda file: (file.endswith(".png"), -len(file)))
    images = (Image(m[1], m[3], int(m[4]), file) for file in best_last if (m := IMAGE.fullmatch(file)))
    return sorted({image[:3]: image for image in images}.values())


def _truth_files(files: list[str]) -> dict[str, str]:
    """Returns the files of gtFine by their names. Copies in a folder of another name may be converted, so they lose."""
    truth = [file for file in files if "gtFine" in file]
    truth.sort(key=lambda file: ("/gtFine/" in f"/{file}", -file.count("/")))
    ending = LABELS if any(file.endswith(LABELS) for file in truth) else TRAINING_LABELS
    return {file.rpartition("/")[2].replace(ending, LABELS): file for file in truth}


def _group_images(source: params.Cityscapes, images: list[Image], truth_files: dict[str, str]) -> list[SourceSequence]:
    shared: SequenceParameters = {"frames_per_second": "17/1", "palette": palettes.load("cityscapes").as_attributes()}
    if not (source.single_images or source.stills):
        snippets = _split_at_gaps([image for image in images if image.subset not in IMAGE_SPLITS])
        return [_video(frames, truth_files, shared, is_test=frames[0].subset != TRAIN) for frames in snippets]
    demos = _split_at_gaps([image for image in images if image.subset == DEMO])
    singles = [_single_image(image, truth_files, shared) for image in images if image.subset in IMAGE_SPLITS]
    singles = [single for single in singles if "label" in single.truth]
    if not source.stills:
        videos = [_video(frames, {}, shared, is_test=frames[0].sequence == demos[0][0].sequence) for frames in demos]
        return [*videos, *singles]
    train = [_as_still(single) for single in singles if single.parameters["image_split"] == manifest.TRAIN_IMAGE]
    val = [single for single in singles if single.parameters["image_split"] == manifest.TEST_IMAGE]
    test = [_video(frames, {}, shared, is_test=True) for frames in demos] or [_as_still(single) for single in val]
    return [*train, *test, *val]


def open_sequence(sequence: SourceSequence, root: Path) -> Footage:
    instances = partial(instance_files.read_instance_ids, single=SINGLE_OBJECTS)
    return image_files.open_images(sequence, root, {"label": label_images(sequence, root).read, "instance": instances})


def count_published(sequences: list[SourceSequence]) -> str:
    training = [one for one in sequences if not one.parameters["test_frames"] and DEMO not in one.files[0]]
    kind = "snippets" if any(TRAIN in one.files[0] for one in training) else "images"
    return f"{len(training):,} of Cityscapes' {PUBLISHED:,} training {kind}"


def incomplete(source: params.Cityscapes, files: list[str], needed: Collection[str]) -> Iterator[str]:
    """Compares the images of `train` and `val` with their labels. `needed`: the kinds of ground truth in use."""
    uses_images = source.single_images or source.stills
    if not uses_images and has_moved_snippets(files):
        yield f"{source.path} has its snippets in leftImg8bit: move its train and val to leftImg8bit_sequence"
        return
    subsets, kind, archive = (
        (IMAGE_SPLITS, "images", IMAGES_ZIP) if uses_images else ((TRAIN, VAL), "snippets", SEQUENCES_ZIP)
    )
    images, truth = [image for image in _images(files) if image.subset in subsets], _truth_files(files)
    runs = _split_at_gaps(images)
    annotated = [run[ANNOTATED] for run in runs if len(run) == SNIPPET]
    if uses_images:  # a short snippet is a problem of its own sequence
        annotated += [image for run in runs if len(run) != SNIPPET for image in run]
    for field, ending in {"label": LABELS, "instance": INSTANCES}.items():
        cities = [_city(image.sequence) for image in annotated if image.name + ending not in truth]
        is_optional = field == "instance" and len(cities) == len(annotated)
        if field in needed and not is_optional:
            yield from lacking(source.path, f"{kind} without {field}s", cities, LABELS_ZIP)
    present = {image.name + LABELS for image in images}
    if not uses_images:  # a snippet may end before its annotated frame
        present |= {run[0]._replace(number=run[0].number + ANNOTATED).name + LABELS for run in runs}
    labels = [name for name, file in truth.items() if name.endswith(LABELS) and re.search("/(train|val)/", file)]
    yield from lacking(
        source.path, f"labels without {kind}", [_city(name) for name in labels if name not in present], archive
    )


def has_moved_snippets(files: list[str]) -> bool:
    """Returns whether leftImg8bit has the snippets of leftImg8bit_sequence: 30 frames, of which one has labels."""
    truth = _truth_files(files)
    runs = _split_at_gaps(_images(files)) if SEQUENCES_ZIP not in unpacked_archives(files) else []
    return any(len(run) == SNIPPET and sum(image.name + LABELS in truth for image in run) == 1 for run in runs)


def _city(name: str) -> str:
    return re.split(r"_\d{6}", name)[0]


def unpacked_archives(files: list[str]) -> list[str]:
    return [archive for archive, folder in ARCHIVES.items() if any(f"/{folder}" in f"/{file}" for file in files)]


def missing_archives(source: params.Cityscapes, files: list[str]) -> str:
    """Returns a sentence that says which archives are there, and which to add."""
    present = unpacked_archives(files)
    needed = [IMAGES_ZIP, LABELS_ZIP, DEMO_ZIP] if source.single_images else [SEQUENCES_ZIP, LABELS_ZIP]
    if source.stills:
        needed = [IMAGES_ZIP, LABELS_ZIP]
    missing = [archive for archive in needed if archive not in present]
    found = f"{source.path} has the files of {' and '.join(present) or 'no archive of Cityscapes'}"
    if not missing:
        return f"{found}, but some are missing: unpack them again"
    advice = f"{found}: unpack {' and '.join(missing)} there"
    if SEQUENCES_ZIP in missing:
        return f"{advice}, or use {IMAGES_ZIP}, {LABELS_ZIP} and {DEMO_ZIP}, and set source.single_images to true"
    return advice


def _split_at_gaps(images: list[Image]) -> list[list[Image]]:
    """Groups sorted images into snippets or videos.

    In some cities, a sequence has many snippets, with gaps in the frame numbers between them.
    """
    # Within a run of consecutive frames, number - position is constant.
    runs = groupby(enumerate(images), key=lambda pair: (pair[1].subset, pair[1].sequence, pair[1].number - pair[0]))
    return [[image for _, image in run] for _, run in runs]


def _video(
    frames: list[Image], truth_files: dict[str, str], shared: SequenceParameters, *, is_test: bool
) -> SourceSequence:
    first, is_demo = frames[0], frames[0].subset == DEMO
    # A snippet is named after its annotated frame, like the files in gtFine. Demo videos have no annotated frame.
    name = f"{first.sequence}_{first.number + (0 if is_demo else ANNOTATED):06d}"
    problem = ""
    if not is_demo and len(frames) != SNIPPET:
        problem = f"{first.file}: this snippet has {len(frames)} frames instead of {SNIPPET}: unpack the city again"
    parameters = shared | {"test_frames": "all" if is_test else 0}
    files, truth = tuple(image.file for image in frames), _truth(name, ANNOTATED, truth_files)
    return SourceSequence(sequence_name(name), "cityscapes", files, parameters, truth, problem)


def _single_image(image: Image, truth_files: dict[str, str], shared: SequenceParameters) -> SourceSequence:
    name, split = image.name, IMAGE_SPLITS[image.subset]
    parameters = shared | {"test_frames": "all" if split == manifest.TEST_IMAGE else 0, "image_split": split}
    return SourceSequence(sequence_name(name), "cityscapes", (image.file,), parameters, _truth(name, 0, truth_files))


def _as_still(image: SourceSequence) -> SourceSequence:
    """The still gets another name, because an image of `val` is also scored as it is."""
    parameters = image.parameters | {"still": image.name}
    del parameters["image_split"]
    return replace(image, name=f"{image.name}-still", parameters=parameters)


def _truth(name: str, t: int, truth_files: dict[str, str]) -> dict[str, dict[int, str]]:
    """Returns `SourceSequence.truth` for a sequence whose frame `t` is the annotated image with this name."""
    names = {"label": name + LABELS, "instance": name + INSTANCES}
    return {field: {t: truth_files[file]} for field, file in names.items() if file in truth_files}
