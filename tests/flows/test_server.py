import asyncio
import os
import socket
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import AsyncMock, Mock

import httpx
import pytest
from prefect.deployments import run_deployment
from prefect.deployments.runner import DeploymentApplyError
from prefect.runner import Runner
from ruamel.yaml import YAML

from flows import environment, run_deployments
from pipeline.__main__ import main
from pipeline.errors import InputError
from tests.flows.conftest import Server
from tests.flows.deployment_run import Run
from tests.flows.tiny_project import DATASET, IN_CATALOG, NOT_OF_PAPER
from tests.support.clone import free_port, server_answers
from tests.support.processes import assert_ended, wait_for

pytestmark = pytest.mark.slow


def test_a_port_in_use_is_an_error() -> None:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        with pytest.raises(SystemExit, match=f"port {port} of 127.0.0.1 cannot be used"):
            main(["server", "--port", str(port)])


def test_only_needs_a_known_dataset() -> None:
    with pytest.raises(SystemExit, match=r"smokee.*smoke\b"):
        main(["server", "--only", "smokee"])


@pytest.mark.parametrize("password", ["", "team:größe"])
def test_a_password_that_prefect_cannot_check_is_an_error(monkeypatch: pytest.MonkeyPatch, password: str) -> None:
    monkeypatch.setenv(environment.SERVER_PASSWORD, password)
    monkeypatch.setattr("signal.signal", Mock())
    with pytest.raises(SystemExit, match="PREFECT_SERVER_API_AUTH_STRING is empty or not ASCII"):
        main(["server", "--port", str(free_port())])


def test_requests_to_this_machine_avoid_a_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "environ", {"http_proxy": f"http://127.0.0.1:{free_port()}", "NO_PROXY": "example.org"})
    assert environment.variables()["no_proxy"] == "example.org,127.0.0.1,localhost"
    environment.disable_telemetry()
    assert urllib.request.proxy_bypass("127.0.0.1") and environment.without_proxy() == {}
    monkeypatch.setattr(os, "environ", {})
    assert "no_proxy" not in environment.variables()


def test_the_watcher_survives_errors_and_prints_each_once(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    down, bad, end = DeploymentApplyError("no server"), InputError("params.yaml: bad"), asyncio.CancelledError()
    monkeypatch.setattr(run_deployments, "POLL_SECONDS", 0)
    monkeypatch.setattr(run_deployments, "deploy_new", AsyncMock(side_effect=[down, down, bad, None, bad, end]))
    with pytest.raises(asyncio.CancelledError):
        asyncio.run(run_deployments.watch_params(Runner(), [], run_deployments.DeploymentNaming()))
    assert capsys.readouterr().err.splitlines() == ["no server", "params.yaml: bad", "params.yaml: bad"]


@pytest.mark.server
def test_the_server_prints_where_the_password_is_the_address_of_the_ui_and_a_command(server: Server) -> None:
    password, address, reports, command, *_ = server.printed.read_text().splitlines()
    assert password == f"The password of the UI and the reports is in {server.project.root}/.prefect/password"
    assert address == f"Starting Prefect, which takes a minute or two. Its UI: {server.url}"
    assert reports == f"The reports are at http://127.0.0.1:{httpx.URL(server.url).port + 1}/"
    assert command == (  # the server's own terminal has another PREFECT_API_URL
        "Ready. In another terminal: "
        f"PREFECT_API_URL={server.url}/api prefect deployment run preprocess/{DATASET} --watch"
    )


@pytest.mark.server
def test_missed_heartbeats_still_count_after_a_long_outage(server: Server) -> None:
    settings = server.http.get(f"{server.url}/api/admin/settings").json()
    assert settings["server"]["events"]["expired_bucket_buffer"] == "P30D"


@pytest.mark.server
def test_other_web_sites_are_refused(server: Server) -> None:
    def allowed(origin: str) -> str | None:
        headers = {"Origin": origin, "Access-Control-Request-Method": "POST"}
        return httpx.options(f"{server.url}/api/flows/filter", headers=headers).headers.get(
            "access-control-allow-origin"
        )

    assert (allowed("https://other.example"), allowed(server.url)) == (None, server.url)


@pytest.mark.server
def test_reports_are_served_with_range_requests_for_videos(server: Server) -> None:
    folder = server.project.root / "reports" / DATASET
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "index.html").write_text("scores")
    (folder / "video.mp4").write_bytes(bytes(range(100)))
    url = httpx.URL(server.url)
    url = url.copy_with(port=(url.port or 0) + 1)
    assert f'href="{DATASET}/"' in server.http.get(url).text
    assert server.http.get(f"{url}/{DATASET}/", follow_redirects=True).text == "scores"
    part = server.http.get(f"{url}/{DATASET}/video.mp4", headers={"Range": "bytes=10-19"})
    assert (part.status_code, part.content) == (206, bytes(range(10, 20)))


@pytest.mark.server
def test_each_data_set_has_its_own_deployments_even_if_it_is_added_later(server: Server) -> None:
    def found(name: str) -> httpx.Response:
        return server.http.get(f"{server.url}/api/deployments/name/{name}")

    assert all(
        found(f"{flow}/{name}").is_success
        for flow in ("preprocess", "train", "evaluate")
        for name in (DATASET, IN_CATALOG)
    )
    assert not found(f"preprocess/{NOT_OF_PAPER}").is_success
    for flow in ("preprocess", "train", "evaluate"):
        parameters = found(f"{flow}/{DATASET}").json()["parameter_openapi_schema"]["properties"]
        assert all(parameter.get("description") for parameter in parameters.values())
    deployment = found(f"preprocess/{DATASET}").json()["id"]
    refused = server.http.post(
        f"{server.url}/api/deployments/{deployment}/create_flow_run", json={"parameters": {"dataset": IN_CATALOG}}
    )
    assert refused.status_code == 409 and IN_CATALOG in refused.text

    params = server.project.root / "params.yaml"
    before = params.read_text()
    values = YAML(typ="safe").load(before)
    values["datasets"]["late-street"] = values["datasets"][DATASET]
    with params.open("w") as file:
        YAML().dump(values, file)
    try:
        wait_for(lambda: found("evaluate/late-street").is_success, 120, server.printed.read_text)
    finally:
        params.write_text(before)


@pytest.mark.server
def test_prefect_is_started_again_if_it_dies(server: Server) -> None:
    (prefect,) = (child for child in server.process.children() if "--port" in child.cmdline())
    prefect.kill()
    assert_ended([prefect])
    wait_for(lambda: server_answers(f"{server.url}/api"), message=server.printed.read_text)
    assert server.printed.read_text().count("Starting it again") == 1
    run = run_deployment(f"preprocess/{IN_CATALOG}", timeout=0)  # it ends at once
    assert "needs the folder of its files" in Run(run.id).final_state().message


@pytest.mark.server
def test_requests_that_write_at_once_do_not_find_the_database_locked(server: Server) -> None:
    def create_and_delete(number: int) -> set[int]:
        created = server.http.post(f"{server.url}/api/flows/", json={"name": f"busy-{number}"}, timeout=120)
        run = server.http.post(f"{server.url}/api/flow_runs/", json={"flow_id": created.json().get("id")}, timeout=120)
        deleted = server.http.delete(f"{server.url}/api/flow_runs/{run.json().get('id')}", timeout=120)
        return {created.status_code, run.status_code, deleted.status_code}

    with ThreadPoolExecutor(8) as threads:
        assert set().union(*threads.map(create_and_delete, range(24))) == {201, 204}
