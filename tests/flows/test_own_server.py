"""The project's server refuses everybody without its password, and that password goes to no other server."""

import asyncio
import json
import os
import re
import subprocess
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread
from unittest.mock import Mock

import httpx
import pytest
from prefect.events.clients import PrefectEventsClient
from prefect.settings import Settings, temporary_settings
from websockets import WebSocketException
from websockets.sync.client import connect

from flows import connection, environment, own_server
from flows import server as serving
from flows.environment import API_URL, CLIENT_PASSWORD, DEFAULT_API_URL
from pipeline.project.create import PREFECT_CONFIG
from tests.at_start import fork_server
from tests.flows.tiny_project import DATASET, IN_CATALOG
from tests.support.clone import free_port

OWN = {API_URL: "http://127.0.0.1:1/api", CLIENT_PASSWORD: "vid2vid:dummy"}
WEBSOCKETS = (
    "events/in",
    "events/out",
    "logs/out",
    "task_runs/subscriptions/scheduled",
    "work_pools/a/workers/connect",
)


@pytest.fixture
def here(tmp_path, monkeypatch):
    """The folder of a new project, without any other setting of Prefect."""
    variables = {name: value for name, value in os.environ.items() if not name.startswith("PREFECT")}
    monkeypatch.setattr(os, "environ", variables | {"PREFECT_HOME": str(tmp_path)})
    monkeypatch.chdir(tmp_path)
    Path("prefect.toml").write_text(PREFECT_CONFIG)


@pytest.fixture
def other_server():
    """Yields the address of a server that refuses all requests, and their headers `Authorization`."""
    received = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            received.append(self.headers["Authorization"])
            self.send_error(401)

        def do_POST(self):
            self.do_GET()

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/api", received
        server.shutdown()


def prefect(root, *arguments, **variables):
    """Runs the command in a terminal that names no server."""
    inherited = {name: value for name, value in environment.variables().items() if name != API_URL}
    variables = inherited | {fork_server.ADDRESS: "", "PREFECT_HOME": str(root.parent)} | variables
    return subprocess.run(["prefect", *arguments], cwd=root, env=variables, capture_output=True, text=True)


def test_the_password_is_random_private_and_ignored_by_git(here):
    subprocess.run(["git", "init", "--quiet"], check=True)
    first = own_server.password()
    assert own_server.password() == first and own_server.PASSWORD.stat().st_mode & 0o777 == 0o600
    assert b".prefect" not in subprocess.check_output(["git", "status", "--short"])
    own_server.PASSWORD.unlink()
    assert own_server.password() != first


def test_the_server_gets_the_settings_of_the_profile_and_of_dotenv(here, tmp_path, monkeypatch):
    os.environ["HOME"] = os.environ.pop("PREFECT_HOME") + "/user"
    Path("user/.prefect").mkdir(parents=True)
    profile = 'active = "a"\n[profiles.a]\nPREFECT_SERVER_API_CORS_ALLOWED_ORIGINS = "https://lab.example"'
    Path("user/.prefect/profiles.toml").write_text(profile)
    Path(".env").write_text("PREFECT_UI_API_URL=/prefect/api")
    os.environ.update(environment.variables(**{API_URL: OWN[API_URL]}))
    monkeypatch.setattr(serving, "_ServerProcess", Mock())
    with serving._prefect_server(1, "127.0.0.1", "a:dummy"):
        settings = Settings().server
    assert (settings.api.cors_allowed_origins, settings.ui.api_url) == ("https://lab.example", "/prefect/api")


def test_an_unknown_server_at_the_default_address_is_not_contacted(here, other_server, monkeypatch):
    url, received = other_server
    monkeypatch.setattr(environment, "DEFAULT_API_URL", url)
    Path("prefect.toml").unlink()
    own_server.FOLDER.mkdir()
    own_server.RECORD.write_text(json.dumps({own_server._machine(): OWN}))  # as a killed server leaves it
    assert environment.select_server() == "" and not received and CLIENT_PASSWORD not in os.environ


@pytest.mark.parametrize(
    ("file", "text", "expected"),
    [
        (".env", "", OWN[API_URL]),
        (".env", f"{API_URL}={OWN[API_URL]}", OWN[API_URL]),
        (".env", f"{API_URL}=", ""),
        (".env", f"{API_URL}={DEFAULT_API_URL}", DEFAULT_API_URL),
        ("prefect.toml", 'api.url = "http://127.0.0.1:2/api"', "http://127.0.0.1:2/api"),
    ],
)
def test_the_password_is_used_only_for_the_own_server(here, file, text, expected):
    Path(file).write_text(text)
    with own_server.recording() as record:
        record(OWN)
        assert environment.select_server() == expected
    assert (CLIENT_PASSWORD in os.environ) == (expected == OWN[API_URL])


