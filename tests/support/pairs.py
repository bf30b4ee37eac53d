"""Creates and runs datasets of paired videos."""

from fractions import Fraction
from pathlib import Path

import cv2
import numpy as np

from pipeline import paths
from pipeline.__main__ import main
from pipeline.engine import raw_scan, runner
from pipeline.engine.unused_stages import skip_if_unused
from pipeline.io.video.encoding import encoding
from pipeline.params.file import load
from pipeline.runtime.progress import notice
from tests.conftest import IN_PROCESS, change_params
from tests.gpu_cases import in_order


def colour(seed, num_frames=20):
    noise = np.random.default_rng(seed).integers(40, 215, (8, 20), np.uint8)
    texture = cv2.resize(noise, (80, 32))[..., None] + np.array([20, 0, -20])
    return [texture[:, t : t + 48].astype(np.uint8) for t in range(num_frames)]


def grey(seed, num_frames=20):
    return [rgb[..., 1] for rgb in colour(seed, num_frames)]


def save(name, frames):
    path = Path("raw", name)
    (path.parent if path.suffix else path).mkdir(parents=True, exist_ok=True)
    if path.suffix:
        frames = [np.atleast_3d(x) * np.ones(3, np.uint8) for x in frames]
        quick = {"preset": "ultrafast"} if len(frames[0]) > 200 else {}
        with encoding(path, Fraction(10), 10, generated=False, x264=quick) as append:
            for rgb in frames:
                append(rgb)
        return
    for t, frame in enumerate(frames):
        cv2.imwrite(str(path / f"{t:04d}.png"), np.atleast_3d(frame)[..., ::-1])


def save_splits(inputs, targets=colour):
    for seed, split in enumerate(["train", "test"]):
        save(f"{split}_A/s", inputs(seed))
        save(f"{split}_B/s", targets(seed))


def new(options="--task pairs --quick"):
    notice.cache_clear()
    main(f"new raw --name mine {options}".split())
    return load(paths.PARAMS).entry("mine")


def run(last, **train):
    change_params(paths.PARAMS, {"machine": IN_PROCESS, "datasets": {"mine": {"train": train}}})
    raw_scan.scan("mine")
    for stage in in_order([last]):
        assert skip_if_unused(stage, "mine") or not runner.run(stage, "mine").failed
