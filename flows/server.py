"""`vid2vid server`: runs a Prefect server, the project's deployments, and a web server for the reports, until Ctrl-C.

Prefect's data and log are in PREFECT_HOME, by default `.prefect/` in the project.
With `--existing`, no Prefect server is started.
"""

import asyncio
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
from urllib.parse import urlsplit

import uvicorn
from dotenv import dotenv_values

from flows import environment, reports_server
from flows.environment import API_URL, CLIENT_PASSWORD, DEFAULT_API_URL, REPORTS_URL, SERVER_PASSWORD
from pipeline import paths
from pipeline.errors import InputError
from pipeline.params.file import load
from pipeline.runtime import log

HOST = "127.0.0.1"
MAX_START_SECONDS = 300.0
"""How long to wait until the Prefect server answers."""
WATCHDOG_SECONDS = 2.0
"""How often to check that the Prefect server is still running."""
RETRIED_STATUSES = "PREFECT_CLIENT_RETRY_EXTRA_CODES"
"""Without its database, the API answers 500. A run that is just starting would crash, unless Prefect retries that."""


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
    address = HOST if host in ("", "0.0.0.0", "localhost") else host
    url = _existing_url() if existing else f"http://{address}:{port}/api"
    reports_url = environment.with_dotenv().get(REPORTS_URL) or f"http://{address}:{port + 1}/"
    password = _password(url, existing=existing)
    _warn_of_exposure(host, password)
    command = _prefect_command(url, password)
    credentials = {CLIENT_PASSWORD: password} if password else {}
    os.environ.update(environment.variables(**{API_URL: url, REPORTS_URL: reports_url}, **credentials))
    if not environment.configured(RETRIED_STATUSES, "client.retry_extra_codes"):
        os.environ[RETRIED_STATUSES] = "500"
    _start_reports(host, port + 1, reports_url, password, has_own_server=not existing)
    with suppress(KeyboardInterrupt), nullcontext() if existing else _prefect_server(port, host, password):
        from flows import connection, run_deployments  # they import Prefect, which reads the environment

        if problem := connection.check(url):
            raise InputError(problem)
        names = run_deployments.DeploymentNaming(prefix, is_shared=existing, only=only)
        try:
            asyncio.run(run_deployments.serve(names, command))
        finally:
            run_deployments.flush_logs_and_events()


def _require_free(port: int) -> None:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((HOST, port))
        except (OSError, OverflowError) as error:
            raise InputError(
                f"port {port} of {HOST} cannot be used ({error}): stop the server there, or choose another with --port"
            ) from None


def _existing_url() -> str:
    # Each project names the default address in its prefect.toml, which would hide that of a profile.
    others = (url for url in environment.api_urls() if url and url != DEFAULT_API_URL)
    return os.environ.get(API_URL) or next(others, DEFAULT_API_URL)


def _password(url: str, *, existing: bool) -> str:
    """Returns the password of the Prefect server, which also protects the reports. Empty if there is none."""
    of_server = environment.configured(SERVER_PASSWORD, "server.api.auth_string")
    if existing:
        of_client = environment.configured(CLIENT_PASSWORD, "api.auth_string")
        is_local = environment.is_loopback(urlsplit(url).hostname or "")
        return next(iter([*of_client, *of_server] if is_local else of_client), "")
    if of_server and not (of_server[0] and of_server[0].isascii()):  # Prefect would refuse every request
        raise InputError(f"{SERVER_PASSWORD} is empty or not ASCII: set it to USER:PASSWORD, or remove it")
    return next(iter(of_server), "")


def _warn_of_exposure(host: str, password: str) -> None:
    if not password and not environment.is_loopback(host):
        log.warn(
            f"warning: --host {host} has no password, so anyone who reaches it can run code and read the reports: "
            f"set {SERVER_PASSWORD}=USER:PASSWORD in .env"
        )
    if password and password in dotenv_values(".env").values():
        with suppress(FileNotFoundError):  # git is not installed
            if subprocess.run(["git", "check-ignore", ".env"], capture_output=True).returncode == 1:
                log.warn("warning: .env has the password, but git does not ignore it: add it to .gitignore")


