"""The page of a training in the Prefect UI, as Markdown: its progress, preview, loss curves and last lines of log."""

import base64
import json
import logging
import time
from collections import deque
from contextlib import suppress
from functools import lru_cache
from io import BytesIO
from pathlib import Path
from typing import Any

from PIL import Image

from pipeline import paths
from pipeline.context import TrainingContext
from pipeline.engine.plan import Job

LOG_LINES = 10
BAR_WIDTH = 40
"""In characters."""
PREVIEW_SIZE = (1200, 900)
"""Larger previews are shrunk, because the page is sent again and again."""
SIDE_BY_SIDE = (
    '<svg xmlns="http://www.w3.org/2000/svg" width="1080" height="600" viewBox="0 0 1080 600">'
    '<image href="{}" width="344" height="600" preserveAspectRatio="xMinYMin"/>'
    '<image href="{}" x="368" width="712" height="600" preserveAspectRatio="xMinYMin"/></svg>'
)


class TrainingView:
    """Reads the files that pipeline/training/monitor.py writes. Of other jobs with checkpoints, it shows the log."""

    def __init__(self, job: Job) -> None:
        assert isinstance(job.context, TrainingContext)
        self._job, self._watch = job, job.context.watch
        self._log: deque[str] = deque(maxlen=LOG_LINES)

    def add_to_log(self, record: logging.LogRecord) -> None:
        prefix = f"{time.strftime('%H:%M:%S', time.localtime(record.created))} {record.levelname:7}"
        text = record.getMessage().strip().encode(errors="backslashreplace").decode()
        self._log.extend(f"{prefix} {line}" for line in text.splitlines())

    def as_markdown(self) -> tuple[str, str]:
        """Returns one line on the progress, and the whole page."""
        headline, parts = "Last lines of the log", []
        preview = self._newest_preview()
        if status := self._read_status():
            steps = status["steps"]
            step = max(status["step"], _step(preview) if preview else 0)  # the status is written less often
            headline = f"Step {step:,} of {steps:,}, {status['left']} left"
            done = BAR_WIDTH * step // steps
            parts.append(f"`{'█' * done}{'░' * (BAR_WIDTH - done)}` {step / steps:.0%}")
        pictures, is_tall = {}, False
        with suppress(OSError):  # the training has just ended, and has moved the image
            if preview:
                pictures[f"Preview of step {_step(preview):,}"], is_tall = _read_preview(preview)
        if status:
            pictures["Loss terms"] = _data_url("svg+xml", status["curves"].encode())
        if is_tall and status:  # one picture, because the UI does not shrink a table to fit
            side_by_side = SIDE_BY_SIDE.format(*pictures.values())
            pictures = {". ".join(pictures): _data_url("svg+xml", side_by_side.encode())}
        parts += [f"**{title}**\n\n![{title}]({url})" for title, url in pictures.items()]
        if lines := list(self._log):  # indented text stays text, whatever characters it has
            parts += ["**Log**", "\n".join(f"    {line}" for line in lines)]
        return headline, "\n\n".join(parts) or "It is starting."

    def _read_status(self) -> dict[str, Any]:
        with suppress(OSError, ValueError):
            return dict(json.loads(paths.training_status(self._watch).read_text()))
        return {}

    def _newest_preview(self) -> Path | None:
        store, key = self._job.store, self._job.key
        folders = map(paths.previews, (store.work_path(key), store.path(key)))
        return max((file for folder in folders for file in folder.glob("[0-9]*.png")), key=_step, default=None)


def _step(preview: Path) -> int:
    return int(preview.stem)


@lru_cache(maxsize=8)
def _read_preview(file: Path) -> tuple[str, bool]:
    """Returns the image as a data URL, and whether it is higher than wide."""
    with Image.open(file) as image:
        image.thumbnail(PREVIEW_SIZE)
        image.save(jpeg := BytesIO(), "JPEG", quality=92, subsampling=0)
    return _data_url("jpeg", jpeg.getvalue()), image.height > image.width


def _data_url(kind: str, content: bytes) -> str:
    return f"data:image/{kind};base64,{base64.b64encode(content).decode()}"
