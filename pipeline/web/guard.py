"""Keeps other web sites and other users of this computer away from a local page."""

import os
import socket
import sys
from collections import deque
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from starlette.datastructures import Headers, MutableHeaders
from starlette.responses import PlainTextResponse
from starlette.types import ASGIApp, Message, Receive, Scope, Send

HOST = "127.0.0.1"

TABLES = (Path("/proc/net/tcp"), Path("/proc/net/tcp6"))
"""Linux lists each end of a connection here, with its owner."""
ESTABLISHED, LISTENING = "01", "0A"
"""States of a connection, as TABLES write them."""

NOT_FRAMED = {"X-Frame-Options": "SAMEORIGIN", "Content-Security-Policy": "frame-ancestors 'self'"}

Address = Sequence[Any]
"""Host and port."""


class Guard:
    """Refuses requests of other web sites and other users, which Starlette's middleware does not.

    A token in the address, as in Jupyter, would be visible to other users in the browser's command line.
    """

    def __init__(self, app: ASGIApp) -> None:
        self._app = app
        self._allowed = deque[Any](maxlen=64)
        """The addresses of recent connections.
        Each connection has its own object, so one that takes over a port is checked anew."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async def send_unframed(message: Message) -> None:
            if message["type"] == "http.response.start":
                MutableHeaders(scope=message).update(NOT_FRAMED)
            await send(message)

        refusal = self._refusal(scope) if scope["type"] == "http" else None
        respond = refusal or self._app
        await respond(scope, receive, send_unframed)

    def _refusal(self, scope: Scope) -> PlainTextResponse | None:
        headers = Headers(scope=scope)
        # Browsers let any page send a POST request to any address.
        if "origin" in headers and headers["origin"].partition("://")[2] != headers.get("host"):
            return PlainTextResponse("requests from other web sites are refused", 403)
        if not any(scope["client"] is known for known in self._allowed):
            if not is_own_user(scope["client"], scope["server"]):
                return PlainTextResponse("this page belongs to another user of this computer: start your own", 403)
            self._allowed.append(scope["client"])
        return None


class _ConnectionEnd(NamedTuple):
    """One end of a connection. Addresses are written as in TABLES."""

    local: str
    remote: str
    state: str
    user: int | None
    """None if no process holds it any more. Linux then names root."""


def is_own_user(client: Address | None, server: Address | None) -> bool:
    """Returns whether a connection is this user's or root's, which forwards those of Windows in WSL.

    True if the system does not say.
    """
    if not client or not server or server[0] != HOST:
        return True
    ours = _format_address(server)
    ends = _connection_ends()
    if not any(end.local == ours and end.state == LISTENING for end in ends):
        return True
    theirs = _format_address(client)
    if users := [end.user for end in ends if (end.local, end.remote) == (theirs, ours)]:
        return users[0] in (os.geteuid(), 0)
    # The other end is outside of this system, or has been reset to hide its owner. Then our end is gone, too.
    return any((end.local, end.remote, end.state) == (ours, theirs, ESTABLISHED) for end in _connection_ends())


def _connection_ends() -> list[_ConnectionEnd]:
    """Returns the ends of all TCP connections on this computer.

    IPv6 addresses are cut to their end, which is the IPv4 address that they stand for.
    """
    rows = [line.split() for table in TABLES if table.is_file() for line in table.read_text().splitlines()[1:]]
    # Columns: 1 local address, 2 remote address, 3 state, 7 user, 9 inode (0 if no process holds the end).
    length = len("0100007F:1072")
    return [
        _ConnectionEnd(row[1][-length:], row[2][-length:], row[3], int(row[7]) if row[9] != "0" else None)
        for row in rows
    ]


def _format_address(address: Address) -> str:
    return f"{int.from_bytes(socket.inet_aton(address[0]), sys.byteorder):08X}:{address[1]:04X}"
