"""What a small run spends on starting processes, compared with another checkout. The dataset is `smoke`.

CPU times are those of a command and all of its children. Each is measured in a new project.
"""

import argparse
import re
import resource
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import chdir
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.deployments import prefect_server
from benchmarks.measure import print_table
from flows import environment, own_server
from pipeline import paths
from pipeline.project import edit_params
from pipeline.runtime import progress

RUN = ("-m", "pipeline", "run", "smoke")
DEPLOYMENT = "from flows.deployments import evaluate; evaluate('smoke')"
WORK = """
import os, time
from pipeline import paths
from pipeline.engine import runner
from pipeline.engine.targets import Target, with_upstream
from pipeline.params.file import load

for store in ("for imports", "measured"):
    os.environ["V2V_STORE"], start = store, time.process_time()
    for target in with_upstream([Target("report", "smoke")], load(paths.PARAMS)):
        runner.run(*target)
print(time.process_time() - start)
"""
"""Prints the CPU time of all stages in one process that has imported everything."""


@dataclass(frozen=True)
class Project:
    checkout: Path
    folder: Path

    def start(self, *arguments: str, **variables: str) -> subprocess.Popen[str]:
        own = {"PYTHONPATH": str(self.checkout), "PYTHONSAFEPATH": "1", environment.API_URL: "", **variables}
        command, env = [sys.executable, *arguments], environment.variables(**own)
        return subprocess.Popen(
            command, cwd=self.folder, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )

    def python(self, *arguments: str, **variables: str) -> str:
        process = self.start(*arguments, **variables)
        printed = process.communicate()[0]
        if process.returncode:
            sys.exit(printed)
        return printed

    def cpu_seconds(self, *arguments: str, **variables: str) -> float:
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        self.python(*arguments, **variables)
        return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before

    def change(self, section: list[str], name: str, value: object) -> None:
        with chdir(self.folder), edit_params.editing() as content:
            edit_params.put(content, [*section, name], value)


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.run_overhead", description=__doc__)
    parser.add_argument("checkout", type=Path, help="another checkout of this repository")
    parser.add_argument("--rounds", type=int, default=1, help="the sides take turns, and the median counts")
    asked = parser.parse_args()
    checkouts = asked.checkout.resolve(), paths.CHECKOUT
    for checkout in checkouts:  # compiles the modules
        in_new_project(checkout, lambda project: project.cpu_seconds(*RUN))

    def compare(measure: Callable[[Project], float]) -> list[float]:
        rounds = [[in_new_project(checkout, measure) for checkout in checkouts] for _ in range(asked.rounds)]
        return [statistics.median(side) for side in zip(*rounds, strict=True)]

    rows = {"CPU time of `vid2vid run smoke`": compare(lambda project: project.cpu_seconds(*RUN))}
    with TemporaryDirectory() as folder, chdir(folder):
        Project(paths.CHECKOUT, Path(folder)).python("-m", "pipeline", "new", "--like", "smoke", "--name", "smoke")
        with prefect_server():
            login = own_server.variables()
            rows["CPU time of `evaluate/smoke`, without its server"] = compare(partial(deployment, login))
    rows["CPU time of `dvc repro report@smoke`"] = compare(dvc_repro)
    rows["time from an edit of `train.steps` to the first step"] = compare(time_to_first_step)
    work = in_new_project(paths.CHECKOUT, work_alone)
    cells = [[name, f"{old:.1f} s", f"{new:.1f} s", f"{new / old:.2f}"] for name, (old, new) in rows.items()]
    shares = [f"{work / total:.0%}" for total in next(iter(rows.values()))]
    print_table(["", "the other checkout", "this one", "ratio"], [*cells, ["work in `vid2vid run smoke`", *shares, ""]])


def in_new_project(checkout: Path, measure: Callable[[Project], float]) -> float:
    with TemporaryDirectory() as folder:
        project = Project(checkout, Path(folder))
        project.python("-m", "pipeline", "new", "--like", "smoke", "--name", "smoke")
        seconds = measure(project)
    print(f"{checkout}: {seconds:.1f} s", file=sys.stderr, flush=True)
    return seconds


def deployment(login: dict[str, str], project: Project) -> float:
    return project.cpu_seconds("-c", DEPLOYMENT, **login)


def dvc_repro(project: Project) -> float:
    return project.cpu_seconds("-m", "dvc", "repro", "report@smoke")


def time_to_first_step(project: Project) -> float:
    project.python(*RUN, "--stage", "train")
    project.change(["datasets", "smoke", "train"], "steps", 6)
    start = time.perf_counter()
    with project.start(*RUN, "--stage", "train", **{progress.LOG_INTERVAL: "0"}) as process:
        assert process.stdout
        times = [time.perf_counter() for line in process.stdout if re.match(r"train: \d+/.*generator", line)]
    return times[0] - start


def work_alone(project: Project) -> float:
    project.change(["machine"], "workers", 1)
    project.change(["machine"], "stall_seconds", None)
    return float(project.python("-c", WORK).split()[-1])


if __name__ == "__main__":
    main()
