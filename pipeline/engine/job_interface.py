"""What each kind of job states: the jobs of a stage, their inputs and arguments, and their place in the output."""

import json
from abc import ABC, abstractmethod
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any, ClassVar

from pipeline import params, paths
from pipeline.engine.declaration import ALL_MAPS, MAPS, Need, Stage
from pipeline.engine.needed_weights import other_segmenter
from pipeline.evaluation import segmenters
from pipeline.io import manifest
from pipeline.io.manifest import Row
from pipeline.io.store import Store
from pipeline.maps.conditions.maps import Maps
from pipeline.params.file import Params
from pipeline.preprocessing.clips import raw_files
from pipeline.preprocessing.clips.sources import SourceSequence
from pipeline.runtime.hashing import key_of

Inputs = dict[str, Any]
"""What a job reads, as keys of earlier results or hashes of raw files."""


@dataclass(frozen=True)
class Upstream:
    """What a stage is planned from. A dry run simulates the manifests, and a trial has other folders."""

    folders: dict[str, Path]
    manifests: dict[str, list[Row]]
    """The output of each stage that it reads, and its manifest."""
    raw: dict[str, str] = field(default_factory=dict)
    own_labels: dict[str, str] = field(default_factory=dict)
    """The sha256 of each raw file, and of each file in data/NAME.labels."""
    sample: list[SourceSequence] | None = None
    """The sequences of a trial. None = all that the raw files have."""

    @classmethod
    def read(cls, stage: Stage, dataset: str, folders: dict[str, Path]) -> Upstream:
        """Reads the manifests and the hashes of own labels. Raises InputError if a folder has no manifest."""
        manifests = {name: manifest.read(folder) for name, folder in folders.items()}
        own_labels = raw_files.read_own_labels(dataset) if Need.OWN_LABELS in stage.needs else {}
        return cls({name: folder.resolve() for name, folder in folders.items()}, manifests, own_labels=own_labels)

    @property
    def clips(self) -> list[Row]:
        return self.manifests.get("clips", [])


@dataclass
class JobKind(ABC):
    stage: Stage
    dataset: str
    all_params: Params
    upstream: Upstream

    unit: ClassVar[str]
    """What messages call one job."""
    item: ClassVar[tuple[str, ...]] = ()
    """The arguments that tell the function what one job works on."""
    reads_raw_files: ClassVar[bool] = False
    has_folder_per_job: ClassVar[bool] = True

    @cached_property
    def entry(self) -> params.Entry:
        return self.all_params.entry(self.dataset)

    @cached_property
    def clips(self) -> list[Row]:
        """The clips that the stage works on."""
        return [row for row in self.upstream.clips if row["split"] in self.stage.splits]

    @abstractmethod
    def inputs(self) -> dict[str, Inputs]:
        """Returns the inputs of each job, by its name."""

    def arguments(self, name: str, inputs: Inputs) -> dict[str, Any]:
        """Returns what the job offers. The function gets what its stage declares."""
        return self._shared_arguments

    @classmethod
    def folder(cls, output: Path, name: str) -> Path:
        """Returns where the files of a job are in the output."""
        return output / name if cls.has_folder_per_job else output

    def result(self, name: str, key: str) -> Row:
        """Returns all that decides what a job adds to the output."""
        return {"clip": name, "key": key}

    def rows(self, results: list[Row], store: Store) -> list[Row]:
        """Returns a row for each item of the output."""
        return results

    def apply_filters(self, rows: list[Row]) -> list[Row]:
        """Returns those of `rows` that are the manifest, and so are seen by later stages."""
        return rows

    def add_files(self, output: Path) -> None:  # noqa: B027
        """Writes the files of the output that are outside of all keys. The manifest is there already."""

    def has_outdated_files(self, output: Path) -> bool:
        """Returns whether `add_files` would write something else, although no key has changed."""
        return False

    def copies(self) -> dict[str, str]:
        """Returns what gets no job because it is a copy, each with the name of its original."""
        return {}

    def check_before_computing(self) -> None:  # noqa: B027
        """Raises InputError for a mistake that must not stop a dataset whose results are stored."""

    def warnings(self) -> list[str]:
        return []

    @cached_property
    def _shared_arguments(self) -> dict[str, Any]:
        folders = self.upstream.folders
        extra = {name: folders["extra_maps"] / name for name in self.entry.extra_inputs if "extra_maps" in folders}
        picture = None if self.entry.has_maps else folders.get("clips")
        maps = Maps(**{name: folders.get(name) for name in params.MAPS}, **extra, picture=picture)
        own_labels = paths.own_labels(self.dataset).resolve() if self.upstream.own_labels else None
        all_extra = {name: folders["extra_maps"] / name for name in self.entry.extra_maps if "extra_maps" in folders}
        all_maps = Maps(**{name: folders.get(name) for name in params.MAPS}, **all_extra)
        others = {MAPS: maps, ALL_MAPS: all_maps, "own_labels": own_labels}
        if params.Evaluate in self.stage.settings.values() and other_segmenter(self.entry):
            folders = folders | {"segmentation_model": segmenters.find(str(self.entry.evaluate.segmenter)).resolve()}
        return {**dict.fromkeys(self.stage.reads()), **folders, **others}

    def _earlier_keys(self) -> dict[str, dict[str, str]]:
        """Returns the keys of each stage that is read, by the names of its results."""
        manifests = dict(self.upstream.manifests)
        map_rows = manifests.pop("extra_maps", None)
        keys = {read: {row["clip"]: row["key"] for row in rows} for read, rows in manifests.items()}
        if map_rows is not None and ALL_MAPS in self.stage.inputs:
            drawn = {name: p.model_dump(exclude={"input", "mirror"}) for name, p in self.entry.extra_maps.items()}
            keys["extra_maps"] = _keys_of_maps(map_rows, lambda name, row: drawn.get(name))
        elif map_rows is not None and self.entry.extra_inputs:
            seen_by_generator = [row for row in map_rows if json.loads(row["use"])["input"]]
            keys["extra_maps"] = _keys_of_maps(seen_by_generator, lambda name, row: row["use"])
        return keys


def _keys_of_maps(rows: list[Row], settings_of: Callable[[str, Row], Any]) -> dict[str, str]:
    """Returns a key for each clip, of its extra maps in `rows` and their settings. A row is called MAP/CLIP."""
    by_clip: dict[str, dict[str, Any]] = {}
    for row in rows:
        name, _, clip = row["clip"].partition("/")
        by_clip.setdefault(clip, {})[name] = row["key"], settings_of(name, row)
    return {clip: key_of(maps) for clip, maps in by_clip.items()}
