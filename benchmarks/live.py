"""Frames per second on the page of `vid2vid play`. Chromium runs on the same cores, without a GPU.

Start `vid2vid play --no-browser` for each model or release to compare, and name the addresses that they print.
The pages take turns.
Playwright is not used, because it copies every request, which slows the page down.
"""

import argparse
import json
import os
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from tempfile import TemporaryDirectory
from typing import Any
from urllib.parse import urlsplit
from urllib.request import urlopen

from websockets.sync.client import connect
from websockets.sync.connection import Connection

from benchmarks.measure import print_table

DRAW = """(async () => {
  const $ = id => document.getElementById(id), sleep = ms => new Promise(resolve => setTimeout(resolve, ms));
  while (!/frames/.test($('speed')?.textContent) || $('message').textContent) await sleep(500);
  const { Film } = await import('./film.js'), { show } = Film.prototype, box = $('map').getBoundingClientRect();
  let frames = 0;
  Film.prototype.show = function (rgb) { frames++; show.call(this, rgb); };
  const point = (type, time) => $('map').dispatchEvent(new PointerEvent(type, {
    pointerId: 1, clientX: box.x + box.width * (0.5 + 0.3 * Math.sin(time)),
    clientY: box.y + box.height * (0.5 + 0.05 * time),
  }));
  const draw = async pause => {
    const start = performance.now(), seconds = () => (performance.now() - start) / 1000;
    for (frames = 0; seconds() < 4; await pause()) point('pointermove', seconds());
    return frames / seconds();
  };
  document.querySelector('[data-value=brush]').click();
  point('pointerdown', 0);
  return [await draw(() => new Promise(requestAnimationFrame)), await draw(() => sleep(500))];
})()"""


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.live", description=__doc__)
    parser.add_argument("addresses", nargs="+", metavar="ADDRESS")
    parser.add_argument("--rounds", type=int, default=5)
    arguments = parser.parse_args()
    speeds: dict[str, list[list[float]]] = {address: [] for address in arguments.addresses}
    with chromium() as tab:
        for address in arguments.addresses * arguments.rounds:
            ask(tab, "Page.navigate", url=address)
            time.sleep(1)
            speeds[address].append(
                ask(tab, "Runtime.evaluate", expression=DRAW, awaitPromise=True, returnByValue=True)["result"]["value"]
            )
    rows = (
        [address, *(f"{statistics.median(one):.1f}" for one in zip(*found, strict=True))]
        for address, found in speeds.items()
    )
    print_table(["frames per second", "drawing continuously", "two changes a second"], rows)


@contextmanager
def chromium() -> Iterator[Connection]:
    """Yields a connection to a tab, for the DevTools protocol."""
    program = shutil.which("chromium") or shutil.which("google-chrome") or sys.exit("error: install Chromium first")
    flags = ["--headless", "--disable-gpu", "--window-size=1280,900", "--remote-debugging-port=0", "--no-first-run"]
    flags += [
        "--disable-background-networking",
        "--disable-component-update",
        *(["--no-sandbox"] if os.geteuid() == 0 else []),
    ]
    with (
        TemporaryDirectory(ignore_cleanup_errors=True) as profile,
        subprocess.Popen(
            [program, *flags, f"--user-data-dir={profile}", "about:blank"], stderr=subprocess.PIPE, text=True
        ) as browser,
    ):
        try:
            address = next(line.split()[-1] for line in browser.stderr or () if line.startswith("DevTools listening"))
            time.sleep(3)  # until the tab is open, and the browser is idle
            tabs = json.load(urlopen(f"http://{urlsplit(address).netloc}/json"))
            with connect(next(tab["webSocketDebuggerUrl"] for tab in tabs if tab["type"] == "page")) as connection:
                yield connection
        finally:
            browser.terminate()


def ask(tab: Connection, method: str, **parameters: object) -> Any:
    tab.send(json.dumps({"id": 0, "method": method, "params": parameters}))
    return json.loads(tab.recv(timeout=300))["result"]


if __name__ == "__main__":
    main()
