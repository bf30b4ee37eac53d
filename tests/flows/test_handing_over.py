"""Three clones share the work, as the guide on projects describes it. Only the first one has the footage."""

import re
import shlex
import shutil

import pytest

from flows import environment
from pipeline.params import yaml_file
from tests.conftest import IN_PROCESS, change_params
from tests.support.stored_projects import BASE
from tests.support.teams import sh

pytestmark = pytest.mark.server

AUTHOR = "git config user.name a", "git config user.email a@localhost"
PUSH = "dvc push", "git add .", "git commit -qm results", "git push -q origin HEAD"


def computed(printed):
    return set(re.findall(r"(\w+)@m: [1-9]\d* computed", printed))


def test_one_clone_preprocesses_another_trains_and_a_third_evaluates(server, tmp_path):
    def run(clone, *commands):
        printed = sh(clone, *commands)
        assert not re.search(r"(?<!warping )\berror\b|failed to|traceback", printed, re.IGNORECASE), printed
        return printed

    def deployment(flow):
        code = f"from flows.deployments import {flow}; assert {flow}('m', return_state=True).is_completed()"
        login = f"{environment.API_URL}={server.url}/api {environment.CLIENT_PASSWORD}={server.password}"
        return f"{login} python -c {shlex.quote(code)}"

    def clone(name):
        sh(tmp_path, f"git clone -q origin {name}", f"cd {name}", *AUTHOR)
        run(tmp_path / name, "dvc pull --allow-missing")
        return tmp_path / name

    first = tmp_path / "first"
    shutil.copytree(BASE.folder / "footage/film", first / "raw")
    sh(first, "vid2vid new raw --task edges --name m --quick", "echo /raw >> .gitignore", *AUTHOR)
    tiny = yaml_file.read(BASE.folder / "params.yaml")["datasets"]["base"]
    entry = {name: tiny[name] for name in ("clips", "optical_flow", "train")} | {"source": {"test_frames": 8}}
    entry["evaluate"] = {"pairs": 1}
    change_params(first / "params.yaml", {"machine": IN_PROCESS, "datasets": {"m": entry}})
    sh(first, "git init -q --bare ../origin", "git remote add origin ../origin", "dvc remote add -d lab ../remote")
    printed = run(first, deployment("preprocess"), *PUSH)
    assert computed(printed) == {"clips", "optical_flow", "edges", "quality", "quality_page", "dataset"}

    second = clone("second")
    assert "s a step" in run(second, "vid2vid run m --trial --stage train")
    printed = run(second, deployment("train"), *PUSH)
    assert computed(printed) == {"train"} and printed.count("raw has no footage on this machine") == 1

    third = clone("third")
    assert computed(run(third, "vid2vid run m", *PUSH)) == {"synthesize", "evaluate", "report"}
    run(third, "dvc pull", "dvc checkout", "dvc metrics show", "dvc metrics diff", "dvc plots diff")
    (shown,) = (third / "dvc_plots/static").glob("workspace*")
    assert shown.read_bytes() == max((third / "data/m/train/previews").iterdir()).read_bytes()

    run(first, "git pull -q origin HEAD", "dvc pull")
    assert computed(run(first, "vid2vid run m --recompute evaluate", *PUSH)) == {"evaluate", "report"}
    assert not computed(run(second, "git pull -q", "dvc pull", "vid2vid run m"))
    manifests = [(folder / "data/m/evaluate/manifest.csv").read_text() for folder in (first, second, third)]
    assert manifests[0] == manifests[1] != manifests[2]

    change_params(second / "params.yaml", {"datasets": {"m": {"edges": {"options": {"low": 50.0}}}}})
    assert "The quality page is out of date: vid2vid run m --stage quality_page" in run(second, deployment("evaluate"))

    change_params(second / "params.yaml", {"datasets": {"m": {"clips": {"width": 48}}}})
    assert "clips@m needs the footage, because clips.width is 48 (was 64)" in sh(second, "! dvc repro clips@m")
    assert (second / "data/m/clips/captions.json").is_file()
