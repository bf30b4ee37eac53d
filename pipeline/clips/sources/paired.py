"""The folder layout of NVIDIA's vid2vid code. `train_B` and `test_B` hold frames; other folders hold the ground truth:

    train_B      frames            train_A          label maps (ids)
                                   train_inst       instances, optional
    train_img    frames            train_keypoints  68 face landmarks, one line `x,y` each
                                   train_openpose   OpenPose's JSON files
                                   train_densepose  DensePose's images

Each folder has a subfolder for each sequence, or the files of a single sequence. The n-th file belongs to the n-th frame.
Test sequences without frames are ignored: there is nothing to compare a generated video with.
"""

from pathlib import Path, PurePosixPath

from pipeline import params
from pipeline.clips.sources import Footage, Item, image_files, item_name, rate
from pipeline.errors import InputError
from pipeline.io import palettes, tables
from pipeline.io.annotations.instance_files import InstanceImages
from pipeline.io.file_order import in_order
from pipeline.io.images.files import IMAGES, by_folder

FRAMES = {"B": ("A", "inst"), "img": ("keypoints", "openpose", "densepose")}
"""Folder of frames -> folders of their ground truth. All names are without `train_` or `test_`."""

TRUTH = {"A": "label", "inst": "instance", "keypoints": "landmarks", "openpose": "keypoints", "densepose": "iuv"}
"""Folder -> field of SourceFrame."""

ENDINGS = {"keypoints": (".txt",), "openpose": (".json",)}
"""Extensions of files that are not images."""


def items(source: params.Paired, files: list[str]) -> list[Item]:
    found = [item for split in ("train", "test") for part in FRAMES for item in _items(source, files, split, part)]
    if not found:
        raise InputError(f"source.path: there is no train_B, test_B, train_img or test_img with images in {source.path}")
    return found


def open_item(item: Item, root: Path) -> Footage:
    instances = InstanceImages(image_files.truth_files(item, root, "instance"), zero_is_object=True)
    return image_files.footage(item, root, {"instance": instances.read})


def _items(source: params.Paired, files: list[str], split: str, part: str) -> list[Item]:
    """Finds the sequences in one folder of frames. `part` is its name without the split: a key of FRAMES."""
    frames = by_folder(files, f"{split}_{part}")
    palette = palettes.load(source.palette).as_attributes() if part == "B" and source.palette else None
    folders = FRAMES[part] if part == "img" or palette else ()
    truth = {folder: by_folder(files, f"{split}_{folder}", ENDINGS.get(folder, IMAGES)) for folder in folders}  # -> sequence -> files
    truth = {folder: found for folder, found in truth.items() if found or folder == "A"}  # only label maps are required
    common = {
        "test_frames": "all" if split == "test" else source.test_frames,
        "frames_per_second": rate(source.frames_per_second),
        "palette": palette,
    }
    result = []
    sequences = {*frames} if split == "test" else {*frames}.union(*truth.values())
    for sequence in sorted(sequences):
        images = in_order(frames.get(sequence, []))
        groups = {folder: in_order(found.get(sequence, [])) for folder, found in truth.items()}
        numbered = {TRUTH[folder]: dict(enumerate(group)) for folder, group in groups.items()}
        problems = [_problem(f"{split}_{folder}/{sequence}".removesuffix("/."), group, images) for folder, group in groups.items()]
        name = item_name(split if sequence == "." else f"{split}-{sequence}")
        parameters = {**common, **image_files.parameters(source.path, images, numbered, palette)}
        result.append(Item(name, source.kind, tuple(images), parameters, numbered, next(filter(None, problems), "")))
    return result


def _problem(folder: str, group: list[str], frames: list[str]) -> str:
    """Returns why the files do not match the frames, or an empty string."""
    if len(group) != len(frames):
        return f"{folder} has {len(group)} files for {len(frames)} frames: each frame needs one"
    names, wanted = (
        {tables.comparable(PurePosixPath(file).stem).removesuffix("_keypoints") for file in files} for files in (group, frames)
    )
    if names & wanted and names != wanted:
        return f"{folder}: its file names do not match those of the frames, for example {min(names ^ wanted)}"
    return ""
