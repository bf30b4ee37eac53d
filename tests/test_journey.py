"""`dvc repro` and DVC's experiments on the dataset `smoke`."""

import csv
import filecmp
import json
import os
import re
import shutil
import signal
import subprocess
import time
from pathlib import Path

import pytest
import torch

import vid2vid
from pipeline.params import yaml_file
from tests.conftest import IN_PROCESS, change_params
from tests.support.clone import Clone
from tests.support.processes import wait_for

pytestmark = pytest.mark.slow

STEPS, METRIC = "datasets.smoke.train.steps", "psnr"
NETWORKS = "data/smoke/train/networks"


@pytest.fixture(scope="module")
def finished(tmp_path_factory: pytest.TempPathFactory) -> Clone:
    """A clone in which all stages have run: first those up to `dataset`, with `vid2vid run`.

    Its path has a space.
    """
    clone = Clone(tmp_path_factory.mktemp("journey") / "a project")
    values = yaml_file.read(clone.root / "params.yaml")
    values["datasets"] = {"smoke": values["datasets"]["smoke"]}  # each command of DVC makes the stages of all
    (clone.root / "params.yaml").write_text(json.dumps(values))
    change_params(clone.root / "params.yaml", {"machine": IN_PROCESS, "evaluate": {"pairs": 1}})
    for name, value in (("user.name", "Somebody"), ("user.email", "somebody@example.org")):
        clone.run("git", "config", name, value)
    clone.run("git", "commit", "-qam", "Keep only smoke")
    clone.run("python", "-m", "pipeline", "run", "smoke", "--stage", "dataset")
    printed = clone.run("dvc", "repro", "report@smoke")
    assert "Stage 'dataset@smoke' didn't change" in printed and "train_image_generator@smoke: not used" in printed
    return clone


@pytest.fixture
def project(finished: Clone, tmp_path: Path) -> Clone:
    """A copy of it for each test. Results are hard links."""

    def copy(source: str, destination: str) -> None:
        is_result = Path(source).parts[len(finished.root.parts)] in (
            "data",
            ".store",
            "reports",
        ) and not source.endswith(".csv")
        (os.link if is_result else shutil.copy2)(source, destination)

    return Clone(shutil.copytree(finished.root, tmp_path / "a project", copy_function=copy))


def counts(printed: str, stage: str) -> tuple[int, int]:
    """The numbers of computed and reused results, from the summary of a stage."""
    found = re.findall(rf"^{stage}@smoke: (\d+) computed, (\d+) reused, 0 failed", printed, re.MULTILINE)
    assert found, printed
    return int(found[-1][0]), int(found[-1][1])


def started(printed: str) -> list[str]:
    return re.findall(r"^Running stage '(\w+)@smoke'", printed, re.MULTILINE)


def test_a_second_run_does_nothing_and_files_are_stored_only_once(finished):
    assert started(finished.run("dvc", "repro", "report@smoke")) == ["scan"]
    assert json.loads(finished.run("dvc", "status", "--json", "report@smoke")) == {}
    assert "metrics/smoke.json" in finished.run("dvc", "metrics", "show")
    (frames,) = (finished.root / "data/smoke/clips").glob("test-*/frames.zip")
    links = [path for path in finished.root.rglob("*") if path.is_file() and path.samefile(frames)]
    assert {path.relative_to(finished.root).parts[0] for path in links} == {"data", ".store", ".dvc"}


def test_a_new_test_clip_is_the_only_clip_that_is_computed(project):
    change_params(project.root / "params.yaml", {"datasets": {"smoke": {"source": {"test_clips": 2}}}})
    printed = project.run("python", "-m", "pipeline", "run", "smoke", "--stage", "synthesize")
    assert [counts(printed, stage) for stage in ("clips", "segmentation", "optical_flow", "instances")] == [(1, 3)] * 4
    assert [counts(printed, stage) for stage in ("segmentation_model", "train")] == [(0, 1)] * 2
    assert counts(printed, "synthesize") == (1, 1)


def test_a_run_changes_no_file_that_git_tracks(finished):
    assert finished.run("git", "status", "--short", "-uno") == ""


