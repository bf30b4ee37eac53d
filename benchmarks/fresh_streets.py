"""How good trained street models are on streets that they have not seen: the table of pretrained/street/README.md.

The table also has the rendered video, and a video in which each label has its mean colour.
Distance is the mean difference of ResNet-50's features from the rendered video.
If it is larger in the last ten frames than in the first ten, the video gets worse with time.
Each MODEL is a folder of a trained generator, such as data/NAME/train/networks, or of an exported one.
`vid2vid play` keeps its own, with 8-bit integers, in ~/.cache/vid2vid/weights/played/NAME.
"""

import argparse
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pandas as pd

from benchmarks.measure import print_table
from pipeline import sample_world
from pipeline.commands.pretrained import synthesize
from pipeline.evaluation.evaluate import mean_colours
from pipeline.evaluation.frame_metrics import gradient_energy, warping_error
from pipeline.evaluation.perceptual_distance import FrameFeatures, differences, distance
from pipeline.inference.onnx.run_model import Model
from pipeline.sample_world import RenderedFrame

CITY = 2
"""The city on which pretrained/street was trained."""
COMPARED = np.array([0, 4, 9])
"""Distances are measured on these frames of the first ten and of the last ten."""


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.fresh_streets", description=__doc__)
    parser.add_argument("models", metavar="MODEL", type=Path, nargs="+")
    parser.add_argument("--seeds", type=int, nargs="+", default=list(range(9001, 9009)))
    parser.add_argument("--frames", type=int, default=60)
    arguments = parser.parse_args()
    network = FrameFeatures("cpu")
    colours = mean_colours((frame.rgb, frame.label) for seed in range(8) for frame in street(seed, 1))
    rows = []
    for seed in arguments.seeds:
        frames = street(seed, arguments.frames)
        labels, instances, real = (
            np.stack([getattr(frame, name) for frame in frames]) for name in ("label", "instance", "rgb")
        )
        videos = {str(model): generated(model, labels, instances) for model in arguments.models}
        videos |= {"mean colour per label": colours[labels], "rendered video": real}
        rows += [{"video": name, **scores(video, real, frames, network)} for name, video in videos.items()]
    table = pd.DataFrame(rows).groupby("video", sort=False).mean()
    print_table(
        ["video", *table.columns], ([str(name), *(f"{value:.3f}" for value in row)] for name, row in table.iterrows())
    )


def generated(model: Path, labels: np.ndarray, instances: np.ndarray) -> np.ndarray:
    if not (model / "model.json").is_file():
        return synthesize(model, list(labels), list(instances))
    exported = Model(model)
    return np.stack(
        [
            exported.frame(label=label, instance=ids)
            for label, ids in zip(labels, instances.astype(np.int32), strict=True)
        ]
    )


def street(seed: int, num_frames: int) -> list[RenderedFrame]:
    return list(sample_world.render(city=CITY, seed=seed, num_frames=num_frames, width=256, height=128, strides=[1]))


def scores(
    video: np.ndarray, real: np.ndarray, frames: list[RenderedFrame], network: FrameFeatures
) -> dict[str, float]:
    """Compares `video` with the rendered video `real`.

    Sharpness is the ratio of their gradients: 1 = as sharp as the rendered video.
    """
    first, last = (  # negative indices count from the end
        distance(differences(network(video[shown]), network(real[shown]))) for shown in (COMPARED, COMPARED - 10)
    )
    sharpness = [
        sum(map(gradient_energy, video[part])) / sum(map(gradient_energy, real[part]))
        for part in (slice(10), slice(-10, None))
    ]
    return {
        "distance": (first + last) / 2,
        "first frames": first,
        "last frames": last,
        "warping error x 1000": 1000 * float(np.mean(list(warping_errors(video, frames)))),
        "sharpness, first frames": sharpness[0],
        "sharpness, last frames": sharpness[1],
    }


def warping_errors(video: np.ndarray, frames: list[RenderedFrame]) -> Iterator[float]:
    """How much each frame differs from the previous one, warped by the true optical flow."""
    for t in range(1, len(frames)):
        optical_flow, confidence = (
            frames[t].optical_flow[1].astype(np.float16),
            frames[t].visible[1].astype(np.uint8) * 255,
        )
        error = warping_error(video[t], video[t - 1], optical_flow=optical_flow, confidence=confidence)
        if error is not None:
            yield error


if __name__ == "__main__":
    main()
