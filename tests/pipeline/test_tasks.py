"""Adds the task of "Add a task" in CONTRIBUTING.md, from its text."""

import re
from pathlib import Path

import pytest
from ruamel.yaml import YAML

from pipeline import paths
from pipeline.io import arrays
from pipeline.maps.conditions.maps import Maps
from pipeline.project import recipes
from pipeline.tasks import TASKS, Task
from tests.support.new_project import empty_project  # noqa: F401
from tests.support.pairs import colour, new, run, save

pytestmark = pytest.mark.slow
GUIDE = (Path(__file__).parents[2] / "CONTRIBUTING.md").read_text().partition("## Add a task")[2]


@pytest.fixture(autouse=True)
def normals(monkeypatch):
    row, overlay = re.findall(r"```\w+\n(.*?)```", GUIDE, re.DOTALL)[:2]
    monkeypatch.setitem(TASKS, "normals", eval(row.strip().rstrip(","), {"Task": Task}))
    monkeypatch.setitem(recipes.OVERLAYS, "normals", YAML(typ="safe").load(overlay)["normals"])


def test_a_row_and_an_overlay_give_a_model_of_normals():
    save("walk.mp4", colour(0))
    save("walk_normal.mp4", colour(1))
    assert new("--task normals --quick").synthesize.save_input
    run("synthesize", earlier_phases=[], steps=1)
    (file,) = paths.stage("mine", "synthesize").glob("*/frames.zip")
    assert [condition.name for condition in Maps.of_clip("mine", file.parent.name).kind] == ["normals"]
    assert arrays.reading(file)["rgb"][:].shape == (10, 32, 48, 3)


def test_the_task_asks_for_its_map():
    save("walk.mp4", colour(0))
    with pytest.raises(SystemExit, match="has no normals maps: name their files with --map normals=PATTERN"):
        new("--task normals --quick")
