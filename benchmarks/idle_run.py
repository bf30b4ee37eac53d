"""How long it takes to find out that there is nothing to do, with as many files and clips as Cityscapes has."""

import argparse
import os
from collections.abc import Callable
from contextlib import chdir
from functools import partial
from pathlib import Path

import numpy as np
from PIL import Image
from ruamel.yaml import YAML

from benchmarks.full_size import python
from benchmarks.measure import median_seconds, print_table
from pipeline import paths
from pipeline.engine.cache.training_keys import keys_for
from pipeline.engine.stages import STAGES
from pipeline.io.store import Store
from pipeline.params.file import load
from pipeline.preprocessing.clips.sources.cityscapes import SNIPPET, TRAIN, VAL
from pipeline.runtime.progress import track

SNIPPETS = {TRAIN: 2975, VAL: 500}
RUN = ("-m", "pipeline", "run", "tiny", "--stage", "dataset")


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.idle_run", description=__doc__)
    parser.add_argument("checkout", type=Path, help="another checkout of this repository")
    parser.add_argument("--folder", type=Path, default=paths.RUNS / "idle_run", help="keeps the project")
    asked = parser.parse_args()
    project, other = asked.folder.resolve(), asked.checkout.resolve()
    tiny_snippets(project, other)

    def without_shortcut() -> None:
        (paths.store() / "scans/dataset@tiny+0.run").unlink()
        python(paths.CHECKOUT, project, *RUN)

    with chdir(project):
        # The sides cannot take turns, because each checkout finds the other's last run out of date.
        sides: dict[str, Callable[[], object]] = {
            "`vid2vid run`, the other checkout": partial(python, other, project, *RUN),
            "`vid2vid run`": partial(python, paths.CHECKOUT, project, *RUN),
            "the same if it asks DVC": without_shortcut,
            "`vid2vid run --dry`": partial(python, paths.CHECKOUT, project, *RUN, "--dry"),
            "looking for a training with all devices and numbers of threads": look_for_training,
        }
        seconds = {name: median_seconds({name: work}, rounds=3)[name] for name, work in sides.items()}
    first = next(iter(seconds.values()))
    print_table(["", "time", "ratio"], ([name, f"{one:.2f} s", f"{one / first:.2f}"] for name, one in seconds.items()))


def look_for_training() -> None:
    """The training is not in the store, so all keys are tried."""
    inputs = {stage: {f"{number:030d}": f"{number:064d}" for number in range(SNIPPETS[TRAIN])} for stage in "abcde"}
    keys_for(STAGES["train"], "tiny", load(paths.PARAMS), Store(paths.store())).choose(inputs)


def tiny_snippets(project: Path, checkout: Path) -> None:
    """Makes a project with as many files as Cityscapes. Its maps are edges and flow, which need no training."""
    if (project / paths.PARAMS).is_file():
        return
    names = [(part, number) for part, count in SNIPPETS.items() for number in range(count)]
    for part, number in track(names, "snippets", len(names)):
        city = Path(part).name
        files = [project / "raw" / part / city / f"{city}_{number:06d}_{t:06d}_leftImg8bit.png" for t in range(SNIPPET)]
        files[0].parent.mkdir(parents=True, exist_ok=True)
        Image.fromarray(np.random.default_rng(number).integers(0, 255, (16, 32, 3), np.uint8)).save(files[0])
        for file in files[1:]:
            os.link(files[0], file)
    python(checkout, project, "-m", "pipeline", "new", "raw", "--like", "edges", "--name", "tiny")
    with chdir(project):
        settings = YAML().load(paths.PARAMS)
        # as all releases have
        settings["machine"] = {"device": "cpu", "threads": 1, "devices": 1, "workers": 2, "task_runner": "local"}
        settings["clips"].pop("max_repeated", None)  # the frames of a snippet are one image
        settings["datasets"]["tiny"].update(
            source={"kind": "cityscapes", "path": "raw"},
            clips={"width": 32, "height": 16, "frames": 3, "stride": SNIPPET},
            optical_flow={"strides": [1]},
            train={"window_frames": 1, "sequence_frames": 1, "video_discriminator": {"strides": []}},
        )
        YAML().dump(settings, paths.PARAMS)


if __name__ == "__main__":
    main()
