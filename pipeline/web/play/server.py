"""The local web server of `vid2vid play`. It serves the page and the model's files, and runs the model."""

from collections.abc import Callable, Iterator
from fractions import Fraction
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Event, Lock
from typing import Any

import numpy as np
from starlette.applications import Starlette
from starlette.concurrency import run_in_threadpool
from starlette.requests import Request
from starlette.responses import JSONResponse, Response, StreamingResponse
from starlette.routing import Mount, Route
from starlette.staticfiles import StaticFiles

from pipeline.errors import InputError
from pipeline.inference import model as trained
from pipeline.inference.onnx.run_model import Model
from pipeline.io.video.encoding import encoding
from pipeline.preprocessing.camera import Camera
from pipeline.web.local_page import guarded_application, reading_request

FILM_CRF = 18
KEPT_VIDEOS = 8
"""Each open page has a video of its own. Those that nobody has continued for longest are forgotten."""


class Player:
    """Runs one step after another, for several pages."""

    def __init__(self, model: Any, finish: Callable[[np.ndarray], np.ndarray] | None = None) -> None:
        """Takes a `model` with `about`, `state` and `frame`, as in run_model.py.

        `finish` changes each frame before it is shown.
        """
        self.model, self.finish = model, finish
        self.lock = Lock()
        self.states: dict[str, dict[str, np.ndarray]] = {}
        """The state of the model in each video."""
        self.has_begun = Event()
        """Set after the first frame."""

    def frame(self, video: str, maps: dict[str, np.ndarray]) -> bytes:
        """Generates the next frame of the `video` with this name. A new name begins a new video."""
        with self.lock:
            self.model.state = self.states.pop(video, {})
            rgb = self.model.frame(**maps)
            self.states[video] = self.model.state
            if len(self.states) > KEPT_VIDEOS:
                del self.states[next(iter(self.states))]
        self.has_begun.set()
        return (self.finish(rgb) if self.finish else rgb).tobytes()


def render_film(place: trained.Model, maps: np.ndarray, frames_per_second: float, seed: int) -> Iterator[bytes]:
    """Yields a byte when a frame is finished, and then an mp4 of all frames, at the size of the footage."""
    frames = place.generate(
        {condition.name: maps[condition.name] for condition in place.kind}, seed=seed, full_size=True
    )
    with TemporaryDirectory() as folder:
        file = Path(folder) / "film.mp4"
        with encoding(file, Fraction(frames_per_second).limit_denominator(1001), FILM_CRF, generated=True) as append:
            for rgb in frames:
                append(rgb)
                yield b"."
        yield file.read_bytes()


def application(
    folder: Path, camera: Camera | None, player: Player | None = None, place: trained.Model | None = None
) -> Starlette:
    """Returns the server of the page.

    `folder` has an exported model, or only its description if there is a `player`, whose model can change at any time.

    `place`: the trained model, if it can render a film at the size of its footage.
    """
    player = player or Player(Model(folder, for_page=True))
    described = player.model.about["inputs"]
    inputs = np.dtype([(name, array["type"], tuple(array["shape"])) for name, array in described.items()])

    def describe(_request: Request) -> Response:
        abilities = {"server": True, "camera": camera is not None, "full_size": place.full_size if place else None}
        return JSONResponse({**player.model.about, **abilities})

    async def frame(request: Request) -> Response:
        """Takes the maps of a frame in the order of model.json. Returns the frame."""
        try:
            (maps,) = np.frombuffer(await request.body(), inputs)
        except ValueError:
            return Response(
                "The page and the model do not fit together: reload the page, or export the model again.", 400
            )
        given = {name: maps[name] for name in described}
        return Response(await run_in_threadpool(player.frame, request.query_params.get("video", ""), given))

    async def picture(request: Request) -> Response:
        """Takes an RGBA picture of a camera.

        Returns the frame, then a drawing of the maps that were found in the picture.
        """
        assert camera is not None
        with reading_request():
            rgba = np.frombuffer(await request.body(), np.uint8).reshape(int(request.query_params["height"]), -1, 4)
        try:
            maps, drawing = await run_in_threadpool(camera, np.ascontiguousarray(rgba[..., :3]))
        except InputError as problem:
            return Response(str(problem), 422)
        generated = await run_in_threadpool(player.frame, request.query_params.get("video", ""), maps)
        return Response(generated + drawing.tobytes())

    async def film(request: Request) -> Response:
        """Takes the maps of all frames, one after the other. Returns what `render_film` yields."""
        if not place:
            raise InputError(
                "this model holds no real frames, so it has no film at the size of its footage: see clips.full_size"
            )
        with reading_request():
            maps = np.frombuffer(await request.body(), inputs)
            look = abs(int(request.query_params["look"]))
        if not len(maps):
            raise InputError("the film has no frames: reload the page")
        return StreamingResponse(
            render_film(place, maps, player.model.about["frames_per_second"], look),
            media_type="application/octet-stream",
        )

    answers = [
        Route("/model.json", describe),
        *(Route(f"/{handler.__name__}", handler, methods=["POST"]) for handler in (frame, picture, film)),
    ]
    files = StaticFiles(
        directory=folder, packages=[("pipeline.web.play", "static"), ("pipeline.web", "static")], html=True
    )
    return guarded_application([*answers, Mount("/", files)])
