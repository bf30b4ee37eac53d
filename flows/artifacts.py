"""Tables, links to web pages, and training previews that the Prefect UI shows beside a run."""

import base64
import json
import os
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from contextvars import copy_context
from pathlib import Path
from threading import Event, Thread
from typing import cast
from uuid import UUID

import httpx
from prefect.artifacts import create_link_artifact, create_markdown_artifact, create_table_artifact
from prefect.client.orchestration import get_client
from prefect.client.schemas.actions import ArtifactUpdate

from flows import environment
from pipeline import paths

PREVIEW_SECONDS = 5.0
"""Time between updates of the preview."""
LAST_PREVIEW_SECONDS = 2.0
"""Longest time that a finished training waits for its last preview."""

PAGES = {"quality_page": "Data quality", "report": "Report", "tables": "Comparison with other methods"}
"""Stages that make a web page, with the text of the link."""


def show_table(*name: str, rows: list[dict[str, object]], description: str) -> None:
    """Each of `rows` has the same keys, the columns. A table with the same `name` becomes a new version of the earlier one."""
    create_table_artifact(table=rows, key=_key(*name), description=description)


def show_label_scores(dataset: str) -> None:
    """Shows the IoU of the predicted labels, if test frames have true ones."""
    scores = json.loads((paths.stage(dataset, "segmentation_scores") / "metrics.json").read_text())
    if scores.get("iou"):
        rows: list[dict[str, object]] = [{"class": name, "IoU": round(iou, 3)} for name, iou in scores["iou"].items()]
        show_table("labels", dataset, rows=rows, description=f"Predicted labels of the test frames: mIoU {scores['miou']:.3f}")


def show_page(stage: str, dataset: str) -> None:
    """Links to the page on the reports server, or to the file if there is no such server."""
    page = paths.stage(dataset, stage) / "index.html"
    server = os.environ.get(environment.REPORTS_URL)
    link = f"{server.rstrip('/')}/{page.relative_to(paths.REPORTS).as_posix()}" if server else page.absolute().as_uri()
    create_link_artifact(link=link, link_text=f"{PAGES[stage]}: {dataset}", key=_key(stage, dataset))


@contextmanager
def showing_previews(name: str, *folders: Path) -> Iterator[None]:
    """Within this context, an artifact of the current flow run shows the newest preview image from these folders.

    The folders are those of a training: the one for its checkpoints and the one for its result.
    """
    done = Event()

    def update() -> None:
        shown, artifact, last_time = "", None, False
        while not last_time:  # so there is one more update after the end of the training
            last_time = done.wait(PREVIEW_SECONDS)
            images = [image for folder in folders for image in paths.previews(folder).glob("*.png")]
            newest = max(images, key=lambda image: image.name, default=None)
            if newest and newest.name != shown:
                with suppress(OSError, httpx.HTTPError):  # the next update tries again
                    artifact, shown = _show_image(newest, _key("preview", name), artifact), newest.name

    thread = Thread(target=copy_context().run, args=[update], daemon=True)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join(LAST_PREVIEW_SECONDS)


def _show_image(path: Path, key: str, artifact: UUID | None) -> UUID:
    """Creates the artifact, or updates it if there is one already."""
    data = f"![preview](data:image/png;base64,{base64.b64encode(path.read_bytes()).decode()})"
    description = f"Newest preview, step {int(path.stem)}"
    if artifact is None:
        return cast("UUID", create_markdown_artifact(data, key=key, description=description))
    with get_client(sync_client=True) as client:
        client.update_artifact(artifact, ArtifactUpdate(data=data, description=description))
    return artifact


def _key(*name: str) -> str:
    """The artifact's key. Prefect allows only lowercase letters, digits and dashes there."""
    return re.sub("[^a-z0-9]+", "-", "-".join(name).lower())
