"""`vid2vid run` and `dvc repro` compute the stages that are out of date, and `--dry` names exactly these."""

import json
import re
import shutil
import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from ruamel.yaml import YAML

from flows import environment
from pipeline.io import arrays
from tests.conftest import AT_START, IN_PROCESS, REPOSITORY, change_params

pytestmark = pytest.mark.server

CANNY = "pipeline/preprocessing/backends/edges/canny.py"
BACKEND = "def build(weights: str):\n    return lambda rgb: rgb[..., :1] % 2 * int(open(weights).read())\n"
ONLY_EDGES = {
    "source": {"train_clips": 1},
    **{stage: {"backend": None} for stage in ("segmentation", "instances", "optical_flow")},
    "edges": {"backend": "canny"},
}
DEPLOYMENT = """
import sys
from flows.deployments import preprocess
print(preprocess(sys.argv[1], return_state=True).message)
"""
"""As a deployment's run does it. test_deployments.py starts such runs through the server."""


@dataclass
class Folders:
    code: Path
    project: Path
    variables: dict[str, str] = field(default_factory=dict)

    def python(self, *arguments: str, status: int | None = 0, **variables: str) -> str:
        """`status`: the expected exit status; None = any but 0."""
        variables = {environment.API_URL: "", "PYTHONPATH": f"{self.code}:{AT_START}", **self.variables, **variables}
        done = subprocess.run(
            [sys.executable, *arguments],
            cwd=self.project,
            env=environment.variables(**variables),
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        assert done.returncode != 0 if status is None else done.returncode == status, done.stdout
        return done.stdout

    def run(self, dataset: str, *options: str) -> str:
        return self.python("-m", "pipeline", "run", dataset, "--stage", "dataset", *options)

    def edges(self, dataset: str) -> set[int]:
        (file,) = self.project.glob(f"data/{dataset}/edges/train*/edges.zip")
        return set(arrays.reading(file)["edge"][0].flat) - {0}


@pytest.fixture(scope="module")
def finished(tmp_path_factory):
    """A clone with the dataset `smoke`, and a project beside it with `smoke` and `own`. All have run."""
    root = tmp_path_factory.mktemp("drivers")
    clone, outside = Folders(root / "clone", root / "clone"), Folders(root / "clone", root / "project")
    for name in ("pipeline", "flows", "models", "vid2vid_apps"):
        shutil.copytree(REPOSITORY / name, clone.code / name)
    for name in ("params.yaml", "dvc.yaml", ".dvcignore"):
        shutil.copy(REPOSITORY / name, clone.code)
    (clone.code / ".dvc").mkdir()
    (clone.code / ".dvc/config").write_text("[core]\n    no_scm = true\n    check_update = false\n")

    outside.project.mkdir()
    for name in ("smoke", "own"):
        outside.python("-m", "pipeline", "new", "--like", "smoke", "--name", name, "--weights-from", name)
    (outside.project / "mine.py").write_text(BACKEND)
    (outside.project / "level.txt").write_text("5")
    change_params(clone.code / "params.yaml", {"machine": IN_PROCESS, "datasets": {"smoke": ONLY_EDGES}})
    own = {**ONLY_EDGES, "edges": {"backend": "mine.py", "options": {"weights": "level.txt"}}}
    change_params(
        outside.project / "params.yaml", {"machine": IN_PROCESS, "datasets": {"smoke": ONLY_EDGES, "own": own}}
    )
    for folders, dataset in ((clone, "smoke"), (outside, "smoke"), (outside, "own")):
        folders.run(dataset)
    return root


@pytest.fixture
def folders(finished, tmp_path):
    root = shutil.copytree(finished, tmp_path / "copy")
    return Folders(root / "clone", root / "project")


@pytest.fixture
def check(folders):
    """Returns a function that compares a dry run and a real one with the expected stages and cause."""

    def run_and_compare(dataset, stages, cause):
        dry = re.findall(rf"^(\w+)@{dataset}  +(.*?)(?:  +(.*))?$", folders.run(dataset, "--dry"), re.MULTILINE)
        assert [stage for stage, *_ in dry] == ["clips", "edges", "dataset"]
        named = {stage: why for stage, work, why in dry if work not in ("up to date", "taken from the store")}
        assert list(named) == stages and all(named[stage] == cause for stage in stages[:1])

        printed = folders.run(dataset)
        assert re.findall(rf"(\w+)@{dataset}: [1-9]\d* computed", printed) == stages
        assert re.findall(rf"(\w+)@{dataset} runs again, because (.*)", printed) == list(named.items())
        assert "To track the changes" not in printed and "Running stage" not in printed

    return run_and_compare


@pytest.mark.parametrize("where", ["in the clone", "outside"])
def test_edited_code(folders, check, where):
    if where == "in the clone":
        folders.project = folders.code
    with (folders.code / CANNY).open("a") as file:
        file.write("\n\ndef build():\n    return lambda rgb: rgb[..., :1] % 2 * 7\n")
    check("smoke", ["edges", "dataset"], f"{CANNY} has changed")
    assert folders.edges("smoke") == {7}


def test_an_edited_back_end(folders, check):
    (folders.project / "mine.py").write_text(BACKEND.replace("read())", "read()) + rgb[..., :1] % 2"))
    check("own", ["edges", "dataset"], "mine.py has changed")
    assert folders.edges("own") == {6}


def test_changed_weights(folders, check):
    (folders.project / "level.txt").write_text("9")
    check("own", ["edges", "dataset"], "level.txt has changed")
    assert folders.edges("own") == {9}


def test_a_lost_output_file(folders, check):
    """The clip is lost in the output alone, and its edges also in the store."""
    (frames,) = folders.project.glob("data/own/clips/train*/frames.zip")
    for file in (frames, *folders.project.glob("**/edges.zip")):
        file.unlink()
    check("own", ["edges"], "a file of its output is lost or changed")
    assert frames.is_file() and folders.edges("own") == {5}


def test_a_drive_without_locks(folders, check, tmp_path):
    store = (folders.project / ".store").rename(tmp_path / "store")  # it needs locks
    folders.variables = {"NO_LOCKS_IN": str(folders.project), "V2V_STORE": str(store)}
    change_params(folders.project / "params.yaml", {"datasets": {"own": {"dataset": {"min_frames": 7}}}})
    check("own", ["dataset"], "dataset.min_frames is 7 (was 8)")
    assert "hardlink_lock = true" in (folders.project / ".dvc/config.local").read_text()


def test_a_deployment_can_be_a_trial(folders, server):
    (folders.project / "mine.py").write_text(BACKEND.replace("rgb[..., :1] % 2", "1 / 0"))
    lock = (folders.project / "dvc.lock").read_text()
    script = folders.project / "script.py"  # the workers must not run it again
    script.write_text(DEPLOYMENT.replace("return_state", "trial=True, return_state"))
    assert "ZeroDivisionError" in folders.python(script.name, "own", **server.project.variables).splitlines()[-1]
    assert "ZeroDivisionError" in (folders.project / "reports/own.backends/index.html").read_text()
    assert (folders.project / "dvc.lock").read_text() == lock and folders.edges("own") == {5}


def test_dvc_is_skipped_until_something_changes_that_it_does_not_see(folders):
    """The tests above begin with a copy, whose files are all new."""
    folders.run("own")
    (folders.code / "flows/dvc_records.py").write_text("print('DVC has started'); raise SystemExit")
    assert folders.run("own").splitlines() == [
        "dataset@own is up to date",
        "To see every clip beside its maps: vid2vid run own --stage quality_page",
    ]
    with (folders.code / CANNY).open("a") as file:
        file.write("EDITED = True\n")
    assert "DVC has started" in folders.run("own")


@pytest.mark.spawn
def test_dvc_repro_computes_nothing_after_a_run_and_notices_what_the_settings_name(folders):
    def computed():
        printed = folders.python("-m", "dvc", "repro", "dataset@own")
        return re.findall(r"Running stage '(\w+)@own'", printed)

    assert computed() == ["scan"]
    (folders.project / "level.txt").write_text("9")
    assert computed() == ["scan", "edges", "dataset"] and folders.edges("own") == {9}
    (folders.project / "mine.py").write_text(BACKEND.replace("read())", "read()) + rgb[..., :1] % 2"))
    assert computed() == ["scan", "edges", "dataset"] and folders.edges("own") == {10}


@pytest.mark.parametrize("driver", [("pipeline", "run", "own", "--stage", "dataset"), ("dvc", "repro", "dataset@own")])
def test_a_colleague_without_the_weights_keeps_the_maps(folders, driver):
    """DVC starts the stage `edges` for another device. The store does not have its results, as after `dvc pull`."""
    shutil.rmtree(folders.project / ".store")
    (folders.project / "level.txt").unlink()
    changes = {"machine": {"device": "cuda"}, "datasets": {"own": {"dataset": {"min_frames": 7}}}}
    change_params(folders.project / "params.yaml", changes)
    assert "dataset@own: 2 computed" in folders.python("-m", *driver)
    assert folders.edges("own") == {5}
    assert json.loads(folders.python("-m", "dvc", "status", "--json", "edges@own", "dataset@own")) == {}


@pytest.mark.parametrize("driver", [("pipeline", "run", "own", "--stage", "dataset"), ("dvc", "repro", "dataset@own")])
def test_a_stage_whose_settings_change_meanwhile_is_not_recorded(folders, driver):
    edit = "Path('params.yaml').write_text(Path('params.yaml').read_text().replace('level.txt', 'other.txt'))"
    (folders.project / "other.txt").write_text("1")
    (folders.project / "mine.py").write_text(f"from pathlib import Path\n{BACKEND}".replace("rgb:", f"rgb: {edit} and"))
    before = YAML(typ="safe").load(folders.project / "dvc.lock")["stages"]["edges@own"]
    assert "edges@own is not recorded" in folders.python("-m", *driver, status=None)
    assert YAML(typ="safe").load(folders.project / "dvc.lock")["stages"]["edges@own"] == before
    assert folders.edges("own") == {5}


def test_a_stage_whose_code_is_edited_after_its_import_is_not_recorded(folders):
    edit = f"open({str(folders.code / 'pipeline/preprocessing/edges.py')!r}, 'a').write('EDITED = True\\n')"
    (folders.project / "mine.py").write_text(BACKEND.replace("rgb:", f"rgb: {edit} and"))
    printed = folders.python("-m", "dvc", "repro", "edges@own", status=None)
    assert "edges@own is not recorded" in printed and "the code of pipeline.preprocessing.edges was edited" in printed


def test_a_worker_stores_nothing_if_its_code_is_not_that_of_the_key(folders):
    """The backend of the first stage edits Canny, which no worker has imported yet."""
    edit = f"open({str(folders.code / CANNY)!r}, 'a').write('EDITED = True\\n')"
    (folders.project / "flow.py").write_text(
        f"import numpy\ndef build():\n    {edit}\n    return lambda a, b: numpy.zeros((*a.shape[:3], 2), 'float32')\n"
    )
    changes = {"optical_flow": {"backend": "flow.py"}, "edges": {"options": {"low": 50.0}}}
    change_params(folders.project / "params.yaml", {"datasets": {"smoke": changes}})
    stored = set(folders.project.glob(".store/*/*/edges.zip"))
    printed = folders.python("-m", "pipeline", "run", "smoke", "--stage", "dataset", status=1)
    assert f"{CANNY} was edited during the run" in printed
    assert set(folders.project.glob(".store/*/*/edges.zip")) == stored
