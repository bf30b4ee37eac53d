"""Finds the split that a data set was published with, in the names of its folders and in its lists.

folders    train, Training, val2017, valid_images, testannot, test-dev; also day_train beside day_val
lists      train.txt, sep_testlist.txt, val.json, instances_val.json, or a CSV file with a column `split`
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path, PurePosixPath

from pipeline.errors import InputError
from pipeline.io import tables
from pipeline.io.images.files import IMAGES
from pipeline.io.video.files import VIDEOS

SPLITS = ("", "train", "val", "test")
"""If a sequence has several, the last of these counts, so that nothing of val or test is trained on."""
HELD_OUT = ("val", "test")

FILLER = (
    r"sets?|splits?|lists?|data|dataset|images?|imgs?|frames|videos?|clips|seqs?|sequences|labels?|annot\w*|masks?|gt|rgb|dev|challenge"
)
WORD = re.compile(
    rf"(?<![a-z])(?:(?P<train>train(?:ing)?)|(?P<val>val(?:id|idation)?|eval(?:uation)?)|(?P<test>test(?:ing)?))(?=$|[^a-z]|{FILLER})",
    re.IGNORECASE,
)
ONLY_FILLERS = re.compile(rf"(?:{FILLER}|instances|20\d\d|[\W_])*", re.IGNORECASE)
"""What may stand beside the word. Anything else makes an ordinary name, such as test_drive or train_station."""

LISTS = (".txt", ".lst", ".csv", ".json")
ENDINGS = (*IMAGES, *VIDEOS)

Parts = tuple[str, ...]


def of_sequences(root: Path, files: Sequence[str], sequences: Mapping[str, Sequence[str]]) -> dict[str, str]:
    """Returns train, val, test or an empty string for each sequence.

    `files`: all files in `root`. `sequences`: the video of each, or its frames and label images.
    """
    found = of_files(root, files, [file for own in sequences.values() for file in own])
    return {name: most_held_out(found[file] for file in own) for name, own in sequences.items()}


def of_files(root: Path, files: Sequence[str], wanted: Sequence[str]) -> dict[str, str]:
    """Returns the split of each of the `wanted` files."""
    folders = {file.rpartition("/")[0] for file in files}
    of_name = of_names({part for folder in folders for part in folder.split("/")})
    innermost = cache(lambda folder: next((of_name[part] for part in reversed(folder.split("/")) if part in of_name), ""))
    found = {file: innermost(file.rpartition("/")[0]) for file in wanted}
    in_folders = dict(found)
    for split, named, is_ambiguous in _listed(root, files, wanted):
        for file in named:
            if not (is_ambiguous and in_folders[file]):
                found[file] = most_held_out([found[file], split])
    return found


def most_held_out(splits: Iterable[str]) -> str:
    return max(splits, key=SPLITS.index, default="")


def of_names(names: Iterable[str]) -> dict[str, str]:
    """Returns the split of those names that have one."""
    alike: dict[str, dict[str, str]] = {}  # by what stands around the word
    for name in names:
        words = list(WORD.finditer(name))
        if len(words) == 1:  # train_val is both
            alike.setdefault(WORD.sub("*", name), {})[name] = str(words[0].lastgroup)
    chosen = (group for rest, group in alike.items() if ONLY_FILLERS.fullmatch(rest) or {*group.values()} > {"train"})
    return {name: split for group in chosen for name, split in group.items()}


def _listed(root: Path, files: Sequence[str], wanted: Sequence[str]) -> Iterator[tuple[str, list[str], bool]]:
    """Yields for each entry of a list its split, the files that it names, and whether several paths end like it."""
    listed = {*_entries(root, files)}
    names = {part for file in wanted for part in _parts(file)} if any(" " in entry for _, entry in listed) else set()
    entries = {(split, _named_by(entry, names)) for split, entry in listed}
    last_parts = {parts[-1] for _, parts in entries if parts}
    below: dict[Parts, list[str]] = {}  # a file or folder that an entry may name -> its files
    for file in wanted if entries else ():
        parts = _parts(file)
        for depth, part in enumerate(parts, start=1):
            if part in last_parts:
                below.setdefault(parts[:depth], []).append(file)
    by_ending: dict[Parts, list[Parts]] = {}
    for path in below:
        for start in range(len(path)):
            by_ending.setdefault(path[start:], []).append(path)
    for split, parts in entries:
        # A list may have the paths of another machine. But a frame's name alone does not stand for that of another sequence.
        endings = [parts[start:] for start in range(len(parts)) if start == 0 or start < len(parts) - 1 or parts[start:] in below]
        same = next((by_ending[ending] for ending in endings if ending in by_ending), [])
        if len(same) > 1:  # the number of a sequence is also that of many frames
            same = [path for path in same if len(below[path]) > 1 or below[path][0].lower().endswith(VIDEOS)] or _one_frame(same)
        yield split, [file for path in same for file in below[path]], len(same) > 1


def _named_by(entry: str, names: set[str]) -> Parts:
    """After a space may come the labels of a frame, or the number of a class. But `names` of files and folders may have spaces, too."""
    parts = _parts(entry)
    is_one_file = entry.count(".") == 1 and entry.lower().endswith(ENDINGS)
    has_more = not is_one_file and any(" " in part and part not in names for part in parts)
    return _parts(entry.split()[0]) if has_more else parts


def _one_frame(paths: list[Parts]) -> list[Parts]:
    """Two images of one name are a frame and its labels."""
    return paths if len(paths) == 2 else []


def _parts(path: str) -> Parts:
    stem = path.rpartition(".")[0] if path.lower().endswith(ENDINGS) else path
    return tuple([part for part in tables.comparable(stem).split("/") if part not in ("", ".")])


def _entries(root: Path, files: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yields the split and the text of all entries of all lists."""
    lists = [PurePosixPath(file) for file in files if file.lower().endswith(LISTS) and not file.startswith("/")]
    captions = {PurePosixPath(file).with_suffix(".txt") for file in files if file.lower().endswith(VIDEOS)}
    of_name = of_names(path.stem for path in lists if path not in captions)
    for path in lists:
        if path.stem in of_name:
            yield from ((of_name[path.stem], entry) for entry in _lines(root / path))
        elif path.suffix.lower() == ".csv" and len(path.parts) <= 2:
            with suppress(InputError):  # another kind of table
                for row in tables.read(root / path, ["split"]):
                    word = WORD.fullmatch(row.pop("split"))
                    names = [cell for column, cell in row.items() if re.search("seq|video|file|path|name|clip", column, re.IGNORECASE)]
                    yield from ((str(word.lastgroup), name) for name in names or [*row.values()][:1] if word)


def _lines(path: Path) -> list[str]:
    text = tables.read_text(path)
    if path.suffix.lower() == ".json":
        with suppress(ValueError):  # it may have a record on each line
            content = json.loads(text)
            return [*_texts(content.get("images") if isinstance(content, dict) else content)]
    return [re.split(r"[,;\t]", line)[0].strip('" ') for line in text.splitlines()]


def _texts(value: object) -> Iterator[str]:
    """Yields the texts in nested lists, and the file names in COCO's list of images."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict):
        yield from _texts(value.get("file_name"))
    elif isinstance(value, list):
        yield from (text for one in value for text in _texts(one))
