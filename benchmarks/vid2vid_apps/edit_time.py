"""How long an edit takes from `vid2vid new --quick` to the report, beside another checkout, such as an earlier release.

Each side gets an empty project. The other checkout must run with the packages that are installed here.
"""

import argparse
import os
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from time import perf_counter

from benchmarks.measure import print_table
from pipeline import paths


def seconds(checkout: Path, video: Path, option: str, path: Path) -> float:
    new = ["new", str(video.resolve()), "--task", "edit", "--name", "shot", "--quick", option, str(path.resolve())]
    variables = {**os.environ, "PYTHONPATH": str(checkout.resolve())}
    with TemporaryDirectory() as project:
        start = perf_counter()
        for command in (new, ["run", "shot"]):
            subprocess.run(
                [sys.executable, "-m", "pipeline", *command], cwd=project, env=variables, check=True, stdout=sys.stderr
            )
        return perf_counter() - start


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.vid2vid_apps.edit_time", description=__doc__)
    parser.add_argument("video", type=Path)
    parser.add_argument("keyframes", type=Path)
    parser.add_argument("other", type=Path, help="the other checkout")
    parser.add_argument(
        "--remove", type=Path, metavar="MASK", help="this checkout removes a thing, and does not use the keyframes"
    )
    arguments = parser.parse_args()
    with_keyframes = "--edited", arguments.keyframes
    own = seconds(
        paths.CHECKOUT, arguments.video, *(("--remove", arguments.remove) if arguments.remove else with_keyframes)
    )
    other = seconds(arguments.other, arguments.video, *with_keyframes)
    print_table(
        ["checkout", "seconds", "ratio"],
        [["this one", f"{own:.0f}", f"{own / other:.2f}"], ["the other", f"{other:.0f}", "1"]],
    )


if __name__ == "__main__":
    main()
