import base64
import json
import logging
import re
from io import BytesIO
from pathlib import Path
from typing import Any
from unittest.mock import Mock
from xml.etree import ElementTree

import pandas as pd
import pytest
from PIL import Image
from prefect import flow
from prefect.client.orchestration import get_client
from prefect.client.schemas.filters import ArtifactFilter
from prefect.client.schemas.objects import Artifact

from flows import artifacts, deployments, environment
from flows.run_display import RunDisplay
from flows.scheduler import StageEnding
from flows.training_view import TrainingView
from pipeline import paths
from pipeline.context import TrainingContext
from pipeline.engine.plan import Job
from pipeline.engine.targets import Target
from pipeline.io.store import Store
from pipeline.training.monitor import monitoring
from pipeline.training.schedule import Schedule
from tests.flows.conftest import Server
from tests.support.mapped_clips import TRAINING
from tests.support.training_phases import phase

pytestmark = pytest.mark.server


def artifacts_of(run: Any) -> list[Artifact]:
    with get_client(sync_client=True) as client:
        return client.read_artifacts(artifact_filter=ArtifactFilter(flow_run_id={"any_": [run]}))


def save_preview(folder: Path, step: int) -> None:
    path = paths.preview(folder, step)
    path.parent.mkdir(parents=True, exist_ok=True)
    Image.new("RGB", (8, 8), (step, 0, 0)).save(path)


def new_run() -> tuple[Any, artifacts.Artifacts]:
    client = get_client(sync_client=True)
    run = client.create_flow_run(flow(lambda: None, name="train")).id
    return run, artifacts.Artifacts(client, run)


def test_one_artifact_always_shows_the_present_state_of_a_training(server: Server, tmp_path: Path) -> None:
    job = Mock(Job, store=Store(tmp_path), key="key", context=TrainingContext(tmp_path, work=tmp_path, watch=tmp_path))
    (run, of_run), view = new_run(), TrainingView(job)
    of_run.show_training("train@a", view)
    shown = artifacts_of(run)
    for step in (2, 10):
        save_preview(job.store.work_path("key"), step)
    with monitoring(tmp_path, "train", Schedule([phase(steps=40)], max_frames=100), TRAINING, 9) as monitor:
        monitor.write_status(10, lambda: pd.DataFrame({"step": [5, 10], "generator_total": [4.0, 1.0]}))
    view.add_to_log(logging.makeLogRecord({"msg": "<b>slow</b>", "levelname": "WARNING"}))
    of_run.show_training("train@a", view, at_once=True)
    first, last = *shown, *artifacts_of(run)
    assert (first.id, first.key, first.data) == (last.id, "progress-train-a", "It is starting.")
    assert last.description.startswith("Step 10 of 40, ") and "25%" in last.data and "Preview of step 10" in last.data
    preview, curves = map(base64.b64decode, re.findall(r"base64,([^)]+)", last.data))
    assert Image.open(BytesIO(preview)).getpixel((0, 0)) == pytest.approx((10, 0, 0), abs=2)
    assert ElementTree.fromstring(curves).find(".//{*}polyline").get("points") == "50.0,0.0 100.0,75.0"
    assert re.search(r"\n    [\d:]+ WARNING <b>slow</b>$", last.data)


@pytest.mark.parametrize(
    ("reports_url", "link"),
    [("http://127.0.0.1:4201/", "(http://127.0.0.1:4201/a_street/index.html)"), ("", "/reports/a_street/index.html)")],
)
def test_a_page_is_a_link_to_the_reports_server_or_to_the_file(
    server: Server, monkeypatch: pytest.MonkeyPatch, reports_url: str, link: str
) -> None:
    monkeypatch.setenv(environment.REPORTS_URL, reports_url)
    run, of_run = new_run()
    of_run.show_page("report", "a_street")
    (artifact,) = artifacts_of(run)
    assert artifact.key == "report-a-street" and str(artifact.data).endswith(link)


def test_an_expired_artifact_of_a_training_is_created_again(server: Server) -> None:
    run, of_run = new_run()
    view = Mock(TrainingView, as_markdown=Mock(side_effect=[("", "step 1"), ("", "step 2")]))
    of_run.show_training("train@a", view)
    get_client(sync_client=True).delete_artifact(artifacts_of(run)[0].id)
    of_run.show_training("train@a", view, at_once=True)
    assert [artifact.data for artifact in artifacts_of(run)] == ["step 2"]


def test_scores_are_shown_even_if_they_are_up_to_date(
    server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    evaluate = Target("evaluate", "a")
    evaluate.folder.mkdir(parents=True)
    scores = {"vid2vid": {"psnr": 14.0763, "fvd": 1234.5}, "real": {"psnr": None, "fvd": 0.0}, "test": {"frames": 2}}
    (evaluate.folder / "metrics.json").write_text(json.dumps(scores))
    run, _ = new_run()
    monkeypatch.setenv(environment.CLIENT_PASSWORD, server.password)  # a thread has no temporary settings
    display = RunDisplay("evaluate a", f"{server.url}/api", run)
    display.start()
    deployments._show_artifacts({evaluate: StageEnding("unchanged")}, evaluate, display)
    display.finish()
    (table,) = (artifact for artifact in artifacts_of(run) if artifact.key == "scores-a")
    assert table.type == "table"
    assert json.loads(table.data) == [
        {"score": "PSNR ↑", "vid2vid": "14.08 *", "real video (ground truth)": "–"},
        {"score": "FVD ↓", "vid2vid": "1234 *", "real video (ground truth)": "0"},
    ]
