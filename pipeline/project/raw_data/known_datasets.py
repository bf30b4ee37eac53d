"""Recognizes the published datasets of known_datasets.yaml by their folders and the names of their frames."""

import re
from collections.abc import Collection
from functools import cache
from pathlib import Path, PurePosixPath

from pydantic import BaseModel, ConfigDict

from pipeline import params
from pipeline.io.images.files import filter_images, group_by_folder, subfolder
from pipeline.params import yaml_file
from pipeline.project.raw_data.folder_layout import FolderLayout, common_pattern


class KnownDataset(BaseModel):
    """A published dataset: a row of known_datasets.yaml."""

    model_config = ConfigDict(frozen=True, extra="forbid")

    name: str
    document: str
    """Where the facts of this row are from."""
    layouts: tuple[tuple[str, str], ...] = ()
    """The folder of the frames and that of the labels. They may be at any depth."""
    frame_names: str = ""
    """A regular expression for the path of a frame, if other datasets have the same folders."""
    telling_value: int | None = None
    """Labels in any folders are of this dataset if they have this grey value, and only classes of its palette."""
    packing: params.Packing | None = None
    tracked: bool = False
    palette: str = ""
    """Empty: a file of the dataset names the classes, or else they are named by their ids."""
    void: tuple[int, ...] = ()
    """Without a palette: the ids besides 255 that mean no label."""
    split: str = ""
    """Where it is published, for the warning that it is missing. Empty: there is none."""
    frames_per_second: float | None = None
    stills: bool = False
    """Whether --stills is the default for its unrelated images."""
    note: str = ""
    """What its users should know."""


@cache
def table() -> list[KnownDataset]:
    return [KnownDataset(**row) for row in yaml_file.read(Path(__file__).with_suffix(".yaml"))]


def find(files: list[str]) -> tuple[KnownDataset | None, FolderLayout]:
    """Returns the dataset that these files belong to, and its folders; or None and an empty layout."""
    examples = {file.rpartition("/")[0]: file for file in filter_images(files)}  # folder -> one of its images
    for known in table():
        for frames, labels in known.layouts:
            if (above := _parent_of_pattern(labels, examples)) is None:
                continue
            for top in (above, _parent_of_pattern(frames, examples) or "."):  # two archives may unpack to two folders
                layout = FolderLayout(PurePosixPath(top, frames).as_posix(), PurePosixPath(above, labels).as_posix())
                if _matches_files(known, layout, [*examples.values()]):
                    return known, layout
    return None, FolderLayout()


def _parent_of_pattern(pattern: str, folders: Collection[str]) -> str | None:
    """Returns the folder that contains `pattern`, with stars if there are several. None if there is none."""
    all_parts = [tuple(folder.split("/")) for folder in folders]
    for depth in range(max(map(len, all_parts), default=0)):
        if tops := [parts[:depth] for parts in all_parts if subfolder("/".join(parts[depth:]), pattern) is not None]:
            return PurePosixPath(*common_pattern(tops)).as_posix()
    return None


def _matches_files(known: KnownDataset, layout: FolderLayout, examples: list[str]) -> bool:
    frames = group_by_folder(examples, layout.frames)
    labelled = frames.keys() & group_by_folder(examples, layout.labels, stars=layout.frames.count("*"))
    return bool(labelled) and all(re.search(known.frame_names, frames[name][0]) for name in labelled)
