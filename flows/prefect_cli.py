"""Prefect's command line, in which each SQLite transaction takes the write lock at its start.

Prefect begins most transactions as DEFERRED. If one reads and then writes while another writes, SQLite does not wait:
it fails at once with "database is locked". An IMMEDIATE transaction waits for its turn.
"""

import runpy
from typing import Any

from prefect.server.database.configurations import AioSqliteConfiguration

_begin_transaction = AioSqliteConfiguration.begin_transaction


def _begin_immediate(self: Any, session: Any, with_for_update: bool = False) -> Any:
    return _begin_transaction(self, session, with_for_update=True)


if __name__ == "__main__":
    AioSqliteConfiguration.begin_transaction = _begin_immediate
    runpy.run_module("prefect", run_name="__main__")
