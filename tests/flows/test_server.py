import asyncio
import os
import socket
import subprocess
import urllib.request
from unittest.mock import AsyncMock, Mock

import httpx
import pytest
from prefect.deployments import run_deployment
from prefect.deployments.runner import DeploymentApplyError
from prefect.runner import Runner
from prefect.settings import temporary_settings
from ruamel.yaml import YAML

from flows import connection, environment, run_deployments
from flows.server import _warn_of_exposure
from pipeline.__main__ import main
from pipeline.errors import InputError
from tests.flows.conftest import Server
from tests.flows.deployment_run import Run
from tests.flows.tiny_project import DATASET, IN_CATALOG
from tests.support.clone import free_port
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


@pytest.mark.parametrize(
    ("host", "password", "is_ignored", "warning"),
    [
        ("127.0.0.1", "", True, ""),
        ("localhost", "", True, ""),
        ("0.0.0.0", "", True, "--host 0.0.0.0 has no password"),
        ("0.0.0.0", "team:dummy", True, ""),
        ("127.0.0.1", "team:dummy", False, "git does not ignore it"),
    ],
)
def test_an_open_server_and_a_password_in_git_get_a_warning(
    tmp_path, monkeypatch, capsys, host, password, is_ignored, warning
) -> None:
    monkeypatch.chdir(tmp_path)
    subprocess.run(["git", "init", "--quiet"], check=True)
    (tmp_path / ".gitignore").write_text(".env" if is_ignored else "")
    (tmp_path / ".env").write_text(f"{environment.SERVER_PASSWORD}={password}")
    _warn_of_exposure(host, password)
    printed = capsys.readouterr().err
    assert warning in printed and bool(printed) == bool(warning) and "dummy" not in printed


@pytest.mark.parametrize(("host", "is_sent"), [("127.0.0.1", True), ("localhost", True), ("lab.example", False)])
def test_clients_send_the_password_of_the_server_only_to_this_machine(host: str, is_sent: bool) -> None:
    with (
        temporary_settings({"server.api.auth_string": "team:dummy"}),
        connection.client(f"http://{host}/api") as client,
    ):
        assert ("authorization" in client._client.headers) == is_sent


def test_requests_to_this_machine_avoid_a_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "environ", {"http_proxy": f"http://127.0.0.1:{free_port()}", "NO_PROXY": "example.org"})
    monkeypatch.setattr(urllib.request, "_opener", None)  # it would keep the proxy for later tests
    assert environment.variables()["no_proxy"] == "example.org,127.0.0.1,localhost"
    environment.server_answers(f"http://127.0.0.1:{free_port()}/api")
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
def test_the_server_prints_the_address_of_the_ui_and_then_a_command(server: Server) -> None:
    address, command, *_ = server.printed.read_text().splitlines()
    assert address == f"Starting Prefect, which takes a minute or two. Its UI: {server.url}"
    assert command == (
        "Ready. In another terminal: "
        f"PREFECT_API_URL={server.url}/api prefect deployment run preprocess/{DATASET} --watch"
    )


@pytest.mark.server
def test_the_default_server_shows_only_runs_of_its_project(server: Server, project, monkeypatch, capsys) -> None:
    url, port = f"{server.url}/api", httpx.URL(server.url).port
    monkeypatch.setattr(environment, "DEFAULT_API_URL", url)
    monkeypatch.setattr(environment, "DEFAULT_OWNER_URL", environment.DEFAULT_OWNER_URL.replace("4201", str(port + 1)))
    monkeypatch.delenv(environment.API_URL, raising=False)
    monkeypatch.chdir(server.project.root)
    assert environment.url_for_display() == url

    monkeypatch.chdir(project.root)
    assert environment.url_for_display() == "" and f"belongs to {server.project.root}" in capsys.readouterr().err
    (project.root / ".env").write_text(f"{environment.API_URL}={url}")
    assert environment.url_for_display() == url


@pytest.mark.server
def test_missed_heartbeats_still_count_after_a_long_outage(server: Server) -> None:
    settings = httpx.get(f"{server.url}/api/admin/settings").json()
    assert settings["server"]["events"]["expired_bucket_buffer"] == "P30D"


@pytest.mark.server
def test_other_web_sites_are_refused(server: Server) -> None:
    def allowed(origin: str) -> str | None:
        headers = {"Origin": origin, "Access-Control-Request-Method": "POST"}
        return httpx.options(f"{server.url}/api/flows/filter", headers=headers).headers.get(
            "access-control-allow-origin"
        )

    assert (allowed("https://other.example"), allowed(server.url)) == (None, server.url)
    reports = f"http://127.0.0.1:{httpx.URL(server.url).port + 1}"
    statuses = [httpx.get(reports, headers={"Host": host}).status_code for host in ("other.example", "localhost:9000")]
    assert statuses == [400, 200]


@pytest.mark.server
def test_reports_are_served_with_range_requests_for_videos(server: Server) -> None:
    folder = server.project.root / "reports" / DATASET
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "index.html").write_text("scores")
    (folder / "video.mp4").write_bytes(bytes(range(100)))
    url = httpx.URL(server.url)
    url = url.copy_with(port=(url.port or 0) + 1)
    assert f'href="{DATASET}/"' in httpx.get(url).text
    assert httpx.get(f"{url}/{DATASET}/").text == "scores"
    part = httpx.get(f"{url}/{DATASET}/video.mp4", headers={"Range": "bytes=10-19"})
    assert (part.status_code, part.content) == (206, bytes(range(10, 20)))


@pytest.mark.server
def test_each_data_set_has_its_own_deployments_even_if_it_is_added_later(server: Server) -> None:
    def found(name: str) -> httpx.Response:
        return httpx.get(f"{server.url}/api/deployments/name/{name}")

    assert all(
        found(f"{flow}/{name}").is_success
        for flow in ("preprocess", "train", "evaluate")
        for name in (DATASET, IN_CATALOG)
    )
    for flow in ("preprocess", "train", "evaluate"):
        parameters = found(f"{flow}/{DATASET}").json()["parameter_openapi_schema"]["properties"]
        assert all(parameter.get("description") for parameter in parameters.values())
    deployment = found(f"preprocess/{DATASET}").json()["id"]
    refused = httpx.post(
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
    wait_for(lambda: environment.server_answers(f"{server.url}/api"), message=server.printed.read_text)
    assert server.printed.read_text().count("Starting it again") == 1
    run = run_deployment(f"preprocess/{IN_CATALOG}", timeout=0)  # it ends at once
    assert "needs the folder of its files" in Run(run.id).final_state().message
