"""Opens the folder of a finished dataset. Needs neither its project, nor the raw files, nor the store."""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property, lru_cache
from pathlib import Path
from typing import Any

import pandas as pd

from pipeline import params, paths
from pipeline.errors import InputError
from pipeline.io import arrays, captions, dvc_lock, folders, manifest
from pipeline.io.exclusions import excluded_clips
from pipeline.io.palettes import Palette
from pipeline.io.split_table import read_index
from pipeline.runtime.hashing import file_sha256
from pipeline.runtime.progress import notice

SPLITS = ("train", "test")
REQUIRED = ("clips", *params.MAPS, "optical_flow", "dataset")
STAGES = (*REQUIRED, *params.OPTIONAL_SECTIONS)
"""Their outputs are the dataset. Those of release 0.5 and older have only the required ones."""


@dataclass(frozen=True)
class FinishedDataset:
    """A dataset whose stages up to `dataset` have run. It reads their tables and files."""

    folder: Path
    """data/NAME in a project."""

    @classmethod
    def open(cls, name: str | Path) -> FinishedDataset:
        """Takes the name of a dataset in the current folder, or its folder."""
        places = [paths.DATA / name, Path(name).expanduser()]
        for folder in places if isinstance(name, str) else places[::-1]:
            if (folder / "clips").is_dir() or (folder / "dataset").is_dir():
                finished = cls(folder.absolute())
                finished.warn_if_other_version()
                return finished
        advice = (
            "make it with `vid2vid run NAME --stage dataset`, fetch it with `vid2vid get-dataset`, or give its folder"
        )
        raise InputError(f"there is no dataset {name} in {Path.cwd()}: {advice}")

    def warn_if_other_version(self) -> None:
        """Warns if the data is not the version in dvc.lock.

        `git checkout` changes dvc.lock, but leaves the data as it is. A fetched dataset is in no dvc.lock.
        """
        project, name = self.folder.parent.parent, self.folder.name
        if self.folder != project / paths.DATA / name or (self.folder / paths.ORIGIN).is_file():
            return
        try:
            locked = dvc_lock.read_entry(project / "dvc.lock", "dataset", name)
        except InputError as error:
            notice(f"warning: {error}")
            return
        if dvc_lock.has_other_inputs(locked, project):
            notice(
                f"warning: {paths.DATA / name} is not the version in dvc.lock: "
                f"`dvc checkout --with-deps dataset@{name}` brings that one back"
            )

    @cached_property
    def stored_clips(self) -> dict[str, dict[str, Any]]:
        """The rows of the stage `clips`, by the name of the clip."""
        return {row["clip"]: row for row in self._manifest("clips") if row["split"] in ("train", "test")}

    def clips(self, split: str) -> pd.DataFrame:
        """Returns the table of `read_index`, with the columns `caption` and `caption_model`, which may be empty."""
        if split not in SPLITS:
            raise InputError(f"split is {split!r}, but it must be train or test")
        if not (self.folder / "dataset" / f"{split}.parquet").is_file():
            raise self._error(f"the dataset {self.folder.name} is not finished")
        table = read_index(self.folder / "dataset", split)
        table = table[~table["clip"].isin(excluded_clips(self.folder))].reset_index(drop=True)  # type: ignore[assignment]
        rows: list[Any] = table.to_dict("records")
        for row in rows:
            stored = self.stored_clips.get(row["clip"], {})
            is_same = all(stored.get(column) == row[column] for column in ("split", "width", "height"))
            if not is_same or row["start"] + row["num_frames"] > stored["num_frames"]:
                raise self._outdated_error(row["clip"])
        found = list(captions.for_clips(self.folder, rows))
        return table.assign(caption=[text for text, _ in found], caption_model=[model for _, model in found])

    def has(self, stage: str) -> bool:
        """Returns whether the dataset uses a stage."""
        return bool(self._manifest(stage))

    @cached_property
    def maps(self) -> dict[str, Path]:
        """The folder of each map that the dataset has, by the name of its stage or of the extra map."""
        listed = self.folder / "dataset" / paths.EXTRA_MAPS
        extra = listed.read_text().split() if listed.is_file() else []
        if extra and not self.has("extra_maps"):
            raise self._error(f"the {extra[0]} maps are missing")
        built_in = {stage: self.folder / stage for stage in params.MAPS if self.has(stage)}
        return built_in | {name: self.folder / "extra_maps" / params.checked_map_name(name) for name in extra}

    def file(self, stage: str, clip: str) -> arrays.ArrayFile:
        """Opens the frames or a map of a clip. Raises InputError if it is missing, or was made from other frames."""
        path = self.maps.get(stage, self.folder / stage) / clip / ("frames.zip" if stage == "clips" else f"{stage}.zip")
        if not path.is_file():
            raise self._outdated_error(clip)
        file = arrays.reading(path)
        if stage != "clips" and file.attributes["inputs"]["clips"] != self.stored_clips[clip]["key"]:
            raise self._outdated_error(clip)
        return file

    @cached_property
    def palette(self) -> Palette | None:
        if not self.has("segmentation"):
            return None
        # Excluded clips may not be here.
        clip = next(clip for split in SPLITS for clip in read_index(self.folder / "dataset", split)["clip"])
        return Palette(**self.file("segmentation", clip).attributes["palette"])

    def _manifest(self, stage: str) -> list[dict[str, Any]]:
        if not paths.manifest(self.folder / stage).is_file():
            raise self._error(f"{self.folder / stage} is missing")
        return manifest.read(self.folder / stage)

    def _outdated_error(self, clip: str) -> InputError:
        return self._error(f"the maps of {clip} are incomplete or out of date")

    def _error(self, text: str) -> InputError:
        name = self.folder.name
        return InputError(
            f"{text}: run `vid2vid run {name} --stage dataset`, or in a clone `dvc pull --with-deps dataset@{name}`"
        )


class DatasetVersion:
    """Notices if a dataset is no longer the one that was opened. Its manifests have the keys of all results."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._files = {stage: paths.manifest(folder / stage) for stage in STAGES}
        self._files["given captions"] = folder / "clips" / captions.FILE
        self._files["captions"] = folder / "captions" / captions.FILE
        self._hashes = {name: _hash(file) for name, file in self._files.items()}

    def require_same(self, stages: Iterable[str]) -> None:
        """Raises InputError if these stages, the clips or their captions have changed. Also takes extra maps."""
        stages = [stage if stage in STAGES else "extra_maps" for stage in stages]
        names = {"clips", "given captions", "captions", "dataset", *stages}
        if any(_hash(self._files[name]) != self._hashes[name] for name in names):
            raise InputError(
                f"{self._folder} has changed since it was opened: open it again, "
                "or work on a copy from `vid2vid get-dataset`"
            )


def _hash(file: Path) -> str | None:
    """Returns None if the file is missing. It is only read again after a change."""
    with suppress(FileNotFoundError):
        return _hash_of_version(file, folders.file_version(file))
    return None


@lru_cache(maxsize=1024)
def _hash_of_version(file: Path, version: tuple[int, int]) -> str:
    return file_sha256(file)
