"""Runs all stages of the dataset `smoke` in this process, to see whether they fit together."""

from graphlib import TopologicalSorter

import pytest

from pipeline import paths
from pipeline.engine import runner
from pipeline.engine.stages import STAGES
from pipeline.preprocessing.clips import raw_files
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params

pytestmark = pytest.mark.slow


def test_all_stages_work_and_a_second_run_reuses_their_results(project):
    paths.PARAMS.write_text(PARAMS_TEXT)
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    raw_files.run("smoke", None)
    for run in ("first", "second"):
        for stage in TopologicalSorter({name: stage.reads() for name, stage in STAGES.items()}).static_order():
            summary = runner.run(stage, "smoke")
            assert not summary.failed, summary.failed
            assert summary.computed == 0 or run == "first"
    assert "rendered video" in (paths.stage("smoke", "report") / "index.html").read_text()
    assert "copy last frame" in (paths.stage("smoke", "tables") / "index.html").read_text()
