"""Converts interlaced video, whose even and odd lines show two moments, to frames that show one."""

from collections.abc import Iterator
from contextlib import suppress
from itertools import chain
from typing import Any

import av.filter


def deinterlace(frames: Iterator[Any]) -> Iterator[Any]:
    """Yields as many frames as it gets. Those that are not marked as interlaced stay as they are."""
    for frame in frames:
        if frame.interlaced_frame:
            yield from _apply_yadif(frame, frames)
        else:
            yield frame


def _apply_yadif(first: Any, others: Iterator[Any]) -> Iterator[Any]:
    """Applies FFmpeg's filter yadif, which compares each frame with its neighbours.

    The filter bwdif is sharper, but keeps both moments where lines do not change from frame to frame.
    """
    graph = av.filter.Graph()
    graph.threads = 1  # several clips are read at the same time
    graph.link_nodes(
        graph.add_buffer(width=first.width, height=first.height, format=first.format, time_base=first.time_base),
        graph.add("yadif", mode="send_frame", deint="interlaced"),
        graph.add("buffersink"),
    ).configure()
    for frame in chain([first], others, [None]):  # None is the end
        graph.push(frame)
        with suppress(av.BlockingIOError, av.EOFError):  # the filter needs the next frame first
            while True:
                yield graph.pull()
