"""What requests to the page of `vid2vid edit` do to people's files, without a browser."""

import base64
import os
import subprocess
import time
from pathlib import Path

import numpy as np
import pytest
from PIL import Image
from starlette.testclient import TestClient

from pipeline import paths, visualize
from pipeline.params.file import load
from pipeline.project import edit_page
from pipeline.web import guard
from pipeline.web.edit import drawing, state
from pipeline.web.edit.jobs import Job, Jobs, Priority
from tests.conftest import change_params
from tests.pipeline.editing.scene import RED, painted, save
from tests.pipeline.editing.things.square import EMPTY, MASKS
from tests.pipeline.io.video import test_hdr

STAMP = paths.things("shot") / "stamp"
STROKE = {"t": 2, "points": [[20, 20], [60, 20]], "width": 8, "colour": "#00ff00"}


@pytest.fixture
def client(project):
    """The footage has two shots of three frames, and a still thing with one mask."""
    save(Path("shot/a"), EMPTY[:3])
    save(Path("shot/b"), EMPTY[3:6], first=3)
    edit_page.find_or_add("shot")
    visualize.save(STAMP / "frame_0001.png", MASKS[0])
    change_params(paths.PARAMS, {"datasets": {"shot": {"source": {"things": {"stamp": {"do": "blur", "still": True}}}}}})
    Path("temporary").mkdir()
    with TestClient(edit_page.application("shot", Path("temporary")), base_url="http://localhost:4210") as client:
        state_when(client, lambda found: found["cuts"] == [3])
        yield client


def state_when(client, condition) -> dict:
    deadline = time.monotonic() + 60
    while not condition(found := client.get("/state.json").json()):
        assert time.monotonic() < deadline, found
        time.sleep(0.02)
    return found


def change(client, method: str, **arguments):
    return client.post(f"/changes/{method}", json=arguments)


def contents(folder: str | Path) -> dict[Path, bytes]:
    return {file: file.read_bytes() for file in Path(folder).rglob("*.png")}


def test_a_stroke_is_a_file_until_it_is_erased(client):
    file = paths.keys("shot") / "frame_0002.strokes.png"
    change(client, "stroke", **STROKE)
    assert np.asarray(Image.open(file))[20, 40].tolist() == [0, 255, 0, 255]
    change(client, "erase", t=2, points=STROKE["points"], width=30)
    assert not file.exists()
    change(client, "undo")
    assert np.asarray(Image.open(file))[20, 40].tolist() == [0, 255, 0, 255]


def test_a_thing_is_set_and_deleted_with_its_masks(client):
    change(client, "set_thing", thing="stamp", settings={"do": "colour", "colour": "#2060ff", "still": True})
    assert load(paths.PARAMS).entry("shot").source.things["stamp"].colour == "#2060ff"
    change(client, "delete_thing", thing="stamp")
    assert not STAMP.exists() and not load(paths.PARAMS).entry("shot").source.things


@pytest.mark.parametrize("method", ["not_here", "delete_mask", "delete_thing"])
@pytest.mark.parametrize("thing", ["../../shot/a", "gone"])
def test_only_things_of_the_data_set_can_be_changed(client, method, thing):
    before = contents("shot") | contents("data")
    answer = change(client, method, thing=thing, **({} if method == "delete_thing" else {"t": 1}))
    assert (answer.status_code, answer.text) == (400, f"there is no thing {thing} any more")
    assert contents("shot") | contents("data") == before


def test_a_key_that_is_a_link_to_the_footage_is_not_written_through(client):
    before = contents("shot")
    (key := paths.keys("shot") / "frame_0002.png").symlink_to(Path("shot/a/take2_0002.png").absolute())
    content = base64.b64encode(drawing.png(painted(EMPTY[2]))).decode()
    assert change(client, "add_key", t=2, name="../mine.png", content=content).json()["t"] == 2
    assert contents("shot") == before and tuple(np.asarray(Image.open(key))[40, 90]) == RED
    assert not contents("temporary")


def test_the_last_mask_of_a_still_thing_stays_although_each_shot_has_a_copy(client):
    change(client, "delete_mask", t=1, thing="stamp")
    assert [*contents(STAMP)] == [STAMP / "frame_0001.png"]
    assert client.get("/state.json").json()["layers"][0]["marks"] == [1]
    change(client, "not_here", t=2, thing="stamp")
    change(client, "delete_mask", t=2, thing="stamp")
    assert [*contents(STAMP)] == [STAMP / "frame_0001.png"]


def test_bad_requests_get_a_sentence(client, monkeypatch):
    for body in (b"{", b"[]", b"\xff", b"3"):
        answer = client.post("/changes/stroke", content=body)
        assert answer.status_code == 400 and answer.text.startswith("the request is malformed: reload the page")
    assert change(client, "stroke", **STROKE | {"width": -1}).text == "Input should be greater than 0 (width)"
    assert client.post("/changes/stroke", content=iter([b"{}"])).status_code == 411
    monkeypatch.setattr(guard, "MOST_BYTES", 10)
    assert change(client, "stroke", **STROKE).status_code == 413
    assert not contents(paths.keys("shot"))


def test_other_sites_can_neither_change_files_nor_frame_the_page(client):
    assert client.post("/changes/stroke", json=STROKE, headers={"origin": "https://other.example"}).status_code == 403
    assert client.get("/").headers["X-Frame-Options"] == "SAMEORIGIN"


def test_footage_that_is_replaced_is_noticed(client):
    os.utime("shot/a/take2_0000.png", (0, 0))
    assert "has changed since the page was opened" in state_when(client, lambda found: found["problems"])["problems"][0]


def test_a_run_that_cannot_start_ends_as_failed(client, monkeypatch):
    def no_process(*_, **__):
        raise OSError("Cannot allocate memory")

    monkeypatch.setattr(subprocess, "Popen", no_process)
    client.post("/runs/report")
    run = state_when(client, lambda found: found["run"]["state"] != "running")["run"]
    assert (run["state"], run["lines"]) == ("failed", ["the pipeline cannot be started: Cannot allocate memory"])


def test_the_estimate_leaves_out_frames_that_are_reused(monkeypatch):
    job = Job(Jobs(), "key", "Following", Priority.THING)
    monkeypatch.setattr(Job, "seconds", 10.0)
    job.reused, job.progress = 0.5, 0.625
    assert state._time_left(job) == "30 s"


def test_the_page_says_that_hdr_becomes_sdr(project):
    test_hdr.write(Path("phone.mkv"), np.full((64, 96, 3), 0.5), curve=18)
    edit_page.find_or_add("phone.mkv")
    Path("temporary").mkdir()
    with TestClient(edit_page.application("phone", Path("temporary")), base_url="http://localhost:4210") as client:
        assert "but results are SDR" in state_when(client, lambda found: found["notices"])["notices"][0]
