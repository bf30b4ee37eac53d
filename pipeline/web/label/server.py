"""The local web server of `vid2vid label`.

Each request brings all pictures and labels of the page, so a page outlives a restart of its server.
They are sent as a line of JSON, followed by the arrays of `Pictures`.
"""

import json
from collections.abc import Callable
from dataclasses import asdict
from threading import Lock
from typing import Any

import cv2
import numpy as np
from starlette.applications import Starlette
from starlette.concurrency import run_in_threadpool
from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Mount, Route
from starlette.staticfiles import StaticFiles

from pipeline import paths
from pipeline.errors import InputError
from pipeline.io import palettes
from pipeline.io.images.pixels import encode_png
from pipeline.io.palettes import VOID, Class, class_lists, colours
from pipeline.web.label import pictures
from pipeline.web.label.footage import FootageFrames
from pipeline.web.label.pictures import Pictures
from pipeline.web.label.propagation import LabelPropagator
from pipeline.web.local_page import guarded_application, reading_request

MOST_CLASSES = 60

KNOWN = ("camvid", "cityscapes_train")
"""Palettes whose names of classes are suggested."""


def application(
    name: str, predicted: Pictures | None, after: str, on_save: Callable[[], object], frames: FootageFrames | None
) -> Starlette:
    """Returns the server of the page, which shows the saved labels of a dataset, or else the `predicted` ones.

    `after` says what `vid2vid run` does after saving. `frames` can be added to the pictures.
    """
    folder, saving = paths.own_labels(name), Lock()
    first = predicted or pictures.load(folder)
    LabelPropagator(first.rgb)  # so that the first stroke does not wait for the features
    known = [c for palette in KNOWN for c in palettes.load(palette).classes if c.learned]
    things = {c.name.lower() for c in (*known, *first.classes) if c.thing} | class_lists.THINGS

    def load(_request: Request) -> Response:
        with saving:
            version = pictures.saved_version(folder)
            shown = pictures.load(folder) if version else predicted
        if not shown:
            raise InputError(f"{folder} is gone: start `vid2vid label {name}` again to see the predicted labels")
        taken = {c.id: c.colour for c in shown.classes}
        ids = [id_ for id_ in range(VOID) if id_ not in taken][: MOST_CLASSES - len(taken)]
        free = zip(ids, colours.distinct_colours(len(ids), list(taken.values())), strict=True)
        about = {
            "name": name,
            "folder": str(folder.absolute()),
            "version": version,
            "width": shown.rgb.shape[2],
            "height": shown.rgb.shape[1],
            "names": sorted({c.name for c in known}),
            "after": after,
            "frames": len(frames or ()),
            "classes": [asdict(c) for c in shown.classes],
            "free": [{"id": id_, "colour": colour} for id_, colour in free],
        }
        arrays = shown.rgb, shown.label, shown.initial, shown.is_drawn
        return Response(json.dumps(about).encode() + b"\n" + b"".join(array.tobytes() for array in arrays))

    def receiving(answer: Callable[[Pictures, dict[str, Any]], Response]) -> Callable[[Request], Any]:
        async def receive(request: Request) -> Response:
            line, _, arrays = (await request.body()).partition(b"\n")
            with reading_request():
                about = json.loads(line)
                if about["folder"] != str(folder.absolute()):
                    raise InputError(f"this address now shows {folder}: start `vid2vid label` for {about['folder']}")
                given = _parse_pictures(about, arrays, things)
            return await run_in_threadpool(answer, given, {"version": about.get("version"), **request.path_params})

        return receive

    def read_frame(number: int, like: Pictures) -> np.ndarray:
        if not frames or number >= len(frames):
            raise InputError("the footage has no such frame")
        return cv2.resize(frames[number], like.rgb.shape[2:0:-1], interpolation=cv2.INTER_AREA)

    def show_frame(request: Request) -> Response:
        return Response(encode_png(read_frame(request.path_params["number"], first)), media_type="image/png")

    def label_frame(given: Pictures, about: dict[str, Any]) -> Response:
        """Returns the colours of a frame, and then its labels."""
        rgb = read_frame(about["number"], given)
        return Response(rgb.tobytes() + LabelPropagator(given.rgb).predict(rgb, given.label).tobytes())

    def propagate(given: Pictures, _about: dict[str, Any]) -> Response:
        return Response(LabelPropagator(given.rgb).labels(given.initial, given.label, given.is_drawn > 0).tobytes())

    def save(given: Pictures, about: dict[str, Any]) -> Response:
        with saving:
            if pictures.saved_version(folder) not in ("", about["version"]):
                raise InputError(
                    f"Not saved: {folder} has changed since this page was loaded. "
                    "Reload to see those labels, or move that folder away and save again."
                )
            pictures.save(given, folder)
            version = pictures.saved_version(folder)
            on_save()
        return JSONResponse({"version": version, "message": f"Saved in {folder}. Next: vid2vid run {name}"})

    routes = [
        Route("/load", load),
        Route("/frames/{number:int}.png", show_frame),
        Route("/frames/{number:int}", receiving(label_frame), methods=["POST"]),
        Route("/labels", receiving(propagate), methods=["POST"]),
        Route("/save", receiving(save), methods=["POST"]),
        Mount("/", StaticFiles(packages=[("pipeline.web.label", "static"), ("pipeline.web", "static")], html=True)),
    ]
    return guarded_application(routes)


def _parse_pictures(about: dict[str, Any], arrays: bytes, things: set[str]) -> Pictures:
    """A class with a new name is countable if the name is among `things`."""
    size = about["height"], about["width"]
    rgb, maps = np.frombuffer(bytearray(arrays), np.uint8).reshape(2, -1)
    label, initial, is_drawn = maps.reshape(3, -1, *size)
    classes = tuple(Class(**{"thing": fields["name"].lower() in things} | fields) for fields in about["classes"])
    return Pictures(rgb.reshape(-1, *size, 3), label, initial, is_drawn, classes)
