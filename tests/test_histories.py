"""Whatever edits and commands came before, `dvc repro` ends with the results and the metrics of a fresh project.

DVC and the stages run in this process. HISTORIES=20 tries more random histories than the two of CI.
"""

import os
import random
import shutil
import sys
from collections.abc import Callable
from contextlib import chdir, suppress
from functools import partial
from pathlib import Path
from unittest import mock

import pytest
from dvc.exceptions import ReproductionError
from dvc.repo import Repo
from dvc.stage.exceptions import StageCmdFailedError

from flows import environment, run, stage
from pipeline import paths
from pipeline.engine.stages import STAGES
from pipeline.io import video
from pipeline.params import yaml_file
from pipeline.project import create
from pipeline.runtime import _user_modules, user_code
from tests.conftest import IN_PROCESS, REPOSITORY, change_params
from tests.support.streets import frame
from tests.support.teams import sh

pytestmark = pytest.mark.slow

SMOKE = yaml_file.read(REPOSITORY / paths.PARAMS)["datasets"]["smoke"]
STREET = SMOKE | {
    "source": SMOKE["source"] | {"train_clips": 1, "train_frames": 4, "test_frames": 4, "strides": [1]},
    "clips": SMOKE["clips"] | {"frames": 4},
    "segmentation_model": SMOKE["segmentation_model"] | {"steps": 1, "label_every": 2},
    "segmentation": SMOKE["segmentation"] | {"weights_from": "x"},
    "instances": {"backend": None},
    "optical_flow": {"strides": [1]},
    "edges": {"backend": "edges.py"},
    "train": SMOKE["train"]
    | {"earlier_phases": [], "steps": 1, "sequence_frames": 1, "window_frames": 1}
    | {"video_discriminator": {"strides": []}},
    "train_image_generator": {"enabled": False},
    "synthesize": {"first_frame": "itself"},
    "evaluate": {"pairs": 1},
}
VIDEOS = STREET | {
    "source": {"kind": "videos", "path": "raw", "test_videos": ["b.mp4"], "test_frames": 0},
    "segmentation": {"weights_from": "x", "backend": None},
}
BACKEND = "from helper import CHANNEL\n\ndef build():\n    return lambda rgb: rgb[..., CHANNEL, None]\n"
OF_DVC_YAML = [name for name, one in STAGES.items() if one.dvc_file == paths.DVC_YAML]
COMMIT = "git add -A", "git -c user.name=a -c user.email=a@localhost commit -q --allow-empty -m results"


def setting(section: str, name: str, *values: object) -> Callable[[int], None]:
    return lambda choice: change_params(paths.PARAMS, {"datasets": {"x": {section: {name: values[choice]}}}})


def helper(choice: int) -> None:
    Path("helper.py").write_text(f"CHANNEL = {choice}\n")


def footage(name: str, first: int, choice: int) -> None:
    video.write_mp4(Path("raw", name), [frame(first + 10 * choice + t) for t in range(4)], "15/1", 18)


EDITS = {
    "optical_flow": setting("optical_flow", "options", {"preset": "medium"}, {"preset": "fast"}),
    "edges": helper,
    "extra_maps": setting("extra_maps", "red", {"backend": "edges.py", "input": False}, {"backend": "edges.py"}),
    "train": setting("train", "seed", 0, 1),
    "synthesize": setting("synthesize", "crf", 18, 30),
    "evaluate": setting("evaluate", "pairs", 1, 2),
}
"""Each sets one of two states, so that earlier ones come back. It has the name of a stage that it affects."""
STREET_EDITS = EDITS | {
    "segmentation_model": setting("segmentation_model", "steps", 1, 2),
    "dataset": setting("edges", "backend", "edges.py", None),
}
VIDEO_EDITS = EDITS | {"clips": partial(footage, "a.mp4", 0), "report": partial(footage, "b.mp4", 30)}


@pytest.fixture(autouse=True)
def in_process(tmp_path, monkeypatch):
    def run_command(dvc_stage, **_):
        *_, name, _, dataset = dvc_stage.cmd.split()
        with mock.patch.dict(os.environ, DVC_STAGE=dvc_stage.addressing):
            if status := stage.run_command(name, dataset):
                raise StageCmdFailedError(dvc_stage.cmd, status)

    monkeypatch.setattr("dvc.stage.run.cmd_run", run_command)
    monkeypatch.setattr(stage, "_processes_of_dvc", list)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    monkeypatch.setenv(environment.API_URL, "")
    monkeypatch.delenv("V2V_STORE", raising=False)
    (tmp_path / "used").mkdir()
    monkeypatch.chdir(tmp_path / "used")


