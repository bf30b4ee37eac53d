"""The report in a real browser, opened from disk."""

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

import cv2
import numpy as np
import pytest

from pipeline.io import video
from tests.support.mapped_clips import HEIGHT, WIDTH
from tests.support.reports import write_report
from tests.support.synthesized_clips import SynthesizedClips

if TYPE_CHECKING:
    from playwright.sync_api import Browser, Page

pytestmark = pytest.mark.browser

FRAMES, RATE, BITS = 45, 15, 6
STOPPED = (
    "() => [...document.querySelector('.player').querySelectorAll('video')].every(v => v.paused && "
    "!v.seeking && v.readyState > 1)"
)


def draw_number(frame: int) -> np.ndarray:
    """Shows the frame's number in binary, as white and black bars."""
    bits = np.array([frame >> bit & 1 for bit in range(BITS)], np.uint8)
    return np.broadcast_to(np.repeat(255 * bits, WIDTH // BITS)[None, :, None], (HEIGHT, WIDTH, 3)).copy()


def numbers_shown(page: Page) -> list[int]:
    """Reads the number of each visible video from the screen, after all have stopped."""
    page.wait_for_function(STOPPED)
    page.wait_for_timeout(200)  # the last frame is painted later
    numbers = []
    for one in page.locator("video:visible").all():
        grey = cv2.imdecode(np.frombuffer(one.screenshot(), np.uint8), cv2.IMREAD_GRAYSCALE)
        bars = [grey[grey.shape[0] // 2, int((bit + 0.5) * grey.shape[1] / BITS)] for bit in range(BITS)]
        numbers.append(sum(int(bar > 127) << bit for bit, bar in enumerate(bars)))
    return numbers


@pytest.fixture(scope="module")
def report(tmp_path_factory: pytest.TempPathFactory) -> str:
    """A report of two clips with three videos each."""
    clips = {"drive 1 & Ümlaut #2": FRAMES, "a-long-name-" * 12: FRAMES}
    folder = write_report(SynthesizedClips(tmp_path_factory.mktemp("für Ümläute"), clips))
    for path in (folder / "media").glob("*.mp4"):
        video.write_mp4(path, map(draw_number, range(FRAMES)), f"{RATE}/1", crf=20)
    return (folder / "index.html").as_uri()


@pytest.fixture
def page(chromium: Browser, report: str) -> Iterator[Page]:
    """With reduced motion, the videos do not start by themselves."""
    context = chromium.new_context(viewport={"width": 1280, "height": 900}, reduced_motion="reduce")
    page = context.new_page()
    page.goto(report)
    yield page
    context.close()


def test_videos_start_by_themselves_and_all_files_load_from_disk(chromium, report):
    page = chromium.new_page()
    problems: list[str] = []
    page.on("pageerror", lambda error: problems.append(str(error)))
    page.on("requestfailed", lambda request: problems.append(request.url))
    page.on(
        "request", lambda request: None if request.url.startswith(("file:", "data:")) else problems.append(request.url)
    )
    page.goto(report)
    page.evaluate("() => { for (const image of document.images) image.loading = 'eager'; }")
    page.wait_for_function("() => [...document.images].every(image => image.complete && image.naturalWidth)")
    page.wait_for_function(
        "() => [...document.querySelectorAll('video')].slice(0, 3).every(video => video.currentTime > 0)"
    )
    assert problems == []


def test_all_videos_show_the_frame_of_the_large_one(page):
    large = page.locator(".large video").first
    for frame in (17, 16, FRAMES - 1, 0):
        large.evaluate("(video, time) => { video.currentTime = time; }", (frame + 0.5) / RATE)
        assert numbers_shown(page) == [frame] * 3
    large.evaluate("video => video.play()")
    page.wait_for_function("() => document.querySelector('video').currentTime > 0.5")
    large.evaluate("video => video.pause()")
    assert len(set(numbers_shown(page))) == 1


def test_a_click_enlarges_a_video(page):
    made, _, real = page.locator(".player").first.locator("figure").all()
    assert made.bounding_box()["width"] > 1.9 * real.bounding_box()["width"]
    real.get_by_role("button").press("Enter")
    assert real.bounding_box()["width"] > 1.9 * made.bounding_box()["width"]


@pytest.mark.parametrize("width", [1280, 320])
def test_the_page_does_not_scroll_sideways(page, width):
    page.set_viewport_size({"width": width, "height": 640})
    page.evaluate("() => { for (const one of document.querySelectorAll('details')) one.open = true; }")
    page.locator(".scores td").evaluate_all("cells => cells.forEach(cell => cell.textContent = '0.00000001234567')")
    page.locator("p code").first.evaluate("code => code.textContent = 'long_name'.repeat(9)")
    assert page.evaluate("() => document.scrollingElement.scrollWidth - innerWidth") <= 0


def test_without_javascript_each_video_has_its_own_controls(chromium: Any, report: str):
    page = chromium.new_context(java_script_enabled=False).new_page()
    page.goto(report)
    assert page.locator("video[controls]").count() == 6
