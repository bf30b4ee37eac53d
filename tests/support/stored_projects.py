"""The projects that earlier releases stored in tests/releases/."""

import os
import shutil
from contextlib import chdir, suppress
from dataclasses import dataclass
from functools import cache
from itertools import product
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import patch

import pytest
from ruamel.yaml import YAML

from flows import update
from flows.run import run
from pipeline import paths
from pipeline.engine.stages import STAGES
from pipeline.engine.targets import Target
from pipeline.io import manifest
from pipeline.params.file import Params, load
from pipeline.params.model_types import Application
from pipeline.project import adoption, create, earlier_pages, earlier_trainings, edit_params
from pipeline.runtime.hashing import file_sha256
from tests.conftest import IN_PROCESS, REPOSITORY

earlier_trainings.MOST_THREADS = 2  # stored trainings used one thread; searching 64 takes seconds a job


@cache
def unpacked(name: str) -> Path:
    """Returns the content of an archive. All processes share it, so they must not change it."""
    archive = REPOSITORY / f"tests/releases/{name}.tar.xz"
    folder = REPOSITORY / ".pytest_cache/releases" / file_sha256(archive)[:16]
    if not folder.is_dir():
        folder.parent.mkdir(parents=True, exist_ok=True)
        with TemporaryDirectory(dir=folder.parent) as temporary, suppress(OSError):  # another process was faster
            shutil.unpack_archive(archive, temporary)
            Path(temporary, name).rename(folder)
    return folder


@dataclass(frozen=True)
class Stored:
    """A dataset that an earlier release has computed."""

    name: str
    application: Application | None = None
    last_stage: str = "report"
    release: str = "36738156"
    project: str | None = None
    """Its folder in the archive. By default, it has the name of the dataset."""

    @property
    def folder(self) -> Path:
        return unpacked(self.release) / (self.name if self.project is None else self.project)

    def stages(self) -> list[str]:
        """Returns the stages that have run, including those that the dataset does not use."""
        return [stage for stage in STAGES if paths.manifest(self.folder / paths.page(self.name, stage)).is_file()]

    def version(self, stage: str) -> int:
        return versions_in(self.folder).get(stage, 1)

    def unchanged_stages(self) -> list[str]:
        """Returns the stages that have results, and still have the version that made them."""
        used = [stage for stage in self.stages() if manifest.read(self.folder / paths.page(self.name, stage))]
        return [stage for stage in used if STAGES[stage].version == self.version(stage)]

    def __str__(self) -> str:
        return f"{self.release}-{self.name}"


@cache
def versions_in(project: Path) -> dict[str, int]:
    """The first release wrote no versions: all were 1."""
    return YAML(typ="safe").load(project / paths.PARAMS).get("versions", {})


STREETS = Stored("small", release="0.1.0", project="")
VIDEO = Stored("video", last_stage="train", release="0.12.0", project="")
BASE, DRIVE, LABELLED = Stored("base"), Stored("drive"), Stored("labelled", last_stage="synthesize")
FILM, RANKS = Stored("film", last_stage="dataset"), Stored("ranks", last_stage="train")
CUSTOM, TYPED = (Stored(name, last_stage="synthesize") for name in ("custom", "typed"))
TUNED, BEGUN = Stored("tuned", None, "dataset", project="base"), Stored("begun", None, "dataset", project="typed")
EDIT, PLACE = Stored("layers", "edit", "synthesize"), Stored("street", "place", "synthesize")
PORTRAIT = Stored("portrait", "portrait", "synthesize")
STORED = [STREETS, VIDEO, BASE, DRIVE, FILM, LABELLED, CUSTOM, RANKS, TYPED, EDIT, PLACE, PORTRAIT]


@pytest.fixture(autouse=True)
def as_released(monkeypatch: pytest.MonkeyPatch) -> None:
    """`make release-hashes` runs these tests before it writes the hashes of edited code, which are part of the keys
    until then.
    """
    monkeypatch.setattr("pipeline.runtime.fingerprint.edited_modules", lambda modules: {})


_updated_files: dict[Path, dict[Path, bytes]] = {}


def open_copy(stored: Stored, *, updated: bool = True) -> Params:
    """Copies the project to the working directory, and returns its settings.

    `updated`: after the migration of `vid2vid update`. In dvc.lock, only the paths of pages change.
    """
    shutil.copytree(stored.folder, Path(), dirs_exist_ok=True)
    if updated and stored.folder not in _updated_files:
        with TemporaryDirectory() as folder, chdir(shutil.copytree(stored.folder, Path(folder, "project"))):
            with patch.dict(os.environ, V2V_STORE=f"{folder}/store"):
                update.migrate()
            tables = Path().glob(str(paths.adopted_keys("*")))
            files = filter(Path.is_file, (paths.PARAMS, paths.DVC_YAML, paths.TABLES_DVC_YAML, *tables))
            _updated_files[stored.folder] = {file: file.read_bytes() for file in files}
    for file, content in _updated_files[stored.folder].items() if updated else ():
        file.write_bytes(content)
    for name, stage in product(load(paths.PARAMS).datasets(), paths.PAGES) if updated else ():
        earlier_pages.move(Target(stage, name))
    return load(paths.PARAMS)


def open_unfinished(stored: Stored, stage: str = "train") -> Params:
    """Like `open_copy`, but the stage has no output, and its saved states are in the store."""
    all_params = open_copy(stored)
    shutil.copytree("unfinished", paths.store(), dirs_exist_ok=True)
    if paths.stage(stored.name, stage).exists():
        shutil.rmtree(paths.stage(stored.name, stage))
    adoption.adopt_unfinished(stored.name, all_params)
    return all_params


def open_recomputed(stored: Stored) -> None:
    """Like `open_copy`, but today's code has computed all results, and has recorded them. There is no store."""
    ignored = shutil.ignore_patterns(".*", "runs", "prefect.toml", "__pycache__")
    shutil.copytree(_recomputed(stored).name, Path(), dirs_exist_ok=True, ignore=ignored)


@cache
def _recomputed(stored: Stored) -> TemporaryDirectory:
    folder = TemporaryDirectory()
    with chdir(folder.name), patch.dict(os.environ, V2V_STORE=f"{folder.name}/.store", PREFECT_API_URL=""):
        create.create_if_missing()
        open_copy(stored)
        with edit_params.editing() as content:
            content["machine"].update(IN_PROCESS)
        for outputs in (paths.DATA / stored.name, "reports"):
            shutil.rmtree(outputs)
        paths.DVC_LOCK.unlink()
        paths.adopted_keys(stored.name).unlink()
        assert run(stored.name, stored.last_stage) == 0
    return folder
