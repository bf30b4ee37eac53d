"""Prefect's command line, in which each SQLite transaction takes the write lock at its start.

Prefect begins most transactions as DEFERRED. If one reads and then writes while another writes, SQLite does not wait:
it fails at once with "database is locked". An IMMEDIATE transaction waits for its turn.

The process ends when its stdin closes, so it does not keep the port after `vid2vid server` was killed.
"""

import logging
import os
import runpy
from threading import Thread
from typing import Any

from prefect.server.api import root
from prefect.server.database.configurations import AioSqliteConfiguration

_begin_transaction = AioSqliteConfiguration.begin_transaction


def _begin_immediate(self: Any, session: Any, with_for_update: bool = False) -> Any:
    return _begin_transaction(self, session, with_for_update=True)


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
    root.router.routes = [route for route in root.router.routes if route.path != "/ready"]  # it needs no password
    runpy.run_module("prefect", run_name="__main__")
