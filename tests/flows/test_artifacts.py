import base64
import json
import re
from collections.abc import Callable
from datetime import UTC, datetime
from functools import partial
from io import BytesIO
from pathlib import Path
from unittest.mock import Mock
from xml.etree import ElementTree

import pandas as pd
import pytest
from PIL import Image
from prefect import flow
from prefect.artifacts import create_progress_artifact
from prefect.client.orchestration import get_client
from prefect.client.schemas.objects import Artifact
from prefect.runtime import flow_run
from prefect.states import Pending, Running

from flows import artifacts, attempts, environment
from flows.progress_view import ProgressView
from pipeline import paths
from pipeline.context import TrainingContext
from pipeline.engine.plan import Job
from pipeline.engine.targets import Target
from pipeline.engine.workers.dispatch import Observer
from pipeline.engine.workers.worker import Outcome
from pipeline.io import page_links, training_status
from pipeline.io.manifest import WHOLE
from pipeline.io.store import Store
from pipeline.runtime.progress import Bar
from tests.flows.conftest import Server
from tests.flows.deployment_run import Run
from tests.flows.tiny_project import DATASET, Project

pytestmark = pytest.mark.server


def save_preview(folder: Path, step: int) -> None:
    path = paths.preview(folder, step)
    path.parent.mkdir(parents=True, exist_ok=True)
    Image.new("RGB", (8, 8), (step, 0, 0)).save(path)


def in_flow(function: Callable[[], None]) -> list[Artifact]:
    """Returns the artifacts that the function creates."""
    state = flow(lambda: function(), name="artifacts")(return_state=True)
    state.result()
    return Run(state.state_details.flow_run_id).artifacts()


def test_a_training_shows_its_progress_preview_and_curves_up_to_its_end(
    server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(training_status, "SECONDS", 0.0)
    job = Mock(Job, store=Store(tmp_path), key="key", context=TrainingContext(tmp_path, work=tmp_path, watch=tmp_path))
    job.name, observer = WHOLE, Observer()
    observer.planned([job])
    view, losses = ProgressView(Target("train", "a"), observer), {"step": [5, 10], "generator_total": [4.0, 1.0]}
    losses["test_collapsed"] = 2 * [float("nan")]

    monkeypatch.setattr("prefect.events.utilities.emit_event", emit_event := Mock())

    def train() -> None:
        with Bar("train", 40, 5) as bar:
            for step in (10, 15, 40):
                bar.update(step - bar.n)
                save_preview(job.store.work_path("key"), step)
                training_status.StatusWriter(tmp_path, bar).write(lambda: pd.DataFrame(losses))
                view.refresh(is_last=step == 40)
                shown = {artifact.type: artifact for artifact in Run(flow_run.id).artifacts()}
                assert shown["progress"].data == 100 * step / 40
                assert shown["markdown"].description.startswith(f"train@a: step {step} of 40")
                if step == 10:  # as if it had expired
                    get_client(sync_client=True).delete_artifact(shown["markdown"].id)

    page, progress = sorted(in_flow(train), key=lambda artifact: artifact.type)
    assert "prefect.artifact.updated" not in str(emit_event.mock_calls), "the database would keep each refresh"
    assert page.key == "progress-train-a" and progress.description == "train@a: step 40 of 40"
    assert "`test_collapsed` should be 0" in page.data
    preview, curves = map(base64.b64decode, re.findall(r"base64,([^)]+)", page.data))
    assert Image.open(BytesIO(preview)).getpixel((0, 0)) == pytest.approx((40, 0, 0), abs=2)
    assert ElementTree.fromstring(curves).find(".//{*}polyline").get("points") == "50.0,0.0 100.0,75.0"


def test_a_new_attempt_clears_what_a_killed_one_has_left(server: Server) -> None:
    def attempt_twice() -> None:
        create_task = partial(get_client(sync_client=True).create_task_run, attempts.start, flow_run.id)
        create_progress_artifact(50)
        create_task("1", name="killed", state=Running())
        create_task("2", name="unstarted", state=Pending())
        second_start = datetime.now(UTC)
        create_task("3", name="new", state=Running())
        attempts.clear_earlier(flow_run.id, second_start)
        assert Run(flow_run.id).states() == {"killed": "Crashed", "new": "Running"}

    assert not in_flow(attempt_twice)


def test_only_a_long_stage_counts_its_clips(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(training_status, "SECONDS", 0.0)
    observer = Observer()
    observer.planned(4 * [Mock(Job, context=None)])
    observer.ended(Outcome("one", "computed"))
    observer.ended(Outcome("two", "failed"))
    assert not in_flow(lambda: ProgressView(Target("edges", "a"), observer).refresh(is_last=True))
    (progress,) = in_flow(ProgressView(Target("edges", "a"), observer).refresh)
    assert (progress.data, progress.description) == (25, "edges@a: 1 of 4")


@pytest.mark.parametrize(
    ("reports_url", "link"),
    [
        ("http://127.0.0.1:4201/", "(http://127.0.0.1:4201/a_street@e3b0c44298fc/)"),
        ("", "/reports/a_street/index.html)"),
    ],
)
def test_a_page_is_a_link_to_the_reports_server_or_to_the_file(
    server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, reports_url: str, link: str
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv(environment.REPORTS_URL, reports_url)
    report = Target("report", "a_street")
    report.folder.mkdir(parents=True)
    for name in ("index.html", paths.manifest(report.folder).name):
        (report.folder / name).touch()
    page_links.renew("a_street", "report")
    (artifact,) = in_flow(lambda: artifacts.show_results(report))
    assert artifact.key == "report-a-street" and str(artifact.data).endswith(link)


def test_scores_are_a_table(server: Server, project: Project, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(project.root)
    evaluate = Target("evaluate", DATASET)
    evaluate.folder.mkdir(parents=True)
    scores = {"vid2vid": {"psnr": 14.0763, "fvd": 1234.5}, "real": {"psnr": None, "fvd": 0.0}, "test": {"frames": 2}}
    (evaluate.folder / "metrics.json").write_text(json.dumps(scores))
    (table,) = in_flow(lambda: artifacts.show_results(evaluate))
    assert (table.key, table.type) == (f"scores-{DATASET}", "table")
    assert json.loads(table.data) == [
        {"score": "PSNR ↑", "vid2vid": "14.08 *", "real video (ground truth)": "–"},
        {"score": "FVD ↓", "vid2vid": "1234 *", "real video (ground truth)": "0"},
    ]
