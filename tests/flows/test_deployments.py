"""Runs deployments on a real Prefect server, with real DVC."""

import logging
from collections.abc import Iterator
from functools import partial
from threading import Event
from typing import Any
from unittest.mock import MagicMock

import psutil
import pytest
from prefect import Flow
from prefect.client.orchestration import get_client
from prefect.client.schemas.sorting import FlowRunSort
from prefect.states import Cancelling, Crashed, Submitting

from flows import environment
from flows.deployments import _rehearse, preprocess
from flows.run_deployments import FINAL_STATES
from tests.conftest import change_params
from tests.flows.conftest import Server
from tests.flows.deployment_run import Run, start, wait_for_slow_clip, write_slow_clip
from tests.flows.tiny_project import DATASET, IN_CATALOG, STAGES, Project
from tests.support.processes import assert_ended, wait_for

pytestmark = pytest.mark.slow

CLIPS, SEGMENTATION, OPTICAL_FLOW, TRAINING_DATA, PAGE = (f"{stage}@{DATASET}" for stage in STAGES)


@pytest.fixture
def served(server: Server) -> Iterator[Project]:
    yield server.project
    (server.project.root / "go").touch()  # ends a slow clip that a failed test has left


def cancel(run: Any) -> None:
    """Does the same as the button in the UI."""
    with get_client(sync_client=True) as client:
        client.set_flow_run_state(run.id, Cancelling())


ENDINGS = {
    "kill-flow": (lambda run: run.processes()[0].kill(), ("CRASHED", "CRASHED")),
    "cancel-flow": (cancel, ("CANCELLED", "CANCELLED")),
    "sigterm": (lambda run: run.processes()[0].terminate(), ("CANCELLED", "CANCELLED")),
    "cancel-stage": (lambda run: cancel(run.stages()[CLIPS]), ("CANCELLED", "CANCELLED")),
}
"""How a run is ended, and the states that it and its stage then get."""


def shows_running_clips(run: Run) -> bool:
    """A stage does not wait for the server, so it may begin before it is shown."""
    stage = run.stages().get(CLIPS)
    return stage is not None and bool(Run(stage.id).tasks())


@pytest.fixture(scope="module")
def ended(server: Server) -> dict[str, Run]:
    """The server needs 90 seconds to notice a kill. So these runs come first, and their states are looked at last."""
    with get_client(sync_client=True) as client:
        runs = {"submitting": Run(client.create_flow_run(Flow(lambda: None, "lost"), tags=[environment.TAG]).id)}
        client.set_flow_run_state(runs["submitting"].id, Submitting())
    for name, (end, _) in ENDINGS.items():
        write_slow_clip(server.project)
        try:
            runs[name] = run = start()
            wait_for_slow_clip(server.project)
            wait_for(partial(shows_running_clips, run))
            processes = run.processes()
            end(run)
            assert_ended(processes, 60)
        finally:
            (server.project.root / "go").touch()
    return runs


@pytest.mark.server
def test_a_cancelled_or_killed_run_ends_its_processes_and_keeps_finished_clips(ended, served: Project) -> None:
    again = served.run("dvc", "repro", CLIPS)
    assert f"{CLIPS}: 1 computed, 1 reused, 0 failed" in again.stdout, again.stderr


@pytest.mark.server
def test_a_deployment_gives_the_same_results_as_dvc_repro(served: Project, project: Project) -> None:
    for each in (served, project):
        each.raw(one="1", two="2")
    assert project.run("dvc", "repro").returncode == 0
    watched = served.run("prefect", "deployment", "run", f"preprocess/{DATASET}", "--watch")
    assert watched.returncode == 0, watched.stdout + watched.stderr
    assert served.lock() == project.lock()
    assert f"{SEGMENTATION}: 2 computed" in " ".join(watched.stdout.split())  # in the log
    assert start().final_state().message == "0 stages ran, 5 were up to date"


