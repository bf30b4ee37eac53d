"""`vid2vid server`: runs a Prefect server, the project's deployments, and a web server for the reports, until Ctrl-C.

Prefect's data and log are in PREFECT_HOME, by default `.prefect/` in the project. Both servers need a password.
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

import psutil  # type: ignore[import-untyped]
import uvicorn

from flows import environment, own_server, reports_server
from flows.environment import API_URL, CLIENT_PASSWORD, DEFAULT_API_URL, REPORTS_URL, SERVER_PASSWORD
from pipeline import paths
from pipeline.errors import InputError
from pipeline.params.file import load
from pipeline.project.create import create_if_missing

HOST = "127.0.0.1"
MAX_START_SECONDS = 300.0
"""How long to wait until the Prefect server listens."""
WATCHDOG_SECONDS = 2.0
"""How often to check that the Prefect server is still running."""
RETRIED_STATUSES = "PREFECT_CLIENT_RETRY_EXTRA_CODES"
"""Without its database, the API answers 500. A run that is just starting would crash, unless Prefect retries that."""
PLUGINS = "PREFECT_PLUGINS_ENABLED"


def serve(port: int, host: str, existing: bool = False, prefix: str = "", only: str | None = None) -> None:
    """Runs Prefect on `port`, unless an `existing` server is used, and serves the reports on the next port."""
    if not re.fullmatch(r"[\w.-]*", prefix):
        raise InputError(f"--prefix {prefix}: use only letters, digits, dots, dashes and underscores")
    create_if_missing()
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
    password = _password(existing=existing)
    command = _prefect_command(url, existing=existing)
    os.environ.update(environment.variables(**{API_URL: url, REPORTS_URL: reports_url}))
    if not environment.configured(RETRIED_STATUSES, "client.retry_extra_codes"):
        os.environ[RETRIED_STATUSES] = "500"
    settings = {"host": host, "port": port + 1, "log_level": "error"}
    Thread(target=uvicorn.run, args=[reports_server.application(password)], kwargs=settings, daemon=True).start()
    with suppress(KeyboardInterrupt), nullcontext() if existing else _prefect_server(port, host, password):
        environment.select_server()
        from flows import connection, run_deployments  # they import Prefect, which reads the environment

        if problem := connection.check(is_starting=not existing):
            raise InputError(problem)
        names = run_deployments.DeploymentNaming(prefix, is_shared=existing, only=only)
        print(f"The reports are at {reports_url}")
        asyncio.run(run_deployments.serve(names, command))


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


def _password(*, existing: bool) -> str:
    """Returns the password of the reports and, unless it is an `existing` one, of the Prefect server."""
    if existing:
        configured = [*filter(None, environment.configured(CLIENT_PASSWORD, "api.auth_string"))]
    else:
        configured = environment.configured(SERVER_PASSWORD, "server.api.auth_string")
    password = configured[0] if configured else own_server.password()
    if not (password and password.isascii()):  # Prefect would refuse every request
        source = (CLIENT_PASSWORD if existing else SERVER_PASSWORD) if configured else own_server.PASSWORD
        raise InputError(f"{source} is empty or not ASCII: set it to USER:PASSWORD, or remove it")
    if not configured:
        print(f"The password of the {'' if existing else 'UI and the '}reports is in {own_server.PASSWORD.resolve()}")
    return password


def _prefect_command(url: str, *, existing: bool) -> str:
    """Returns how to call Prefect for this server in another terminal."""
    in_files = environment.api_urls()[0]
    means_own = in_files == DEFAULT_API_URL and API_URL not in environment.with_dotenv() and not existing
    is_found = means_own or (in_files == url and API_URL not in os.environ)
    variables = ({} if is_found else {API_URL: url}) | environment.without_proxy()
    return " ".join([*(f"{name}={shlex.quote(value)}" for name, value in variables.items()), "prefect"])


def _enable_plugin() -> None:
    """Makes the `prefect` command load prefect_plugin.py in this project."""
    if not environment.configured(PLUGINS, "plugins.enabled"):
        Path(".env").touch(0o600)
        with Path(".env").open("a") as file:
            file.write(f"\n{PLUGINS}=true  # lets `prefect` log in to `vid2vid server`\n")


@contextmanager
def _prefect_server(port: int, host: str, password: str) -> Iterator[None]:
    """Starts the server, waits until it listens, and ends it after the `with` block."""
    url = os.environ[API_URL]
    with own_server.recording() as record:
        print(f"Starting Prefect, which takes a minute or two. Its UI: {url.removesuffix('/api')}", flush=True)
        _enable_plugin()
        home = Path(os.environ.get("PREFECT_HOME", own_server.FOLDER)).expanduser().resolve()
        home.mkdir(0o700, parents=True, exist_ok=True)
        os.environ[environment.PROFILES] = str(environment.profiles_path().resolve())  # it does not move with the home
        os.environ.update(
            _server_defaults(port, home),
            PREFECT_HOME=str(home),
            **{SERVER_PASSWORD: password, CLIENT_PASSWORD: password},
        )
        command = [sys.executable, "-m", "flows.prefect_cli", "server", "start", "--host", host, "--port", str(port)]
        server = _ServerProcess(command, home / "server.log")
        try:
            server.wait_until_listening(port)
            for file in (server.log, *home.glob("prefect.db*")):  # others may be able to enter PREFECT_HOME
                file.chmod(0o600)
            record({API_URL: url, CLIENT_PASSWORD: password})
            server.watchdog.start()
            yield
        finally:
            server.stop()


def _server_defaults(port: int, home: Path) -> dict[str, str]:
    """Returns the variables that replace Prefect's defaults, except for settings that the user has made."""
    defaults = {
        # By default, every web site may use the API.
        "server.api.cors_allowed_origins": ",".join(f"http://{name}:{port}" for name in environment.THIS_MACHINE),
        # By default, a restart forgets the slots of a concurrency limit, and Prefect ends the runs that hold them.
        "server.concurrency.lease_storage": "prefect.server.concurrency.lease_storage.filesystem",
        # By default, missed heartbeats are forgotten after a minute, so a run that ends in an outage stays Running.
        "server.events.expired_bucket_buffer": "P30D",
        # By default, a run fails if its pause ends while the server is down. The runner resumes it instead.
        "server.services.pause_expirations.enabled": "false",
        # By default, all servers share one copy of the UI, which prefect_cli.py must not change.
        "server.ui.static_directory": str(home / "ui"),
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

    def wait_until_listening(self, port: int) -> None:
        """Asks the operating system, because an answer on the port might come from another program."""
        deadline = time.monotonic() + MAX_START_SECONDS
        while not self.has_ended() and time.monotonic() < deadline:
            with suppress(psutil.Error):  # it has just ended
                sockets = psutil.Process(self._process.pid).net_connections()
                if any(one.status == psutil.CONN_LISTEN and one.laddr.port == port for one in sockets):
                    return
            time.sleep(0.5)
        raise InputError(f"the Prefect server did not start: see {self.log}")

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
