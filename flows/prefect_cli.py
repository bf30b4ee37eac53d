"""Prefect's command line, in which each SQLite transaction takes the write lock at its start.

Prefect begins most transactions as DEFERRED. If one reads and then writes while another writes, SQLite does not wait:
it fails at once with "database is locked". An IMMEDIATE transaction waits for its turn.

Prefect's UI stops reading the log of a run as soon as that has ended, so an open Logs tab would miss the error.
The server's copy of the UI keeps reading.

The process ends when its stdin closes, so it does not keep the port after `vid2vid server` was killed.
"""

import logging
import os
import re
import runpy
from pathlib import Path
from threading import Thread
from typing import Any

from prefect.server.api import root, server
from prefect.server.database.configurations import AioSqliteConfiguration

POLLS_WHILE_RUNNING = re.compile(rb"(?<=refetchInterval:)\w+\.state_type===.RUNNING.&&(?=5e3)")
_begin_transaction = AioSqliteConfiguration.begin_transaction
_fill_placeholder = server.replace_placeholder_string_in_files


def _begin_immediate(self: Any, session: Any, with_for_update: bool = False) -> Any:
    return _begin_transaction(self, session, with_for_update=True)


def _prepare_ui(folder: str, *arguments: Any, **named: Any) -> None:
    _fill_placeholder(folder, *arguments, **named)
    for script in Path(folder).glob("assets/*-run.*.js"):
        script.write_bytes(POLLS_WHILE_RUNNING.sub(b"", script.read_bytes()))


def has_no_password(record: logging.LogRecord) -> bool:
    """Returns False for a log record that quotes the password.

    A client that reconnects may log in twice. Prefect then logs the second message as an invalid event.
    """
    return not (record.exc_info and "'type': 'auth'" in str(record.exc_info[1]))


def _exit_when_stdin_closes() -> None:
    while os.read(0, 1):
        continue
    os._exit(1)


if __name__ == "__main__":
    Thread(target=_exit_when_stdin_closes, daemon=True).start()
    logging.getLogger("uvicorn.error").addFilter(has_no_password)
    AioSqliteConfiguration.begin_transaction = _begin_immediate
    server.replace_placeholder_string_in_files = _prepare_ui
    root.router.routes = [route for route in root.router.routes if route.path != "/ready"]  # it needs no password
    runpy.run_module("prefect", run_name="__main__")
