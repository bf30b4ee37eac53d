"""`vid2vid demo-2k`: generates video at the paper's resolution from the labels of an unseen rendered street."""

from collections import deque
from collections.abc import Iterator
from pathlib import Path

import numpy as np

from pipeline import paths, sample_world
from pipeline.commands.synthesize.command import prepare_torch
from pipeline.errors import InputError
from pipeline.inference import examples, loading
from pipeline.inference.folder import ModelFolder
from pipeline.inference.generate import FrameMaps
from pipeline.inference.model import Model
from pipeline.io.images.pixels import Picture
from pipeline.io.video.writing import write_video
from pipeline.params.file import load_or_released
from pipeline.runtime.progress import track

MODEL = "pretrained/street-2k"
WIDTH, HEIGHT = 2048, 1024
FRAMES_PER_SECOND = 15
MAX_SECONDS = 600
OUT = Path(paths.REPORTS, "demo-2k", "video.mp4")


def run(seconds: float, device: str | None) -> None:
    if not 0 < seconds <= MAX_SECONDS:
        raise InputError(f"--seconds {seconds:g}: it must be above 0, and at most {MAX_SECONDS}")
    model = loading.open_folder(ModelFolder.find(MODEL), prepare_torch(load_or_released().machine, device))
    num_frames = max(1, round(seconds * FRAMES_PER_SECOND))
    frames = track(_beside_labels(model, num_frames), f"generating {WIDTH}x{HEIGHT}", num_frames)
    OUT.parent.mkdir(parents=True, exist_ok=True)
    write_video(OUT, frames, frames_per_second=FRAMES_PER_SECOND)
    print(f"{OUT} is ready: the labels of a rendered street on the left, and the generated video on the right.")


def _beside_labels(model: Model, num_frames: int) -> Iterator[Picture]:
    drawn = deque[Picture]()  # the model reads a few maps ahead

    def render() -> Iterator[FrameMaps]:
        street = {"city": examples.CITY, "seed": examples.SEED, "num_frames": num_frames}
        for maps in sample_world.render_maps(**street, width=WIDTH, height=HEIGHT):
            drawn.append(model.kind.draw(maps))
            yield maps

    for rgb in model.generate(render()):
        yield np.hstack([drawn.popleft(), rgb])