def forget_imports() -> None:
    """Does what the start of a new process would."""
    user_code._execute.cache_clear()
    sys.modules.pop("helper", None)
    sys.path[:] = [folder for folder in sys.path if not Path(folder, "helper.py").is_file()]  # of other projects
    _user_modules._finders.clear()


def repro(*targets: str, **options: bool) -> None:
    forget_imports()
    with Repo() as repo:
        repo.reproduce([*targets] or paths.DVC_YAML.name, **options)


def begin(entry: dict) -> None:
    create.create_if_missing()
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"x": entry}})
    Path("edges.py").write_text(BACKEND)
    helper(0)
    Path("raw").mkdir()
    footage("a.mp4", 0, 0)
    footage("b.mp4", 30, 0)
    repro()
    sh(Path(), *COMMIT, "git tag v0")


def results() -> dict[str, object]:
    """The manifests have the keys of all results."""
    files = [paths.manifest(paths.stage("x", name)) for name in OF_DVC_YAML]
    files += [paths.main_scores("x"), paths.clip_list("x"), paths.files_table("x"), paths.plotted_preview("x")]
    files += [*Path("data/x").glob("*/metrics.json"), *Path("data/x").glob("*/networks/*.safetensors")]
    return {str(file): file.read_bytes() for file in files}


def assert_as_fresh(history: object = None) -> None:
    repro()
    used, fresh = Path.cwd(), Path("../fresh").resolve()
    shutil.copytree("raw", fresh / "raw")
    with chdir(fresh):
        create.create_if_missing()
        for name in (paths.PARAMS, "edges.py", "helper.py"):
            shutil.copyfile(used / name, name)
        repro()
        expected = results()
    assert results() == expected, history


@pytest.mark.parametrize("seed", range(int(os.environ.get("HISTORIES", 2))))
def test_a_random_history_ends_like_a_fresh_project(seed):
    rng, history, tags = random.Random(seed), [], ["v0"]
    entry, edits = (VIDEOS, VIDEO_EDITS) if seed % 2 else (STREET, STREET_EDITS)
    begin(entry)
    states = dict.fromkeys(rng.sample(sorted(edits), 2), 0)
    for number in range(1, 4 if seed < 2 else 7):
        edited = rng.choice([*states])
        states[edited] ^= 1
        edits[edited](states[edited])
        target = rng.choice([edited, rng.choice(OF_DVC_YAML[OF_DVC_YAML.index(edited) :])])
        command = rng.choice(["repro", "single_item", "downstream", "run"])
        git = rng.choice(["", "commit", "checkout", "checkout of one file"])
        history.append((edited, states[edited], command, target, git))
        print("step:", history[-1])
        if command == "run":
            forget_imports()
            assert run.run("x", stage=target) == 0
        elif command == "repro":
            repro(f"{target}@x")
        else:
            with suppress(ReproductionError):  # its inputs may not fit together
                repro(f"{target}@x", **{command: True})
        if git == "commit":
            tags.append(f"v{number}")
            sh(Path(), *COMMIT, f"git tag v{number}")
        elif git:
            file = "" if git == "checkout" else rng.choice(["dvc.lock", "params.yaml", "data", "metrics"])
            sh(Path(), f"git checkout -qf {rng.choice(tags)} -- {file}")
    assert_as_fresh(history)


def test_commands_that_skip_stages_leave_no_stale_result_or_score():
    begin(STREET)
    first = results()
    EDITS["optical_flow"](1)
    STREET_EDITS["segmentation_model"](1)
    repro("evaluate@x")
    assert "psnr" in (scores := paths.main_scores("x").read_text()) and "segIoU" not in scores and "miou" not in scores
    sh(Path(), *COMMIT, "git checkout -q v0")
    repro("dataset@x", downstream=True)
    for edit, target in ((helper, "edges@x"), (STREET_EDITS["dataset"], "dataset@x")):
        edit(1)
        repro(target, single_item=True, force=True)
        edit(0)
    repro()
    assert results() == first and "segIoU" in paths.main_scores("x").read_text()
