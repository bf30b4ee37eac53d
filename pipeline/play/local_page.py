"""Serves a web page to this computer only, until Ctrl-C."""

import socket
import webbrowser
from threading import Timer

import uvicorn
from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.middleware.trustedhost import TrustedHostMiddleware

from pipeline.errors import InputError

HOST = "127.0.0.1"

PORT = 4210
"""If it is in use, another one is taken, unless --port names one."""

GUARD = Middleware(TrustedHostMiddleware, allowed_hosts=[HOST, "localhost"])
"""Pages of other web sites cannot reach the server under a name of their own."""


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
    uvicorn.Server(uvicorn.Config(application, log_level="error")).run(sockets=[listener])
