"""What requests to the page of `vid2vid edit` do to people's files, without a browser."""

import base64
import io
import json
import os
import subprocess
import time
from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np
import pytest
from PIL import Image
from starlette.testclient import TestClient

from pipeline import paths
from pipeline.io import manifest
from pipeline.io.images.pixels import encode_png
from pipeline.params.file import load
from pipeline.vision import visualize
from tests.conftest import IN_PROCESS, change_params
from tests.support import hdr_video
from tests.support.edit_results import result
from tests.support.scene import RED, painted, save
from tests.support.square import EMPTY, MASKS
from vid2vid_apps.edit import survey as edit_shots
from vid2vid_apps.edit.page import command as edit_page
from vid2vid_apps.edit.page import state
from vid2vid_apps.edit.page.jobs import Jobs, PageJob, Priority
from vid2vid_apps.edit.removal import background

pytestmark = pytest.mark.slow

STAMP = paths.things("shot") / "stamp"
STROKE = {"t": 2, "points": [[20, 20], [60, 20]], "width": 8, "colour": "#00ff00"}


@pytest.fixture
def client(project):
    """The footage has two shots of three frames, and a still thing with one mask."""
    save(Path("shot/a"), EMPTY[:3])
    save(Path("shot/b"), EMPTY[3:6], first=3)
    edit_page.find_or_add("shot")
    visualize.save(STAMP / "frame_0001.png", MASKS[0])
    change_params(
        paths.PARAMS, {"datasets": {"shot": {"source": {"things": {"stamp": {"do": "blur", "still": True}}}}}}
    )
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
    """Confirms the question, if there is one."""
    answer = client.post(f"/changes/{method}", json=arguments)
    return change(client, method, **arguments | {"confirmed": answer.text}) if answer.status_code == 409 else answer


def contents(folder: str | Path) -> dict[Path, bytes]:
    return {file: file.read_bytes() for file in Path(folder).rglob("*.png")}


def test_a_stroke_is_a_file_until_it_is_erased(client):
    file = paths.keyframes("shot") / "frame_0002.strokes.png"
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


@pytest.mark.parametrize("method", ["delete_mask", "delete_thing"])
@pytest.mark.parametrize("thing", ["../../shot/a", "gone"])
def test_only_things_of_the_data_set_can_be_changed(client, method, thing):
    before = contents("shot") | contents("data")
    answer = change(client, method, thing=thing, **({} if method == "delete_thing" else {"t": 1}))
    assert (answer.status_code, answer.text) == (400, f"there is no thing {thing} any more")
    assert contents("shot") | contents("data") == before


def test_a_keyframe_that_is_a_link_to_the_footage_is_not_written_through(client):
    before = contents("shot")
    (keyframe := paths.keyframes("shot") / "frame_0002.png").symlink_to(Path("shot/a/take2_0002.png").absolute())
    content = base64.b64encode(encode_png(painted(EMPTY[2]))).decode()
    assert change(client, "add_keyframe", t=2, name="../mine.png", content=content).json()["t"] == 2
    assert contents("shot") == before and tuple(np.asarray(Image.open(keyframe))[40, 90]) == RED
    assert not contents("temporary")


def test_the_last_mask_of_a_still_thing_stays_although_each_shot_has_a_copy(client):
    change(client, "delete_mask", t=1, thing="stamp")
    assert [*contents(STAMP)] == [STAMP / "frame_0001.png"]
    assert client.get("/state.json").json()["layers"][0]["marks"] == [1]
    change(client, "mend", t=2, points=[[9, 9]], width=4, thing="stamp", add=True)
    change(client, "delete_mask", t=2, thing="stamp")
    assert [*contents(STAMP)] == [STAMP / "frame_0001.png"]


def test_a_declaration_and_a_mask_never_share_a_frame(client):
    settings = {"do": "blur", "still": True}
    refusal = change(client, "set_thing", thing="stamp", settings=settings | {"absent": [[0, 2]]})
    assert "absent includes frame 1" in refusal.text
    change(client, "set_thing", thing="stamp", settings=settings | {"absent": [[0, 0], [3, 5]]})
    state_when(client, lambda found: not found["unfinished"])
    change(client, "mend", t=4, points=[[9, 9]], width=4, thing="stamp", add=True)
    assert load(paths.PARAMS).entry("shot").source.things["stamp"].absent == [[0, 0]]