def test_a_server_that_is_starting_may_miss_the_first_request(other_server, monkeypatch):
    answers = Mock(side_effect=[httpx.ReadTimeout("busy"), httpx.Response(200, json=[])])
    monkeypatch.setattr(httpx.HTTPTransport, "handle_request", answers)
    monkeypatch.setattr("time.sleep", Mock())
    with temporary_settings(
        {"api.url": other_server[0], "client.server_version_check_enabled": False, "client.csrf_support_enabled": False}
    ):
        assert not connection.check(is_starting=True) and answers.call_count == 2


def test_experiments_find_the_server_but_other_machines_do_not(here, tmp_path, monkeypatch):
    with own_server.recording() as record:
        record(OWN)
        Path("copy").mkdir()
        monkeypatch.chdir("copy")
        os.environ["DVC_ROOT"] = str(tmp_path)
        assert own_server.variables() == OWN
        monkeypatch.setattr(own_server, "_machine", lambda: "another")
        assert own_server.variables() == {}


def test_a_run_sends_nothing_to_the_port_after_the_server_has_stopped(here, other_server):
    url, received = other_server
    with own_server.recording() as record:
        record(OWN | {API_URL: (url := url.replace("127.0.0.1", "localhost"))})
        with temporary_settings({"api.url": environment.select_server()}):
            assert "refuses the password" in connection.check()
    received.clear()
    with temporary_settings({"api.url": url}):
        assert "no Prefect server answers" in connection.check()
        with pytest.raises(OSError):
            asyncio.run(PrefectEventsClient(reconnection_attempts=0).__aenter__())
    assert not received


@pytest.mark.server
def test_only_the_health_check_needs_no_password(server):
    api, reports = f"{server.url}/api", f"http://127.0.0.1:{httpx.URL(server.url).port + 1}/"
    paths = server.http.get(f"{api}/openapi.json").json()["paths"]
    with httpx.Client(headers={"Origin": "https://other.example", "Host": "other.example"}) as client:
        answered = [
            path
            for path, methods in paths.items()
            for method in methods
            if client.request(method, api + re.sub(r"\{.*?\}", "a", path)).status_code != 401
        ]
        assert answered == ["/health"] and client.get(f"{api}/ready").is_error
        assert client.get(reports).status_code == 401


@pytest.mark.server
@pytest.mark.parametrize("path", WEBSOCKETS)
def test_websockets_need_the_password(server, path):
    def log_in(token, subprotocols=("prefect",)):
        with connect(
            f"ws{server.url.removeprefix('http')}/api/{path}", subprotocols=subprotocols, proxy=None
        ) as socket:
            socket.send(json.dumps({"type": "auth", "token": token}))
            return socket.recv(30)

    for arguments in ([None], ["vid2vid:wrong"], [None, None]):
        with pytest.raises(WebSocketException):
            log_in(*arguments)


@pytest.mark.server
def test_other_users_cannot_read_the_files_of_the_server(server):
    home = Path(server.project.variables["PREFECT_HOME"])
    files = [home / "server.log", home / "prefect.db", *home.glob("prefect.db-*"), server.project.root / ".prefect"]
    assert not any(file.stat().st_mode & 0o077 for file in files)


@pytest.mark.server
def test_a_second_server_of_the_project_is_refused(server):
    second = server.project.run("pipeline", "server", "--port", str(free_port()))
    assert second.returncode == 1 and "server is already running" in second.stderr


@pytest.mark.server
def test_prefect_needs_no_further_step_in_the_project(server):
    done = prefect(server.project.root, "deployment", "inspect", f"preprocess/{IN_CATALOG}")
    assert done.returncode == 0 and not done.stderr and server.password not in done.stdout, done.stderr


@pytest.mark.server
@pytest.mark.parametrize("options", [[], ["-p", "cloud"]])
def test_another_server_gets_its_own_key_and_not_the_password(server, other_server, tmp_path, options):
    url, received = other_server
    settings = {API_URL: url, "PREFECT_API_KEY": "key"}
    profile = "".join(f'{name} = "{value}"\n' for name, value in settings.items())
    (tmp_path / "profiles.toml").write_text(f"[profiles.cloud]\n{profile}")
    variables = {"PREFECT_HOME": str(tmp_path)} if options else settings
    prefect(server.project.root, *options, "deployment", "run", f"preprocess/{DATASET}", **variables)
    assert set(received) == {"Bearer key"}
