"""The local web server of `vid2vid label`."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import cv2
import numpy as np
from jaxtyping import UInt8
from starlette.applications import Starlette
from starlette.concurrency import run_in_threadpool
from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Mount, Route
from starlette.staticfiles import StaticFiles

from pipeline.io import palettes
from pipeline.io.images.pixels import encode_png
from pipeline.io.palettes import VOID, Class, class_lists, colours
from pipeline.web.label.footage import FootageFrames
from pipeline.web.label.pictures import Pictures
from pipeline.web.label.propagation import LabelPropagator
from pipeline.web.local_page import guarded_application, reading_request

MOST_CLASSES = 60

KNOWN = ("camvid", "cityscapes_train")
"""Palettes whose names of classes are suggested."""


def application(
    name: str, pictures: Pictures, after: str, save: Callable[[Pictures], str], frames: FootageFrames | None = None
) -> Starlette:
    """Returns the server of the page.

    `after` says what `vid2vid run` then does. `save` returns a sentence for the page. `frames` can be added to the
    pictures.
    """
    propagator = LabelPropagator(pictures.rgb)
    height, width = pictures.label.shape[1:]
    known = {c.name: c.thing for palette in KNOWN for c in palettes.load(palette).classes if c.learned}
    things = (
        {name for name, thing in known.items() if thing}
        | {c.name for c in pictures.classes if c.thing}
        | class_lists.THINGS
    )

    def describe(_request: Request) -> Response:
        taken = {c.id: c.colour for c in pictures.classes}
        ids = [id_ for id_ in range(VOID) if id_ not in taken][: MOST_CLASSES - len(taken)]
        free = zip(ids, colours.distinct_colours(len(ids), list(taken.values())), strict=True)
        answer = {
            "name": name,
            "width": width,
            "height": height,
            "names": sorted(known),
            "run": f"vid2vid run {name}",
            "after": after,
            "frames": len(frames or ()),
            "classes": [_class_as_json(c.id, c.colour, name=c.name) for c in pictures.classes],
            "free": [_class_as_json(id_, colour) for id_, colour in free],
        }
        return JSONResponse(answer)

    def picture(request: Request) -> Response:
        return _png_response(pictures.rgb[request.path_params["number"]])

    async def frame(request: Request) -> Response:
        """Shows a frame. POST takes the ids of all pictures, adds the frame to them, and returns its ids."""
        nonlocal pictures
        if not frames or request.path_params["number"] >= len(frames):
            return Response("The footage has no such frame.", 404)
        original = await run_in_threadpool(frames.__getitem__, request.path_params["number"])
        rgb = cv2.resize(original, (width, height), interpolation=cv2.INTER_AREA)
        if request.method == "GET":
            return _png_response(rgb)
        with reading_request():
            ids = np.frombuffer(await request.body(), np.uint8).reshape(pictures.label.shape)
        label = await run_in_threadpool(propagator.add, rgb, ids)
        # kept in case the page is loaded again
        known_label = np.where(np.isin(label, [c.id for c in pictures.classes]), label, np.uint8(VOID))
        pictures = replace(
            pictures, rgb=np.concatenate([pictures.rgb, [rgb]]), label=np.concatenate([pictures.label, [known_label]])
        )
        return Response(label.tobytes())

    async def labels(request: Request) -> Response:
        """Takes the found ids, then the drawn ids, then where somebody has drawn. Returns the labels that follow."""
        if request.method == "GET":
            return Response(pictures.label.tobytes())
        with reading_request():
            initial, drawn, is_drawn = np.frombuffer(await request.body(), np.uint8).reshape(3, *pictures.label.shape)
        return Response((await run_in_threadpool(propagator.labels, initial, drawn, is_drawn.astype(bool))).tobytes())

    async def store(request: Request) -> Response:
        with reading_request():
            given = await request.json()
            label = np.array(given["ids"], np.uint8).reshape(pictures.label.shape)
            classes = tuple(
                Class(**fields, thing=fields["name"].lower() in things)
                for fields in given["classes"]
                if fields["id"] in label
            )
        return Response(await run_in_threadpool(save, replace(pictures, label=label, classes=classes)))

    routes = [
        Route("/about.json", describe),
        Route("/pictures/{number:int}.png", picture),
        Route("/frames/{number:int}.png", frame, methods=["GET", "POST"]),
        Route("/labels", labels, methods=["GET", "POST"]),
        Route("/save", store, methods=["POST"]),
        Mount("/", StaticFiles(packages=[("pipeline.web.label", "static"), ("pipeline.web", "static")], html=True)),
    ]
    return guarded_application(routes)


def _png_response(rgb: UInt8[np.ndarray, "h w 3"]) -> Response:
    return Response(encode_png(rgb), media_type="image/png")


def _class_as_json(id_: int, colour: colours.Colour, **more: str) -> dict[str, Any]:
    return {"id": id_, "colour": colour, **more}
