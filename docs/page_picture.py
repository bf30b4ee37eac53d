"""`python -m docs.page_picture` records edit-page.webp from the page of `vid2vid edit`, with the video of
`make demo-remove`.
"""

import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from io import BytesIO
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
from PIL import Image, ImageDraw, ImageFont
from playwright.sync_api import Page, sync_playwright

from pipeline import paths
from pipeline.io.video import Video
from vid2vid_apps.edit.demos import CLICK_ON_WOMAN, MARKED_FRAME

POINTER = np.array([(0, 0), (0, 24), (6, 19), (10, 28), (14, 26), (10, 18), (18, 18)])
WALL = (92, 300), (362, 302), (360, 412), (90, 408)
"""The corners of the logo in the marked frame."""
STEP, PATIENCE = 70, 600_000
"""In milliseconds."""


class Editor:
    def __init__(self, page: Page, video: Video) -> None:
        self.page, self.video = page, video
        self._module = page.evaluate_handle("import('./model.js')")

    def until(self, condition: str) -> None:
        self.page.wait_for_function(
            f"({{ model, isIn }}) => {condition}", arg=self._module, polling=20, timeout=PATIENCE
        )

    def release(self) -> int:
        """Returns the revision of the change."""
        with self.page.expect_response("**/changes/*", timeout=PATIENCE) as answer:
            self.page.mouse.up()
        return int(answer.value.json()["revision"])


@contextmanager
def opened(video: Video, width: int, height: int) -> Iterator[Editor]:
    """Runs `vid2vid edit` in an empty project, and opens its page in Chromium."""
    with sync_playwright() as playwright, TemporaryDirectory() as project:
        browser = playwright.chromium.launch(
            executable_path=shutil.which("chromium"), args=["--no-sandbox", "--disable-gpu"]
        )
        page = browser.new_page(viewport={"width": width, "height": height})
        command = [sys.executable, "-m", "pipeline", "edit", str(video.path.resolve()), "--no-browser"]
        with subprocess.Popen(command, cwd=project, stdout=subprocess.PIPE, text=True) as server:
            try:
                page.goto(next(line.split()[0] for line in server.stdout or () if line.startswith("http")))
                page.wait_for_selector('#picture[data-frame="0"]')
                yield Editor(page, video)
            finally:
                server.terminate()


class Film:
    def __init__(self, editor: Editor) -> None:
        self.editor, self.page = editor, editor.page
        self.frames, self.durations, self.pointer = list[Image.Image](), list[int](), np.array([700.0, 300.0])

    def take(self, milliseconds: int = STEP) -> None:
        frame = Image.open(BytesIO(self.page.screenshot())).convert("RGB")
        ImageDraw.Draw(frame).polygon((POINTER + self.pointer).ravel().tolist(), fill="white", outline="black")
        self.frames.append(frame)
        self.durations.append(milliseconds)

    def go(self, target: str | tuple[float, ...], steps: int = 5) -> None:
        """Moves to an element, or to a point of the footage."""
        box = self.page.locator(target if isinstance(target, str) else "#picture").bounding_box()
        assert box
        shares = (0.5, 0.5) if isinstance(target, str) else np.divide(target[:2], self.editor.video.size)
        end = np.add((box["x"], box["y"]), np.multiply(shares, (box["width"], box["height"])))
        for point in np.linspace(self.pointer, end, steps + 1)[1:]:
            self.pointer = point
            self.page.mouse.move(*self.pointer)
            self.take()

    def click(self, target: str | tuple[float, ...]) -> None:
        self.go(target)
        self.page.mouse.down()
        self.editor.until(f"model.state.revision >= {self.editor.release()} && !isIn(model.state.outdated, model.t)")
        self.page.wait_for_timeout(500)
        self.take(800)

    def drag(self, start: str, end: tuple[float, ...], steps: int) -> None:
        self.go(start, steps)
        self.page.mouse.down()
        self.go(end, steps)
        self.page.mouse.up()

    def play(self, frames: range) -> None:
        for t in frames:
            self.page.evaluate(f"import('./model.js').then(({{ seek }}) => seek({t}))")
            self.page.wait_for_selector(f'#picture[data-frame="{t}"]')
            self.take()


def logo() -> bytes:
    image, file = Image.new("RGBA", (600, 260)), BytesIO()
    draw = ImageDraw.Draw(image)
    draw.rounded_rectangle((6, 6, 594, 254), 50, fill="#d8402f", outline="#f6ecd8", width=12)
    draw.text((300, 130), "OPEN", "#f6ecd8", ImageFont.load_default(170), anchor="mm", stroke_width=4)
    image.save(file, "png")
    return file.getvalue()


def record(film: Film) -> None:
    page, editor = film.page, film.editor
    editor.until("model.state.canSelect && !model.state.activities.length")
    film.play(range(MARKED_FRAME - 26, MARKED_FRAME + 1, 2))
    film.take(700)
    film.click(CLICK_ON_WOMAN)
    film.click("[data-do=remove]")
    editor.until("!model.state.unfinished.length")
    film.go("[data-tool=picture]")
    page.set_input_files("#picture-file", {"name": "logo.png", "mimeType": "image/png", "buffer": logo()})
    film.drag("#corners polygon", tuple(np.mean(WALL, axis=0)), 4)
    for n, corner in enumerate(WALL):
        film.drag(f"#corners circle >> nth={n}", corner, 2)
    film.click("#place")
    editor.until("!model.state.unfinished.length")
    film.play(range(0, len(editor.video), 2))


if __name__ == "__main__":
    with TemporaryDirectory() as folder:
        video = Video(shutil.copyfile(paths.DATA / "demo-remove.mp4", Path(folder, "park.mp4")))
        with opened(video, 1120, 700) as editor:
            record(film := Film(editor))
    first, *others = film.frames
    first.save(
        Path(__file__).parent / "images/edit-page.webp",
        save_all=True,
        append_images=others,
        duration=film.durations,
        loop=0,
        quality=55,
    )