@pytest.mark.server
def test_a_bad_clip_fails_its_stage_and_prevents_those_that_depend_on_it(served: Project) -> None:
    served.raw(one="odd", two="bad", three="unlucky")
    (served.root / "attempted").unlink(missing_ok=True)
    run = start()
    assert run.final_state().message == f"{SEGMENTATION}: two: the labels are upside down"
    rows = {row["stage"]: (row["result"], row["clips"].partition(" in ")[0]) for row in run.table()}
    assert rows[SEGMENTATION] == ("failed", "2 computed, 0 reused, 1 failed")
    assert rows[TRAINING_DATA] == ("skipped", "")
    assert {rows[stage][0] for stage in (CLIPS, OPTICAL_FLOW, PAGE)} == {"ran"}
    assert {row["stage"]: row["why"] for row in run.table()}[OPTICAL_FLOW] == "clips has new results"

    assert run.graph() == {CLIPS: set(), SEGMENTATION: {CLIPS}, OPTICAL_FLOW: {CLIPS}, PAGE: {CLIPS}}
    stages = run.stages()
    for shown in (run, Run(stages[SEGMENTATION].id)):
        assert (logging.WARNING, "warning: the labels are odd\nin two lines") in shown.logs()
    assert not any("odd" in message for _, message in Run(stages[OPTICAL_FLOW].id).logs())
    assert "WARNING warning: the labels are odd" in served.logs()[-1]
    assert str(run.logs()).count("upside down") == served.logs()[-1].count("upside down") == 1
    completed = dict.fromkeys((CLIPS, OPTICAL_FLOW, PAGE), "COMPLETED")
    assert {name: state_of(stage) for name, stage in stages.items()} == {**completed, SEGMENTATION: "FAILED"}

    def clips() -> dict[str, tuple[str, int]]:
        return {name: (state_of(task), task.run_count) for name, task in Run(stages[SEGMENTATION].id).tasks().items()}

    # Only the unexpected error is tried again.
    wait_for(lambda: clips() == {"one": ("COMPLETED", 1), "two": ("FAILED", 1), "three": ("COMPLETED", 2)}, 60, clips)


@pytest.mark.server
def test_a_dry_run_changes_nothing_and_a_recomputation_counts_unusable_videos(served: Project) -> None:
    params = served.root / "params.yaml"
    before = params.read_text()
    try:
        change_params(params, {"datasets": {DATASET: {"clips": {"max_left_out": 0.5}}}})
        served.raw(one="1", broken="unusable")
        settings, dry = params.read_text(), start(dry=True, recompute="optical_flow")
        assert (dry.final_state().name, dry.state().message) == ("DryRun", "5 stages would run")
        assert "broken.txt is new" in str(dry.logs()) and params.read_text() == settings and not dry.stages()

        run = start(recompute="optical_flow")
        summary = f"5 stages ran, 0 were up to date; 1 video left out, see data/{DATASET}/clips/left_out.csv"
        assert (run.final_state().name, run.state().message) == ("Completed", summary)
        assert run.table()[2]["clips"].startswith("1 computed, 0 reused") and summary in served.logs()[-1]
        assert Run(run.stages()[CLIPS].id).tasks()["broken"].state_name == "Unusable"
    finally:
        params.write_text(before)


@pytest.mark.server
def test_runs_wait_for_all_others_of_their_dataset_and_can_be_cancelled(served: Project) -> None:
    write_slow_clip(served)
    repro = served.start("dvc", "repro", TRAINING_DATA)
    wait_for_slow_clip(served)
    params = served.root / "params.yaml"
    before = params.read_text()
    waiting, cancelled = start(), start("evaluate", recompute="clips")
    names = [f"{flow} {DATASET} (waiting for dvc repro, process {repro.pid})" for flow in ("preprocess", "evaluate")]
    wait_for(lambda: [waiting.name(), cancelled.name()] == names, message=lambda: waiting.name() + cancelled.name())
    processes = cancelled.processes()
    cancel(cancelled)
    assert_ended(processes, 60)
    assert (state_of(cancelled), cancelled.name()) == ("CANCELLED", f"evaluate {DATASET}")
    assert waiting.graph() == {} and params.read_text() == before

    (served.root / "go").touch()
    _, errors = repro.communicate()
    assert repro.returncode == 0, errors
    assert waiting.final_state().is_completed() and waiting.name() == f"preprocess {DATASET}"
    assert not {CLIPS, SEGMENTATION, OPTICAL_FLOW, TRAINING_DATA} & set(waiting.stages())  # DVC has run them all


