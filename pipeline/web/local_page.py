"""Serves a web page to this user only, until Ctrl-C."""

import socket
import webbrowser
from collections.abc import Sequence
from contextlib import AbstractContextManager
from threading import Timer
from typing import Any

import uvicorn
from pydantic import ValidationError
from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.middleware.trustedhost import TrustedHostMiddleware
from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import BaseRoute

from pipeline.errors import InputError, as_input_error, storage_problem
from pipeline.web.guard import HOST, Guard

PORT = 4210
"""If it is in use, another one is taken, unless --port names one."""
MAX_BODY_BYTES = 500_000_000
"""A keyframe of 8K with 16 bits has 270 MB in a request."""


def guarded_application(routes: Sequence[BaseRoute], **options: Any) -> Starlette:
    """Returns an application that answers bad input with a sentence."""
    handlers: dict[Any, Any] = dict.fromkeys([InputError, ValidationError, OSError], _refusal)
    middleware = [Middleware(Guard), Middleware(TrustedHostMiddleware, allowed_hosts=[HOST, "localhost"])]
    return Starlette(
        routes=routes, middleware=middleware, exception_handlers=handlers, max_body_size=MAX_BODY_BYTES, **options
    )


def reading_request() -> AbstractContextManager[None]:
    """Turns errors in the block into a sentence about the request."""
    return as_input_error("the request is malformed: reload the page")


def _refusal(_request: Request, error: Exception) -> Response:
    if isinstance(error, ValidationError):
        first = error.errors()[0]
        field = f" ({first['loc'][0]})" if first["loc"] else ""
        return PlainTextResponse(first["msg"].removeprefix("Value error, ") + field, 400)
    explanation = storage_problem(error) if isinstance(error, OSError) else None
    return PlainTextResponse(explanation or str(error), 400)


def listen(port: int | None) -> socket.socket:
    ports = [PORT, 0] if port is None else [port]  # with 0, the system chooses a free one
    for number in ports:
        try:
            return socket.create_server((HOST, number))
        except (OSError, OverflowError) as error:
            problem = error
    raise InputError(f"port {port} cannot be used ({problem}): choose another with --port")


def serve(application: Starlette, listener: socket.socket, does: str, browser: bool) -> None:
    """Prints the address and what the page `does`, and opens it in a browser."""
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # send the end of each frame at once
    address = f"http://{HOST}:{listener.getsockname()[1]}"
    print(f"{address} {does}. Stop with Ctrl-C.", flush=True)
    if browser:
        Timer(0.5, webbrowser.open, [address]).start()
    # With proxy headers, a request could name the connection of another user as its own.
    config = uvicorn.Config(application, log_level="error", timeout_graceful_shutdown=1, proxy_headers=False)
    uvicorn.Server(config).run(sockets=[listener])
