"""A pytest plugin for subprocesses: it limits waits for them, resets their signals, and starts the fork server."""

import os
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from inspect import signature
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from tests.at_start import fork_server
from tests.support.processes import MAX_SECONDS


def pytest_configure(config: pytest.Config) -> None:
    # A shell starts background jobs with SIGINT ignored, and nohup ignores SIGHUP. Subprocesses would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda *_: None)
    subprocess.Popen.wait = _with_time_limit(subprocess.Popen.wait)
    subprocess.Popen.communicate = _with_time_limit(subprocess.Popen.communicate)
    if config.getoption("part") and sys.platform == "linux" and fork_server.ADDRESS not in os.environ:
        stack = ExitStack()
        os.environ[fork_server.ADDRESS] = stack.enter_context(running_fork_server())
        config.add_cleanup(stack.close)


def _with_time_limit(wait: Callable) -> Callable:
    """Kills a process and fails the test after MAX_SECONDS, unless the caller gives another timeout."""

    def limited(process: subprocess.Popen, *arguments: Any, **options: Any) -> Any:
        if signature(wait).bind(process, *arguments, **options).arguments.get("timeout") is not None:
            return wait(process, *arguments, **options)
        try:
            return wait(process, *arguments, **options | {"timeout": MAX_SECONDS})
        except subprocess.TimeoutExpired:
            process.kill()
            raise

    return limited


@contextmanager
def running_fork_server() -> Iterator[str]:
    """Yields the path of its socket, in a folder that only this user can open."""
    with TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX) as listener:
        listener.bind(f"{folder}/socket")
        listener.listen()
        command = [sys.executable, fork_server.__file__, str(listener.fileno())]
        with subprocess.Popen(command, pass_fds=[listener.fileno()], process_group=0) as server:
            listener.close()  # if the server fails, connections are refused instead of waiting
            try:
                yield f"{folder}/socket"
            finally:
                server.kill()


@pytest.fixture(autouse=True)
def _spawn_if_marked(request: pytest.FixtureRequest) -> None:
    if request.node.get_closest_marker("spawn"):
        request.getfixturevalue("monkeypatch").setenv(fork_server.ADDRESS, "")


@pytest.fixture(autouse=True)
def _remove_variables_of_dask() -> Iterator[None]:
    """A local Dask cluster leaves variables behind. With its hash seed, no later process would be forked."""
    unset = {"PYTHONHASHSEED", "MALLOC_TRIM_THRESHOLD_"} - os.environ.keys()
    yield
    for name in unset:
        os.environ.pop(name, None)
