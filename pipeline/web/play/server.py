"""The local web server of `vid2vid play`: the page, the exported model's files, and the model itself, run by ONNX Runtime."""

from collections.abc import Callable
from pathlib import Path
from threading import Event, Lock

import numpy as np
from starlette.applications import Starlette
from starlette.concurrency import run_in_threadpool
from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Mount, Route
from starlette.staticfiles import StaticFiles

from pipeline.conditions.condition import Camera
from pipeline.errors import InputError
from pipeline.trained.onnx.run_model import Model
from pipeline.trained.onnx.step_module import StepByStep
from pipeline.web.local_page import guarded, reading_request
from pipeline.web.play.portrait import LivePortrait

KEPT_VIDEOS = 8
"""Each open page has a video of its own. Those that nobody has continued for longest are forgotten."""


class Player:
    """Runs one step after another, for several pages."""

    def __init__(self, model: Model | StepByStep | LivePortrait, finish: Callable[[np.ndarray], np.ndarray] | None = None) -> None:
        """`finish` changes each frame before it is shown."""
        self.model, self.finish, self.lock = model, finish, Lock()
        self.states: dict[str, dict[str, np.ndarray]] = {}
        """By video."""
        self.has_begun = Event()
        """Set after the first frame."""

    def frame(self, video: str, maps: dict[str, np.ndarray]) -> bytes:
        """A new name of a `video` begins a new one."""
        with self.lock:
            self.model.state = self.states.pop(video, {})
            rgb = self.model.frame(**maps)
            self.states[video] = self.model.state
            if len(self.states) > KEPT_VIDEOS:
                del self.states[next(iter(self.states))]
        self.has_begun.set()
        return (self.finish(rgb) if self.finish else rgb).tobytes()


def application(folder: Path, camera: Camera | None, player: Player | None = None) -> Starlette:
    """`folder` has an exported model, or only its description if there is a `player`, whose model can change at any time."""
    player = player or Player(Model(folder))
    described = player.model.about["inputs"]
    inputs = np.dtype([(name, one["type"], tuple(one["shape"])) for name, one in described.items()])

    def about(_request: Request) -> Response:
        return JSONResponse({**player.model.about, "server": True, "camera": camera is not None})

    async def frame(request: Request) -> Response:
        """Takes the maps of a frame in the order of model.json. Returns the frame."""
        try:
            (maps,) = np.frombuffer(await request.body(), inputs)
        except ValueError:
            return Response("The page and the model do not fit together: reload the page, or export the model again.", 400)
        given = {name: maps[name] for name in described}
        return Response(await run_in_threadpool(player.frame, request.query_params.get("video", ""), given))

    async def picture(request: Request) -> Response:
        """Takes an RGBA picture of a camera. Returns the frame, then a drawing of the maps that were found in the picture."""
        assert camera is not None
        with reading_request():
            rgba = np.frombuffer(await request.body(), np.uint8).reshape(int(request.query_params["height"]), -1, 4)
        try:
            maps, drawing = await run_in_threadpool(camera, np.ascontiguousarray(rgba[..., :3]))
        except InputError as problem:
            return Response(str(problem), 422)
        return Response(await run_in_threadpool(player.frame, request.query_params.get("video", ""), maps) + drawing.tobytes())

    answers = [Route("/model.json", about), Route("/frame", frame, methods=["POST"]), Route("/picture", picture, methods=["POST"])]
    files = StaticFiles(directory=folder, packages=[("pipeline.web.play", "static"), ("pipeline.web", "static")], html=True)
    return guarded([*answers, Mount("/", files)])
