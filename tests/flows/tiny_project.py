"""A project in a temporary folder with text files as raw data and the stages of tiny_pipeline. It uses real DVC."""

import subprocess
import sys
from contextlib import chdir
from copy import deepcopy
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Any

from ruamel.yaml import YAML

from flows import environment
from pipeline import paths
from pipeline.preprocessing.clips import raw_files
from tests.conftest import AT_START, REPOSITORY

DATASET, IN_CATALOG, NOT_OF_PAPER = "tiny-street", "cityscapes", "famous-street"

STAGES = {
    "clips": ["data/${key}.files.csv"],
    "segmentation": ["data/${key}/clips"],
    "optical_flow": ["data/${key}/clips"],
    "dataset": ["data/${key}/segmentation", "data/${key}/optical_flow"],
    "quality_page": ["data/${key}/clips"],
}
"""The stages in dvc.yaml, each with its dependencies."""


@dataclass
class Project:
    root: Path
    variables: dict[str, str] = field(default_factory=dict)
    """Environment variables for all commands."""

    def raw(self, **texts: str) -> None:
        """Replaces the raw files by `NAME.txt` with these texts (see tiny_pipeline), and scans them."""
        for file in (self.root / "raw").iterdir():
            file.unlink()
        for name, text in texts.items():
            (self.root / "raw" / f"{name}.txt").write_text(text)
        with chdir(self.root):
            raw_files.run(DATASET, Path("raw"))

    def start(self, *module: str, output: IO[str] | None = None) -> subprocess.Popen[str]:
        """Starts `python -m ...` in the project. All output goes to `output`, if given."""
        variables = environment.variables(PYTHONPATH=f"{REPOSITORY}:{AT_START}", TINY_STAGES="1")
        variables |= {environment.API_URL: "", **self.variables}
        to: Any = (
            {"stdout": output, "stderr": subprocess.STDOUT}
            if output
            else {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        )
        return subprocess.Popen([sys.executable, "-m", *module], cwd=self.root, env=variables, text=True, **to)

    def run(self, *module: str) -> subprocess.CompletedProcess[str]:
        process = self.start(*module)
        out, err = process.communicate()
        return subprocess.CompletedProcess(module, process.returncode, out, err)

    def stage(self, name: str) -> subprocess.CompletedProcess[str]:
        return self.run("tests.flows.tiny_pipeline", name, "--dataset", DATASET)

    def start_run(self, stage: str) -> subprocess.Popen[str]:
        return self.start("tests.flows.tiny_pipeline", "run", DATASET, "--stage", stage)

    def run_up_to(self, stage: str) -> subprocess.CompletedProcess[str]:
        return self.run("tests.flows.tiny_pipeline", "run", DATASET, "--stage", stage)

    def manifest(self, stage: str) -> Path:
        return self.root / "data" / DATASET / stage / "manifest.csv"

    def logs(self) -> list[str]:
        return [
            file.read_text() for file in sorted(self.root.glob("runs/*.log"), key=lambda file: file.stat().st_mtime)
        ]

    def lock(self) -> dict[str, Any]:
        lock: dict[str, Any] = YAML(typ="safe").load(self.root / "dvc.lock")
        return {name: stage for name, stage in lock["stages"].items() if not name.startswith("scan@")}


def create(root: Path) -> Project:
    """The project has one raw file."""
    (root / "raw").mkdir(parents=True)
    (root / ".dvc" / "tmp").mkdir(parents=True)
    (root / ".dvc" / "config").write_text("[core]\n    no_scm = true\n    check_update = false\n")
    _write_dvc_yaml(root / "dvc.yaml")
    _write_params(root / "params.yaml")
    project = Project(root)
    project.raw(one="1")
    versions = {name: {"format": 1, "cache_keys": 2, "stage": 2 if name == "clips" else 1} for name in STAGES}
    YAML().dump({"edited_code": {}, "versions": versions}, root / paths.file_hashes(DATASET))
    return project


def _write_dvc_yaml(path: Path) -> None:
    stages = {
        name: {
            "foreach": "${datasets}",
            "do": {
                "cmd": f"python -m tests.flows.tiny_pipeline {name} --dataset ${{key}}",
                "deps": dependencies,
                "params": [{"data/${key}.hashes.yaml": [f"versions.{name}"]}],
                "outs": [f"data/${{key}}/{name}"],
            },
        }
        for name, dependencies in STAGES.items()
    }
    table = {"data/${key}.files.csv": {"cache": False, "persist": True}}
    stages["scan"] = {"foreach": "${datasets}", "do": {"cmd": "echo", "outs": [table], "frozen": True}}
    YAML().dump({"stages": stages}, path)


def _write_params(path: Path) -> None:
    """The project's own params.yaml, with text files as the source."""
    yaml = YAML()
    values = yaml.load((REPOSITORY / "params.yaml").read_text())
    sections = next(iter(values["datasets"].values()))
    source = {"kind": "videos", "path": "raw", "test_videos": [], "test_frames": 0}
    source |= {"frames_per_second": None, "scene_threshold": None, "splits": None}
    entry = {name: {} for name in sections} | {"source": source, "segmentation": {"weights_from": DATASET}}
    entry["segmentation_model"] = {"architecture": None}
    values |= {"datasets": {DATASET: entry}, "catalog": {IN_CATALOG: deepcopy(entry), NOT_OF_PAPER: deepcopy(entry)}}
    values["machine"]["workers"] = 2
    yaml.dump(values, path)
