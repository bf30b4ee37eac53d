"""Opens the page of `vid2vid play` in a browser."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from playwright.sync_api import Browser, Page
READY = "() => /frames per second/.test(document.getElementById('speed').textContent)"


def opened(chromium: Browser, address: str) -> Page:
    """Fails the test at the first error of the page."""
    page = chromium.new_page(viewport={"width": 1280, "height": 900})
    page.errors = []
    page.on("pageerror", lambda error: page.errors.append(str(error)))
    page.goto(address)
    page.wait_for_function(READY)
    return page
