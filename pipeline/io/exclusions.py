"""Applies the present `dataset.exclude` to stored clips, for everything that leaves the project."""

from pathlib import Path

from pipeline import paths
from pipeline.errors import InputError
from pipeline.io import folders, manifest
from pipeline.params.file import load


def excluded_clips(folder: Path) -> list[str]:
    """Returns the present `dataset.exclude` of data/NAME, which its stages may not have seen yet."""
    file = folder.parent.parent / paths.PARAMS
    if folder.parent.name != paths.DATA.name or folders.is_file(folder / paths.ORIGIN) or not folders.is_file(file):
        return []
    return load(file).entry(folder.name).dataset.exclude if folder.name in load(file).datasets() else []


def included_names(dataset: str, split: str) -> list[str]:
    """Returns the names of the clips of a split, without those of `dataset.exclude`."""
    excluded = excluded_clips(paths.DATA / dataset)
    names = [row["clip"] for row in manifest.clips(paths.stage(dataset, "clips"), split) if row["clip"] not in excluded]
    if split == "train" and excluded and not names:
        raise InputError(f"dataset.exclude has all training clips of {dataset}: remove some from it")
    return names
