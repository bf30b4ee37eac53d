"""Fixtures for all tests. Tests that need real clips are skipped if these are not there."""

import atexit
import fcntl
import gc
import os
import shutil
import socket
import subprocess
from collections.abc import Iterator
from functools import lru_cache
from pathlib import Path
from threading import Thread
from typing import TYPE_CHECKING, Any

import pytest
import uvicorn
from ruamel.yaml import YAML
from ruamel.yaml.representer import SafeRepresenter

from tests import type_checks

if TYPE_CHECKING:
    from playwright.sync_api import Browser
    from starlette.applications import Starlette

REPOSITORY = Path(__file__).parents[1]
AT_START = REPOSITORY / "tests/at_start"
SHARED = Path(os.environ.get("SHARED_DIR", REPOSITORY.parent / "shared"))

PARAMS_TEXT = (REPOSITORY / "params.yaml").read_text().replace("  threads: 2\n", "  threads: 1\n")
"""With one thread, because parallel tests share the cores.
Two threads that wait for each other can take 20 times as long."""

IN_PROCESS = {"workers": 1, "threads": 1, "stall_seconds": None}
"""With this section `machine`, stages compute in the process of the test."""


class WithoutAliases(SafeRepresenter):
    def ignore_aliases(self, data: Any) -> bool:
        return True


@lru_cache(maxsize=8)
def _parsed(text: str) -> Any:
    return YAML(typ="safe").load(text)


def change_params(path: Path, changes: dict[str, Any]) -> None:
    """Merges these settings into a params.yaml. `options` replace the old ones."""

    def merged(old: Any, new: Any) -> Any:
        if not (isinstance(old, dict) and isinstance(new, dict)):
            return new
        return {
            **old,
            **{key: value if key == "options" else merged(old.get(key), value) for key, value in new.items()},
        }

    yaml = YAML(typ="safe")
    yaml.Representer = WithoutAliases
    values = merged(_parsed(path.read_text()), changes)
    with path.open("w") as file:
        yaml.dump(values, file)


def skip_outside_ci(reason: str) -> None:
    """Skips a test that lacks a program. CI must have all programs, so there the test fails."""
    (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)(reason)


type_checks.install()
pytest.register_assert_rewrite("tests.support")
pytest_plugins = ["tests.parts", "tests.subprocesses", "tests.timings"]
os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [os.environ.get("PYTHONPATH"), str(AT_START)]))


def pytest_sessionstart(session: pytest.Session) -> None:
    if hasattr(session.config, "workerinput"):  # a worker has sent its results, and would free objects for seconds
        atexit.register(os._exit, 0)
    gc.disable()  # imports leave little garbage, but it would be searched for again and again


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Iterator[None]:
    """In the first run, workers take turns: one compiles the imports, and the other reads its .pyc files."""
    with Path(__file__).open() as lock:
        if not (REPOSITORY / ".pytest_cache").exists():
            fcntl.flock(lock, fcntl.LOCK_EX)
        return (yield)


def pytest_collection_finish() -> None:
    gc.freeze()
    gc.set_threshold(20_000)
    gc.enable()


def pytest_sessionfinish() -> None:
    # triton warns about objects that are left at the exit; pytest's search for garbage comes before
    atexit.register(gc.unfreeze)


@pytest.fixture(scope="session", autouse=True)
def fast_memory_and_disk() -> Iterator[None]:
    """Keeps freed memory, as the stages do, and does not wait until files are on the disk."""
    from pipeline.runtime import (
        allocator,  # after the type checks are installed
    )

    allocator.keep_memory()
    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setattr(os, "fsync", lambda descriptor: None)
        yield


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An empty working directory with its own store."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("V2V_STORE", str(tmp_path / ".store"))
    return tmp_path


@pytest.fixture(scope="session")
def shared_data() -> Path:
    """Real clips, labels, optical flow and small weights."""
    folder = SHARED / "data"
    if not folder.is_dir():
        pytest.skip(f"no real data at {folder}; SHARED_DIR names the folder that holds data/")
    return folder


@pytest.fixture
def serve() -> Iterator[object]:
    """Returns a function that serves an application and returns its address."""
    servers = []

    def start(served: Starlette) -> str:
        listener = socket.create_server(("127.0.0.1", 0))
        server = uvicorn.Server(uvicorn.Config(served, log_level="error"))
        thread = Thread(target=server.run, args=[[listener]])
        thread.start()
        servers.append((server, thread))
        return f"http://127.0.0.1:{listener.getsockname()[1]}"

    yield start
    for server, thread in servers:
        server.should_exit = True
        thread.join()


@pytest.fixture(scope="module")
def chromium() -> Iterator[Browser]:
    """The installed Chromium, without a window.

    It is closed after each module, because asyncio.run() fails in this thread while Playwright's event loop runs.
    """
    # Some builds of Chromium cannot play H.264.
    program = shutil.which("google-chrome") or shutil.which("chromium") or shutil.which("chromium-browser")
    if program is None:
        skip_outside_ci("Chromium is not installed, so web pages are not tested; on Debian: apt-get install chromium")
    from playwright.sync_api import sync_playwright

    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program, args=["--no-sandbox", "--disable-gpu"])
        yield browser
        browser.close()


@pytest.fixture
def run_ffmpeg_lines():
    """Returns a function that runs the FFmpeg commands in a message, as a user would paste them."""
    if not shutil.which("ffmpeg"):
        skip_outside_ci("FFmpeg is not installed")

    def run(message):
        commands = [line for line in message.splitlines() if line.startswith("  ") and "ffmpeg " in line]
        assert commands, message
        for command in commands:
            subprocess.run(command, shell=True, check=True, stdin=subprocess.DEVNULL, capture_output=True)

    return run
