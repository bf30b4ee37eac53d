"""The page of `vid2vid edit` in a real browser.

A red square crosses a wall, which passes the camera by 2 pixels in each frame.
"""

import re
from io import BytesIO
from pathlib import Path

import cv2
import numpy as np
import pytest
from PIL import Image
from playwright.sync_api import expect

from pipeline import paths
from pipeline.io import video
from pipeline.params.file import load
from pipeline.vision import visualize
from tests.conftest import change_params
from tests.support.scene import HEIGHT, WIDTH
from tests.support.square import EMPTY, FILMED, LENGTH, MASKS
from vid2vid_apps.edit.keyframes.files import read_drafts
from vid2vid_apps.edit.page import command as edit_page

pytestmark = pytest.mark.browser

YELLOW = (255, 214, 10)
"""The first colour of the brush."""
expect.set_options(timeout=40_000)


class Editor:
    def __init__(self, page):
        self.page = page

    def place(self, x, y):
        box = self.page.locator("#picture").bounding_box()
        return box["x"] + (x + 0.5) / WIDTH * box["width"], box["y"] + (y + 0.5) / HEIGHT * box["height"]

    def drag(self, *points):
        self.page.mouse.move(*self.place(*points[0]))
        self.page.mouse.down()
        for point in points[1:]:
            self.page.mouse.move(*self.place(*point), steps=3)
        self.page.mouse.up()

    def changing(self, action, *arguments, confirms=None):
        """Returns when the page has the state after the change. `confirms`: words of the question that it must ask."""
        questions = []
        if confirms:
            self.page.once("dialog", lambda dialog: (questions.append(dialog.message), dialog.accept()))
        with self.page.expect_response(
            lambda answer: "/changes/" in answer.url and not (confirms and answer.status == 409), timeout=40_000
        ) as answer:
            action(*arguments)
        assert not confirms or confirms in questions[0]
        assert answer.value.ok, answer.value.text()
        self.until(f"model.state.revision >= {answer.value.json()['revision']}")

    def declining(self, action, *arguments):
        """Returns the question that the page asks, and answers it with Cancel."""
        with self.page.expect_event("dialog", lambda dialog: dialog.dismiss() is None, timeout=40_000) as dialog:
            action(*arguments)
        return dialog.value.message

    def until(self, condition):
        self.page.wait_for_function(
            f"({{ model }}) => {condition}", arg=self.page.evaluate_handle("import('./model.js')"), timeout=60_000
        )

    def seek(self, t):
        self.page.fill("#frame", str(t))
        self.page.keyboard.press("Enter")

    def seen(self, t):
        """Returns the pixels on the canvas, once this frame is finished."""
        self.seek(t)
        self.until("!model.state.unfinished.length")
        expect(self.page.locator("#picture")).to_have_attribute("data-frame", str(t))
        return self.pixels()

    def pixels(self):
        rgba = self.page.evaluate(
            f"[...document.getElementById('picture').getContext('2d').getImageData(0, 0, {WIDTH}, {HEIGHT}).data]"
        )
        return np.array(rgba, np.uint8).reshape(HEIGHT, WIDTH, 4)[..., :3].copy()

    def paint(self, *points):
        self.page.keyboard.press("b")
        self.page.fill("#size", "80")
        self.changing(self.drag, *points)


@pytest.fixture
def editor(project, serve, chromium, tmp_path, request):
    video.write_mp4(Path("shot.mp4"), getattr(request, "param", FILMED), "10/1", 4)
    dataset = edit_page.find_or_add("shot.mp4")
    (tmp_path / "previews").mkdir()
    page, errors = chromium.new_page(), []
    page.on("pageerror", lambda error: errors.append(error))
    address = serve(edit_page.application(dataset, tmp_path / "previews"))
    page.on("request", lambda request: request.url.startswith((address, "blob:")) or errors.append(request.url))
    page.goto(address)
    expect(page.locator("#picture")).to_have_attribute("data-frame", "0")
    yield Editor(page)
    page.close()
    assert not errors


def source():
    return load(paths.PARAMS).entry("shot").source


def is_yellow(pixel):
    return np.abs(pixel.astype(int) - YELLOW).max() < 40


