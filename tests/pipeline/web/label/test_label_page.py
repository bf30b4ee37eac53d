"""The page of `vid2vid label`, clicked through in a real browser."""

import shutil
from collections.abc import Iterator
from contextlib import chdir, nullcontext
from pathlib import Path
from threading import Thread
from typing import TYPE_CHECKING

import numpy as np
import pytest
import uvicorn
from PIL import Image
from playwright.sync_api import expect

from pipeline import paths
from pipeline.__main__ import main
from pipeline.io import palettes, video
from pipeline.io.palettes import VOID, Class, Palette
from pipeline.preprocessing.segmenter import patch_model
from pipeline.preprocessing.segmenter.labelled_frames import labelled_pictures
from pipeline.sample_world import RenderedFrame, render
from pipeline.web import local_page
from pipeline.web.label import pictures
from tests.conftest import IN_PROCESS, change_params

if TYPE_CHECKING:
    from playwright.sync_api import Browser, Page

pytestmark = pytest.mark.browser
expect.set_options(timeout=40_000)

FOLDER = paths.own_labels("mine")
PARTS = Palette(
    "found",
    (Class(0, "part 1", (200, 60, 60)), Class(1, "part 2", (60, 60, 200)), Class(2, "part 3", (0, 200, 200))),
    (VOID,),
)
ROAD, BUILDING, SKY = 0, 2, 10
"""Ids of the rendered street."""


@pytest.fixture(scope="module")
def street() -> list[RenderedFrame]:
    return [next(render(city=2, seed=seed, num_frames=1, width=208, height=104)) for seed in range(3)]


def parts_of(frame: RenderedFrame) -> np.ndarray:
    """Houses have the same label as the ground, and the sky has two."""
    label = np.where(frame.label == SKY, 0, 1).astype(np.uint8)
    label[:, 104:][label[:, 104:] == 0] = 2
    return label


def save_as_0_17(street: list[RenderedFrame], names: tuple[str, ...] = ("1.png", "2.png", "3.png")) -> None:
    """Writes the folder of release 0.17, which has no strokes."""
    for subfolder in ("images", "labels"):
        (FOLDER / subfolder).mkdir(parents=True)
    for file, frame in zip(names, street, strict=False):
        Image.fromarray(frame.rgb).save(FOLDER / "images" / file)
        indexed = Image.fromarray(parts_of(frame))
        indexed.putpalette(PARTS.paint(np.arange(256, dtype=np.uint8)[None]).tobytes())
        indexed.save(FOLDER / "labels" / file)
    palettes.save(PARTS, FOLDER / "palette.yaml")


def succeed(*arguments: str) -> None:
    try:
        main([*arguments])
    except SystemExit as stop:
        assert not stop.code


