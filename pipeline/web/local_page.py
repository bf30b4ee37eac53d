"""Serves a web page to this computer only, until Ctrl-C."""

import socket
import webbrowser
from threading import Timer

import uvicorn
from starlette.applications import Starlette
from starlette.datastructures import Headers
from starlette.middleware import Middleware
from starlette.middleware.trustedhost import TrustedHostMiddleware
from starlette.responses import PlainTextResponse
from starlette.types import Receive, Scope, Send

from pipeline.errors import InputError

HOST = "127.0.0.1"

PORT = 4210
"""If it is in use, another one is taken, unless --port names one."""


class _SameOrigin(TrustedHostMiddleware):
    """Also checks the header `Origin`, because browsers let any page send a POST request to any address."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        headers = Headers(raw=scope.get("headers", []))
        if "origin" in headers and headers["origin"].partition("://")[2] != headers.get("host"):
            return await PlainTextResponse("requests from other web sites are refused", 403)(scope, receive, send)
        await super().__call__(scope, receive, send)


GUARD = Middleware(_SameOrigin, allowed_hosts=[HOST, "localhost"])
"""Refuses requests from pages of other web sites, also if they reach the server under a host name of their own."""


def listen(port: int | None) -> socket.socket:
    for number in [PORT, 0] if port is None else [port]:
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
    uvicorn.Server(uvicorn.Config(application, log_level="error", timeout_graceful_shutdown=1)).run(sockets=[listener])
