"""Checks the Prefect server, keeps it from holding a process up, and has one-line messages for its errors."""

import logging
import os
import sys
from functools import cache
from typing import Any

import httpx
from prefect import get_client
from prefect.events.worker import EventsWorker
from prefect.logging.handlers import APILogWorker
from prefect.settings import get_current_settings, temporary_settings

from flows import environment, own_server
from pipeline.errors import one_line

IMPATIENT: dict[Any, Any] = {
    "client.max_retries": 0,
    "api.request_timeout": 5.0,
    "client.server_version_check_enabled": False,
}
"""With Prefect's defaults, a request to a server that has stopped takes minutes."""
FLUSH_SECONDS = 10.0
"""At exit, a server that answers has this long for the last logs and events."""


@cache
def guard() -> None:
    """Prepares this process for a server that stops."""
    sys.addaudithook(_require_own_server)  # Prefect opens connections in several threads, each with its own client
    logging.raiseExceptions = False  # Prefect would print each failed request for logs
    silence("prefect._internal", "prefect.events", "EventsWorker", "APILogWorker")  # and each unsent event
    problem_at_exit = cache(check)
    worker: Any
    for worker in (APILogWorker, EventsWorker):  # they would try each unsent item for seconds, without a limit
        worker.drain = lambda self, at_exit=False: self.drain_all(timeout=0 if problem_at_exit() else FLUSH_SECONDS)


def silence(*loggers: str) -> None:
    for logger in map(logging.getLogger, loggers):
        logger.handlers, logger.propagate = [logging.NullHandler()], False


def _require_own_server(event: str, arguments: tuple[Any, ...]) -> None:
    """Refuses a connection if the project's server has stopped during the run. Anybody may have its port now."""
    if event == "socket.connect" and (url := os.environ.get(environment.OWN_API_URL)):
        is_to_server = arguments[1][1:2] == (httpx.URL(url).port,)  # its host may be a name
        if is_to_server and own_server.variables().get(environment.API_URL) != url:
            raise ConnectionRefusedError("the server has stopped")


def check(*, is_starting: bool = False) -> str:
    """Returns why the server of Prefect's settings cannot be used, or an empty string.

    A server that is starting may be slow, so it gets Prefect's usual timeouts and retries.
    """
    guard()
    try:
        with temporary_settings({} if is_starting else IMPATIENT), get_client(sync_client=True) as client:
            client.read_flows(limit=1)
    except Exception as error:
        return describe_error(error)
    return ""


def describe_error(error: BaseException) -> str:
    """Returns the message for the error of a request."""
    url = get_current_settings().api.url or ""
    if isinstance(error, httpx.TransportError):
        return f"no Prefect server answers at {url}" + (f" ({one_line(error)})" if "SSL" in str(error) else "")
    if not isinstance(error, httpx.HTTPStatusError):
        return f"the Prefect server at {url} cannot be used ({one_line(error)})"
    if error.response.status_code in (httpx.codes.UNAUTHORIZED, httpx.codes.FORBIDDEN):
        return (
            f"the Prefect server at {url} refuses the password (set {environment.CLIENT_PASSWORD} to USER:PASSWORD, "
            "or PREFECT_API_KEY)"
        )
    hint = "" if "/api" in url else " (its address must end in /api)"
    return f"the Prefect server at {url} answers with the status {error.response.status_code}{hint}"


def is_temporary(error: BaseException) -> bool:
    """Returns whether the same request may succeed later."""
    if isinstance(error, httpx.HTTPStatusError):
        return error.response.is_server_error or error.response.status_code == httpx.codes.TOO_MANY_REQUESTS
    return isinstance(error, httpx.TransportError)
