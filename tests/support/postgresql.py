"""A PostgreSQL server for one test."""

import os
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.support.clone import free_port


class Database(NamedTuple):
    url: str
    """The address of an empty database, as Prefect needs it."""
    start: Callable[[], None]
    stop: Callable[[], None]

    def query(self, sql: str) -> list[str]:
        return subprocess.check_output(["psql", self.url.replace("+asyncpg", ""), "-Atc", sql], text=True).split()


@pytest.fixture
def postgresql() -> Iterator[Database]:
    initdb = shutil.which("initdb") or max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None)
    if not initdb:
        (pytest.fail if os.environ.get("CI") else pytest.skip)("PostgreSQL is not installed")
    user = "nobody" if os.geteuid() == 0 else None  # PostgreSQL refuses to run as root
    folder, port = tempfile.mkdtemp(prefix="postgresql-"), free_port()
    if user:
        shutil.chown(folder, user)

    def run(*command: object) -> None:
        subprocess.run(list(map(str, command)), user=user, cwd="/", check=True, stdout=subprocess.DEVNULL)

    pg_ctl = [Path(initdb).with_name("pg_ctl"), "--pgdata", folder, "--log", f"{folder}/log"]
    try:
        run(initdb, "--pgdata", folder, "--username", "prefect", "--auth", "trust", "--encoding", "UTF8", "--no-sync")
        start = partial(run, *pg_ctl, "-o", f"-h 127.0.0.1 -p {port} -k {folder} -F", "start")
        stop = partial(run, *pg_ctl, "--mode", "immediate", "stop")
        start()
        yield Database(f"postgresql+asyncpg://prefect@127.0.0.1:{port}/postgres", start, stop)
        stop()
    finally:
        run("rm", "-rf", folder)
