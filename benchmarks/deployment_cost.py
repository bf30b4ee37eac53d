"""The CPU time of the deployment `preprocess` with its server, against that of the plain run, on many tiny clips.

It counts all processes of `vid2vid server` from the order of the run to its end, but not the server's start.
"""

import argparse
import resource
import time
from contextlib import chdir
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
import psutil  # type: ignore[import-untyped]
from prefect.client.orchestration import SyncPrefectClient

from benchmarks.deployments import prefect_server, vid2vid
from benchmarks.measure import print_table
from flows import environment, own_server
from pipeline.project import edit_params
from pipeline.project.create import create_if_missing
from vid2vid import write_video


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
    """Videos of noise, each a clip of 8 frames of 64x32, with edges and optical flow."""
    Path("raw").mkdir()
    for number in range(clips):
        texture = np.random.default_rng(number).integers(0, 256, (8, 18, 3), np.uint8).repeat(4, 0).repeat(4, 1)
        write_video(f"raw/{number}.mp4", np.stack([texture[:, t : t + 64] for t in range(8)]), frames_per_second=10)
    create_if_missing()
    entry = {
        "source": {"kind": "videos", "path": "raw", "test_videos": ["0.mp4"]},
        "clips": {"width": 64, "height": 32, "frames": 8},
        "edges": {"backend": "canny"},
    }
    with edit_params.editing() as content:
        edit_params.put(content, ["datasets", "tiny"], entry)
    vid2vid("check", "tiny")


def plain_run() -> float:
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    vid2vid("run", "tiny", "--stage", "quality_page")  # the deployment also runs the short stage `dataset`
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before


def deployment() -> float:
    with prefect_server() as url:
        client = SyncPrefectClient(url, auth_string=own_server.variables()[environment.CLIENT_PASSWORD])
        before = cpu_of_descendants()
        run = client.create_flow_run_from_deployment(client.read_deployment_by_name("preprocess/tiny").id)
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
