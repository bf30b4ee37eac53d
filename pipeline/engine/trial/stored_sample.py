"""Chooses the clips of a trial among the stored ones, on a machine without the footage."""

from contextlib import suppress
from pathlib import Path

from pipeline import params, paths
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.engine.trial.sample import needed_test_frames
from pipeline.errors import InputError
from pipeline.io import manifest
from pipeline.io.split_table import read_index
from pipeline.preprocessing.clips.clip_count import PlannedSequence
from pipeline.preprocessing.clips.sources import SourceSequence


def plans(dataset: str) -> list[PlannedSequence]:
    """Returns each stored clip as a sequence of its own."""
    return [
        PlannedSequence(
            SourceSequence(row["clip"], "", (), {}), row["num_frames"], [(row["split"], range(row["num_frames"]))]
        )
        for row in manifest.read(paths.stage(dataset, "clips"))
    ]


def choose(dataset: str, entry: params.Entry) -> set[str]:
    """Returns the names of the first clips of each split that suit a trial.

    Clips are not cut again, so it takes the shortest test clips that are long enough for the scores.
    """
    rows, in_dataset = manifest.read(paths.stage(dataset, "clips")), set[str]()
    with suppress(InputError):  # the stage `dataset` has not run
        for split in ("train", "test"):
            in_dataset.update(read_index(paths.stage(dataset, "dataset"), split)["clip"])
    window, test_frames = needed_test_frames(entry)

    def drawbacks(row: manifest.Row) -> tuple[int, ...]:
        return row["clip"] not in in_dataset, row["num_frames"] < window, not row["labelled"], row["num_frames"]

    rows.sort(key=drawbacks)
    tests = [row for row in rows if row["split"] == "test"]
    counts = {
        "train": 2 if entry.train.validation.every else 1,  # a validation holds one clip out
        "test": 1 if tests and tests[0]["num_frames"] >= test_frames else 2,
        manifest.TRAIN_IMAGE: 1,
        manifest.TEST_IMAGE: 1,
    }
    names = {split: [row["clip"] for row in rows if row["split"] == split] for split in counts}
    return {name for split, count in counts.items() for name in names[split][:count]}


def link(target: Target, clips: set[str], folder: Path) -> Path:
    """Fills the folder with links to the output of a stage, and a manifest of only these clips. Returns the folder."""
    rows = manifest.read(target.folder)
    if STAGES[target.stage].clip_by_clip:
        rows = [row for row in rows if row["clip"].rpartition("/")[2] in clips]  # an extra map is called NAME/CLIP
    folder.mkdir()
    manifest.write(folder, rows)
    for path in target.folder.iterdir():
        if path != paths.manifest(target.folder):
            (folder / path.name).symlink_to(path.absolute())
    return folder
