"""The projects that earlier releases stored in tests/releases/."""

import os
import shutil
from contextlib import chdir
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import patch

import pytest
from ruamel.yaml import YAML

from flows import update
from flows.run import run
from pipeline import paths
from pipeline.engine.stages import STAGES
from pipeline.io import manifest
from pipeline.params.file import Params, load
from pipeline.params.model_types import Application
from pipeline.project import create, edit_params
from tests.conftest import IN_PROCESS, REPOSITORY


@dataclass(frozen=True)
class Stored:
    """A dataset that an earlier release has computed."""

    release: str
    name: str
    application: Application | None = None
    last_stage: str = "report"
    is_recomputed: bool = True
    """Whether each stage is computed again, and compared. Otherwise, the project has tests of its own."""
    has_todays_clips: bool = False
    """Whether its clips were cut as they are today."""

    @property
    def folder(self) -> Path:
        return REPOSITORY / "tests/releases" / self.release

    def stages(self) -> list[str]:
        """Returns the stages that have run, including those that the dataset does not use."""
        return [stage for stage in STAGES if paths.manifest(self.folder / paths.stage(self.name, stage)).is_file()]

    def version(self, stage: str) -> int:
        return STAGES[stage].version_for(self.application, versions_in(self.folder).get(stage, 1))

    def unchanged_stages(self) -> list[str]:
        """Returns the stages that have results, and still have the version that made them."""
        used = [stage for stage in self.stages() if manifest.read(self.folder / paths.stage(self.name, stage))]
        return [stage for stage in used if STAGES[stage].version_for(self.application) == self.version(stage)]

    def comparable_stages(self) -> list[str]:
        """Also returns `synthesize` for edits: its version 2 has only changed strokes, which none of them has.

        And `clips`. Both are left out if the clips have a fault that their version 2 has corrected.
        """
        clips = ["clips"] * self.has_todays_clips
        if not self.is_recomputed:
            return clips
        stages = dict.fromkeys(
            [*clips, *self.unchanged_stages(), *["synthesize"] * (self.application == "edit" and bool(clips))]
        )
        return [stage for stage in stages if (self, stage) != (STREETS, "segmentation_model")]  # it is not stored

    def __str__(self) -> str:
        return f"{self.release}-{self.name}"


@cache
def versions_in(project: Path) -> dict[str, int]:
    """The first release wrote no versions: all were 1."""
    return YAML(typ="safe").load(project / paths.PARAMS).get("versions", {})


STREETS, EDIT = Stored("0.1.0", "small", has_todays_clips=True), Stored("0.2.0", "edit", "edit")
PLACE, DRIVE = Stored("0.4.0", "street", "place", has_todays_clips=True), Stored("0.5.0", "drive")
LABELLED, FILM = Stored("0.6.0", "labelled"), Stored("0.7.0", "film")
BASE, TUNED = Stored("0.8.0", "base"), Stored("0.8.0", "tuned", last_stage="dataset")
PAIRS, FINE = Stored("0.9.0", "pairs"), Stored("0.9.0", "fine", last_stage="dataset")
REFINED, UPSCALER = Stored("0.10.0", "edges"), Stored("0.10.0", "upscaler")
CUSTOM = Stored("0.14.0", "custom", last_stage="synthesize")
REFERENCE = Stored("0.15.0", "reference", last_stage="synthesize", has_todays_clips=True)
PHOTOGRAPH = Stored("0.16.0", "photograph", last_stage="synthesize", is_recomputed=False, has_todays_clips=True)
RANKS = Stored("0.16.0", "ranks", last_stage="synthesize", is_recomputed=False, has_todays_clips=True)
TYPED, BEGUN = (
    Stored("0.17.0", "typed", last_stage="synthesize"),
    Stored("0.17.0", "begun", last_stage="dataset", has_todays_clips=True),
)
STORED = [
    STREETS,
    EDIT,
    Stored("0.3.0", "layers", "edit", has_todays_clips=True),
    Stored("0.2.0", "edges"),
    Stored("0.2.0", "portrait", "portrait"),
    Stored("0.2.0", "person", "person"),
    Stored("0.4.0", "person", "person"),
    PLACE,
    DRIVE,
    LABELLED,
    Stored("0.6.0", "cityscapes", has_todays_clips=True),
    Stored("0.6.0", "paired", last_stage="train", has_todays_clips=True),
    Stored("0.6.0", "diffusion", last_stage="dataset"),
    FILM,
    BASE,
    TUNED,
    PAIRS,
    FINE,
    REFINED,
    UPSCALER,
    *(Stored("0.11.0", name, has_todays_clips=name == "looks") for name in ("stills", "face", "looks")),
    Stored("0.12.0", "video", last_stage="train"),
    Stored("0.12.0", "colours", last_stage="synthesize"),
    Stored("0.12.0", "face", last_stage="train"),
    CUSTOM,
    REFERENCE,
    PHOTOGRAPH,
    RANKS,
    TYPED,
    BEGUN,
]


@pytest.fixture(autouse=True)
def as_released(monkeypatch: pytest.MonkeyPatch) -> None:
    """`make release-hashes` runs these tests before it writes the hashes of edited code, which are part of the keys
    until then.
    """
    monkeypatch.setattr("pipeline.runtime.fingerprint.edited_modules", lambda modules: {})


_updated_files: dict[str, dict[Path, bytes]] = {}


def open_copy(stored: Stored, *, updated: bool = True) -> Params:
    """Copies the project to the working directory, and returns its settings.

    `updated`: with params.yaml and dvc.yaml as `vid2vid update` writes them. dvc.lock stays as it is.
    """
    shutil.copytree(stored.folder, Path(), dirs_exist_ok=True)
    if updated and stored.release not in _updated_files:
        with TemporaryDirectory() as folder, chdir(shutil.copytree(stored.folder, Path(folder, "project"))):
            with patch.dict(os.environ, V2V_STORE=f"{folder}/store"):
                update.migrate()
            files = filter(Path.is_file, (paths.PARAMS, paths.DVC_YAML, paths.TABLES_DVC_YAML))
            _updated_files[stored.release] = {file: file.read_bytes() for file in files}
    for file, content in _updated_files[stored.release].items() if updated else ():
        file.write_bytes(content)
    return load(paths.PARAMS)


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
            edit_params.remove(content["datasets"][stored.name]["clips"], "keep_older")
        for outputs in (paths.DATA / stored.name, "reports"):
            shutil.rmtree(outputs)
        paths.DVC_LOCK.unlink()
        assert run(stored.name, stored.last_stage) == 0
    return folder
