"""How well an edit colours a grey copy of a video from three keyframes, beside the network alone and the optical flow
alone.

Takes the first 100 frames at 960x540, with frames 0, 50 and 99 as keyframes, and trains as `--quick` does.
The PSNR is that of frames more than 3 from a keyframe.
Flicker is that of the added colours, divided by that of the true ones.
Times are divided by that of the optical flow alone.
"""

import argparse
from collections.abc import Mapping, Sequence
from contextlib import chdir
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory
from time import process_time

import cv2
import numpy as np

from benchmarks.measure import print_table
from pipeline import paths
from pipeline.__main__ import main as vid2vid
from pipeline.inference.generator import TrainedGenerator
from pipeline.io.images.pixels import resized
from pipeline.io.video import Video
from pipeline.params.metrics import REAL, UNEDITED
from pipeline.vision import visualize
from vid2vid_apps.edit.keyframes.keyframe import Keyframe
from vid2vid_apps.edit.layers import render
from vid2vid_apps.edit.look.blending import Change
from vid2vid_apps.edit.look.layer import Look
from vid2vid_apps.edit.look.network import LookNetwork
from vid2vid_apps.edit.scores import NEAR_KEYFRAME, flicker
from vid2vid_apps.shared.shots import Shot

SIZE, FRAMES, KEYFRAMES = (960, 540), 100, (0, 50, 99)


def no_network(rgb: np.ndarray) -> Change:
    return np.zeros(rgb.shape, np.float32)


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.vid2vid_apps.edits", description=__doc__)
    parser.add_argument("videos", type=Path, nargs="+")
    rows = []
    for path in parser.parse_args().videos:
        true = [resized(rgb, SIZE) for rgb in Video(path).read(range(FRAMES))]
        grey = [cv2.cvtColor(cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY), cv2.COLOR_GRAY2RGB) for rgb in true]
        rows += [[path.stem, *row] for row in compared(grey, true, trained(grey, {t: true[t] for t in KEYFRAMES}))]
    print_table(["video", "method", "PSNR", "flicker", "time"], rows)


def trained(filmed: Sequence[np.ndarray], keyframes: Mapping[int, np.ndarray]) -> LookNetwork:
    """Trains on all of the keyframes as a look."""
    with TemporaryDirectory() as project, chdir(project):
        for t, rgb in enumerate(filmed):
            visualize.save(Path(f"shot/{t}.png"), rgb)
        for t, rgb in keyframes.items():
            visualize.save(Path(f"keys/{t}.png"), rgb)
        vid2vid(["new", "shot", "--task", "edit", "--name", "shot", "--edited", "keys", "--quick"])
        paths.PARAMS.write_text(paths.PARAMS.read_text().replace("carry: auto", "carry: look"))
        vid2vid(["run", "shot", "--stage", "train"])
        return LookNetwork(TrainedGenerator(paths.networks(paths.stage("shot", "train")), "cpu").network, max(SIZE))


def compared(grey: list[np.ndarray], true: list[np.ndarray], network: LookNetwork) -> list[list[str]]:
    keyframes, rows, seconds = {t: Keyframe.from_saved(grey[t], true[t]) for t in KEYFRAMES}, [], []
    shot = Shot(range(FRAMES), lambda span: grey[span.start : span.stop])
    methods = {
        "flow alone": Look(no_network, keyframes, shot),
        "network alone": Look(network, {}, shot),
        "both": Look(network, keyframes, shot),
    }
    for name, look in methods.items():
        start = process_time()
        made = [drawn.rgb for drawn in render([look], shot, shot.frames)]
        seconds.append(process_time() - start)
        far = [t for t in range(FRAMES) if min(abs(t - keyframe) for keyframe in KEYFRAMES) > NEAR_KEYFRAME]
        psnr = cv2.PSNR(np.concatenate([made[t] for t in far]), np.concatenate([true[t] for t in far]))
        rows.append(
            [name, f"{psnr:.1f} dB", f"{relative_flicker(made, grey, true):.2f}", f"{seconds[-1] / seconds[0]:.2f}"]
        )
    return rows


def relative_flicker(made: list[np.ndarray], grey: list[np.ndarray], true: list[np.ndarray]) -> float:
    small = [
        {name: resized(rgb, (480, 270)) for name, rgb in zip(("made", UNEDITED, REAL), one, strict=True)}
        for one in zip(made, grey, true, strict=True)
    ]
    steps = [flicker(now, before) for before, now in pairwise(small)]
    return sum(step["made", "change_flicker"] for step in steps) / sum(step[REAL, "change_flicker"] for step in steps)


if __name__ == "__main__":
    main()