def test_scrub_step_play_zoom_and_compare(editor):
    page = editor.page
    page.keyboard.press("End")
    page.keyboard.press("ArrowLeft")
    expect(page.locator("#picture")).to_have_attribute("data-frame", str(LENGTH - 2))
    assert cv2.PSNR(editor.pixels(), FILMED[-2]) > 30
    timeline = page.locator("#timeline").bounding_box()
    page.mouse.click(timeline["x"] + timeline["width"] * 3.5 / LENGTH, timeline["y"] + 10)
    expect(page.locator("#frame")).to_have_value("3")
    page.keyboard.press(" ")
    editor.until("model.t === 5")
    page.keyboard.press(" ")
    width = page.locator("#picture").bounding_box()["width"]
    page.keyboard.press("+")
    assert page.locator("#picture").bounding_box()["width"] == pytest.approx(1.5 * width, abs=1)
    page.keyboard.press("0")

    editor.seek(2)
    editor.paint((120, 18), (130, 18))
    assert is_yellow(editor.seen(2)[18, 125])
    page.keyboard.down("c")
    expect(page.locator("#picture")).to_have_attribute("data-frame", "2")
    assert cv2.PSNR(editor.pixels(), FILMED[2]) > 30
    page.keyboard.up("c")


def test_paint_follows_and_is_limited_erased_and_undone(editor):
    page = editor.page
    editor.seek(2)
    editor.paint((100, 18), (130, 18))
    assert is_yellow(editor.seen(7)[18, 92]) and not is_yellow(editor.seen(7)[18, 129])

    page.locator("#layers li").click()
    editor.seek(5)
    editor.changing(page.keyboard.press, "o")
    assert source().places[0].frames == [0, 5] and not is_yellow(editor.seen(7)[18, 92])
    page.get_by_label("First frame").press("Control+a")
    page.keyboard.type("1")
    editor.changing(page.keyboard.press, "Enter")
    assert source().places[0].frames == [1, 5]
    editor.changing(page.keyboard.press, "Control+z")
    editor.changing(page.keyboard.press, "Control+z")
    assert source().places == []

    editor.seek(7)
    page.keyboard.press("e")
    editor.changing(editor.drag, (90, 10), (90, 26))
    assert not is_yellow(editor.seen(2)[18, 100]) and is_yellow(editor.seen(2)[18, 125])
    page.reload()
    editor.changing(page.get_by_label("Delete Paint").click)
    assert list(paths.keyframes("shot").iterdir()) == []
    editor.changing(page.keyboard.press, "Control+z")
    page.locator("#layers > *").first.click(position={"x": 60, "y": 10})
    editor.changing(page.keyboard.press, "Delete")
    assert list(paths.keyframes("shot").iterdir()) == []


def test_a_logo_is_placed_by_its_corners_in_a_picked_colour(editor, tmp_path):
    page = editor.page
    Image.new("RGB", (64, 32), YELLOW).save(tmp_path / "logo.png")
    page.set_input_files("#picture-file", tmp_path / "logo.png")
    expect(page.locator("#place")).to_be_visible()
    editor.drag((80, 48), (120, 20))  # it has 32x16 pixels
    editor.drag((136, 28), (150, 38))
    editor.changing(page.keyboard.press, "Enter")
    alpha = np.asarray(Image.open(paths.keyframes("shot") / "frame_0000.strokes.png"))[..., 3]
    np.testing.assert_allclose(cv2.boundingRect((alpha > 127).astype(np.uint8)), (104, 12, 46, 26), atol=2)
    assert is_yellow(editor.seen(5)[20, 100])

    page.locator("#layers li").click()
    editor.seek(5)
    editor.changing(page.get_by_role("button", name="Move it").click)
    expect(page.locator("#place")).to_be_visible()
    editor.drag((120, 20), (60, 20))
    page.fill("#opacity", "0.6")
    editor.changing(page.click, "#place")
    alpha = np.asarray(Image.open(paths.keyframes("shot") / "frame_0000.strokes.png"))[..., 3]
    np.testing.assert_allclose(cv2.boundingRect((alpha > 76).astype(np.uint8)), (44, 12, 46, 26), atol=2)
    assert alpha.max() == 153

    page.keyboard.press("b")
    page.click("#pick")
    page.mouse.click(*editor.place(30, 80))
    assert bytes.fromhex(page.input_value("#colour")[1:]) == editor.pixels()[80, 30].tobytes()


