"""Converts frames of PyAV to another pixel format or size."""

import threading
from typing import Any

from av.video.reformatter import VideoReformatter


class _Reformatters(threading.local):
    """Two threads must not use the same reformatter."""

    def __init__(self) -> None:
        self.by_format: dict[str, VideoReformatter] = {}


_REFORMATTERS = _Reformatters()


def reformat(frame: Any, format: str, **options: Any) -> Any:
    """Does the same as `frame.reformat`, but keeps the reformatter.

    For small frames, setting up a new one for each frame takes most of the time.
    """
    reformatter = _REFORMATTERS.by_format.setdefault(format, VideoReformatter())
    # further threads would be missing after a fork
    return reformatter.reformat(frame, format=format, threads=1, **options)