def test_nothing_is_taken_from_a_blur_or_a_removal_without_a_confirmation(client):
    def saved():
        return contents("data"), paths.PARAMS.read_text()

    def question(method, **arguments):
        state_when(client, is_finished)
        before = saved()
        answer = client.post(f"/changes/{method}", json=arguments | {"confirmed": "another question"})
        assert answer.status_code == 409 and saved() == before
        return answer.text.removesuffix(". The video can then show what is hidden now. Make this change?")

    def without_question(method, **arguments):
        state_when(client, is_finished)
        assert client.post(f"/changes/{method}", json=arguments).status_code == 200

    blur, stamp = {"do": "blur", "still": True}, {"thing": "stamp"}
    for settings, loss in (
        ({"frames": [0, 3]}, "will not be blurred in frames 4-5"),
        ({"frames": [1, 5]}, "will not be blurred in frame 0"),
        ({"absent": [[3, 5]]}, "will not be blurred in frames 3-5"),
        ({"do": "mask"}, "will no longer be blurred"),
        ({"invert": True}, "will no longer be blurred"),
        ({"still": False}, "will be tracked, so its mask can move away"),
        ({"strength": 0.5}, "will be blurred too weakly to hide a face"),
    ):
        assert question("set_thing", **stamp, settings=blur | settings) == f"“stamp” {loss}"
    assert question("delete_thing", **stamp) == "“stamp” will no longer be blurred"
    all_over = stamp | {"t": 2, "points": [[35, 55]], "width": 60}
    assert question("mend", **all_over, add=False) == "“stamp” will not be blurred in 900 pixels of frame 2"

    without_question("confirm_outline", **stamp, t=2)
    np.testing.assert_array_equal(Image.open(STAMP / "frame_0002.png"), MASKS[0])
    assert question("delete_mask", **stamp, t=2) == question("undo") == "“stamp” will lose its mask of frame 2"
    without_question("mend", **all_over, add=True)
    assert "pixels of frame 2" in question("undo")
    without_question("set_thing", **stamp, settings=blur | {"do": "remove"})
    assert "keep its shadow" in question("set_thing", **stamp, settings=blur | {"do": "remove", "shadow": False})
    change(client, "set_thing", **stamp, settings=blur | {"invert": True})
    assert question("mend", **all_over | {"t": 1}, add=True).startswith("Everything but “stamp” will not be blurred")


def test_a_tab_of_another_video_changes_nothing(client):
    assert "this tab shows another video" in client.post("/changes/stroke?edit=other", json=STROKE).text
    assert not contents(paths.keyframes("shot"))


def test_bad_requests_get_a_sentence(client):
    for body in (b"{", b"[]", b"\xff", b"3"):
        answer = client.post("/changes/stroke", content=body)
        assert answer.status_code == 400 and answer.text.startswith("the request is malformed: reload the page")
    assert change(client, "stroke", **STROKE | {"width": -1}).text == "Input should be greater than 0 (width)"
    assert not contents(paths.keyframes("shot"))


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


def test_a_failed_run_shows_its_reason_instead_of_its_summary(client):
    change(client, "set_thing", thing="stamp", settings={"do": "colour", "still": True})
    client.post("/runs/report")
    reason, log = state_when(client, lambda found: found["run"]["state"] != "running")["run"]["lines"]
    assert "changes the colours of stamp" in reason and log.startswith("The log is")


def test_the_estimate_leaves_out_frames_that_are_reused(monkeypatch):
    job = PageJob(Jobs(), "key", "Following", Priority.THING)
    monkeypatch.setattr(PageJob, "seconds", 10.0)
    job.reused, job.progress = 0.5, 0.625
    assert state._time_left(job) == "30 s"


def test_the_page_says_that_hdr_becomes_sdr(project):
    hdr_video.write(Path("phone.mkv"), np.full((64, 96, 3), 0.5), curve=18)
    edit_page.find_or_add("phone.mkv")
    Path("temporary").mkdir()
    with TestClient(edit_page.application("phone", Path("temporary")), base_url="http://localhost:4210") as client:
        assert "but results are SDR" in state_when(client, lambda found: found["notices"])["notices"][0]


def is_finished(found: dict) -> bool:
    return not found["unfinished"] and not found["activities"]


def test_the_stages_use_the_cuts_and_the_background_of_the_page(client, monkeypatch):
    revision = change(client, "set_thing", thing="stamp", settings={"do": "remove", "still": True}).json()["revision"]
    state_when(client, lambda found: found["revision"] >= revision and is_finished(found))
    shown = np.asarray(Image.open(io.BytesIO(client.get("/frames/1.jpg").content)))
    monkeypatch.delattr(background, "_patches")
    monkeypatch.delattr(edit_shots.FootageSurvey, "from_frames")
    change_params(paths.PARAMS, {"machine": IN_PROCESS})
    made = result()
    assert cv2.PSNR(made[1], shown) > 30 and not np.array_equal(made[1], EMPTY[1])


def test_the_outline_shows_the_shadow_that_is_removed(client, monkeypatch):
    shadow = np.zeros(MASKS[0].shape, bool)
    shadow[2:8, 2:12] = True
    monkeypatch.setattr(background.CastShadows, "area", lambda *_: shadow)
    for is_on in (True, False):
        revision = change(
            client, "set_thing", thing="stamp", settings={"do": "remove", "still": True, "shadow": is_on}
        ).json()["revision"]
        state_when(client, lambda found, least=revision: found["revision"] >= least and is_finished(found))
        outlines = json.loads(client.get("/frames/1.jpg").headers["X-Outlines"])["stamp"]
        assert ([2, 2, 2, 7, 11, 7, 11, 2] in outlines) == is_on


