"""Runs the exported model with numpy and onnxruntime alone: `python run_model.py` makes the frames of the example,
example.npy.
"""

import json
import os
import zlib
from pathlib import Path
from time import perf_counter

import numpy as np
import onnxruntime


class Model:
    """`frame` makes the next frame of a video from its maps, which model.json describes.

    Set `state = {}` to begin a new video.
    """

    def __init__(self, folder: Path) -> None:
        options = onnxruntime.SessionOptions()
        # between frames, leave the cores to other programs
        options.add_session_config_entry("session.force_spinning_stop", "1")
        # by default, each thread is bound to a core, even if the browser is busy on it
        if (cores := os.cpu_count() or 1) <= 4:
            options.intra_op_num_threads = cores
        self.about = json.loads((folder / "model.json").read_text())
        self.steps = [onnxruntime.InferenceSession(folder / name, options) for name in self.about["steps"]]
        self.state: dict[str, np.ndarray] = {}

    def frame(self, **maps: np.ndarray) -> np.ndarray:
        step = self.steps[1 if self.state else 0]  # the first frame of a video has a network of its own
        rgb, *state = step.run(None, {**maps, **self.state})
        self.state = {
            output.name.removeprefix("next_"): value
            for output, value in zip(step.get_outputs()[1:], state, strict=True)
        }
        return rgb


def stored(folder: Path, name: str, about: dict) -> np.ndarray:
    """Reads an array of the description `about`, for example the maps of the example."""
    return np.frombuffer(zlib.decompress((folder / f"{name}.bin").read_bytes()), about["type"]).reshape(
        about["count"], *about["shape"]
    )


if __name__ == "__main__":
    here = Path(__file__).parent
    model = Model(here)
    maps = {name: stored(here, name, about) for name, about in model.about["inputs"].items()}
    look = {"looks": maps.pop("looks")[0]} if "looks" in maps else {}
    start = perf_counter()
    frames = [model.frame(**dict(zip(maps, now, strict=True)), **look) for now in zip(*maps.values(), strict=True)]
    np.save("example.npy", frames)
    print(
        f"example.npy has {len(frames)} frames, made at {len(frames) / (perf_counter() - start):.1f} frames per second"
    )