@pytest.mark.server
def test_a_run_that_is_killed_before_its_first_heartbeat_is_shown_as_crashed(ended: dict[str, Run]) -> None:
    wait_for(lambda: state_of(ended["submitting"]) == "CRASHED")


@pytest.mark.server
@pytest.mark.parametrize("name", ENDINGS)
def test_the_ui_shows_how_a_run_and_its_stage_have_ended(ended: dict[str, Run], name: str) -> None:
    run, states = ended[name], ENDINGS[name][1]
    wait_for(lambda: (state_of(run), state_of(run.stages()[CLIPS])) == states)
    if "CANCELLED" in states:
        stage = Run(run.stages()[CLIPS].id)
        assert {state_of(task) for task in (*run.tasks().values(), stage.tasks()["slow"])} == {"CANCELLED"}
        assert not [message for _, message in run.logs() + stage.logs() if "Traceback" in message]
        assert run.table()[0]["result"] == "cancelled"


@pytest.mark.server
@pytest.mark.parametrize(
    ("dataset", "message"),
    [
        (IN_CATALOG, f"{IN_CATALOG} needs the folder of its files"),
        ("tiny-stret", f"there is no dataset tiny-stret; did you mean {DATASET}?"),
    ],
)
def test_a_missing_data_set_fails_with_a_one_line_message(
    project: Project, monkeypatch: pytest.MonkeyPatch, dataset: str, message: str
) -> None:
    monkeypatch.chdir(project.root)
    state = preprocess.fn(dataset)
    assert state.is_failed() and message in state.message and "\n" not in state.message


@pytest.mark.server
def test_a_run_that_the_server_took_for_crashed_is_shown_as_running_again(served: Project) -> None:
    write_slow_clip(served)
    run = start()
    wait_for_slow_clip(served)
    with get_client(sync_client=True) as client:
        client.set_flow_run_state(run.id, Crashed())  # as the automation does after an outage
    wait_for(lambda: run.state().is_running(), 60)
    (served.root / "go").touch()
    assert run.final_state().is_completed()


@pytest.mark.server
@pytest.mark.spawn
def test_sigterm_of_vid2vid_run_is_shown_as_cancelled(served: Project) -> None:
    write_slow_clip(served)
    process = served.start_run("clips")
    wait_for_slow_clip(served)
    running = psutil.Process(process.pid).children(recursive=True)
    for each in (*running, process):  # as Slurm does
        each.terminate()
    said = process.communicate()[1]
    assert "To continue, run the same command again." in said and process.returncode == 143
    assert "out of memory" not in said
    assert_ended(running)
    assert "Interrupted by SIGTERM after" in served.logs()[-1]
    with get_client(sync_client=True) as client:
        newest_first = client.read_flow_runs(sort=FlowRunSort.EXPECTED_START_TIME_DESC)
    state = next(run.state for run in newest_first if run.name == CLIPS)
    assert (state.name, state.message) == ("Cancelled", "Interrupted by SIGTERM; finished work is kept")


@pytest.mark.server
def test_a_trial_ends_in_a_state_that_triggers_no_training(monkeypatch: pytest.MonkeyPatch) -> None:
    findings = MagicMock(failures=[], summary=lambda: "No faults")
    monkeypatch.setattr("pipeline.engine.trial.command.run", lambda *_: findings)
    state = _rehearse(["dataset"], DATASET, MagicMock(cancelled=Event()))
    assert state.is_completed() and state.name == "Trial" and state.name in FINAL_STATES


def state_of(run: Any) -> str:
    state = run.state() if isinstance(run, Run) else run.state
    return str(state.type.value)
