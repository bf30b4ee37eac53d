"""The web application that serves reports/. Starlette supports range requests, which browsers need for videos."""

import base64
import hmac
import html
import os
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from urllib.parse import quote, urlsplit

from dvc.config import Config
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import HTMLResponse, PlainTextResponse, Response
from starlette.routing import Mount, Route
from starlette.staticfiles import StaticFiles
from starlette.types import ASGIApp, Receive, Scope, Send

from flows import environment
from pipeline import paths

OWNER_PATH = urlsplit(environment.DEFAULT_OWNER_URL).path


def application(*, password: str, hosts: Collection[str] | None, has_own_server: bool) -> ASGIApp:
    """Returns the application. `password` is Prefect's, or empty. `hosts`: the allowed host names, or None for any."""
    files = _ReportFiles(directory=paths.REPORTS, html=True, check_dir=False, follow_symlink=True)
    owner = PlainTextResponse(os.fsencode(Path.cwd()) if has_own_server else "")
    pages = Starlette(routes=[Route("/", _list_of_reports), Route(OWNER_PATH, owner), Mount("/", files)])

    async def guarded(scope: Scope, receive: Receive, send: Send) -> None:
        refusal = _refusal(Request(scope), password, hosts) if scope["type"] == "http" else None
        await (refusal or pages)(scope, receive, send)

    return guarded


def _refusal(request: Request, password: str, hosts: Collection[str] | None) -> Response | None:
    # With DNS rebinding, another web site reaches a loopback address under its own name.
    if hosts is not None and _host_name(request) not in hosts:
        return PlainTextResponse(f"unknown host: use localhost, or name your proxy in {environment.REPORTS_URL}", 400)
    # Runs of other projects on this machine ask for the owner, so that they do not send their password to this server.
    is_local = request.client is not None and environment.is_loopback(request.client.host)
    if not password or (is_local and request.scope["path"] == OWNER_PATH) or _has_password(request, password):
        return None
    return PlainTextResponse("log in with Prefect's password", 401, {"WWW-Authenticate": 'Basic realm="vid2vid"'})


def _host_name(request: Request) -> str | None:
    with suppress(ValueError):
        return urlsplit(f"//{request.headers.get('host', '')}").hostname
    return None


def _has_password(request: Request, password: str) -> bool:
    scheme, _, encoded = request.headers.get("authorization", "").partition(" ")
    try:
        given = base64.b64decode(encoded)
    except ValueError:
        return False
    if ":" not in password:  # Prefect allows a password without a user, but browsers always send USER:PASSWORD
        given = given.rpartition(b":")[2]
    return scheme.lower() == "basic" and hmac.compare_digest(given, password.encode())


class _ReportFiles(StaticFiles):
    """Follows symbolic links only within reports/, and into the store and DVC's cache."""

    def lookup_path(self, path: str) -> tuple[str, os.stat_result | None]:
        found, status = super().lookup_path(path)
        target = Path(os.path.realpath(found))
        is_inside = target.is_relative_to(paths.REPORTS.resolve())
        if status and (is_inside or target.is_relative_to(paths.store()) or target.is_relative_to(_dvc_cache())):
            return found, status
        return "", None


def _dvc_cache() -> Path:
    return Path(Config.from_cwd()["cache"].get("dir") or ".dvc/cache").resolve()


def _list_of_reports(_request: Request) -> HTMLResponse:
    names = sorted(page.parent.name for page in paths.REPORTS.glob("*/index.html"))
    items = "".join(f'<li><a href="{quote(name)}/">{html.escape(name)}</a></li>' for name in names)
    return HTMLResponse(
        f"<!DOCTYPE html><html lang=en><title>Reports</title><h1>Reports</h1><ul>{items or '<li>none yet'}</ul></html>"
    )