def test_a_clicked_thing_is_removed_corrected_and_saved(editor):
    page = editor.page
    editor.seek(3)
    editor.changing(page.mouse.click, *editor.place(70, 55))
    mask = np.asarray(Image.open(paths.things("shot") / "thing-1/frame_0003.png")) > 127
    assert (mask & (MASKS[3] > 0)).sum() > 0.9 * (mask | (MASKS[3] > 0)).sum()
    editor.changing(page.get_by_role("button", name="Remove").click)
    assert cv2.PSNR(editor.seen(6), EMPTY[6]) > 30 > cv2.PSNR(FILMED[6], EMPTY[6]) + 5

    assert source().things["thing-1"].shadow
    editor.changing(page.get_by_label("With its shadow").click, confirms="keep its shadow")
    assert not source().things["thing-1"].shadow
    editor.until("!model.state.unfinished.length")

    page.get_by_label("Brush that adds").click()
    editor.changing(editor.drag, (100, 72), (110, 72))
    mended = np.asarray(Image.open(paths.things("shot") / "thing-1/frame_0006.png"))
    assert min(mended[72, 105], mended[55, 105]) > 127

    editor.changing(page.get_by_role("button", name="Cut out").click, confirms="no longer be removed")
    assert source().things["thing-1"].steady
    editor.until("!model.state.unfinished.length")
    tracks = {*paths.store().glob("*/*/track.npz")}
    page.keyboard.press("Control+s")
    with page.expect_download(timeout=180_000) as download:
        page.get_by_text("Download shot-edited.mov").click(timeout=180_000)
    assert video.Video(download.value.path()).format.has_alpha
    assert tracks and {*paths.store().glob("*/*/track.npz")} == tracks


IN_VIEW = {0: 1, 1: 0, 4: 4, 6: 6, 7: 7}
"""The square leaves twice. A frame in which it is in view -> that frame of FILMED."""
RETURNING = [FILMED[IN_VIEW[t]] if t in IN_VIEW else EMPTY[t] for t in range(LENGTH)]


@pytest.mark.parametrize("editor", [RETURNING], ids=["returns"], indirect=True)
def test_a_blurred_thing_that_leaves_and_returns_is_saved_only_when_it_is_hidden(editor):
    page, blur = editor.page, editor.page.get_by_role("button", name="Blur")

    def refusal():
        page.click("#save")
        expect(page.locator("#run-close")).to_be_visible(timeout=60_000)
        expect(page.locator("#run-title")).to_have_text("That did not work")
        text = page.inner_text("#run-detail")
        page.click("#run-close")
        return text

    editor.changing(page.mouse.click, *editor.place(46, 55))
    editor.changing(blur.click)
    blur.click()
    page.get_by_label("Last frame").fill("")
    page.keyboard.press("Enter")
    advice = refusal()
    assert "thing-1 has no sure mask in frames 2-7: select thing-1 in the list, and go to frame 2." in advice
    assert source().things["thing-1"].key_fields() == {"do": "blur"}
    outline_fits, not_in_view, before_return = (
        page.get_by_role("button", name=name, exact=True) for name in re.findall("“(.*?)”", advice)
    )

    editor.seen(6)  # it has an outline, so a click would cut it out of the blur
    assert "pixels of frame 6" in editor.declining(page.mouse.click, *editor.place(106, 55))
    assert "not be blurred in frame 7." in editor.declining(page.get_by_role("button", name="End here").click)
    assert "no longer be tracked" in editor.declining(page.get_by_label("Do not track").click)
    expect(page.get_by_label("Do not track")).not_to_be_checked()

    editor.changing(outline_fits.click)
    editor.seek(2)
    editor.changing(not_in_view.click, confirms="will not be blurred in frame 2.")
    editor.seek(3)
    editor.changing(before_return.click, confirms="will not be blurred in frame 3.")
    editor.seek(5)
    editor.changing(not_in_view.click, confirms="will not be blurred in frame 5.")
    assert source().things["thing-1"].absent == [[2, 3], [5, 5]]
    assert "no sure mask in frame 4:" in refusal()
    lane = page.evaluate(
        "[...Array(8).keys()].map(t => "
        "[...timeline.getContext('2d').getImageData((t + 0.2) * timeline.width / 8, 29, 1, 1).data])"
    )
    assert [t for t, pixel in enumerate(lane) if pixel[:3] == [155, 162, 172]] == [2, 3, 5]

    editor.seen(4)
    editor.changing(page.mouse.click, *editor.place(82, 55))
    page.click("#save")
    with page.expect_download(timeout=180_000) as download:
        page.get_by_text("Download shot-edited.mp4").click(timeout=180_000)
    saved = list(video.Video(download.value.path()))
    for t, frames in enumerate(zip(saved, RETURNING, strict=True)):
        if t in IN_VIEW:
            inside = cv2.erode(MASKS[IN_VIEW[t]], np.ones((7, 7))) > 0
            after, before = (cv2.Laplacian(rgb, cv2.CV_32F)[inside].std() for rgb in frames)
            assert after < 0.2 * before
        else:
            assert cv2.PSNR(*frames) > 30


