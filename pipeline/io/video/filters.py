"""Applies FFmpeg's filters to decoded frames: they remove interlacing, and fit a frame to the first of its video."""

from collections.abc import Iterator
from contextlib import suppress
from fractions import Fraction
from itertools import chain
from typing import Any

import av.filter
import numpy as np

from pipeline.io.video.display import LEAST_STRETCH, DisplayProperties, Matrix

YADIF = "yadif=mode=send_frame:deint=interlaced"
"""The filter bwdif is sharper, but keeps both moments where lines do not change from frame to frame."""


def deinterlace(frames: Iterator[Any], pulldown: str | None = None) -> Iterator[Any]:
    """Yields as many frames as it gets, each of one moment. Those that are not marked as interlaced stay as they are.

    `pulldown`: the field order of a film with 3:2 pulldown, tff or bff. Its fields are matched, which loses no lines.
    """
    for frame in frames:
        if not (pulldown or frame.interlaced_frame):
            yield frame
            continue
        # fieldmatch marks a frame as interlaced if it finds no match, as at a cut
        graph = _graph(frame, [f"fieldmatch=order={pulldown}", YADIF] if pulldown else [YADIF])
        for given in chain([frame], frames, [None]):  # None is the end
            graph.push(given)
            with suppress(av.BlockingIOError, av.EOFError):  # the filter needs the next frame first
                while True:
                    yield graph.pull()


def fitting(frame: Any, matrix: Matrix, pixel_aspect: Fraction, first: DisplayProperties) -> av.filter.Graph:
    """Returns filters that give such frames the size and the orientation in which the `first` is stored.

    Frames of another shape get black bars, as in a player.
    """
    (a, b), (c, d) = np.reshape(matrix, (2, 2)) @ np.reshape(first.matrix, (2, 2)).astype(float).T
    shape = frame.width * pixel_aspect / frame.height
    filters = []
    if abs(b) > abs(a):
        filters, shape, a, d = ["transpose=cclock_flip"], 1 / shape, c, b
    filters += [name for name, sign in (("hflip", a), ("vflip", d)) if sign < 0]
    wider = shape / (first.width * first.pixel_aspect / first.height)
    width, height = first.width, first.height
    if abs(wider - 1) > LEAST_STRETCH:
        width, height = (max(2, int(side) // 2 * 2) for side in (width * min(wider, 1), height / max(wider, 1)))
    filters.append(f"scale={width}:{height}:interl=-1")
    if (width, height) != (first.width, first.height):  # pad rounds an odd size down
        filters += [f"pad={first.width}:{first.height}:-1:-1", f"scale={first.width}:{first.height}"]
    return _graph(frame, [*filters, f"format={frame.format.name}", "copy"])  # vflip only negates the stride


def _graph(frame: Any, filters: list[str]) -> av.filter.Graph:
    """Returns a chain of filters for frames like this one. Each is written as on FFmpeg's command line."""
    source = (
        f"buffer=video_size={frame.width}x{frame.height}:pix_fmt={frame.format.name}:time_base={frame.time_base or 1}"
        f":colorspace={frame.colorspace}:range={frame.color_range}"
    )
    graph = av.filter.Graph()
    graph.threads = 1  # several clips are read at the same time
    graph.link_nodes(*(graph.add(*text.split("=", 1)) for text in (source, *filters, "buffersink"))).configure()
    return graph
