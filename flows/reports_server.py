"""The web application that serves reports/. Starlette supports range requests, which browsers need for videos.

The address of a page has its version: /NAME@VERSION/. So its videos, which load later, are of the same model.
"""

import base64
import hmac
import html
import os
import re
from pathlib import Path
from urllib.parse import quote

from dvc.config import Config
from starlette.applications import Starlette
from starlette.requests import HTTPConnection, Request
from starlette.responses import HTMLResponse, PlainTextResponse, RedirectResponse, Response
from starlette.routing import Mount, Route
from starlette.staticfiles import StaticFiles
from starlette.types import ASGIApp, Receive, Scope, Send

from pipeline import paths
from pipeline.runtime import hashing

VERSION_DIGITS = 12
REPLACED = (
    "<!DOCTYPE html><html lang=en><title>Replaced</title><h1>This page has been replaced</h1>"
    '<p>A later run has changed or removed {name}. <a href="../{link}/">Open the current page</a>.</p></html>'
)


def application(password: str) -> ASGIApp:
    """Returns the application, which answers no request without this password."""
    files = _ReportFiles(directory=paths.REPORTS, html=True, check_dir=False, follow_symlink=True)
    pages = Starlette(routes=[Route("/", _list_of_reports), Mount("/", files)])
    refusal = PlainTextResponse("log in with the server's password", 401, {"WWW-Authenticate": 'Basic realm="vid2vid"'})

    async def guarded(scope: Scope, receive: Receive, send: Send) -> None:
        is_allowed = scope["type"] == "lifespan" or _has_password(HTTPConnection(scope), password)
        await (pages if is_allowed else refusal)(scope, receive, send)

    return guarded


def versioned_name(folder: Path) -> str:
    """Returns NAME@VERSION for a folder of reports/. A page contains its cache key, so its hash covers its media."""
    page = folder / "index.html"
    return f"{folder.name}@{hashing.file_sha256(page)[:VERSION_DIGITS]}" if page.is_file() else folder.name


def _has_password(request: HTTPConnection, password: str) -> bool:
    scheme, _, encoded = request.headers.get("authorization", "").partition(" ")
    try:
        given = base64.b64decode(encoded)
    except ValueError:
        return False
    if ":" not in password:  # Prefect allows a password without a user, but browsers always send USER:PASSWORD
        given = given.rpartition(b":")[2]
    return scheme.lower() == "basic" and hmac.compare_digest(given, password.encode())


class _ReportFiles(StaticFiles):
    """Follows symbolic links only within reports/, to the outputs of pages, and into the store and DVC's cache."""

    async def get_response(self, path: str, scope: Scope) -> Response:
        folder, _, file = path.partition("/")
        name = re.sub(f"@[0-9a-f]{{{VERSION_DIGITS}}}$", "", folder)
        current = versioned_name(paths.REPORTS / name)
        if folder not in (name, current):
            response: Response = HTMLResponse(REPLACED.format(name=html.escape(name), link=quote(name)), 410)
        elif folder != current and file in ("", "index.html"):
            response = RedirectResponse(f"{'../' * scope['path'].count('/', 1)}{quote(current, '@')}/")
        else:
            response = await super().get_response(str(Path(name, file)), scope)
        response.headers["Cache-Control"] = "no-cache"
        return response

    def lookup_path(self, path: str) -> tuple[str, os.stat_result | None]:
        found, status = super().lookup_path(path)
        target = Path(os.path.realpath(found))
        pages = (folder for stage in paths.PAGES for folder in Path().glob(str(paths.stage("*", stage))))
        is_inside = any(target.is_relative_to(folder.resolve()) for folder in (paths.REPORTS, *pages))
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