@pytest.fixture
def with_look(client, monkeypatch):
    """Returns the frames that the network has seen. It changes nothing, and is trained once `train` has a manifest."""
    seen = []

    def network(rgb):
        seen.append(rgb)
        return np.zeros(rgb.shape, np.float32)

    preview = next(route.endpoint.__self__ for route in client.app.routes if route.path == "/state.json")._preview
    is_trained = paths.manifest(paths.stage("shot", "train")).is_file
    preview.context = replace(preview.context, trained_look=lambda _: network if is_trained() else None)
    change(client, "delete_thing", thing="stamp")
    change_params(paths.PARAMS, {"datasets": {"shot": {"source": {"carry": "look"}}}})
    visualize.save(paths.keyframes("shot") / "frame_0000.png", painted(EMPTY[0]))
    state_when(client, lambda found: found["needsTraining"])
    # as a run in a terminal does
    manifest.write(paths.stage("shot", "train"), [{"clip": manifest.WHOLE, "key": "first"}])
    state_when(client, lambda found: len(seen) == 4 and is_finished(found))  # the keyframe, and three frames
    return preview, seen


def test_the_look_is_only_drawn_again_after_a_new_training(client, with_look):
    preview, seen = with_look
    preview.after_run()
    assert is_finished(state_when(client, lambda found: found["revision"] == preview.revision)) and len(seen) == 4
    manifest.write(paths.stage("shot", "train"), [{"clip": manifest.WHOLE, "key": "second"}])
    state_when(client, lambda _: len(seen) == 8)


def test_a_draft_has_the_look_without_a_loss(client, with_look):
    draft = np.asarray(Image.open(change(client, "write_keyframe", t=2).json()["path"]))
    np.testing.assert_array_equal(draft[75:], EMPTY[2][75:])
    assert np.abs(draft[40, 86] - np.array(RED)).max() < 10


def test_a_renamed_thing_keeps_its_masks_and_its_place_in_the_list(client):
    change(client, "mend", t=1, points=[[20, 20]], width=8, thing=None, add=True)
    before = contents(STAMP.parent)
    for name in ("", "../shot", ".hidden", "a/b", "${x}", "a\n", "thing-1"):
        assert change(client, "rename_thing", thing="stamp", name=name).status_code == 400
    for name in ("Zoë 2", "12"):
        change(client, "rename_thing", thing="stamp", name=name)
        assert [*load(paths.PARAMS).entry("shot").source.things] == [name, "thing-1"] and not STAMP.exists()
        assert (STAMP.with_name(name) / "frame_0001.png").read_bytes() == before[STAMP / "frame_0001.png"]
        change(client, "undo")
        assert [*load(paths.PARAMS).entry("shot").source.things] == ["stamp", "thing-1"] and contents(
            STAMP.parent
        ) == before


def test_a_logo_is_moved_without_a_loss_and_keeps_its_range(client):
    def region() -> str:
        return state_when(client, lambda found: found["revision"] >= revision)["layers"][1]["name"]

    file, picture = (
        paths.keyframes("shot") / "frame_0002.strokes.png",
        np.random.default_rng(0).integers(0, 255, (20, 20, 3), np.uint8),
    )
    square = np.array([(0, 0), (1, 0), (1, 1), (0, 1)])
    png = base64.b64encode(encode_png(picture)).decode()
    revision = change(client, "picture", t=2, png=png, corners=(9.5 + 8 * square).tolist(), opacity=0.4).json()[
        "revision"
    ]
    assert np.asarray(Image.open(file))[14, 14, 3] == 102
    change(client, "limit_region", region=region(), frames=[1, 2])
    before, logo = file.read_bytes(), change(client, "logo", region=region()).json()
    assert logo["opacity"] == 0.4
    revision = change(
        client, "picture", t=2, png=logo["png"], corners=(49.5 + 20 * square).tolist(), replaces=region()
    ).json()["revision"]
    moved = np.asarray(Image.open(file))
    assert np.array_equal(moved[50:70, 50:70, :3], picture) and moved[..., 3].sum() == 255 * 20 * 20
    (limit,) = load(paths.PARAMS).entry("shot").source.places
    assert limit.frames == [1, 2] and min(limit.at) > 50

    revision = change(client, "erase", t=2, points=[[60, 60]], width=6).json()["revision"]
    lifted = Image.open(io.BytesIO(base64.b64decode(change(client, "logo", region=region()).json()["png"])))
    assert np.asarray(lifted)[10, 10, 3] == 0  # what has been erased does not come back
    change(client, "undo")
    change(client, "undo")
    assert file.read_bytes() == before