@pytest.fixture(scope="module")
def prepared(street, tmp_path_factory) -> Iterator[Path]:
    """A project whose video pans over each frame of `street`. Its parts are given: finding them takes minutes."""
    with pytest.MonkeyPatch.context() as patch, chdir(root := tmp_path_factory.mktemp("label")):
        patch.delenv("V2V_STORE", raising=False)
        patch.setattr("pipeline.engine.checks.preflight.check", lambda *_: None)  # it would download DETR and SAM 2
        save_as_0_17(street[:1])
        segmenter = patch_model.from_labels(*labelled_pictures(FOLDER), 0.5, "cpu")
        shutil.rmtree(FOLDER)
        patch.setattr(patch_model, "from_frames", lambda *_, **__: segmenter)
        patch.setattr(pictures, "COUNT", 2)
        # Workers would lack these patches.
        patch.setattr("flows.driver._preflight_in_worker", lambda *_: nullcontext())
        patch.setattr("pipeline.engine.workers.pool.warming_up", lambda *_: nullcontext())
        patch.setattr("pipeline.engine.workers.pool.computes_here", lambda *_: True)
        frames = [np.roll(street[t // 12].rgb, t - 30, axis=1) for t in range(36)]
        video.write_mp4(Path("drive.mp4"), frames, "25/1", crf=4)
        succeed("new", "drive.mp4", "--name", "mine", "--task", "street", "--quick")
        change_params(paths.PARAMS, {"machine": IN_PROCESS})
        succeed("run", "mine", "--stage", "segmentation_model")
        yield root


class LabelCommand:
    """Runs `vid2vid label`, with its server in a thread. It keeps its port."""

    def __init__(self, chromium: Browser) -> None:
        self.chromium, self.port, self.errors = chromium, 0, []

    def serve(self, application, listener, *_) -> None:
        self.port, self.server = (
            listener.getsockname()[1],
            uvicorn.Server(uvicorn.Config(application, log_level="error")),
        )
        self.thread = Thread(target=self.server.run, args=[[listener]])
        self.thread.start()

    def start(self) -> None:
        succeed("label", "mine", "--no-browser", "--port", str(self.port))

    def stop(self) -> None:
        self.server.should_exit = True
        self.thread.join()

    def open(self, height: int = 900) -> Page:
        page = self.chromium.new_page(viewport={"width": 1280, "height": height})
        page.on("pageerror", lambda error: self.errors.append(str(error)))
        page.goto(f"http://127.0.0.1:{self.port}")
        page.locator("#app").wait_for()
        return page


@pytest.fixture
def command(prepared, chromium, monkeypatch) -> Iterator[LabelCommand]:
    monkeypatch.chdir(prepared)
    monkeypatch.delenv("V2V_STORE", raising=False)
    shutil.rmtree(FOLDER, ignore_errors=True)
    monkeypatch.setattr(local_page, "serve", (command := LabelCommand(chromium)).serve)
    yield command
    for context in chromium.contexts:
        context.close()
    command.stop()


def place(page: Page, picture: int, x: float, y: float) -> tuple[float, float]:
    box = page.locator(".labels").nth(picture).bounding_box()
    return box["x"] + x * box["width"], box["y"] + y * box["height"]


def name(page: Page, x: float, y: float, text: str) -> None:
    """Clicks a part of the first picture, and types its name."""
    page.mouse.click(*place(page, 0, x, y))
    with page.expect_response("**/labels"):
        page.keyboard.type(text)
        page.keyboard.press("Enter")


def draw(page: Page, picture: int, start: tuple[float, float], end: tuple[float, float]) -> None:
    page.mouse.move(*place(page, picture, *start))
    page.mouse.down()
    page.mouse.move(*place(page, picture, *end), steps=5)
    with page.expect_response("**/labels"):
        page.mouse.up()


def new_class(page: Page, text: str) -> None:
    page.get_by_role("button", name="New class").click()
    with page.expect_response("**/labels"):
        page.keyboard.type(text)
        page.keyboard.press("Enter")


def add_frame(page: Page, number: int) -> None:
    before = page.locator(".labels").count()
    page.get_by_role("slider", name="Frame of the footage").fill(str(number))
    page.get_by_role("button", name=f"Add frame {number}").click()
    page.locator(".labels").nth(before).wait_for()


def save(page: Page, message: str = "Saved in") -> None:
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_role("status")).to_contain_text(message)


def reload(page: Page) -> None:
    page.reload()
    page.locator("#app").wait_for()


def names(page: Page) -> set[str]:
    return {field.input_value() for field in page.locator("#classes input:visible").all()} - {"no label"}


def files() -> dict[str, bytes]:
    return {file.relative_to(FOLDER).as_posix(): file.read_bytes() for file in FOLDER.rglob("*") if file.is_file()}


def test_a_part_is_named_corrected_and_saved(street, command) -> None:
    save_as_0_17(street)
    command.start()
    page = command.open()
    name(page, 0.4, 0.8, "road")
    name(page, 0.45, 0.2, "sky")
    name(page, 0.55, 0.2, "sky")  # joins both parts
    assert page.get_by_role("status").inner_text() == "part 3 and sky are one class now. Undo separates them."

    new_class(page, "<b>house</b>")
    draw(page, 0, (0.85, 0.05), (0.95, 0.4))
    draw(page, 0, (0.05, 0.25), (0.2, 0.35))
    draw(page, 1, (0.05, 0.05), (0.25, 0.3))
    draw(page, 2, (0.05, 0.05), (0.3, 0.3))
    draw(page, 1, (0.3, 0.9), (0.7, 0.9))  # on the road, by mistake
    with page.expect_response("**/labels"):
        page.get_by_role("button", name="Undo").click()
    save(page)
    assert not command.errors

    saved = pictures.load(FOLDER)
    ids = {one.name: one.id for one in saved.classes}
    assert ids.keys() == {"sky", "road", "<b>house</b>"}
    for frame, label in zip(street, saved.label, strict=True):
        assert (label[frame.label == SKY] == ids["sky"]).mean() > 0.9
        assert (label[frame.label == ROAD] == ids["road"]).mean() > 0.9
        assert (label[frame.label == BUILDING] == ids["<b>house</b>"]).mean() > 0.5  # also where nobody has drawn


def test_any_frame_can_be_added_and_is_saved_after_a_restart(street, command) -> None:
    save_as_0_17(street[:2])
    command.start()
    page = command.open()
    for x in (0.45, 0.55):
        name(page, x, 0.2, "the sky above the houses")
    assert page.evaluate(
        "[...document.querySelectorAll('#classes input')].every(one => one.scrollWidth <= one.clientWidth)"
    )
    add_frame(page, 20)
    page.get_by_role("button", name="Undo").click()
    expect(page.locator(".labels")).to_have_count(2)
    add_frame(page, 30)
    command.stop()
    page.mouse.move(*place(page, 2, 0.45, 0.1))
    page.mouse.down()
    page.mouse.move(*place(page, 2, 0.55, 0.1))
    page.mouse.up()
    expect(page.get_by_role("status")).to_contain_text("The program has stopped")
    command.start()
    save(page)
    saved = pictures.load(FOLDER)
    (sky,) = (one.id for one in saved.classes if "sky" in one.name)
    assert np.array_equal(saved.rgb[2], next(video.Video("drive.mp4").read(range(30, 31))))
    assert ((saved.label[2] == sky) == (street[2].label == SKY)).mean() > 0.9
    assert saved.is_drawn[2, 10, 104]


def test_saved_work_survives_a_reload_and_a_restart(command) -> None:
    command.start()
    page = command.open()
    name(page, 0.4, 0.8, "road")
    new_class(page, "tram")  # it gets no pixels
    new_class(page, "stripe")
    draw(page, 0, (0.3, 0.9), (0.5, 0.9))
    save(page)
    first, saved = files(), pictures.load(FOLDER)
    for restart in (False, True):
        if restart:
            command.stop()
            command.start()
        reload(page)
        assert names(page) == {"road", "tram", "stripe", "part 1", "part 3"}
        name(page, 0.4, 0.9, "line")  # the strokes are propagated again
        name(page, 0.4, 0.9, "stripe")
        save(page)
        assert files() == first

    page.get_by_role("radio", name="Draw with road").click()
    for y in (0.82, 0.98):  # on both sides of the saved stroke
        draw(page, 0, (0.2, y), (0.6, y))
    save(page)
    (stripe,) = (one.id for one in saved.classes if one.name == "stripe")
    assert saved.is_drawn.sum() > 100 and (pictures.load(FOLDER).label[saved.is_drawn > 0] == stripe).all()
    assert not command.errors


def test_deleting_the_folder_brings_the_predicted_labels_back(command) -> None:
    command.start()
    page = command.open()
    name(page, 0.4, 0.8, "road")
    new_class(page, "tram")
    save(page)
    command.stop()
    succeed("run", "mine", "--stage", "segmentation_model")
    shutil.rmtree(FOLDER)
    command.start()
    reload(page)
    assert names(page) == {"part 1", "part 2", "part 3"}


def test_files_of_other_programs_and_the_work_of_another_tab_are_kept(street, command) -> None:
    save_as_0_17(street, ("holiday.png", "2.png"))
    for file in ("images/1.png", "images/3.jpg", "notes.txt"):
        (FOLDER / file).write_text("mine")
    with (FOLDER / "palette.yaml").open("a") as file:
        file.write("# a comment\n")
    before = files()
    command.start()
    page, other = command.open(), command.open()
    draw(page, 1, (0.3, 0.9), (0.7, 0.9))
    add_frame(page, 30)
    save(page)
    after = files()
    changed = {file for file in before if after[file] != before[file]}
    assert {"labels/holiday.png", "palette.yaml"} <= changed <= {"labels/holiday.png", "labels/2.png", "palette.yaml"}
    assert {before[file] for file in changed} <= {after[file] for file in after if file.startswith(".replaced/")}
    assert "images/4.png" in after
    save(other, "has changed since this page was loaded")
    assert files() == after


def test_unsaved_work_is_shown_and_a_reload_asks_first(street, command) -> None:
    save_as_0_17(street)
    command.start()
    page, asked = command.open(height=500), []
    page.on("dialog", lambda dialog: (asked.append(dialog.type), dialog.accept()))
    save(page)
    draw(page, 0, (0.3, 0.9), (0.7, 0.9))
    page.locator("#add").scroll_into_view_if_needed()
    expect(page.get_by_role("status")).to_have_text("Not saved yet.")
    expect(page.get_by_role("status")).to_be_in_viewport()
    reload(page)
    page.get_by_role("button", name="New class").click()
    reload(page)
    save(page)
    reload(page)
    assert asked == ["beforeunload"] * 2


def test_the_first_click_after_typing_a_name_counts(street, command) -> None:
    save_as_0_17(street)
    command.start()
    page = command.open()
    fields = page.locator("#classes input")
    fields.first.fill("a name that needs a row of its own")
    page.get_by_role("radio", name="Draw with part 3").click(delay=50)
    assert page.get_by_role("radio", name="Draw with part 3").is_checked()
    fields.first.fill("sky")
    fields.nth(1).click(delay=50)
    expect(fields.nth(1)).to_be_focused(timeout=1000)
    fields.nth(1).fill("another name that needs a row")
    page.get_by_role("button", name="New class").click(delay=50)
    assert len(names(page)) == 4
