"""Recognises label images by their file names: a shared suffix, as in photo_mask.png, or the extension .gif."""

import re
from collections import Counter
from pathlib import Path

from pipeline.errors import InputError
from pipeline.io.images import read_mode
from pipeline.io.images.files import GIF, IMAGES
from pipeline.preprocessing.clips.sources.pairing import stem

SEPARATOR = re.compile(r"[_. -]")
LAST_WORD = re.compile(r"[_. -][A-Za-z]+\d?$")


def group_by_suffix(files: list[str]) -> dict[str, list[str]]:
    """Returns the lossless images that add a suffix to the name of another image. Other GIF files get an empty one.

    Within a folder, the other image may have its own suffix: 7_mask.png belongs to 7_sat.jpg.
    """
    stems = {file: stem(file) for file in files if file.lower().endswith((*IMAGES, GIF))}
    known = {*stems.values()}
    prefixes = {file: (file.rpartition("/")[0], LAST_WORD.sub("", name)) for file, name in stems.items()}
    counts = Counter(prefixes.values())
    groups: dict[str, list[str]] = {}
    for file, name in stems.items():
        suffixes = [name[match.start() :] for match in SEPARATOR.finditer(name) if name[: match.start()] in known][-1:]
        if counts[prefixes[file]] == 2:
            suffixes += LAST_WORD.findall(name)
        if file.lower().endswith(GIF):
            suffixes.append("")
        if suffixes and not file.lower().endswith((".jpg", ".jpeg")):
            groups.setdefault(suffixes[0], []).append(file)
    return groups


def refuse_unsupported(root: Path, files: list[str]) -> None:
    """Raises InputError for the labels of the full ADE20K and of CelebAMask-HQ."""
    ade = next((file for file in files if re.search(r"ADE_[a-z]+_\d+_seg\.png$", file)), None)
    if ade and read_mode(root / ade) == "RGB":
        raise InputError(
            f"{root / ade}: the full ADE20K packs thousands of classes into red and green, and objects into blue, "
            "but a palette has at most 255 classes: use its 150-class version, ADEChallengeData2016"
        )
    if part := next((file for file in files if re.search(r"CelebAMask-HQ-mask-anno/\d+/", file)), None):
        raise InputError(
            f"{root / part}: CelebAMask-HQ has one mask per face part, whose folder and zero-padded name match no "
            "image: merge the masks of each image into labels/NUMBER.png, and add --labels labels"
        )
