"""How fast trained models of faces make frames from maps that are already found, for example a portrait beside a model
of sketches.

Each model makes its first test clip. The times of all are measured in turn, in one run.
"""

import argparse
from collections.abc import Callable

from benchmarks.measure import median_seconds, print_table
from pipeline import paths
from pipeline.engine.checkpoints.named_models import load
from pipeline.io import manifest
from pipeline.preprocessing.conditions.maps import Maps
from pipeline.runtime import determinism
from vid2vid_apps.portrait.model import PortraitModel


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.vid2vid_apps.portraits", description=__doc__)
    parser.add_argument("datasets", nargs="+")
    parser.add_argument("--threads", type=int, default=2)
    arguments = parser.parse_args()
    determinism.make_reproducible("cpu", arguments.threads)
    clips = {name: manifest.clips(paths.stage(name, "clips"), "test")[0] for name in arguments.datasets}
    seconds = median_seconds({name: generating(name, clip["clip"]) for name, clip in clips.items()}, 3)
    rates = {name: clip["num_frames"] / seconds[name] for name, clip in clips.items()}
    first = next(iter(rates.values()))
    rows = [
        [name, f"{clip['width']}x{clip['height']}", f"{rates[name]:.0f}", f"{rates[name] / first:.2f}"]
        for name, clip in clips.items()
    ]
    print_table(["dataset", "size", "frames per second", "relative to the first"], rows)


def generating(dataset: str, clip: str) -> Callable[[], object]:
    model, maps = load(dataset), Maps.of_clip(dataset, clip)
    given = (
        maps.files()["edges"]["landmarks"][:]
        if isinstance(model, PortraitModel)
        else list(maps.read_each_frame(range(len(maps))))
    )
    return lambda: list(model.generate(given))


if __name__ == "__main__":
    main()
