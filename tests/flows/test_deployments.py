"""Runs deployments on a real Prefect server, with real DVC."""

import logging
import os
import re
import shutil
import signal
from collections.abc import Iterator
from typing import Any
from unittest.mock import MagicMock

import psutil
import pytest
from prefect import Flow
from prefect.client.orchestration import get_client
from prefect.states import Cancelling, Crashed, Submitting

from flows import environment
from flows.deployments import _rehearse
from flows.run_deployments import FINAL_STATES
from tests.at_start import fork_server
from tests.conftest import change_params
from tests.flows.conftest import Server
from tests.flows.deployment_run import Run, newest, start, wait_for_slow_clip, write_slow_clip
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


def terminate_through_a_thread(run: Any) -> None:
    """Linux delivers a signal to the thread with the given id. The newest thread does not block signals."""
    flow = run.processes()[0]
    os.kill(flow.threads()[-1].id if psutil.LINUX else flow.pid, signal.SIGTERM)


ENDINGS = {
    "kill-flow": (lambda run: run.processes()[0].kill(), "Crashed"),
    "cancel-flow": (cancel, "Cancelled"),
    "ctrl-c": (lambda run: [*map(run.processes()[0].send_signal, (signal.SIGINT, signal.SIGTERM))], "Cancelled"),
    "sigterm": (terminate_through_a_thread, "Cancelled"),
}
"""How a run is ended, and the state that it and its stage then get."""
GRAPH = {
    CLIPS: set(),
    **{stage: {CLIPS} for stage in (SEGMENTATION, OPTICAL_FLOW, PAGE)},
    TRAINING_DATA: {SEGMENTATION, OPTICAL_FLOW},
}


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
            run.wait_for_states({CLIPS: "Running"})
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
    first = Run(newest()[0].id)
    first.wait_for_states(dict.fromkeys(GRAPH, "Completed"))
    assert first.graph() == GRAPH and {task.run_count for task in first.tasks().values()} == {1}

    cached = start()
    assert cached.final_state().message == "0 stages ran, 5 were up to date"
    cached.wait_for_states(dict.fromkeys(GRAPH, "Cached"))
    assert cached.graph() == GRAPH and [link.key for link in cached.artifacts()] == [f"quality-page-{DATASET}"]

    shutil.rmtree(served.manifest("segmentation").parent)  # the store has its results
    assert start().final_state().message == "0 stages ran, 5 were up to date"


@pytest.mark.server
def test_a_bad_clip_fails_its_stage_and_prevents_those_that_depend_on_it(served: Project) -> None:
    served.raw(one="odd", two="bad", three="unlucky", four="broken")
    (served.root / "attempted").unlink(missing_ok=True)
    run = start()
    assert run.final_state().is_failed() and run.state().message.splitlines() == [
        f"{SEGMENTATION}: four: RuntimeError: a lasting error (traceback in runs/)",
        "two: the labels are upside down",
    ]
    run.wait_for_states(dict.fromkeys(GRAPH, "Completed") | {SEGMENTATION: "Failed", TRAINING_DATA: "NotReady"})
    assert run.graph() == GRAPH and run.tasks()[OPTICAL_FLOW].state.message.endswith("; clips has new results")

    wait_for(lambda: 'raise RuntimeError("a lasting error")' in str(run.logs(SEGMENTATION)), 60, run.logs)
    assert (logging.WARNING, "warning: the labels are odd\nin two lines") in run.logs(SEGMENTATION)
    assert "2 computed, 0 reused, 2 failed" in str(run.logs(SEGMENTATION))
    assert "odd" not in str(run.logs(OPTICAL_FLOW)) and "WARNING warning: the labels are odd" in served.logs()[-1]
    assert str(run.logs()).count("upside down") == served.logs()[-1].count("upside down") == 1


@pytest.mark.server
def test_a_dry_run_changes_nothing_and_a_recomputation_counts_unusable_videos(served: Project) -> None:
    params = served.root / "params.yaml"
    before = params.read_text()
    try:
        change_params(params, {"datasets": {DATASET: {"clips": {"max_left_out": 0.5}}}})
        served.raw(one="to recompute", broken="unusable")
        settings, dry = params.read_text(), start(dry=True, recompute="optical_flow")
        assert (dry.final_state().name, dry.state().message) == ("DryRun", "5 stages would run")
        wait_for(lambda: "broken.txt is new" in str(dry.logs()), 60, dry.logs)
        assert params.read_text() == settings and not dry.tasks()

        run = start(recompute="optical_flow")
        summary = f"5 stages ran, 0 were up to date; 1 video left out, see data/{DATASET}/clips/left_out.csv"
        assert (run.final_state().name, run.state().message) == ("Completed", summary)
        run.wait_for_states({CLIPS: "ClipsLeftOut", OPTICAL_FLOW: "Completed"})
        assert (
            run.tasks()[OPTICAL_FLOW].state.message.startswith("1 computed, 0 reused") and summary in served.logs()[-1]
        )
        wait_for(lambda: (logging.WARNING, "left out: broken.txt: is no video") in run.logs(CLIPS), 60, run.logs)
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
    waiting.wait_for_states(dict.fromkeys(GRAPH.keys() - {PAGE}, "Cached"))  # DVC has run these


