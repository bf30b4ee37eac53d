"""A fresh clone of the last commit, with an empty store, in which tests run commands as users do."""

import os
import socket
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import httpx

from flows import environment
from tests.conftest import REPOSITORY


class Clone:
    def __init__(self, root: Path) -> None:
        """Clones the repository to `root`, unless that folder exists already."""
        self.root = root
        if not root.exists():
            subprocess.run(["git", "clone", "-q", str(REPOSITORY), str(root)], check=True)
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("PREFECT", "V2V"))}
        path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        self.variables = {**environment.QUIET, **inherited, environment.API_URL: "", "PATH": path}

    def run(self, *command: str, succeeds: bool = True) -> str:
        """Returns what the command prints."""
        done = subprocess.run(
            command,
            cwd=self.root,
            env=self.variables,
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        assert (done.returncode == 0) is succeeds, done.stdout
        return done.stdout


def free_port() -> int:
    """Returns a free port. The next one is free, too."""
    while True:
        with socket.socket() as first, socket.socket() as second, suppress(OSError):
            first.bind(("127.0.0.1", 0))
            port = int(first.getsockname()[1])
            second.bind(("127.0.0.1", port + 1))
            return port


def server_answers(api_url: str) -> bool:
    try:
        return httpx.get(f"{api_url}/health").is_success
    except httpx.TransportError:
        return False
