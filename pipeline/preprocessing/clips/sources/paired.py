"""The folder layout of NVIDIA's vid2vid code. `train_B` and `test_B` hold frames; other folders hold the ground truth:

    train_B      frames            train_A          label maps (ids)
                                   train_inst       instances, optional
    train_img    frames            train_keypoints  68 face landmarks, one line `x,y` each
                                   train_irises     the centres of both irises, likewise
                                   train_openpose   OpenPose's JSON files
                                   train_densepose  DensePose's images

Each folder has a subfolder for each sequence, or the files of a single sequence. A file belongs to the frame with its
number, if `source.use_numbers` is on and they share their numbers. Otherwise, the n-th file belongs to the n-th frame.
Test sequences without frames are ignored: there is nothing to compare a generated video with.
"""

from dataclasses import replace
from pathlib import Path, PurePosixPath

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.io import tables
from pipeline.io.annotations.instance_files import NO_OBJECT, InstanceImages, find_background_id
from pipeline.io.file_order import frames_after_gaps, sort_by_number
from pipeline.io.images.files import IMAGES, group_by_folder
from pipeline.io.palettes import class_lists
from pipeline.preprocessing.clips import splits
from pipeline.preprocessing.clips.sources import (
    Footage,
    SourceSequence,
    format_rate,
    image_files,
    pairing,
    sequence_name,
)
from pipeline.preprocessing.clips.sources.sequence_parameters import SequenceParameters, copy_settings
from pipeline.runtime.progress import notice

FRAMES = {"B": ("A", "inst"), "img": ("keypoints", "irises", "openpose", "densepose")}
"""Folder of frames -> folders of their ground truth. All names are without `train_` or `test_`."""

TRUTH = {
    "A": "label",
    "inst": "instance",
    "keypoints": "landmarks",
    "irises": "irises",
    "openpose": "keypoints",
    "densepose": "iuv",
}
"""Folder -> field of SourceFrame."""

ENDINGS = {"keypoints": (".txt",), "irises": (".txt",), "openpose": (".json",)}
"""Extensions of files that are not images."""

SETTINGS = "vid2vid.yaml"
"""A file beside the folders, with the settings that read an exported dataset as it was."""


def find_sequences(source: params.Paired, files: list[str]) -> list[SourceSequence]:
    sequences = [
        sequence
        for split in ("train", "test")
        for frames_folder in FRAMES
        for sequence in _find_in_folder(source, files, split, frames_folder)
    ]
    if not sequences:
        raise InputError(
            f"source.path: there is no train_B, test_B, train_img or test_img with images in {source.path}"
        )
    pairing.say_gaps([sequence.files for sequence in sequences], use_numbers=source.use_numbers)
    if source.no_instance is None and no_instance(sequences, paths.raw(source.path)) == 0:
        return find_sequences(source.model_copy(update={"no_instance": 0}), files)
    return sequences


def no_instance(sequences: list[SourceSequence], root: Path) -> int:
    """Returns the value that the instance images have where there is no object."""
    return find_background_id(
        [file for sequence in sequences for file in image_files.truth_files(sequence, root, "instance")[:1]]
    )


def open_sequence(sequence: SourceSequence, root: Path) -> Footage:
    linked = sequence.parameters.get("instances_linked", False)
    background = sequence.parameters.get("no_instance", NO_OBJECT)
    instances = InstanceImages(
        image_files.truth_files(sequence, root, "instance"), zero_is_object=background != 0, exact=linked
    )
    return replace(image_files.open_images(sequence, root, {"instance": instances.read}), instances_linked=linked)


def _find_in_folder(source: params.Paired, files: list[str], split: str, frames_folder: str) -> list[SourceSequence]:
    """Finds the sequences in one folder of frames. `frames_folder` is its name without the split: a key of FRAMES."""
    frames = group_by_folder(files, f"{split}_{frames_folder}")
    palette = class_lists.load(source.palette).as_attributes() if frames_folder == "B" and source.palette else None
    folders = FRAMES[frames_folder] if frames_folder == "img" or palette else ()
    # folder of ground truth -> sequence -> its files
    truth = {folder: group_by_folder(files, f"{split}_{folder}", ENDINGS.get(folder, IMAGES)) for folder in folders}
    # Only label maps are required.
    truth = {folder: by_name for folder, by_name in truth.items() if by_name or folder == "A"}
    has_tests = any(file.startswith(tuple(f"test_{folder}/" for folder in FRAMES)) for file in files)
    common: SequenceParameters = {
        "test_frames": "all" if split == "test" else splits.at_end(source, has_tests=has_tests),
        "frames_per_second": format_rate(source.frames_per_second),
        "palette": palette,
    }
    if "inst" in truth:
        common |= copy_settings(source, {"instances_linked"}, omit_defaults=True)
        if source.no_instance == 0:
            common["no_instance"] = 0
    result, unpaired = [], []
    sequences = {*frames} if split == "test" else {*frames}.union(*truth.values())
    for sequence in sorted(sequences):
        images = sort_by_number(frames.get(sequence, []))
        groups = {folder: sort_by_number(by_name.get(sequence, [])) for folder, by_name in truth.items()}
        pairs = {
            folder: _pair_files(source, f"{split}_{folder}/{sequence}".removesuffix("/."), groups[folder], images)
            for folder in groups
        }
        problem = next(filter(None, (problem for _, problem in pairs.values())), "")
        if not problem:
            images = [image for image in images if all(image in by_name for by_name, _ in pairs.values())]
            used = {folder: [by_name[image] for image in images] for folder, (by_name, _) in pairs.items()}
            unpaired += sorted({*frames.get(sequence, [])}.union(*groups.values()).difference(images, *used.values()))
            groups = used
        numbered = {TRUTH[folder]: dict(enumerate(group)) for folder, group in groups.items()}
        name = sequence_name(split if sequence == "." else f"{split}-{sequence}")
        after_gaps = frames_after_gaps(images) if source.use_numbers else []
        parameters = common | image_files.parameters(images, after_gaps)
        result.append(SourceSequence(name, source.kind, tuple(images), parameters, numbered, problem))
    pairing.say_unpaired(unpaired)
    return result


def _pair_files(source: params.Paired, folder: str, group: list[str], frames: list[str]) -> tuple[dict[str, str], str]:
    """Returns frame -> its file in `folder`, and why the files do not match the frames, or an empty string."""
    by_order = dict(zip(frames, group, strict=False))
    by_number = pairing.partners(frames, group)
    shifted = pairing.shift_problem(frames, group, by_number)
    if source.use_numbers and by_number:
        return by_number, shifted
    problem = _pairing_problem(folder, group, frames)
    if by_number and by_number != by_order and not (problem or shifted):
        notice(
            f"The files in {folder} have other numbers than their frames, but are paired by their order, "
            f"unless you {pairing.TURN_ON}"
        )
    return by_order, problem


def _pairing_problem(folder: str, group: list[str], frames: list[str]) -> str:
    """Returns why the files do not match the frames, or an empty string."""
    if len(group) != len(frames):
        return f"{folder} has {len(group)} files for {len(frames)} frames: each frame needs one"
    names, wanted = (
        {tables.normalize_name(PurePosixPath(file).stem).removesuffix("_keypoints") for file in files}
        for files in (group, frames)
    )
    if names & wanted and names != wanted:
        return f"{folder}: its file names do not match those of the frames, for example {min(names ^ wanted)}"
    return ""
