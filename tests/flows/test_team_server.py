"""Prefect servers with a password: one that somebody else has started, and our own on PostgreSQL."""

import json
import shutil
import signal
import subprocess
import time
from contextlib import suppress
from functools import partial
from pathlib import Path

import httpx
import psutil
import pytest
from prefect.client.orchestration import SyncPrefectClient
from prefect.client.schemas.filters import DeploymentFilter
from prefect.settings import Settings
from prefect.states import Scheduled
from websockets import ConnectionClosed
from websockets.sync.client import connect

from flows import environment
from flows.run_deployments import POLL_SECONDS
from flows.run_queue import TICKETS
from tests.at_start import fork_server
from tests.flows.deployment_run import wait_for_slow_clip, write_slow_clip
from tests.flows.tiny_project import DATASET, IN_CATALOG, NOT_OF_PAPER, Project
from tests.support.clone import free_port, server_answers
from tests.support.postgresql import postgresql  # noqa: F401
from tests.support.processes import assert_ended, wait_for

pytestmark = pytest.mark.slow

FILES = {
    ".env": "export PREFECT_API_URL='http://127.0.0.1:1/api'",
    "prefect.toml": 'api.url = "http://127.0.0.1:2/api"',
    "pyproject.toml": '[tool.prefect.api]\nurl = "http://127.0.0.1:3/api"',
    "profiles.toml": 'active = "lab"\n[profiles.lab]\nPREFECT_API_URL = "http://127.0.0.1:4/api"',
}