def _prefect_command(url: str, password: str) -> str:
    """Returns how to call Prefect for this server in another terminal, without showing the password."""
    in_files = DEFAULT_API_URL if API_URL in os.environ else environment.api_urls()[0]
    variables = ({} if url == in_files else {API_URL: url}) | environment.without_proxy()
    assignments = [f"{name}={shlex.quote(value)}" for name, value in variables.items()]
    dotenv = dotenv_values(".env")
    if password and dotenv.get(CLIENT_PASSWORD) != password:
        if dotenv.get(SERVER_PASSWORD) == password:
            assignments.append(f'{CLIENT_PASSWORD}="$(dotenv get {SERVER_PASSWORD})"')
        elif os.environ.get(SERVER_PASSWORD) == password:  # `:?` makes a shell without the variable say so
            assignments.append(f'{CLIENT_PASSWORD}="${{{SERVER_PASSWORD}:?}}"')
    return " ".join([*assignments, "prefect"])


def _start_reports(host: str, port: int, url: str, password: str, *, has_own_server: bool) -> None:
    """Serves the reports in a thread. `url` is the address in links, which may be that of a proxy."""
    names = {host, *environment.THIS_MACHINE, "::1", urlsplit(url).hostname or host}
    hosts = names if environment.is_loopback(host) else None
    application = reports_server.application(password=password, hosts=hosts, has_own_server=has_own_server)
    settings = {"host": host, "port": port, "log_level": "error"}
    Thread(target=uvicorn.run, args=[application], kwargs=settings, daemon=True).start()


@contextmanager
def _prefect_server(port: int, host: str, password: str) -> Iterator[None]:
    """Starts the server, waits until it answers, and ends it after the `with` block."""
    url = os.environ[API_URL]
    print(f"Starting Prefect, which takes a minute or two. Its UI: {url.removesuffix('/api')}", flush=True)
    home = Path(os.environ.get("PREFECT_HOME", ".prefect")).resolve()
    os.environ["PREFECT_HOME"] = str(home)
    home.mkdir(parents=True, exist_ok=True)
    os.environ.update(_server_defaults(port), **({SERVER_PASSWORD: password} if password else {}))
    command = [sys.executable, "-m", "flows.prefect_cli", "server", "start", "--host", host, "--port", str(port)]
    server = _ServerProcess(command, home / "server.log")
    try:
        deadline = time.monotonic() + MAX_START_SECONDS
        while not environment.server_answers(url):
            if server.has_ended() or time.monotonic() > deadline:
                raise InputError(f"the Prefect server did not start: see {server.log}")
            time.sleep(0.5)
        server.watchdog.start()
        yield
    finally:
        server.stop()


def _server_defaults(port: int) -> dict[str, str]:
    """Returns the variables that replace Prefect's defaults, except for settings that the user has made."""
    defaults = {
        # By default, every web site may use the API.
        "server.api.cors_allowed_origins": ",".join(f"http://{name}:{port}" for name in environment.THIS_MACHINE),
        # By default, a restart forgets the slots of a concurrency limit, and Prefect ends the runs that hold them.
        "server.concurrency.lease_storage": "prefect.server.concurrency.lease_storage.filesystem",
        # By default, missed heartbeats are forgotten after a minute, so a run that ends in an outage stays Running.
        "server.events.expired_bucket_buffer": "P30D",
    }
    if environment.configured("PREFECT_SERVER_CORS_ALLOWED_ORIGINS", "server.api.cors_allowed_origins"):  # older name
        del defaults["server.api.cors_allowed_origins"]
    variables = {key: f"PREFECT_{key.upper().replace('.', '_')}" for key in defaults}
    return {name: defaults[key] for key, name in variables.items() if not environment.configured(name, key)}


class _ServerProcess:
    """The process of the Prefect server. Once `watchdog` runs, it starts the process again if it dies."""

    def __init__(self, command: list[str], log_file: Path) -> None:
        self._command = command
        self.log = log_file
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
        with self.log.open("a") as output:
            # In its own session, Ctrl-C does not reach the server.
            # It must run until the deployments have reported their end. If this process dies, its stdin closes.
            return subprocess.Popen(
                self._command, stdin=subprocess.PIPE, stdout=output, stderr=output, start_new_session=True
            )

    def _restart_until_stopped(self) -> None:
        while not self._stopping.wait(WATCHDOG_SECONDS):
            if self.has_ended():
                print(f"The Prefect server has died: see {self.log}. Starting it again.", file=sys.stderr, flush=True)
                self._process = self._start()


if __name__ == "__main__":
    from pipeline.__main__ import main

    main(["server", *sys.argv[1:]])
