"""`make smoke-real`: preprocesses a second each of the demos' face and person with `dvc repro`, and checks the maps."""

import subprocess
from contextlib import chdir
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import cv2
import numpy as np

from flows import environment
from pipeline import paths, weights
from pipeline.__main__ import main
from pipeline.io import arrays, manifest, video
from pipeline.project import demos, edit_params

RAFT = "princeton-raft_small-things"
OPTICAL_FLOW = {"backend": "ptlflow", "options": {"model": "raft_small", "weights": RAFT}, "strides": [1]}
TASKS = ("face", "person")


def add_dataset(name: str) -> None:
    demo, footage = demos.DEMOS[f"demo-{name}"], Path(f"{name}.mp4")
    one_second = round(video.Video(weights.path_of(demo.video)).frames_per_second)
    demos.write_footage(replace(demo, frames=demo.frames[-one_second:]), footage)
    main(f"new {footage} --name {name} --task {name} --quick --resolution low".split())
    with edit_params.editing() as content:
        edit_params.put(content, ["datasets", name, "optical_flow"], OPTICAL_FLOW)


def check_clip(name: str, clip: str) -> None:
    def read(stage: str, array: str, file: str = "") -> np.ndarray:
        return arrays.reading(paths.stage(name, stage) / clip / f"{file or stage}.zip")[array][:]

    if name == "face":
        is_found = read("edges", "edge")[..., 0].any(axis=(1, 2)) & np.isfinite(read("edges", "landmarks")).all((1, 2))
    else:
        is_found = (read("pose", "keypoints")[:, 0, :25, 2] > 0).sum(axis=1) >= 12  # half of the body's points
    frames = read("clips", "rgb", "frames").astype(np.float32)
    grid = np.dstack(np.indices(frames.shape[1:3], np.float32)[::-1])
    warped = [
        cv2.remap(previous, grid + flow, None, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)
        for previous, flow in zip(frames[:-1], read("optical_flow", "optical_flow_1")[1:], strict=True)
    ]
    error = np.square(frames[1:] - warped).mean() / np.square(frames[1:] - frames[:-1]).mean()
    print(f"{clip}: a {name} in {is_found.sum()} of {len(frames)} frames; relative warping error {error:.2f}")
    assert is_found.all() and error < 1, clip


if __name__ == "__main__":
    weights.fetch([RAFT])
    with TemporaryDirectory() as project, chdir(project):
        for task in TASKS:
            add_dataset(task)
        without_server = environment.variables(**{environment.API_URL: ""})
        subprocess.run(["dvc", "repro", *(f"dataset@{task}" for task in TASKS)], env=without_server, check=True)
        for task in TASKS:
            for row in manifest.clips(paths.stage(task, "clips")):
                check_clip(task, row["clip"])
