"""`vid2vid run --recompute`. test_run.py interrupts it, and test_handing_over.py pulls its results."""

import re
from datetime import UTC, datetime
from unittest.mock import Mock

import pytest

from flows import deployments, recomputing
from flows.run import run
from pipeline import paths
from pipeline.engine.targets import Target
from pipeline.errors import InputError
from pipeline.params.file import load
from tests.support.stored_projects import BASE, TUNED, as_released, open_copy, open_unfinished  # noqa: F401

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def base(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    open_copy(BASE)


def outdated(capsys, dataset, **options):
    assert run(dataset, dry=True, **options) == 0
    lines = re.findall(r"^(\w+)@\w+  +(\S.*?)  +(.*)$", capsys.readouterr().out, re.MULTILINE)
    return {stage: (work, why) for stage, work, why in lines}


def test_a_dry_run_names_the_stage_and_the_later_ones(capsys):
    table = outdated(capsys, "base", recompute="edges")
    assert [*table] == ["edges", "quality", "quality_page", "dataset", "train", "synthesize", "evaluate", "report"]
    assert table["edges"] == ("7 of 7 clips", "--recompute has asked for it")
    assert {"edges", "dataset", "train"}.isdisjoint(outdated(capsys, "base"))


def test_a_training_takes_no_saved_state(capsys):
    open_unfinished(TUNED)
    assert outdated(capsys, "tuned", stage="train")["train"][0] == "resumes after step 8 of 22"
    assert outdated(capsys, "tuned", stage="train", recompute="train")["train"][0] == "trained from step 1 of 22"


def test_each_request_gets_a_new_number_unless_slurm_repeats_it(monkeypatch):
    def request():
        recomputing.save_request("edges", [Target("dataset", "base")])
        return load(paths.PARAMS).entry("base").recompute["edges"]

    first, second = request(), request()
    monkeypatch.setenv("SLURM_RESTART_COUNT", "1")
    assert first < second == request()
    assert not load(paths.PARAMS).entry("tuned").recompute


def test_a_retry_saves_the_request_unless_an_earlier_attempt_has(monkeypatch):
    def retry(day):
        flow_run = Mock(flow_name="preprocess", scheduled_start_time=datetime(2025, 1, day, tzinfo=UTC))
        monkeypatch.setattr(deployments, "flow_run", flow_run)
        switches = dict.fromkeys(("trial", "sync", "dry", "quick"), False)
        deployments._run([Target("edges", "base")], None, Mock(deployments.Reporter), recompute="edges", **switches)
        return load(paths.PARAMS).entry("base").recompute["edges"]

    monkeypatch.setattr(deployments, "_run_stages", Mock())
    monkeypatch.setattr(deployments, "_is_first_attempt", lambda: False)
    assert retry(day=1) == retry(day=1) < retry(day=2)


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"recompute": "edge"}, "did you mean edges"),
        ({"recompute": "pose"}, "base does not use this stage"),
        ({"recompute": "train", "stage": "dataset"}, "not part of the run: add --stage train"),
        ({"recompute": "train", "trial": True}, "leave out --recompute"),
    ],
)
def test_a_stage_that_would_not_run_is_refused(options, error):
    with pytest.raises(InputError, match=error):
        run("base", **options)
    assert not load(paths.PARAMS).entry("base").recompute