def test_a_thing_is_renamed_and_weakly_blurred(editor):
    page = editor.page
    page.get_by_label("Brush that adds").click()
    editor.changing(editor.drag, (30, 50), (40, 50))
    editor.changing(page.get_by_label("Do not track").click)
    editor.changing(page.get_by_role("button", name="Blur").click)
    page.get_by_label("Name").press("Control+a")
    page.keyboard.type("Bob Pike")  # B, P, I and others are also shortcuts
    editor.changing(page.keyboard.press, "Enter")
    expect(page.locator("#layers [aria-current=true] b")).to_have_text("Bob Pike")
    editor.changing(page.get_by_label("Strength").fill, "0.5", confirms="too weakly")
    expect(page.locator("#layers")).to_contain_text("too weak to hide a face")
    assert source().things["Bob Pike"].key_fields() == {"do": "blur", "still": True, "strength": 0.5}


def test_keyframes_of_other_programs_are_taken_up_and_never_lost(editor):
    page, file = editor.page, paths.keyframes("shot") / "frame_0000.png"
    editor.paint((120, 18), (130, 18))
    assert is_yellow(editor.seen(0)[18, 125])  # an unfinished frame is not written
    page.get_by_role("button", name="Other app").click()
    editor.changing(page.click, "#write-key")
    expect(page.locator("#key-path")).to_have_value(str(file.absolute()))
    written = np.asarray(Image.open(file))
    assert not is_yellow(written[18, 125]) and len(read_drafts(file.parent)) == 1

    visualize.save(file, cv2.add(written, (0, 40, 40, 0)))
    expect(page.locator("#layers")).to_contain_text("a grade")
    assert cv2.PSNR(editor.seen(5)[30:], cv2.add(FILMED[5], (0, 40, 40, 0))[30:]) > 29 and is_yellow(
        editor.seen(5)[18, 115]
    )

    graded, look = file.read_bytes(), BytesIO()
    Image.fromarray(cv2.applyColorMap(written, cv2.COLORMAP_JET)[:, ::-1]).save(look, "png")
    dropped = page.evaluate_handle(
        "bytes => { const data = new DataTransfer(); "
        "data.items.add(new File([new Uint8Array(bytes)], 'frame_0.png')); return data; }",
        [*look.getvalue()],
    )
    editor.changing(lambda: page.dispatch_event("body", "drop", {"dataTransfer": dropped}))
    assert [copy.read_bytes() for copy in (file.parent / ".replaced").glob("*.png")] == [graded]
    expect(page.locator("#training")).to_contain_text("minutes")
    assert not paths.stage("shot", "train").exists()

    change_params(
        paths.PARAMS,
        {"datasets": {"shot": {"train": {"steps": 2, "generator": {"width": 8}, "augmentation": {"crop": [32, 32]}}}}},
    )
    page.click("#train")
    expect(page.locator("#training")).to_be_hidden(timeout=180_000)
    assert cv2.PSNR(editor.seen(1), FILMED[1]) < 20


def test_a_reload_asks_first_while_a_stroke_is_being_saved(editor):
    page, asked = editor.page, []
    page.on("dialog", lambda dialog: (asked.append(dialog.type), dialog.accept()))
    page.route("**/changes/*", lambda route: None)  # the server does not get it
    page.keyboard.press("b")
    with page.expect_request("**/changes/*"):
        editor.drag((90, 10), (90, 26))
    page.reload()
    assert asked == ["beforeunload"]
