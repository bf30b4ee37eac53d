"""The progress of a long stage in the Prefect UI, and a page for each training with its preview and loss curves."""

import base64
import time
from collections.abc import Callable
from contextlib import suppress
from functools import lru_cache
from io import BytesIO
from pathlib import Path
from typing import Any
from uuid import UUID

import pandas as pd
from PIL import Image
from prefect import get_client
from prefect.artifacts import create_markdown_artifact, create_progress_artifact
from prefect.exceptions import PrefectHTTPStatusError

from flows import artifacts
from pipeline import paths
from pipeline.context import TrainingContext
from pipeline.engine.plan import Job
from pipeline.engine.targets import Target
from pipeline.engine.workers.dispatch import Observer
from pipeline.io import training_status
from pipeline.io.manifest import WHOLE
from pipeline.training import curves

PREVIEW_SIZE = (1200, 900)
"""Larger previews are shrunk, because the page is sent again and again."""
TEST_CURVES = (
    "`test_psnr` should rise above `test_flat_psnr`, which is the PSNR of a frame of one colour. `test_collapsed` "
    "should be 0: it is 1 if the test frames are no better than that colour, and are flat or saturated."
)


class ProgressView:
    def __init__(self, target: Target, observer: Observer) -> None:
        self._target, self._observer = target, observer
        self._due = time.monotonic() + training_status.SECONDS
        self._shown: dict[str | None, tuple[UUID, tuple[Any, str]]] = {}

    def refresh(self, *, is_last: bool = False) -> None:
        """Does nothing if the last call is recent. A short stage shows only its trainings."""
        if not self._observer.jobs or (time.monotonic() < self._due and not is_last):
            return
        self._due = time.monotonic() + training_status.SECONDS
        jobs, finished = [*self._observer.jobs], [*self._observer.finished]
        done, description = float(len(finished)), f"{self._target}: {len(finished):,} of {len(jobs):,}"
        for job in jobs:
            if isinstance(job.context, TrainingContext) and (status := training_status.read(job.context.watch)):
                name = f"{self._target} {job.name}".removesuffix(f" {WHOLE}")
                left = "" if is_last or job.name in finished else f", {status['left']} left"
                description = f"{name}: step {status['step']:,} of {status['steps']:,}{left}"
                done += 0 if job.name in finished else status["step"] / status["steps"]
                self._show(create_markdown_artifact, artifacts.key("progress", name), _page(job, status), description)
        if None in self._shown or not is_last:
            self._show(create_progress_artifact, None, round(100 * done / len(jobs), 1), description)

    def _show(self, create: Callable[..., Any], key: str | None, data: Any, description: str) -> None:
        """Updates the artifact, unless it is new, has expired, or somebody has deleted it."""
        artifact, before = self._shown.get(key, (None, None))
        if artifact and before != (data, description):
            try:
                # `update_artifact` would also send the whole page as an event, and the database keeps all events.
                update = {"data": data, "description": description}
                get_client(sync_client=True).request(
                    "PATCH", "/artifacts/{id}", path_params={"id": artifact}, json=update
                )
            except PrefectHTTPStatusError:
                artifact = None
        self._shown[key] = artifact or create(data, key, description), (data, description)


def _page(job: Job, status: dict[str, Any]) -> str:
    folders = map(paths.previews, (job.store.work_path(job.key), job.store.path(job.key)))
    pictures = {}
    with suppress(OSError, ValueError):  # there is none yet, or the training has just ended and moved it
        preview = max((file for folder in folders for file in folder.glob("[0-9]*.png")), key=lambda f: int(f.stem))
        pictures[f"Preview of step {int(preview.stem):,}"] = _read_preview(preview)
    if status["losses"].get("step"):
        pictures["Loss terms"] = _data_url("svg+xml", curves.as_svg(pd.DataFrame(status["losses"])).encode())
    parts = [f"**{title}**\n\n![{title}]({url})" for title, url in pictures.items()]
    if "test_collapsed" in status["losses"]:
        parts.append(TEST_CURVES)
    return "\n\n".join(parts) or "No losses yet."


@lru_cache(maxsize=8)
def _read_preview(file: Path) -> str:
    with Image.open(file) as image:
        image.thumbnail(PREVIEW_SIZE)
        image.save(jpeg := BytesIO(), "JPEG", quality=92, subsampling=0)
    return _data_url("jpeg", jpeg.getvalue())


def _data_url(kind: str, content: bytes) -> str:
    return f"data:image/{kind};base64,{base64.b64encode(content).decode()}"
