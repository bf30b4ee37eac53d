"""The local web server of `vid2vid edit`."""

import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from threading import Lock
from typing import Any

from pydantic import validate_call
from starlette.applications import Starlette
from starlette.concurrency import run_in_threadpool
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import JSONResponse, PlainTextResponse, Response
from starlette.routing import Mount, Route
from starlette.staticfiles import StaticFiles

from pipeline import paths
from pipeline.errors import InputError
from pipeline.web.local_page import guarded_application, reading_request
from vid2vid_apps.edit.page import state
from vid2vid_apps.edit.page.changes import Changes
from vid2vid_apps.edit.page.preview import PAUSE_FACTOR, EditPreview
from vid2vid_apps.edit.page.revealing import UnconfirmedError, require_confirmation
from vid2vid_apps.edit.page.runs import PipelineRun
from vid2vid_apps.edit.page.selection import ClickSelection

QUIET_SECONDS = {"click": 1.5, "smaller": 1.5, "mend": 1.5}
"""After these changes, following waits for the next one."""
NOT_CACHED = {"Cache-Control": "no-store"}


class Page:
    """The routes of the page, and what answers them."""

    def __init__(self, preview: EditPreview, selection: ClickSelection, about: dict[str, Any]) -> None:
        self._preview, self._selection, self._about = preview, selection, about
        self._changes, self._changing = Changes(preview, selection), Lock()
        self._run: PipelineRun | None = None
        self._described: tuple[dict[str, Any], float] = {}, 0.0
        """The last state, and until when it is used again."""

    def application(self) -> Starlette:
        results = StaticFiles(
            directory=paths.stage(self._preview.files.dataset, "report"), check_dir=False, follow_symlink=True
        )
        routes = [
            Route("/about.json", lambda _: JSONResponse(self._about, headers=NOT_CACHED)),
            Route("/state.json", self._state),
            Route("/frames/{t:int}.jpg", self._frame),
            Route("/footage/{t:int}.jpg", self._original),
            Route("/load", self._load, methods=["POST"]),
            Route("/prepare/{t:int}", self._prepare, methods=["POST"]),
            Route("/changes/{name}", self._change, methods=["POST"]),
            Route("/runs/{action}", self._start_or_cancel, methods=["POST"]),
            Mount("/results", results),
            Mount(
                "/",
                StaticFiles(packages=[("vid2vid_apps.edit.page", "static"), ("pipeline.web", "static")], html=True),
            ),
        ]
        return guarded_application(routes, lifespan=self._lifespan)

    @asynccontextmanager
    async def _lifespan(self, _application: Starlette) -> AsyncIterator[None]:
        self._preview.start()
        yield
        if self._run:
            self._run.cancel()
        self._preview.stop()
        self._selection.stop()

    def _state(self, request: Request) -> Response:
        self._require_own_page(request)
        if (playhead := request.query_params.get("playhead", "")).isdigit():
            self._preview.playhead = int(playhead)
        described, valid_until = self._described
        if time.monotonic() > valid_until or described["revision"] != self._preview.revision:
            start = time.thread_time()
            described = state.describe(self._preview, self._selection, self._run)
            self._described = described, time.monotonic() + PAUSE_FACTOR * (time.thread_time() - start)
        return JSONResponse(described, headers=NOT_CACHED)

    def _frame(self, request: Request) -> Response:
        jpeg, outlines = self._preview.picture(self._require_frame(request.path_params["t"]))
        return Response(jpeg, media_type="image/jpeg", headers={"X-Outlines": outlines, **NOT_CACHED})

    def _original(self, request: Request) -> Response:
        return Response(
            self._preview.original(self._require_frame(request.path_params["t"])),
            media_type="image/jpeg",
            headers=NOT_CACHED,
        )

    def _load(self, _request: Request) -> Response:
        """Starts to load SAM 2. The browser calls this once the page is shown, so that loading does not delay it."""
        self._selection.start()
        return JSONResponse({})

    def _prepare(self, request: Request) -> Response:
        if self._selection.is_ready:
            with self._preview.jobs.paused():
                self._selection.prepare(self._require_frame(request.path_params["t"]))
        return JSONResponse({})

    async def _change(self, request: Request) -> Response:
        """Calls a method of `Changes`. The answer has the revision of the state that shows the change.

        A change that can reveal something gets the status 409 and a question. Send it again with that as `confirmed`.
        """
        self._require_own_page(request)
        name = request.path_params["name"]
        with reading_request():
            arguments = {**await request.json()}
        if name.startswith("_") or not hasattr(Changes, name):
            raise HTTPException(404)
        self._require_frame(arguments.get("t", 0))
        check = partial(require_confirmation, self._preview, arguments.pop("confirmed", ""))

        def change() -> dict[str, Any]:
            if name in ("click", "smaller"):
                self._selection.wait()  # other changes can continue meanwhile
            with self._preview.jobs.paused(QUIET_SECONDS.get(name, 0.5)), self._changing:
                self._require_no_run()
                self._preview.files.check = check
                answer = validate_call(getattr(self._changes, name))(**arguments)
                self._preview.refresh()
                return {**(answer or {}), "revision": self._preview.revision}

        try:
            return JSONResponse(await run_in_threadpool(change))
        except UnconfirmedError as question:
            return PlainTextResponse(str(question), 409)

    def _start_or_cancel(self, request: Request) -> Response:
        self._require_own_page(request)
        action = request.path_params["action"]
        with self._changing:
            if action == "cancel" and self._run:
                self._run.cancel()
            elif action in ("train", "report"):
                self._require_no_run()
                self._run = PipelineRun(self._preview, action, self._preview.after_run)
            self._described = {}, 0.0
        return JSONResponse({})

    def _require_own_page(self, request: Request) -> None:
        """Refuses a tab of another edit, whose server had the same port."""
        if request.query_params.get("edit", self._about["id"]) != self._about["id"]:
            raise InputError(f"this tab shows another video, but the server now edits {self._about['name']}: reload it")

    def _require_no_run(self) -> None:
        if self._run and self._run.state == "running":
            raise InputError("the pipeline is reading the files: wait for it, or cancel it")

    def _require_frame(self, t: object) -> int:
        if not isinstance(t, int) or not 0 <= t < len(self._preview.stamps):
            raise HTTPException(404, "the footage has no such frame")
        return t
