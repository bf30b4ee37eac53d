"""The Prefect UI and the reports in Chromium. Without the marker `browser`, these tests share the others' server."""

import os
import re
import shutil
from collections.abc import Iterator

import httpx
import pytest
from PIL import Image
from playwright.sync_api import Page, expect

from flows import environment, reports_server
from flows.reporter import STOPPED
from flows.run_deployments import HEARTBEAT
from tests.flows.conftest import Server
from tests.flows.deployment_run import start, wait_for_slow_clip, write_slow_clip
from tests.support.processes import MAX_SECONDS, assert_ended, wait_for

pytestmark = pytest.mark.server


@pytest.fixture
def tab(chromium, server) -> Iterator[Page]:
    """Has the browser's cache, which Playwright disables for `http_credentials` and for routes."""
    with chromium.new_page() as tab:
        tab.set_default_timeout(1000 * MAX_SECONDS)
        session = tab.context.new_cdp_session(tab)
        session.send("Network.enable")
        session.send("Network.setBlockedURLs", {"urls": ["https://*"]})  # the UI's analytics
        yield tab
    (server.project.root / "go").touch()


def log_in(tab: Page, server: Server) -> None:
    tab.goto(server.url)
    tab.locator("input[type=password]").fill(server.password)
    tab.keyboard.press("Enter")
    tab.wait_for_url("**/dashboard*")
    tab.goto("about:blank")


def press(tab: Page, page: str, action: str, seconds: int = 0) -> None:
    """Chooses an action in the menu of a run, and confirms it."""
    tab.goto(page)
    tab.locator("main button[aria-haspopup=menu]").first.click()
    tab.get_by_role("menuitem", name=action, exact=True).click()
    dialog = tab.locator("[role=dialog], [role=alertdialog]")
    if seconds:
        dialog.get_by_role("spinbutton").fill(str(seconds))
    dialog.get_by_role("button", name=re.compile(f"^{action}")).last.click()
    dialog.wait_for(state="detached")
    tab.goto("about:blank")  # without a GPU, the graph takes a whole core


def test_pause_resume_cancel_retry_and_delete_do_what_they_say(server, tab):
    project = server.project

    def stop(action: str, logged: str, seconds: int = 0) -> None:
        """Waits until the run computes its slow clip, and stops it with a button."""
        wait_for_slow_clip(project)
        (project.root / "slow").unlink()
        processes = run.processes()
        log = max(project.root.glob("runs/*.log"), key=lambda file: file.stat().st_mtime)
        press(tab, page, action, seconds)
        assert_ended(processes, MAX_SECONDS)
        assert f"{logged} after" in log.read_text() and "Succeeded" not in log.read_text()

    def last_sign_of_life() -> str:
        resource = {"id": [f"prefect.flow-run.{run.id}"]}
        tagged = {"id": [f"prefect.tag.{environment.TAG}"]}
        wanted = {"event": {"name": [HEARTBEAT, STOPPED]}, "resource": resource, "related": tagged, "order": "DESC"}
        events = server.http.post(f"{server.url}/api/events/filter", json={"filter": wanted}).json()["events"]
        return events[0]["event"] if events else ""

    log_in(tab, server)
    write_slow_clip(project)
    settings = (project.root / "params.yaml").read_text()
    run = start(recompute="clips")
    page = f"{server.url}/runs/flow-run/{run.id}"
    try:
        with tab.expect_response("**/graph-v2*") as first_graph:
            tab.goto(page)
        assert first_graph.value.json()["nodes"]
        expect(tab.get_by_text("has not yet generated any task")).to_have_count(0, timeout=1000 * MAX_SECONDS)
        tab.goto("about:blank")
        wait_for_slow_clip(project)
        requested = (project.root / "params.yaml").read_text()

        stop("Pause", "Paused", 3600)
        wait_for(lambda: last_sign_of_life() == STOPPED)  # so it does not count as crashed
        assert run.state().name == "Suspended"
        press(tab, page, "Resume")
        stop("Pause", "Paused", 5)  # the run resumes by itself
        stop("Pause", "Paused", 3600)
        assert (project.root / "params.yaml").read_text() == requested, "it has started to recompute again"
        press(tab, page, "Cancel")
        assert run.final_state().name == "Cancelled"
        press(tab, page, "Retry")
        stop("Delete", "Deleted")
    finally:
        (project.root / "params.yaml").write_text(settings)


def test_an_open_logs_tab_shows_an_error_that_arrives_after_the_end_of_the_run(server, tab):
    def post(path: str, content: object) -> httpx.Response:
        return server.http.post(f"{server.url}/api/{path}/", json=content).raise_for_status()

    flow = post("flows", {"name": "ended"}).json()["id"]
    run = post("flow_runs", {"flow_id": flow, "state": {"type": "FAILED"}}).json()
    log_in(tab, server)
    tab.goto(f"{server.url}/runs/flow-run/{run['id']}")
    tab.get_by_text("did not produce any logs").wait_for()
    error = {"name": "vid2vid", "level": 40, "message": "the disk is full", "timestamp": run["created"]}
    post("logs", [error | {"flow_run_id": run["id"]}])
    tab.get_by_text("the disk is full").wait_for()


def test_a_report_is_of_one_model_after_a_retraining(server, tab, monkeypatch):
    monkeypatch.chdir(server.project.root)
    folder = server.project.root / "reports/retrained"
    url = httpx.URL(server.url)
    reports = url.copy_with(port=url.port + 1, userinfo=server.password.encode())

    def write_report(width: int) -> None:
        shutil.rmtree(folder, ignore_errors=True)
        (folder / "media").mkdir(parents=True)
        (folder / "index.html").write_text(f'<h1>{width}</h1><img src="media/a.png">')
        for name in ("a", "late"):
            Image.new("RGB", (width, 1)).save(folder / f"media/{name}.png")
        for file in folder.rglob("*"):
            os.utime(file, (width, width))  # a browser keeps old files for long

    def shown() -> tuple[int, int]:
        return int(tab.inner_text("h1")), tab.locator("img").evaluate("image => image.naturalWidth")

    write_report(1)
    link_of_run = f"{reports}/{reports_server.versioned_name(folder)}/"
    tab.goto(f"{reports}/retrained/")
    assert shown() == (1, 1)
    write_report(2)
    with tab.expect_response("**/late.png") as late:
        tab.locator("img").evaluate("image => image.src = 'media/late.png'")
    assert late.value.status == 410
    tab.goto(f"{reports}/retrained/index.html")
    assert shown() == (2, 2)
    tab.goto(link_of_run)
    assert tab.inner_text("h1") == "This page has been replaced"
    with tab.expect_navigation():
        tab.get_by_role("link").click()
    assert shown() == (2, 2)
