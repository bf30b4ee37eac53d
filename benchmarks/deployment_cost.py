"""The CPU time of the deployment `preprocess` with its server, against that of the plain run, on many tiny clips.

It counts all processes of `vid2vid server` from the order of the run to its end, but not the server's start.
"""

import argparse
import resource
import time
from contextlib import chdir
from tempfile import TemporaryDirectory

import psutil  # type: ignore[import-untyped]
from prefect.client.orchestration import SyncPrefectClient

from benchmarks.deployments import prefect_server, vid2vid
from benchmarks.measure import print_table
from flows import environment, own_server
from pipeline.project import edit_params


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.deployment_cost", description=__doc__)
    parser.add_argument("--clips", type=int, nargs="+", default=[100, 1000])
    rows = []
    for clips in parser.parse_args().clips:
        seconds = []
        for measure in (plain_run, deployment):
            with TemporaryDirectory() as folder, chdir(folder):
                add_dataset(clips)
                seconds.append(measure())
        rows.append([str(clips), *(f"{side:.1f} s" for side in seconds), f"{seconds[1] / seconds[0]:.2f}"])
    print_table(["clips", "`vid2vid run`", "deployment and server", "ratio"], rows)


def add_dataset(clips: int) -> None:
    """Rendered clips of `smoke`, with edges and optical flow."""
    vid2vid("new", "--like", "smoke")
    backends = {"segmentation": None, "instances": None, "edges": "canny"}
    with edit_params.editing() as content:
        edit_params.put(content, ["datasets", "smoke", "source", "train_clips"], clips)
        for section, backend in backends.items():
            edit_params.put(content, ["datasets", "smoke", section, "backend"], backend)


def plain_run() -> float:
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    vid2vid("run", "smoke", "--stage", "quality_page")
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before


def deployment() -> float:
    with prefect_server() as url:
        client = SyncPrefectClient(url, auth_string=own_server.variables()[environment.CLIENT_PASSWORD])
        before = cpu_of_descendants()
        run = client.create_flow_run_from_deployment(client.read_deployment_by_name("preprocess/smoke").id)
        while not run.end_time:
            time.sleep(3)
            run = client.read_flow_run(run.id)
        time.sleep(3)  # its process sends the last logs, and ends
        assert run.state_name == "Completed", run.state
        return cpu_of_descendants() - before


def cpu_of_descendants() -> float:
    """Includes those that have ended."""
    return float(sum(sum(process.cpu_times()[:4]) for process in psutil.Process().children(recursive=True)))


if __name__ == "__main__":
    main()
