"""`vid2vid server`: runs a Prefect server, the project's deployments, and a web server for the reports, until Ctrl-C.

Prefect's data and log are in PREFECT_HOME, by default `.prefect/` in the project.
With `--existing`, no Prefect server is started.
"""

import asyncio
import html
import os
import re
import shlex
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from pathlib import Path
from threading import Event, Thread

import uvicorn
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import HTMLResponse, PlainTextResponse
from starlette.routing import Mount, Route
from starlette.staticfiles import StaticFiles

from flows import environment
from pipeline import paths
from pipeline.errors import InputError
from pipeline.params.file import load

HOST = "127.0.0.1"
MAX_START_SECONDS = 300.0
"""How long to wait until the Prefect server answers."""
WATCHDOG_SECONDS = 2.0
"""How often to check that the Prefect server is still running."""


def serve(port: int, host: str, existing: bool = False, prefix: str = "", only: str | None = None) -> None:
    """Runs Prefect on `port`, unless an `existing` server is used, and serves the reports on the next port."""
    if not re.fullmatch(r"[\w.-]*", prefix):
        raise InputError(f"--prefix {prefix}: use only letters, digits, dots, dashes and underscores")
    all_params = load(paths.PARAMS)  # before the server takes a minute to start
    if only is not None and only not in all_params.catalog():
        all_params.entry(only)  # rejects an unknown name
    if not existing:
        _require_free(port)
    _require_free(port + 1)
    for number in (signal.SIGINT, signal.SIGTERM):  # shell scripts start background commands with SIGINT ignored
        signal.signal(number, signal.default_int_handler)
    configured = environment.api_urls()
    # Each project names the default address in its prefect.toml, which would hide that of a profile.
    other = next((url for url in configured if url and url != environment.DEFAULT_API_URL), environment.DEFAULT_API_URL)
    url = (os.environ.get(environment.API_URL) or other) if existing else f"http://{HOST}:{port}/api"
    is_in_files = url == (environment.DEFAULT_API_URL if environment.API_URL in os.environ else configured[0])
    reports = os.environ.get(environment.REPORTS_URL) or f"http://{HOST}:{port + 1}/"
    for_command = ({} if is_in_files else {environment.API_URL: url}) | environment.without_proxy()
    command = " ".join([*(f"{name}={shlex.quote(value)}" for name, value in for_command.items()), "prefect"])
    os.environ.update(environment.variables(**{environment.API_URL: url, environment.REPORTS_URL: reports}))
    settings = {"host": host, "port": port + 1, "log_level": "error"}
    Thread(target=uvicorn.run, args=[_reports(has_own_server=not existing)], kwargs=settings, daemon=True).start()
    with suppress(KeyboardInterrupt), nullcontext() if existing else _prefect_server(port, host):
        from flows import connection, run_deployments  # they import Prefect, which reads the environment

        if problem := connection.check(url):
            raise InputError(problem)
        names = run_deployments.DeploymentNaming(prefix, is_shared=existing, only=only)
        asyncio.run(run_deployments.serve(names, command))


def _require_free(port: int) -> None:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((HOST, port))
        except (OSError, OverflowError) as error:
            raise InputError(f"port {port} of {HOST} cannot be used ({error}): choose another with --port") from None


@contextmanager
def _prefect_server(port: int, host: str) -> Iterator[None]:
    """Starts the server, waits until it answers, and ends it after the `with` block."""
    print(f"Starting Prefect, which takes a minute or two. Its UI: http://{HOST}:{port}", flush=True)
    home = Path(os.environ.get("PREFECT_HOME", ".prefect")).resolve()
    os.environ["PREFECT_HOME"] = str(home)
    home.mkdir(parents=True, exist_ok=True)
    command = [sys.executable, "-m", "flows.prefect_cli", "server", "start", "--host", host, "--port", str(port)]
    server = _ServerProcess(command, home / "server.log")
    try:
        deadline = time.monotonic() + MAX_START_SECONDS
        while not environment.server_answers(os.environ[environment.API_URL]):
            if server.has_ended() or time.monotonic() > deadline:
                raise InputError(f"the Prefect server did not start: see {server.log}")
            time.sleep(0.5)
        server.watchdog.start()
        yield
    finally:
        server.stop()


class _ServerProcess:
    """The process of the Prefect server. Once `watchdog` runs, it starts the process again if it dies."""

    def __init__(self, command: list[str], log: Path) -> None:
        self._command = command
        self.log = log
        self.watchdog = Thread(target=self._restart_until_stopped, daemon=True)
        self._stopping = Event()
        self._process = self._start()

    def has_ended(self) -> bool:
        return self._process.poll() is not None

    def stop(self) -> None:
        self._stopping.set()
        if self.watchdog.is_alive():
            self.watchdog.join()
        self._process.terminate()
        self._process.wait()

    def _start(self) -> subprocess.Popen[bytes]:
        with self.log.open("a") as log:
            # In its own session, Ctrl-C does not reach the server.
            # It must run until the deployments have reported their end.
            return subprocess.Popen(
                self._command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
            )

    def _restart_until_stopped(self) -> None:
        while not self._stopping.wait(WATCHDOG_SECONDS):
            if self.has_ended():
                print(f"The Prefect server has died: see {self.log}. Starting it again.", file=sys.stderr, flush=True)
                self._process = self._start()


def _reports(*, has_own_server: bool) -> Starlette:
    """Returns an application that serves reports/.

    Starlette supports range requests, which browsers need to seek in videos; http.server does not.
    """
    # There may be no reports yet, and their files may be links into DVC's cache.
    files = StaticFiles(directory=paths.REPORTS, html=True, check_dir=False, follow_symlink=True)
    owner = PlainTextResponse(os.fsencode(Path.cwd()) if has_own_server else "")  # see environment.DEFAULT_OWNER_URL
    return Starlette(routes=[Route("/", _list_of_reports), Route("/.project", owner), Mount("/", files)])


def _list_of_reports(_request: Request) -> HTMLResponse:
    names = sorted(page.parent.name for page in paths.REPORTS.glob("*/index.html"))
    items = "".join(f'<li><a href="{html.escape(name)}/">{html.escape(name)}</a></li>' for name in names)
    return HTMLResponse(
        f"<!DOCTYPE html><html lang=en><title>Reports</title><h1>Reports</h1><ul>{items or '<li>none yet'}</ul></html>"
    )


if __name__ == "__main__":
    from pipeline.__main__ import main

    main(["server", *sys.argv[1:]])