@pytest.mark.server
def test_a_run_that_is_killed_before_its_first_heartbeat_is_shown_as_crashed(ended: dict[str, Run]) -> None:
    wait_for(lambda: state_of(ended["submitting"]) == "CRASHED")
    assert ended["submitting"].id not in [run.id for run in newest(100)], "other tests would take it for their run"


@pytest.mark.server
@pytest.mark.parametrize("name", ENDINGS)
def test_the_ui_shows_how_a_run_and_its_stage_have_ended(ended: dict[str, Run], name: str) -> None:
    run, state = ended[name], ENDINGS[name][1]
    run.wait_for_states({CLIPS: state})
    assert run.final_state().name == state and not any("Traceback" in message for _, message in run.logs())
    assert [name for name, task in run.tasks().items() if task.run_count] == [CLIPS], "no waiting stage has started"


@pytest.mark.server
@pytest.mark.parametrize(
    ("dataset", "message"),
    [
        (IN_CATALOG, f"{IN_CATALOG} needs the folder of its files"),
        ("tiny-stret", f"there is no dataset tiny-stret; did you mean {DATASET}?"),
    ],
)
def test_a_missing_data_set_fails_with_a_one_line_message(
    server: Server, project: Project, dataset: str, message: str
) -> None:
    project.variables = server.project.variables
    script = f"from flows.deployments import preprocess; preprocess({dataset!r}, return_state=True)"
    (project.root / "script.py").write_text(script)
    assert project.run("runpy", "script").returncode == 0
    state = newest()[0].state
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
    run = Run(newest()[0].id)
    assert (run.state().name, run.state().message) == ("Cancelled", "Interrupted by SIGTERM; finished work is kept")
    run.wait_for_states({CLIPS: "Cancelled"})


@pytest.mark.server
def test_vid2vid_run_is_one_flow_run_unless_it_has_nothing_to_do(served: Project) -> None:
    served.raw(one="for one flow run")
    before = newest()[0].id
    done = served.run_up_to("dataset")
    assert done.returncode == 0 and "flow run" not in (done.stdout + done.stderr).lower(), done.stderr
    run, earlier = newest(2)
    assert (run.name, run.state_name, run.run_count, earlier.id) == (f"run {DATASET}", "Completed", 1, before)
    stages = {stage: inputs for stage, inputs in GRAPH.items() if stage != PAGE}
    Run(run.id).wait_for_states(dict.fromkeys(stages, "Completed"))
    assert Run(run.id).graph() == stages and f"{CLIPS}: 1 computed" in str(Run(run.id).logs(CLIPS))

    profiling = {"PYTHONPROFILEIMPORTTIME": "1", fork_server.ADDRESS: ""}
    imports = Project(served.root, served.variables | profiling).run_up_to("dataset").stderr
    assert "flows.driver" in imports and "prefect" not in imports and newest()[0].id == run.id


@pytest.mark.server
def test_the_stages_of_one_dvc_repro_share_a_tag(server: Server, project: Project) -> None:
    shared = []
    for experiment in ({}, {"DVC_EXP_NAME": "wider"}):
        project.variables = server.project.variables | experiment
        project.raw(one=str(experiment))
        assert project.run("dvc", "repro", SEGMENTATION).returncode == 0
        last, first = newest(2)
        assert [(run.name, run.state_name) for run in (first, last)] == [
            (CLIPS, "Completed"),
            (SEGMENTATION, "Completed"),
        ]
        assert set(first.tags) == set(last.tags)
        shared += set(first.tags) - {environment.TAG, f"dataset:{DATASET}"}
    assert re.fullmatch(r"repro:[\d-]+ experiment:wider", " ".join(shared))


@pytest.mark.server
def test_a_trial_ends_in_a_state_that_triggers_no_training(monkeypatch: pytest.MonkeyPatch) -> None:
    findings = MagicMock(failures=[], summary=lambda: "No faults")
    monkeypatch.setattr("pipeline.engine.trial.command.run", lambda *_: findings)
    state = _rehearse(["dataset"], DATASET, MagicMock())
    assert state.is_completed() and state.name == "Trial" and state.name in FINAL_STATES


def state_of(run: Any) -> str:
    state = run.state() if isinstance(run, Run) else run.state
    return str(state.type.value)
