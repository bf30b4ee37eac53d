"""Writes small videos as raw footage."""

from pathlib import Path

import numpy as np

from pipeline import params
from pipeline.io import video
from pipeline.params.file import load
from tests.conftest import REPOSITORY


def write(name, *shots):
    Path("raw").mkdir(exist_ok=True)
    video.write_mp4(Path(f"raw/{name}.mp4"), np.concatenate(shots), "16/1", crf=10)


CLIPS = load(REPOSITORY / "params.yaml").default_section(params.Clips)


def write_video(path: Path, num_frames: int, rate: str = "25/1", *, seed: int = 0) -> None:
    noise = np.random.default_rng(seed).integers(0, 255, (72, 128, 3)).astype(np.uint8)
    video.write_mp4(path, (np.roll(noise, t, axis=1) for t in range(num_frames)), rate, crf=18)
