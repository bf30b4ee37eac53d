"""Times the command `synthesize`, the stage and the Python API, each against a bare loop around the same model.

The model has the default generator for edges, with random weights. Imports and loading are not timed.
The bare loop decodes, extracts the edges and generates. For the stage, which has its maps, it only generates.
"""

import argparse
import json
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import chdir, redirect_stdout
from itertools import cycle, islice
from pathlib import Path
from tempfile import TemporaryDirectory

import av
import cv2
import numpy as np
import torch

import vid2vid
from benchmarks.measure import PARAMS, median_seconds, print_table
from models.video_generator import State, VideoGenerator
from pipeline import params
from pipeline.cli.main import main as run_command
from pipeline.inference.folder import PREPROCESSING_FILE
from pipeline.inference.generator import TrainedGenerator, save_generator
from pipeline.inference.model import StoredClip
from pipeline.io import arrays, video
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.maps import MapKind, Maps
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.params.file import load
from pipeline.preprocessing.backends.edges import canny
from pipeline.runtime import determinism
from pipeline.training.networks import generator_arguments

MODEL, VIDEO, CLIP = Path("model"), Path("in.mp4"), Path("clip")


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.frame_loop", description=__doc__)
    parser.add_argument("video", type=Path, help="any footage; it is played back and forth")
    parser.add_argument("--frames", type=int, nargs="+", default=[100, 3000])
    parser.add_argument("--size", default="336x192", help="WIDTHxHEIGHT; by default, that of the recipe for a CPU")
    parser.add_argument("--rounds", type=int, default=3, help="for 100 frames; longer videos get fewer")
    arguments = parser.parse_args()
    width, height = map(int, arguments.size.split("x"))
    footage = [
        cv2.resize(rgb, (width, height), interpolation=cv2.INTER_AREA)
        for rgb in islice(video.frames(arguments.video), 200)
    ]
    determinism.make_reproducible("cpu", load(PARAMS).machine.threads)
    rows = (row for number in arguments.frames for row in compare(footage, number, arguments.rounds))
    print_table(["frames", "interface", "time", "bare loop", "times as long"], rows)


def compare(footage: list[np.ndarray], num_frames: int, rounds: int) -> Iterator[list[str]]:
    with TemporaryDirectory() as folder, chdir(folder), redirect_stdout(sys.stderr):
        edges = _write_inputs(islice(cycle(footage + footage[::-1]), num_frames), footage[0].shape)
        model = vid2vid.load(MODEL)
        clip = StoredClip(CLIP, Maps.in_folder(CLIP), Path(), Path(), None)
        p = load(PARAMS).default_section(params.Synthesize)
        sides: dict[str, Callable[[], object]] = {
            "bare": lambda: _bare_loop(model.generator, _extracted()),
            "the command": lambda: run_command(f"synthesize --model {MODEL} --video {VIDEO} --out out.mp4".split()),
            "Python": lambda: sum(1 for _ in model.translate(VIDEO)),
            "bare with maps": lambda: _bare_loop(model.generator, edges),
            "the stage": lambda: model.write_clip(clip, Path(), p, {}),
        }
        seconds = (
            median_seconds(sides, rounds) if num_frames <= 300 else {name: _once(one) for name, one in sides.items()}
        )
    for name, bare in {"the command": "bare", "Python": "bare", "the stage": "bare with maps"}.items():
        yield [
            str(num_frames),
            name,
            f"{seconds[name]:.1f} s",
            f"{seconds[bare]:.1f} s",
            f"{seconds[name] / seconds[bare]:.2f}",
        ]


def _once(work: Callable[[], object]) -> float:
    start = time.perf_counter()
    work()
    return time.perf_counter() - start


def _write_inputs(frames: Iterable[np.ndarray], shape: tuple[int, ...]) -> list[np.ndarray]:
    """Writes the model, the video and a clip of it. Returns its edges."""
    kind, defaults = MapKind(EdgeCondition()), load(PARAMS)
    arguments = generator_arguments(defaults.default_section(params.Train), kind)
    save_generator(MODEL, VideoGenerator(**arguments), arguments, kind)
    stages = {"edges": defaults.default_section(params.Edges).model_dump() | {"backend": "canny"}}
    preprocessing = Preprocessing(width=shape[1], height=shape[0], face_crop=None, stages=stages)
    (MODEL / PREPROCESSING_FILE).write_text(json.dumps(preprocessing.model_dump()))
    video.write_mp4(VIDEO, frames, "25/1", 18)
    edges = [*_extracted()]
    CLIP.mkdir()
    about = {"clip": "clip", "sequence": "clip", "split": "test", "frames_per_second": "25/1", "first_frame": 0}
    arrays.write(CLIP / "frames.zip", about)
    arrays.write(CLIP / "edges.zip", {}, edge=edges)
    return edges


def _extracted() -> Iterator[np.ndarray]:
    extract = canny.build()
    with av.open(str(VIDEO)) as container:
        yield from (extract(frame.to_ndarray(format="rgb24")) for frame in container.decode(video=0))


@torch.inference_mode()
def _bare_loop(generator: TrainedGenerator, edges: Iterable[np.ndarray]) -> None:
    network, state, window = generator.network, State(None), list[torch.Tensor]()
    for edge in edges:
        now = torch.from_numpy(edge).movedim(-1, 0) / 255
        window = [*window[1:], now] if window else [now] * (network.past_frames + 1)
        frame, state = network.step(torch.stack(window)[None], None, state)
        ((frame.image[0] + 1) * 127.5).round().clamp(0, 255).byte().movedim(0, -1).contiguous().numpy()


if __name__ == "__main__":
    main()
