"""What the scores say about damaged videos.

VIDEO is a video, or a folder with its images.
"""

import argparse
from collections.abc import Callable, Sequence
from itertools import islice
from pathlib import Path
from tempfile import TemporaryDirectory

import cv2
import numpy as np
import pandas as pd

from benchmarks.measure import print_table
from pipeline import params
from pipeline.context import StageContext
from pipeline.evaluation.real_clips import RealClip
from pipeline.evaluation.scoring import score
from pipeline.io import arrays, images, video
from pipeline.params.metrics import OPTIONAL, REAL
from pipeline.preprocessing import optical_flow

Damage = Callable[[np.ndarray, np.random.Generator], np.ndarray]
"""Takes and returns all frames, as floats from 0 to 255 with axes t h w 3."""


def _blur(sigma: float) -> Damage:
    return lambda frames, random: np.stack([cv2.GaussianBlur(frame, (0, 0), sigma) for frame in frames])


def _noise(deviation: float) -> Damage:
    return lambda frames, random: frames + random.normal(0, deviation, frames.shape)


DAMAGES: dict[str, Damage] = {
    "slightly other colours": lambda frames, random: frames * [1.06, 1.0, 0.94],
    "shifted by a pixel": lambda frames, random: np.roll(frames, 1, axis=2),
    "light blur": _blur(0.7),
    "wrong colours": lambda frames, random: frames[..., ::-1],
    "light noise": _noise(8),
    "strong blur": _blur(2),
    "strong noise": _noise(25),
    "flicker": lambda frames, random: frames * random.uniform(0.85, 1.15, (len(frames), 1, 1, 1)),
    "frozen": lambda frames, random: np.repeat(frames[:1], len(frames), axis=0),
    "shuffled": lambda frames, random: random.permutation(frames),
    "shifted by 8 pixels": lambda frames, random: np.roll(frames, 8, axis=2),
}


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.damaged_videos", description=__doc__)
    parser.add_argument("video", metavar="VIDEO", type=Path)
    parser.add_argument("--frames", type=int, default=40)
    parser.add_argument("--width", type=int, default=256)
    parser.add_argument("--metrics", nargs="*", default=[], choices=OPTIONAL)
    arguments = parser.parse_args()
    table = scores(read(arguments.video, arguments.frames, arguments.width), pairs=5, metrics=arguments.metrics)
    print_table(
        ["video", *table.columns], ([str(name), *(f"{value:.4g}" for value in row)] for name, row in table.iterrows())
    )


def read(path: Path, num_frames: int, width: int) -> np.ndarray:
    """Returns the first frames, scaled to this width."""
    frames = images.read_frames(sorted(path.iterdir())[:num_frames]) if path.is_dir() else video.frames(path)
    scaled = (
        cv2.resize(rgb, (width, round(width * len(rgb) / rgb.shape[1])), interpolation=cv2.INTER_AREA) for rgb in frames
    )
    return np.stack(list(islice(scaled, num_frames)))


def scores(rgb: np.ndarray, pairs: int, metrics: Sequence[str] = ()) -> pd.DataFrame:
    """Returns a row for each damage."""
    random = np.random.default_rng(0)
    found = {
        name: np.clip(np.rint(damage(rgb.astype(np.float32), random)), 0, 255).astype(np.uint8)
        for name, damage in DAMAGES.items()
    }
    with TemporaryDirectory() as temporary:
        folder = Path(temporary)
        arrays.write(folder / "frames.zip", {}, rgb=rgb)
        motion = params.OpticalFlow(backend="opencv_dis", options={"preset": "medium"}, strides=[1], scale=1.0)
        optical_flow.run_clip(folder, motion, StageContext(folder))
        clip = RealClip("clip", range(len(rgb)), 0, folder, folder)
        videos = {name: frames.__getitem__ for name, frames in {**found, REAL: rgb}.items()}
        p = params.Evaluate(stride=1, pairs=pairs, video_network=None, metrics=list(metrics))
        by_method = score(lambda clip: videos, [clip], p, "cpu")
    return pd.DataFrame({name: by_method[name] for name in (*DAMAGES, REAL)}).T.astype(float)


if __name__ == "__main__":
    main()
