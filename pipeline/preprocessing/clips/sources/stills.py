"""`source.stills`: each labelled image of a folder is a sequence of its own, which clips/camera_moves.py animates."""

import hashlib
from collections.abc import Iterator
from dataclasses import replace
from math import ceil
from pathlib import PurePosixPath

from pipeline import params
from pipeline.errors import BadFootage, InputError
from pipeline.preprocessing.clips import trimming
from pipeline.preprocessing.clips.sources import SequenceParameters, SourceFrame, SourceSequence, sequence_name
from pipeline.preprocessing.clips.sources.pairing import stem
from pipeline.preprocessing.clips.sources.sequence_parameters import TestFrames


def split_folder(folder: SourceSequence) -> Iterator[SourceSequence]:
    """Yields a sequence for each image of the folder that has labels."""
    if folder.problem:
        yield folder
        return
    shared = folder.parameters | {"test_frames": "all" if folder.parameters["test_frames"] == "all" else 0}
    shared.pop("shots", None)
    for number, (t, label) in enumerate(folder.truth["label"].items()):
        image = folder.files[t]
        parameters = shared | {"still": stem(image)}
        truth = {name: {0: label} for name in folder.truth}
        if "masks" in shared:
            parameters["masks"] = {label: shared["masks"][label]}
            truth["masks"] = dict(enumerate(file for file, _ in shared["masks"][label]))
        if "shapes" in shared:
            parameters["shapes"] = shared["shapes"] | {"images": [shared["shapes"]["images"][number]]}
        yield SourceSequence(sequence_name(f"{folder.name}/{stem(image)}"), folder.kind, (image,), parameters, truth)


def as_bad_footage(frames: Iterator[SourceFrame]) -> Iterator[SourceFrame]:
    """Lets a dataset leave out a still whose label image is unusable."""
    try:
        yield from frames
    except InputError as error:
        raise BadFootage(str(error)) from None


def select(sequences: list[SourceSequence], p: params.Stills) -> list[SourceSequence]:
    """Holds stills out for testing, and limits their number. The hashes of their names decide which."""
    stills = sorted(
        (sequence for sequence in sequences if sequence.is_still),
        key=lambda still: hashlib.sha256(still.name.encode()).digest(),
    )
    train = [still for still in stills if still.parameters["test_frames"] != "all"]
    test = [still for still in stills if still.parameters["test_frames"] == "all"]
    held_out = train[: ceil(p.test_share * len(train))][: p.max_test]
    test += [replace(still, parameters=still.parameters | {"test_frames": "all"}) for still in held_out]
    chosen = [*train[len(held_out) :][: p.max_train], *test[: p.max_test]]
    videos = [sequence for sequence in sequences if not sequence.is_still]
    return [*sorted(chosen, key=lambda still: still.name), *videos]


def video_files(source: params.Frames, folders: set[str], files: list[str]) -> list[str]:
    """Returns those of `source.stills.videos` that are files, and not folders of images."""
    videos = [name for name in source.stills.videos if name not in folders] if source.stills else []
    if missing := sorted({*videos} - {*files}):
        raise InputError(f"source.stills.videos: {missing[0]} was not found in {source.path}: correct or remove it")
    return videos


def video_sequence(source: params.Frames, file: str, test_frames: TestFrames) -> SourceSequence:
    parameters: SequenceParameters = {
        "test_frames": test_frames,
        "frames_per_second": source.frames_per_second,
        "scene_threshold": source.scene_threshold,
    }
    name = sequence_name(PurePosixPath(file).with_suffix("").as_posix())
    return SourceSequence(name, "videos", (file,), parameters | trimming.parameters(source))
