"""Trainings that go on from the states of others must give the weights of one from the beginning."""

import shutil
import sys

import pytest

from pipeline import paths
from pipeline.engine.cache import store_admin
from pipeline.io.store import Store
from pipeline.runtime.progress import notice
from tests.conftest import IN_PROCESS, PARAMS_TEXT, change_params
from tests.gpu_cases import in_order, run
from tests.support.tiny_trainings import PHASES, VALIDATION
from tests.support.training_runs import call_in_step, files

pytestmark = pytest.mark.slow

FIRST = {**PHASES, "ema_decay": 0.5, "validation": VALIDATION, "checkpoints": {"every": 2, "keep": 2}}
"""Its phases end with the steps 3, 5 and 9."""


@pytest.fixture(scope="module")
def baseline(folder, tmp_path_factory):
    """The networks of FIRST, trained from the beginning, and the folder of its states."""
    phases = tmp_path_factory.mktemp("baseline") / "phases"
    return files(paths.networks(folder.train("baseline of the phase cache", phases=phases, **FIRST))), phases


@pytest.fixture
def first(baseline, tmp_path):
    """The networks of FIRST, whose states are now cached for `train`."""
    shutil.copytree(baseline[1], tmp_path / "phases")
    return baseline[0]


@pytest.fixture
def train(folder, tmp_path, capsys):
    def networks(name, cached=True, **changes):
        """Returns the files of the networks, and what the training has printed."""
        notice.cache_clear()
        phases = tmp_path / "phases" if cached else None
        out = folder.train(f"{tmp_path.name} {name}", phases=phases, **{**FIRST, **changes})
        return files(paths.networks(out)), capsys.readouterr().err

    return networks


def test_a_changed_training_goes_on_from_the_last_unchanged_step(train, first):
    one_more = {"earlier_phases": [*PHASES["earlier_phases"], {"steps": 4}], "steps": 2}
    for name, changes, said in (
        ("longer", {"steps": 5}, "after step 7 of 10"),
        ("one more", one_more, "after step 9 of 11"),
    ):
        networks, printed = train(name, **changes)
        assert said in printed and networks == train(f"fresh {name}", cached=False, **changes)[0] != first
    networks, printed = train("logging", log_every=1, preview_every=2)
    assert "after step 9 of 9" in printed and networks == first
    _, printed = train("inherited", learning_rate=0.0001)
    assert (
        "phase 1 is trained anew, because its learning_rate is 0.0001, and was " in printed
        and "value of the last phase" in printed
    )


@pytest.mark.parametrize(
    ("cached", "again"), [(True, "other key"), (False, "killed")], ids=["other logging", "older release"]
)
def test_an_interrupted_phase_loses_no_step(train, baseline, monkeypatch, cached, again):
    with monkeypatch.context() as patched, pytest.raises(SystemExit):
        call_in_step(7, sys.exit, patched)
        train("killed", cached)
    networks, printed = train(again, log_every=5)
    assert "after step 6 of 9" in printed and networks == baseline[0]


@pytest.mark.parametrize(("step", "saved_as"), [(5, "after step 5 of 5"), (8, "takes the checkpoint of step 8")])
def test_a_saved_step_becomes_the_result_without_a_step(train, first, monkeypatch, step, saved_as):
    fresh, _ = train("fresh", cached=False, stop_at=step)
    monkeypatch.setattr("pipeline.training.trainer.Trainer.step", None)
    stopped, printed = train("stopped", stop_at=step)
    assert saved_as in printed and f'"step": {step}'.encode() in stopped["generator.json"]
    assert stopped["generator.safetensors"] == fresh["generator.safetensors"] != first["generator.safetensors"]
    assert max(name for name in stopped if "checkpoints" in name) <= f"checkpoints/{step:07d}/z"
    assert train("again")[0] == first, "the later states are still there"


def test_a_training_goes_on_after_its_stop_and_with_other_checkpoints(train):
    train("stopped", stop_at=4)
    networks, printed = train("on", checkpoints={"every": 3, "keep": 2})
    assert "after step 4 of 9" in printed and "not equal" not in printed
    assert networks == train("fresh", cached=False, checkpoints={"every": 3, "keep": 2})[0]


def test_the_stage_keeps_the_states_until_they_are_pruned(project, capsys):
    paths.PARAMS.write_text(PARAMS_TEXT)
    smoke = {
        "segmentation_model": {"architecture": None},
        "segmentation": {"backend": "given"},
        "train": {"earlier_phases": [{"steps": 2}]},
    }
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"smoke": smoke}})
    for steps in (3, 1):
        change_params(paths.PARAMS, {"datasets": {"smoke": {"train": {"steps": steps}}}})
        run("smoke", *in_order(["train"]))
    printed = capsys.readouterr().err
    assert "after phase 1 of 2" in printed and "phase 2 is trained anew, because its steps is 1, and was 3" in printed
    store_admin.prune()
    assert "1 training phase removed" in capsys.readouterr().out
    assert len([*Store(paths.store()).phases.glob("*/*")]) == 2
