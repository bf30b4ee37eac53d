"""A copy of the tiny project for each test, and one `vid2vid server` for all tests that need a server."""

import shutil
import signal
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import httpx
import psutil
import pytest
from prefect.settings import (
    PREFECT_API_AUTH_STRING,
    PREFECT_API_URL,
    PREFECT_LOGGING_TO_API_ENABLED,
    temporary_settings,
)

from flows import environment
from tests.at_start import fork_server
from tests.flows import tiny_project
from tests.flows.tiny_project import Project
from tests.support.clone import free_port
from tests.support.processes import assert_ended, wait_for


@pytest.fixture(scope="session")
def template(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tiny_project.create(tmp_path_factory.mktemp("template") / "project").root


@pytest.fixture
def project(template: Path, tmp_path: Path) -> Project:
    return Project(Path(shutil.copytree(template, tmp_path / "a project")))  # a path with a space


@dataclass(frozen=True)
class Server:
    url: str
    """Address of the Prefect UI."""
    project: Project
    printed: Path
    process: psutil.Process
    password: str
    http: httpx.Client
    """Sends the password."""


@pytest.fixture(scope="package")
def server(template: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    """Prefect in this process uses the server, too. It ends with the tests of this folder."""
    home, port = tmp_path_factory.mktemp("served"), free_port()
    project = Project(Path(shutil.copytree(template, home / "a project")), {"PREFECT_HOME": str(home / "prefect")})
    (home / "prefect").mkdir(0o755)
    spawning = Project(project.root, {**project.variables, fork_server.ADDRESS: ""})  # tests kill its flow runs
    printed = home / "printed.txt"
    with printed.open("w") as output:
        process = spawning.start("pipeline", "server", "--port", str(port), output=output)
    wait_for(lambda: "Ready" in printed.read_text() or process.poll() is not None, message=printed.read_text)
    url = f"http://127.0.0.1:{port}"
    password = (project.root / ".prefect/password").read_text().strip()
    project.variables.update({environment.API_URL: f"{url}/api", environment.CLIENT_PASSWORD: password})
    settings = {PREFECT_API_URL: f"{url}/api", PREFECT_API_AUTH_STRING: password, PREFECT_LOGGING_TO_API_ENABLED: False}
    with temporary_settings(settings), httpx.Client(auth=tuple(password.split(":"))) as http:
        yield Server(url, project, printed, psutil.Process(process.pid), password, http)
    tree = psutil.Process(process.pid).children(recursive=True)
    process.send_signal(signal.SIGINT)
    assert process.wait(timeout=120) == 0
    assert_ended(tree, 60)
    assert not (project.root / ".prefect/server.json").read_text()
    log = (home / "prefect" / "server.log").read_text()
    assert password.partition(":")[2] not in log + printed.read_text() + "".join(project.logs())
    assert "Traceback" not in log, log  # the server goes on after an error in a service, such as its scheduler
