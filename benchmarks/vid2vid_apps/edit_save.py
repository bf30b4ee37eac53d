"""How long "Save video" takes once the page of `vid2vid edit` has finished its preview of `demo-remove`, beside another
checkout.
"""

import argparse
import json
import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from tempfile import TemporaryDirectory
from time import perf_counter, sleep
from typing import Any
from urllib.request import urlopen

from benchmarks.measure import print_table
from pipeline import paths

ADD_DEMO = "from pipeline.project import create, demos; create.create_if_missing(); demos.add_missing('demo-remove')"


def state_when(address: str, condition: Callable[[dict[str, Any]], bool]) -> dict[str, Any]:
    while not condition(state := json.load(urlopen(f"{address}/state.json"))):
        sleep(0.1)
    return dict(state)


def seconds_to_save(checkout: Path) -> float:
    variables = os.environ | {"PYTHONPATH": str(checkout.resolve())}
    with TemporaryDirectory() as project:
        subprocess.run([sys.executable, "-c", ADD_DEMO], cwd=project, env=variables, check=True, capture_output=True)
        command = [sys.executable, "-m", "pipeline", "edit", "demo-remove", "--no-browser"]
        with subprocess.Popen(command, cwd=project, env=variables, stdout=subprocess.PIPE, text=True) as server:
            try:
                address = next(line.split()[0] for line in server.stdout or () if line.startswith("http")).rstrip("/")
                state_when(
                    address, lambda state: state["revision"] and not state["unfinished"] and not state["activities"]
                )
                start = perf_counter()
                urlopen(f"{address}/runs/report", data=b"{}")
                run = state_when(address, lambda state: state["run"] and state["run"]["state"] != "running")["run"]
                assert run["state"] == "done", run["lines"]
                return perf_counter() - start
            finally:
                server.terminate()


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.vid2vid_apps.edit_save", description=__doc__)
    parser.add_argument("checkout", type=Path, help="the other checkout")
    other, own = (seconds_to_save(checkout) for checkout in (parser.parse_args().checkout, paths.CHECKOUT))
    print_table(["this checkout", "the other one", "ratio"], [[f"{own:.1f} s", f"{other:.1f} s", f"{own / other:.2f}"]])


if __name__ == "__main__":
    main()
