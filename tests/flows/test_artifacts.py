from pathlib import Path
from typing import Any

import pytest
from PIL import Image
from prefect import flow
from prefect.client.orchestration import get_client
from prefect.client.schemas.filters import ArtifactFilter
from prefect.client.schemas.objects import Artifact

from flows import artifacts, environment
from pipeline import paths
from tests.flows.conftest import Server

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


def test_one_artifact_always_shows_the_newest_preview(server: Server, tmp_path: Path) -> None:
    run, of_run = new_run()
    of_run.show_preview("train@a", tmp_path / "missing")
    shown = artifacts_of(run)
    for step in (2, 10):
        save_preview(tmp_path, step)
        of_run.show_preview("train@a", tmp_path)
        shown += artifacts_of(run)
    first, last = shown
    assert (first.id, first.key, first.description) == (last.id, "preview-train-a", "Newest preview, step 2")
    assert last.description == "Newest preview, step 10"
    assert str(last.data).startswith("![preview](data:image/png;base64,") and last.data != first.data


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