def test_the_address_is_the_one_that_prefect_reads(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PREFECT_HOME", str(tmp_path))
    monkeypatch.delenv(environment.API_URL, raising=False)
    for name, text in reversed(FILES.items()):
        Path(name).write_text(text)
        assert environment.api_urls()[0] == Settings().api.url and Settings().api.url in text


def test_profiles_may_be_elsewhere_or_broken(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv(environment.API_URL, raising=False)
    Path("prefect.toml").write_text('profiles_path = "team.toml"')
    Path("team.toml").write_text(FILES["profiles.toml"])
    assert environment.api_urls()[0] == Settings().api.url == "http://127.0.0.1:4/api"
    Path("team.toml").write_text("[")
    assert environment.api_urls() == [environment.DEFAULT_API_URL] and "team.toml" in capsys.readouterr().err


@pytest.fixture
def start(tmp_path):
    """Starts a command in the background. Returns its process, and a function that reads what it has printed."""
    processes = []

    def run(project, *command):
        printed = tmp_path / f"{len(processes)}.txt"
        with printed.open("w") as output:
            processes.append(project.start(*command, output=output))
        return processes[-1], printed.read_text

    yield run
    for process in reversed(processes):
        process.terminate()
        process.wait()


@pytest.mark.server
def test_deployments_are_served_there_and_its_end_costs_only_the_display(project, start, tmp_path):
    port = free_port()
    url = f"http://127.0.0.1:{port}/api"
    project.variables |= {"PREFECT_HOME": str(tmp_path / "home"), environment.API_URL: url}
    team = Project(tmp_path, {**project.variables, "PREFECT_SERVER_API_AUTH_STRING": "me:dummy"})
    server, printed = start(team, "prefect", "server", "start", "--host", "127.0.0.1", "--port", str(port))
    wait_for(lambda: server_answers(url), message=printed)
    serve = ["pipeline", "server", "--existing", "--prefix", "my-", "--port", str(free_port())]
    refused = project.run(*serve)
    assert refused.returncode == 1 and refused.stderr.count("\n") == 1 and "PREFECT_API_AUTH_STRING" in refused.stderr

    assert (project.root / ".prefect/password").read_text().strip() not in refused.stdout  # it is for the reports

    (project.root / "prefect.toml").write_text('api.auth_string = "me:dummy"')
    serving, printed = start(project, *serve)
    wait_for(lambda: f"preprocess/my-{DATASET}" in printed(), message=printed)
    watched = project.run("prefect", "deployment", "run", f"preprocess/my-{DATASET}", "--watch", "--param", "dry=true")
    assert watched.returncode == 0 and "it has no results yet" in " ".join(watched.stdout.split()), watched.stdout
    serving.send_signal(signal.SIGINT)
    assert serving.wait() == 0 and server_answers(url)
    other = Project(Path(shutil.copytree(project.root, tmp_path / "other")), project.variables)
    assert f"another project has deployments named my-{DATASET} " in other.run(*serve).stderr

    write_slow_clip(project)
    stage, printed = start(project, "dvc", "repro", f"clips@{DATASET}")
    wait_for_slow_clip(project)
    running = {"flow_runs": {"state": {"type": {"any_": ["RUNNING"]}}}}
    wait_for(lambda: httpx.post(f"{url}/flow_runs/count", json=running, auth=("me", "dummy")).json() == 1, 60)
    server.kill()
    (project.root / "go").touch()
    assert stage.wait(60) == 0 and "2 computed" in printed()
    during_run, _, summary = printed().partition("Warnings:")
    assert during_run.count("no Prefect server answers") == summary.count("no Prefect server answers") == 1
    assert "Traceback" not in printed() and "prefect" not in printed()


@pytest.mark.server
def test_a_server_on_postgresql_survives_a_kill_and_an_outage_and_stops_its_runs(postgresql, project, start, tmp_path):  # noqa: F811
    port, password = free_port(), "team:dummy-secret"
    url, reports = f"http://127.0.0.1:{port}/api", f"http://127.0.0.1:{port + 1}/"
    settings = {environment.SERVER_PASSWORD: password, "PREFECT_SERVER_DATABASE_CONNECTION_URL": postgresql.url}
    (project.root / ".env").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    project.variables |= {"PREFECT_HOME": str(tmp_path / "home"), fork_server.ADDRESS: ""}

    def serve(*options):
        serving, printed = start(project, "pipeline", "server", "--port", str(port), *options)
        wait_for(lambda: "Ready" in printed() or serving.poll() is not None, message=printed)
        assert "Ready" in printed() and "dummy-secret" not in printed(), printed()
        return serving, printed

    serving, printed = serve("--only", NOT_OF_PAPER)
    command = printed().partition("terminal: ")[2].partition(" --watch")[0]
    assert not list((tmp_path / "home").glob("*.db")) and not (project.root / ".prefect/password").exists()
    assert httpx.post(f"{url}/deployments/filter").status_code == httpx.get(reports).status_code == 401
    assert httpx.get(reports, auth=tuple(password.split(":"))).is_success
    client = SyncPrefectClient(url, auth_string=password)
    assert [deployment.name for deployment in client.read_deployments()] == 3 * [NOT_OF_PAPER]
    deployment = client.read_deployment_by_name(f"preprocess/{NOT_OF_PAPER}").id  # its runs end at once
    schedule = command.replace("deployment run", "deployment schedule create") + " --interval 86400"
    subprocess.run(schedule, shell=True, check=True, cwd=project.root, env=environment.variables(**project.variables))
    paused = {"schedule": {"cron": "0 2 * * *"}, "active": False, "parameters": {"trial": True}}
    client.request("POST", f"/deployments/{deployment}/schedules", json=[paused])
    stored = client.read_deployment(deployment)
    edits = {"parameters": stored.parameters | {"recompute": "clips"}, "tags": [*stored.tags, "nightly"]}
    edits |= {"description": f"Ask first.\n\n{stored.description}", "concurrency_limit": 2}
    client.request("PATCH", f"/deployments/{deployment}", json=edits)
    client.pause_deployment(paused_deployment := client.read_deployment_by_name(f"train/{NOT_OF_PAPER}").id)

    obsolete = {"parameters": {"dataset": "old"}, "description": stored.description}
    client.create_deployment(stored.flow_id, "old", **obsolete)
    client.create_deployment(stored.flow_id, "nightly-old", parameters={"dataset": "old"})

    def edited():
        now = client.read_deployment(deployment)
        return now.parameters, now.tags, now.description, now.global_concurrency_limit.limit, now.schedules

    before, children = edited(), psutil.Process(serving.pid).children()
    serving.kill()
    assert_ended(children)

    project.variables["PREFECT_CLIENT_MAX_RETRIES"] = "0"  # its retries would hide a short outage
    project.variables["PREFECT_SERVER_API_DEFAULT_LIMIT"] = "4"  # fewer than there are deployments
    serving, printed = serve()
    assert client.read_deployment(paused_deployment).paused
    assert edited() == before and before[:4] == tuple(edits.values()) and len(before[4]) == 2
    names = {deployment.name for offset in range(0, 16, 4) for deployment in client.read_deployments(offset=offset)}
    assert names == {DATASET, IN_CATALOG, NOT_OF_PAPER, "nightly-old"}
    planned_runs = partial(client.read_flow_runs, deployment_filter=DeploymentFilter(id={"any_": [deployment]}))
    wait_for(planned_runs, 120)
    run = planned_runs()[0].id
    client.set_flow_run_state(run, Scheduled(), force=True)  # now, instead of tomorrow
    wait_for(lambda: client.read_flow_run(run).state.is_final())
    assert "needs the folder of its files" in client.read_flow_run(run).state.message
    with connect(f"ws://127.0.0.1:{port}/api/events/in", subprotocols=["prefect"], proxy=None) as events:
        for _ in range(2):  # as a client may after a restart
            events.send(json.dumps({"type": "auth", "token": password}))
        with suppress(ConnectionClosed):
            list(events)
    assert "dummy-secret" not in (tmp_path / "home/server.log").read_text() + "".join(project.logs())
    check_outage_and_stop(project, client, postgresql, serving, printed, serve)


def check_outage_and_stop(project, client, database, serving, printed, serve):
    """Three runs are ordered at once, and the last would change the settings. The database stops during the first.

    It is down again when the server stops.
    """
    write_slow_clip(project)
    settings, deployment = (project.root / "params.yaml").read_text(), f"preprocess/{DATASET}"
    order = partial(client.create_flow_run_from_deployment, client.read_deployment_by_name(deployment).id)
    runs = [order(parameters=parameters).id for parameters in ({}, {}, {"recompute": "clips"})]

    def queue():
        tickets = sorted((project.root / TICKETS).glob("*"))
        return [json.loads(file.read_text() or "{}").get("flow_run") for file in tickets]

    wait_for(lambda: queue() == [*map(str, runs)], message=printed)
    wait_for_slow_clip(project)
    database.stop()
    wait_for(lambda: "runs continue, and new ones start when it is back" in printed(), message=printed)
    time.sleep(2.5 * POLL_SECONDS)  # Prefect's runner gives up at the third poll
    database.start()
    assert serving.poll() is None and queue() == [*map(str, runs)], printed()

    def states():
        with suppress(httpx.HTTPStatusError):  # the server may have a broken connection left
            return {client.read_flow_run(run).state.name for run in runs}

    wait_for(lambda: states() == {"Running"}, message=printed)
    database.stop()
    serving.terminate()
    assert serving.wait(100) == 0 and (project.root / "params.yaml").read_text() == settings
    database.start()
    serve()
    ids = ", ".join(f"'{run}'" for run in runs)
    assert database.query(f"SELECT DISTINCT state_name FROM flow_run WHERE id IN ({ids})") == ["Cancelled"], printed()
