"""Tables, links to web pages, and trainings that the Prefect UI shows beside a run."""

import json
import re
import time
from pathlib import Path
from typing import NamedTuple
from uuid import UUID

import httpx
from prefect.client.orchestration import SyncPrefectClient
from prefect.client.schemas.actions import ArtifactCreate

from flows import environment
from flows.training_view import TrainingView
from pipeline import paths
from pipeline.engine.stages import STAGES
from pipeline.evaluation.report.score_table import ModelScores

TRAINING_SECONDS = 10.0
"""How often the page of a training is renewed."""


class _ShownTraining(NamedTuple):
    artifact: UUID
    data: str
    time: float


class Artifacts:
    """The artifacts of a flow run. One with the name of an earlier run's artifact becomes a new version of that."""

    def __init__(self, client: SyncPrefectClient, flow_run: UUID) -> None:
        self._client = client
        self._flow_run = flow_run
        self._trainings: dict[str, _ShownTraining] = {}

    def show_table(self, *name: str, rows: list[dict[str, object]], description: str) -> None:
        """Shows a table. Each of `rows` has the same keys, the columns."""
        self._create("table", name, json.dumps(rows), description)

    def show_scores(self, dataset: str, *, is_custom: bool) -> None:
        """Shows the report's table of scores, with a column for each method."""
        scores = json.loads((paths.stage(dataset, "evaluate") / "metrics.json").read_text())
        table = ModelScores.of(scores, is_custom=is_custom)
        rows: list[dict[str, object]] = [
            {"score": row.name, **{name: row.cells[n] + " *" * (n in row.best) for n, name in enumerate(table.labels)}}
            for row in table.rows
        ]
        self.show_table("scores", dataset, rows=rows, description=f"{table.result} A star marks the best value.")

    def show_label_scores(self, dataset: str) -> None:
        """Shows the IoU of the predicted labels, if test frames have true ones."""
        scores = json.loads((paths.stage(dataset, "segmentation_scores") / "metrics.json").read_text())
        if scores.get("iou"):
            rows: list[dict[str, object]] = [
                {"class": name, "IoU": round(iou, 3)} for name, iou in scores["iou"].items()
            ]
            self.show_table(
                "labels",
                dataset,
                rows=rows,
                description=f"Predicted labels of the test frames: mIoU {scores['miou']:.3f}",
            )

    def show_page(self, stage: str, dataset: str) -> None:
        self.show_link((stage, dataset), f"{STAGES[stage].page_title}: {dataset}", paths.stage(dataset, stage))

    def show_link(self, name: tuple[str, ...], text: str, folder: Path) -> None:
        """Links to the page in this folder on the reports server, or to the file if there is no such server."""
        page = folder / "index.html"
        server = environment.with_dotenv().get(environment.REPORTS_URL)
        if server:
            link = f"{server.rstrip('/')}/{page.relative_to(paths.REPORTS).as_posix()}"
        else:
            link = page.absolute().as_uri()
        self._create("markdown", name, f"[{text}]({link})")

    def show_training(self, name: str, training: TrainingView, *, at_once: bool = False) -> None:
        """Shows the present state of a training, in place of the one before. Does nothing if that is recent."""
        shown = self._trainings.get(name)
        if shown and not at_once and time.monotonic() < shown.time + TRAINING_SECONDS:
            return
        description, data = training.as_markdown()
        if shown and (data == shown.data or self._update(shown.artifact, data, description)):
            artifact = shown.artifact
        else:
            artifact = self._create("markdown", ("progress", name), data, description)
        self._trainings[name] = _ShownTraining(artifact, data, time.monotonic())

    def _update(self, artifact: UUID, data: str, description: str) -> bool:
        """Returns False if the artifact has expired, or somebody has deleted it."""
        update = {"data": data, "description": description}
        try:
            self._client.request("PATCH", "/artifacts/{id}", path_params={"id": artifact}, json=update)
        except httpx.HTTPStatusError as error:
            if error.response.status_code == httpx.codes.NOT_FOUND:
                return False
            raise
        return True

    def _create(self, kind: str, name: tuple[str, ...], data: str, description: str | None = None) -> UUID:
        key = re.sub("[^a-z0-9]+", "-", "-".join(name).lower())  # Prefect allows only these characters
        artifact = ArtifactCreate(type=kind, key=key, data=data, description=description, flow_run_id=self._flow_run)
        # The client's own methods for artifacts start a thread, for which the process would wait at its end if the
        # server has stopped.
        body = artifact.model_dump(mode="json", exclude_unset=True)
        return UUID(self._client.request("POST", "/artifacts/", json=body).json()["id"])
