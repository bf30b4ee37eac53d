"""A client for a Prefect server that gives up quickly, and one-line messages for its errors."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import httpx
from prefect.client.orchestration import SyncPrefectClient, get_client
from prefect.settings import temporary_settings

from flows import environment, own_server
from pipeline.errors import one_line

IMPATIENT = {"client.max_retries": 1, "api.request_timeout": 10.0, "client.server_version_check_enabled": False}
"""With Prefect's defaults, a request to a server that has stopped takes minutes."""


@contextmanager
def client(url: str) -> Iterator[SyncPrefectClient]:
    """Yields a client for `url`, with the password, the key and the certificates of Prefect's settings."""
    overrides: dict[Any, Any] = {"api.url": url, **IMPATIENT}
    hooks = {"request": [_require_own_server]} if url == os.environ.get(environment.OWN_API_URL) else {}
    with temporary_settings(overrides), get_client({"event_hooks": hooks}, sync_client=True) as connected:
        yield connected


def _require_own_server(request: httpx.Request) -> None:
    """Holds a request back if the project's server has stopped during the run. Anybody may have its port now."""
    if own_server.variables().get(environment.API_URL) != os.environ[environment.OWN_API_URL]:
        raise httpx.ConnectError("the server has stopped", request=request)


def check(url: str) -> str:
    """Returns why the server cannot be used, or an empty string."""
    try:
        with client(url) as connected:
            connected.read_flows(limit=1)
    except Exception as error:
        return describe_error(url, error)
    return ""


def describe_error(url: str, error: BaseException) -> str:
    """Returns the message for the error of a request."""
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


def is_busy(error: BaseException, attempt: int) -> bool:
    """Returns whether the server is only busy, so that the request should be repeated at once.

    A server with SQLite answers 503 while another request writes. So does a proxy whose server is gone, but without
    Prefect's message. That counts only at the first attempt. Prefect Cloud answers 429 at its rate limit.
    """
    if isinstance(error, httpx.HTTPStatusError) and error.response.status_code == httpx.codes.TOO_MANY_REQUESTS:
        return True
    if isinstance(error, httpx.HTTPStatusError) and error.response.status_code == httpx.codes.SERVICE_UNAVAILABLE:
        return attempt == 0 or "exception_message" in error.response.text
    return isinstance(error, httpx.ReadTimeout)


def is_temporary(error: BaseException) -> bool:
    """Returns whether the same request may succeed later."""
    if isinstance(error, httpx.HTTPStatusError):
        return error.response.is_server_error or error.response.status_code == httpx.codes.TOO_MANY_REQUESTS
    return isinstance(error, httpx.TransportError)
