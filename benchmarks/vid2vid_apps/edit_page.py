"""How long the page of `vid2vid edit` takes to answer, in Chromium on the same cores.

It opens VIDEO in an empty folder, paints in its middle frame, and clicks the thing at X, Y there.
Times depend on the machine, so the last row has the speed of one core.
"""

import argparse
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from time import perf_counter, sleep

import psutil  # type: ignore[import-untyped]
from playwright.sync_api import Page, sync_playwright

from benchmarks.measure import print_table
from pipeline.io.video import Video
from pipeline.project.estimates import core_speed

PATIENCE = 600_000
"""In milliseconds."""


def seconds(action: Callable[[], object]) -> float:
    start = perf_counter()
    action()
    return perf_counter() - start


class Editor:
    def __init__(self, page: Page, video: Video) -> None:
        self.page, self.video = page, video
        self._module = page.evaluate_handle("import('./model.js')")

    def until(self, condition: str) -> None:
        self.page.wait_for_function(
            f"({{ model, isIn }}) => {condition}", arg=self._module, polling=20, timeout=PATIENCE
        )

    def move(self, x: float, y: float) -> None:
        box = self.page.locator("#picture").bounding_box()
        assert box
        self.page.mouse.move(
            box["x"] + x / self.video.width * box["width"], box["y"] + y / self.video.height * box["height"], steps=4
        )

    def release(self) -> int:
        """Returns the revision of the change."""
        with self.page.expect_response("**/changes/*", timeout=PATIENCE) as answer:
            self.page.mouse.up()
        return int(answer.value.json()["revision"])

    def click(self, x: float, y: float) -> float:
        self.move(x, y)
        self.page.mouse.down()
        return seconds(self.release)


@contextmanager
def opened(video: Video, width: int = 1280, height: int = 800) -> Iterator[tuple[Editor, float, psutil.Process]]:
    """Yields the page, the seconds from the command to its first frame, and the server."""
    with sync_playwright() as playwright, TemporaryDirectory() as project:
        browser = playwright.chromium.launch(
            executable_path=shutil.which("chromium"), args=["--no-sandbox", "--disable-gpu"]
        )
        page = browser.new_page(viewport={"width": width, "height": height})
        command, start = (
            [sys.executable, "-m", "pipeline", "edit", str(video.path.resolve()), "--no-browser"],
            perf_counter(),
        )
        with subprocess.Popen(command, cwd=project, stdout=subprocess.PIPE, text=True) as server:
            try:
                page.goto(next(line.split()[0] for line in server.stdout or () if line.startswith("http")))
                page.wait_for_selector('#picture[data-frame="0"]')
                yield Editor(page, video), perf_counter() - start, psutil.Process(server.pid)
            finally:
                server.terminate()


def measure(editor: Editor, x: float, y: float, *, whole: bool) -> dict[str, float]:
    page, video, t = editor.page, editor.video, len(editor.video) // 2
    page.fill("#frame", str(t))
    page.keyboard.press("Enter")
    page.keyboard.press("b")
    editor.until("!model.state.activities.some(one => one.title.includes('SAM'))")
    editor.move(0.1 * video.width, 0.55 * video.height)
    page.mouse.down()
    editor.move(0.25 * video.width, 0.65 * video.height)
    start, revision = perf_counter(), editor.release()
    editor.until(
        f"model.state.revision >= {revision} && ![{t - 1}, {t + 1}].some(t => isIn(model.state.unfinished, t))"
    )
    found = {"a stroke is in the frames next to it": perf_counter() - start}
    if whole:
        editor.until("!model.state.unfinished.length")
        found["it is in all frames"] = perf_counter() - start
    page.keyboard.press("v")
    found["the first click on a frame, without resting there"] = editor.click(x, y)
    found["a further click, median of 4"] = median(editor.click(x, y) for _ in range(4))
    if whole:
        sleep(0.5)
        found["the thing is followed through all frames"] = 0.5 + seconds(
            lambda: editor.until("!model.state.unfinished.length")
        )
    else:
        found["the cuts are found, after that"] = seconds(
            lambda: editor.until("!model.state.activities.some(one => /cuts/.test(one.title))")
        )
        sleep(30)
    return found


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.vid2vid_apps.edit_page", description=__doc__)
    parser.add_argument("video", type=Path)
    parser.add_argument("x", type=float)
    parser.add_argument("y", type=float)
    parser.add_argument("--long", action="store_true", help="do not wait until all frames are finished")
    arguments = parser.parse_args()
    video = Video(arguments.video.resolve())
    with opened(video) as (editor, seconds_to_open, server):
        found = {"the first frame shows": seconds_to_open} | measure(
            editor, arguments.x, arguments.y, whole=not arguments.long
        )
        memory = server.memory_info().rss
    rows = [[name, f"{value:.2f} s"] for name, value in found.items()]
    print_table(
        ["until", "time"],
        [*rows, ["memory of the server", f"{memory / 1e9:.1f} GB"], ["one core", f"{core_speed():.0f} GFLOPS"]],
    )


if __name__ == "__main__":
    main()
