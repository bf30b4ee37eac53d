"""Plans the experiments in the table of docs/guide/paper.md, and checks what the guide says they train."""

import re
from pathlib import Path

import pytest
from ruamel.yaml import YAML

from pipeline import paths
from pipeline.engine import raw_scan
from pipeline.engine.dry_run import DryRun
from pipeline.engine.targets import Target, with_upstream
from pipeline.params.file import load
from pipeline.preprocessing.clips.sources.cityscapes import TRAIN, VAL
from pipeline.project import new_dataset
from tests.conftest import PARAMS_TEXT, REPOSITORY, change_params
from tests.support.cityscapes import write_snippet

RAW = Path("raw")
GUIDE = REPOSITORY / "docs/guide/paper.md"
SCORING_STAGES = {"synthesize", "evaluate", "report", "tables"}


@pytest.fixture
def cityscapes(project, monkeypatch):
    monkeypatch.setattr("pipeline.weights.sha256_of", lambda name: name)  # a plan needs only hashes of weights
    paths.PARAMS.write_text(PARAMS_TEXT)
    write_snippet(RAW, TRAIN, "ulm_000007", 0)
    write_snippet(RAW, VAL, "lindau_000000", 0)
    new_dataset.run("cityscapes", RAW, "cityscapes")


def documented_experiments():
    """Yields the change of the entry, the stage to run, and the names of what trains, for each row with a setting."""
    table = GUIDE.read_text().partition("| in the paper | setting | what trains |")[2].partition("\n\n")[0]
    for section, name, value, remark, trained in re.findall(r"\| `(\w+)\.(\w+): (.*?)`(.*) \| (.*) \|", table):
        stage = "report" if "without `--stage tables`" in remark else "tables"
        yield {section: {name: YAML(typ="safe").load(value)}}, stage, set(re.findall(r"`(\w+)`", trained))


def planned_jobs(*stages):
    """Returns the name and the cache key of each job. A job is named by its method, or else by its stage."""
    all_params = load(paths.PARAMS)
    targets = with_upstream([Target(stage, "cityscapes") for stage in stages], all_params)
    jobs = set()
    for step in DryRun(all_params, {"cityscapes": raw_scan.list_raw_files("cityscapes", dry=True)}).steps(targets):
        assert step.rows is not None, step.problem
        for row in step.rows:
            name = row["clip"].rpartition("-")[0] if step.target.stage == "methods" else step.target.stage
            jobs.add((name, row["key"]))
    return jobs


def test_each_experiment_trains_only_what_the_guide_says(cityscapes):
    settings, finished = paths.PARAMS.read_text(), planned_jobs("report", "tables")
    experiments = list(documented_experiments())
    assert len(experiments) == 4
    for change, stage, trained in experiments:
        paths.PARAMS.write_text(settings)
        change_params(paths.PARAMS, {"datasets": {"cityscapes": change}})
        recomputed = {name for name, _ in planned_jobs(stage) - finished}
        assert stage in recomputed, change
        assert recomputed - SCORING_STAGES == trained, change
