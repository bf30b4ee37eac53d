"""The command `vid2vid check DATASET`: looks for files and settings that the first stages would refuse."""

from collections import Counter
from pathlib import Path

from pipeline import params, paths
from pipeline.clips import raw_files
from pipeline.clips.clips import centre_crop, plan_cuts
from pipeline.clips.sources import VIDEOS, Footage, Item, items_of
from pipeline.engine import preflight, store_admin
from pipeline.engine.stages import STAGES
from pipeline.errors import InputError, named
from pipeline.io import video
from pipeline.io.images import read_size
from pipeline.params.file import Params, load

SHOWN = 10
"""The number of problems that are listed."""


def run(dataset: str) -> int:
    """Prints the problems and the number of sequences. Returns the exit status: 1 if there are problems."""
    sizes = {row["path"]: row["bytes"] for row in store_admin.scan(dataset)}
    all_params = load(paths.PARAMS)
    entry = all_params.entry(dataset)
    items = items_of(entry.source, sorted(sizes))
    root = raw_files.root(params.raw_path(entry.source) or Path())
    used = {file for item in items for files in (item.files, *(found.values() for found in item.truth.values())) for file in files}
    empty = {file for file in used if sizes[file] == 0}
    problems = [f"{file}: is empty" for file in sorted(empty)]
    readable = [item for item in items if empty.isdisjoint(item.files)]
    problems += [named(item.name, problem) for item in readable if (problem := _problem(item, root, entry))]
    for problem in problems[:SHOWN]:
        print(problem)
    if len(problems) > SHOWN:
        print(f"and {len(problems) - SHOWN} more")
    print(f"{len(items)} {'sequence' if len(items) == 1 else 'sequences'}, from {len(used)} of {len(sizes)} files")
    check_items(items, dataset, all_params)
    if warning := missing_split(items, dataset):
        print(warning)
    preflight.check(STAGES["clips"], dataset, all_params)
    return 1 if problems else 0


def _problem(item: Item, root: Path, entry: params.Entry) -> str:
    """Returns why the stage `clips` would refuse a sequence, or an empty string. Opens only its first file."""
    if item.problem or not item.files or entry.task == "edit":  # rendered clips have no files, and edits no fixed length
        return item.problem
    first, num_frames = root / item.files[0], len(item.files)
    try:
        if first.suffix.lower() in VIDEOS:
            properties = video.properties(first, item.parameters["frames_per_second"])
            num_frames, width, height = properties.num_frames, properties.width, properties.height
        else:
            width, height = read_size(first)
        centre_crop(width, height, entry.clips.crop, item.name)
        footage = Footage(iter(()), num_frames, "", shots=tuple(item.parameters.get("shots", ())))
        plan_cuts(footage, item.parameters["test_frames"], entry.clips, item.name)
    except InputError as error:
        return str(error)
    return ""


def check_items(items: list[Item], dataset: str, all_params: Params) -> None:
    """Raises InputError if two sequences have the same name, or if instance images are needed but missing."""
    where = f"{paths.PARAMS}: datasets.{dataset}"
    name, count = Counter(item.name for item in items).most_common(1)[0] if items else ("", 0)
    if count > 1:
        raise InputError(f"{where}.source: {count} sequences would be called {name}: rename their files or folders")
    without_instances = [item.name for item in items if item.files and not item.problem and not item.truth.get("instance")]
    if without_instances and all_params.entry(dataset).instances.backend == "given":
        raise InputError(f"{where}.instances.backend is given, but {without_instances[0]} has no instance images: use components")


def missing_split(items: list[Item], dataset: str) -> str | None:
    """Returns a warning if there are no sequences for training, or none for testing."""
    for split, test_frames in {"training": "all", "testing": 0}.items():
        # A sequence with a problem may be for either split.
        if items and all(item.parameters.get("test_frames") == test_frames and not item.problem for item in items):
            problem = f"{dataset} has no sequence for {split}, so the stage dataset will fail"
            return f"warning: {problem}: change the split in datasets.{dataset}.source, or add sequences"
    return None