def test_edited_code_and_raised_versions_run_their_stage(project):
    backend = "pipeline/preprocessing/backends/optical_flow/opencv_dis.py"
    for file, old, new, is_released in [
        (backend, "COLOR_RGB2GRAY", "COLOR_BGR2GRAY", False),
        ("pipeline/engine/stages.py", 'optical_flow:run_clip",', 'optical_flow:run_clip", version=2,', True),
        (backend, "def build", "VERSION = 2\ndef build", True),
    ]:
        (project.root / file).write_text((project.root / file).read_text().replace(old, new))
        if is_released:
            table = project.run(
                "python", "-c", "from pipeline.engine.cache.release_hashes import table; print(table())"
            )
            (project.root / "pipeline/runtime/released.csv").write_text(table)
        if "VERSION" in new:  # only here, the last run had no edited code
            refusal = project.run("dvc", "repro", "optical_flow@smoke", succeeds=False)
            assert "gives other results in this release" in refusal and "--recompute optical_flow" in refusal
            change_params(
                project.root / "params.yaml", {"datasets": {"smoke": {"recompute": {"optical_flow": len(new)}}}}
            )
        printed = project.run("dvc", "repro", "optical_flow@smoke")
        assert counts(printed, "optical_flow") == (3, 0)
    assert started(printed) == ["scan", "optical_flow"]


@pytest.mark.spawn
def test_a_killed_training_continues(project):
    change_params(project.root / "params.yaml", {"datasets": {"smoke": {"train": {"steps": 20}}}})
    work = project.root / ".store" / "work"
    command = subprocess.Popen(
        ["dvc", "repro", "train@smoke"], cwd=project.root, env=project.variables, start_new_session=True
    )
    wait_for(lambda: any(work.glob("*/state.pt")))
    os.killpg(command.pid, signal.SIGKILL)
    command.wait()
    time.sleep(2)  # the stage notices that DVC is gone
    step = torch.load(next(work.glob("*/state.pt")), weights_only=True)["step"]
    assert 2 <= step < 22
    assert f"train: continues after step {step} of 22" in project.run("vid2vid", "run", "smoke", "--stage", "train")


def experiments(clone: Clone) -> dict[str, dict[str, str]]:
    """Returns the rows of `dvc exp show` by name."""
    printed = clone.run("dvc", "exp", "show", "--csv")
    return {
        row["Experiment"] or row["rev"]: row
        for row in csv.DictReader(printed[printed.index("Experiment,") :].splitlines())
    }


def check_typos(clone: Clone) -> None:
    """DVC deletes the outputs of a stage before it runs the stage. The stage takes them back if it fails."""
    params = clone.root / "params.yaml"
    correct = params.read_text()
    change_params(params, {"train": {"stpes": 3}})
    assert "train.stpes" in clone.run("dvc", "repro", "-s", "train@smoke", succeeds=False)
    assert (clone.root / "data/smoke/train/networks").is_dir()
    params.write_text(correct)
    assert started(clone.run("dvc", "repro", "report@smoke")) == ["scan"]


def test_typos_in_settings_lose_no_results_and_experiments_can_be_compared(project):
    check_typos(project)
    project.run("git", "add", "dvc.lock", "data", "metrics")
    project.run("git", "commit", "-q", "-m", "smoke")
    project.run("git", "tag", "-a", "smoke@v1.0.0", "-m", "First model")

    printed = project.run("dvc", "exp", "run", "--name", "two", "-S", f"{STEPS}=2", "evaluate@smoke")
    assert set(started(printed)) == {"scan", "train", "train_image_generator", "synthesize", "evaluate"}
    project.run("dvc", "artifacts", "get", ".", "smoke", "--rev", "v1.0.0", "-o", "../tagged")
    assert vid2vid.load(project.root.parent / "tagged")
    scores_of_experiment = (project.root / "metrics/smoke.json").read_text()
    project.run("git", "checkout", "-q", ".")
    project.run("dvc", "checkout", "--with-deps", "report@smoke")

    (project.root / "metrics/smoke.json").write_text(scores_of_experiment)  # as if git had restored only dvc.lock
    assert started(project.run("dvc", "repro", "report@smoke")) == ["scan"]
    assert project.run("git", "diff", "HEAD") == ""
    weights = (folder / "generator.safetensors" for folder in (project.root.parent / "tagged", project.root / NETWORKS))
    assert filecmp.cmp(*weights, shallow=False)
    rows = experiments(project)
    assert [int(rows[name][STEPS]) for name in ("workspace", "two")] == [4, 2]
    assert float(rows["two"][METRIC]) != float(rows["workspace"][METRIC]) > 0
