"""Runs an exported vid2vid model with numpy and onnxruntime alone.

    model = Model("FOLDER")
    rgb = model({"label": label})    # for each frame
    model.reset()                    # at each cut

`python run_model.py [PROVIDER ...]` times the model, and saves the frames of its example as example.npy.
"""

import json
import os
import sys
import zlib
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from time import perf_counter
from typing import Any

import numpy as np
import onnxruntime

from pipeline.io.plausibility import LEAST_ROAD, TELLING_CLASSES, check_unit, has_layout, share_at_bottom
from pipeline.maps.label_runs import HOLE, Runs, coarse, fill_holes, object_ids

GPU_PROVIDERS = ("CUDAExecutionProvider", "TensorrtExecutionProvider")
TIMED_FRAMES = 101
PALETTE_ADVICE = "give the channel with the classes, or export the model with the --palette of these labels"


class Model:
    """A function from the maps of one frame to that frame. model.json describes the maps."""

    def __init__(
        self, folder: str | Path, providers: Sequence[Any] | None = None, *, seed: int = 0, for_page: bool = False
    ) -> None:
        """`providers`: those of ONNX Runtime. `seed` chooses the appearance. `for_page`: leave out the refiner."""
        options = onnxruntime.SessionOptions()
        # between frames, leave the cores to other programs
        options.add_session_config_entry("session.force_spinning_stop", "1")
        # by default, each thread is bound to a core, even if the browser is busy on it
        if (cores := os.cpu_count() or 1) <= 4:
            options.intra_op_num_threads = cores
        folder, providers = Path(folder), providers or ["CPUExecutionProvider"]
        self.about = json.loads((folder / "model.json").read_text(encoding="utf-8"))
        files = (for_page and self.about.get("page_steps")) or self.about["steps"]
        sessions = {name: onnxruntime.InferenceSession(folder / name, options, providers) for name in {*files}}
        self.steps = [sessions[name] for name in files]
        wanted = providers[0] if isinstance(providers[0], str) else providers[0][0]
        if any(wanted not in step.get_providers() for step in self.steps):  # it would fall back to the CPU
            raise ValueError(f"{wanted} cannot run here; available are {onnxruntime.get_available_providers()}")
        self._device = "cuda" if wanted in GPU_PROVIDERS else "cpu"
        self._inputs = dict(self.about["inputs"])
        looks = self._inputs.pop("looks", None)
        self._looks = {"looks": stored(folder, "looks", looks)[seed % looks["count"]]} if looks else {}
        self._unjudged = {one["name"] for one in self.about.get("extra_maps", ()) if one["dtype"] != "uint8"}
        palette = self.about.get("palette") or {}
        self._may_be_mask = palette.get("has_two_classes", False)
        self._streets = palette.get("streets", {})
        """The ids of a street in the palette, and in those that users confuse with it. Empty once it is judged."""
        self.reset()

    def reset(self) -> None:
        """Begins a new shot with the next frame. Call it at a cut, or the last scene shows through."""
        self.state: dict[str, Any] = {}
        self._num_frames = 0
        self._last: list[np.ndarray] = []

    def __call__(self, maps: Any) -> np.ndarray:
        """Returns the next frame, as RGB uint8 `h w 3`. `maps` is a dictionary, or the only map that is needed."""
        return self.frame(**self.convert(maps), **self._looks)

    def convert(self, given: Any) -> dict[str, np.ndarray]:
        """Returns the inputs of the ONNX files. Raises ValueError for maps that do not fit."""
        names = [*self._inputs]
        given = given if isinstance(given, Mapping) else {names[0]: given}
        if not {*names} - {"instance"} <= {*given} <= {*names}:
            raise ValueError(f"the model needs the maps {names} (instance is optional), but has got {[*given]}")
        maps = {name: self._checked(name, np.asarray(values)) for name, values in given.items()}
        if "label" in maps:
            maps |= zip(("label", "instance"), self._labels(maps["label"], maps.get("instance")), strict=True)
        return {name: maps[name].astype(self._inputs[name]["type"], copy=False) for name in names}

    def frame(self, **inputs: np.ndarray) -> np.ndarray:
        """Runs one step on the inputs of the ONNX files. On a GPU, the state stays there."""
        self._num_frames = self._num_frames + 1 if self.state else 0
        step = self.steps[min(self._num_frames, len(self.steps) - 1) or bool(self.state)]
        binding, (frame, *outputs) = step.io_binding(), [output.name for output in step.get_outputs()]
        inputs = {name: np.ascontiguousarray(values) for name, values in inputs.items()} | self.state
        for name, value in inputs.items():
            (binding.bind_cpu_input if isinstance(value, np.ndarray) else binding.bind_ortvalue_input)(name, value)
        binding.bind_output(frame)
        for name in outputs:
            binding.bind_output(name, self._device)
        step.run_with_iobinding(binding)
        rgb, *state = (value.numpy() if value.device_name() == "cpu" else value for value in binding.get_outputs())
        self.state = {name.removeprefix("next_"): value for name, value in zip(outputs, state, strict=True)}
        return rgb

    def _checked(self, name: str, values: np.ndarray) -> np.ndarray:
        shape = tuple(self._inputs[name]["shape"])
        if shape not in (values.shape, (*values.shape, 1)) and values.shape != (*shape, 1):
            is_same_size = values.shape[:2] == shape[:2]
            remedy = "choose its channels, as in image[..., 2]" if is_same_size else "scale it, or export with --size"
            raise ValueError(f"{name} has the shape {values.shape}, but the model was exported for {shape}: {remedy}")
        extra: dict = next((one for one in self.about["extra_maps"] if one["name"] == name), {"dtype": "uint8"})
        if name in ("label", "instance"):
            if values.dtype.kind not in "iu":
                raise ValueError(f"{name} has {values.dtype}, but needs integers")
        elif extra["dtype"] == "uint8" != values.dtype:
            raise ValueError(f"{name} has {values.dtype}, but needs uint8 from 0 to 255")
        if extra.get("reverse") and not values.any():  # a frame without a map, which would be nearest everywhere
            return np.full(shape, np.nan)
        if name in self._unjudged:
            try:
                if check_unit(values, extra["low"], extra["high"], has_sky=extra["inverse"] or name != "input"):
                    self._unjudged.remove(name)
            except ValueError as error:
                raise ValueError(f"{name} {error}") from None
        return values.reshape(shape) * np.uint8(255) if name == "edge" and values.max() == 1 else values.reshape(shape)

    def _judge_palette(self, label: np.ndarray) -> None:
        fitting = {name: ids for name, ids in self._streets.items() if has_layout([label], ids["below"], ids["above"])}
        if (assumed := next(iter(self._streets))) not in fitting:
            for name in (name for name, ids in fitting.items() if share_at_bottom(label, ids["road"]) >= LEAST_ROAD):
                raise ValueError(
                    f"label shows a street in the palette {name}, but none in {assumed}: "
                    f"export the model with --palette {name}"
                )
        if len(np.unique(label)) >= TELLING_CLASSES:
            self._streets = {}

    def _labels(self, given: np.ndarray, instance: np.ndarray | None) -> list[np.ndarray]:
        palette, runs, void = self.about["palette"], Runs.of(given), self.about["void"]
        if self._streets:
            self._judge_palette(coarse(given))
        ids = [str(id_) for id_ in runs.values.tolist()]
        self._may_be_mask &= "1" not in ids
        if self._may_be_mask and ids == ["0", "255"]:
            ids = ["0", "1"]
        if unknown := [palette["unmatched"].get(id_, id_) for id_ in ids if id_ not in palette["targets"]]:
            raise ValueError(
                f"label has {', '.join(unknown)}, for which the palette {palette['name']} has no class of the model: "
                f"{PALETTE_ADVICE}"
            )
        targets = np.array([palette["targets"][id_] for id_ in ids])
        label = runs.paint(targets.astype(np.uint8))
        if instance is None:
            things = [one["id"] for one in self.about["classes"] if one["thing"]]
            objects = runs.paint(((targets + 1) * np.isin(targets, things)).astype(np.int32))
        else:
            numbers = Runs.of(instance)
            objects = numbers.paint(object_ids(numbers.values).astype(np.int32)) * (label != void)
        maps = [label, objects]
        if HOLE in targets and not fill_holes(runs.paint(targets == HOLE), coarse(label) != void, maps):
            if not self._last:
                raise ValueError(f"label has no class that the model knows: {PALETTE_ADVICE}")
            maps = self._last  # the camera is inside of an unknown object
        self._last = maps
        return maps


def stored(folder: Path, name: str, about: dict) -> np.ndarray:
    """Reads an array of the description `about`, for example the maps of the example."""
    return np.frombuffer(zlib.decompress((folder / f"{name}.bin").read_bytes()), about["type"]).reshape(
        about["count"], *about["shape"]
    )


def moving_blocks(about: dict, num_frames: int) -> Iterator[dict[str, np.ndarray]]:
    """Yields inputs of the ONNX files that show a pattern of 32 x 32 pixels."""
    ranges = {one["name"]: np.linspace(one["low"], one["high"], 9) for one in about["extra_maps"]}
    ranges |= {"label": [one["id"] for one in about["classes"]], "instance": range(9)}
    first = {}
    for name, array in about["inputs"].items():
        if name != "looks":
            height, width, *channels = array["shape"]
            shape = height // 32 + 1, width // 32 + 1, *channels
            blocks = np.random.default_rng(0).choice(ranges.get(name, (0, 0, 255)), shape).astype(array["type"])
            first[name] = blocks.repeat(32, axis=0).repeat(32, axis=1)[:height, :width]
    for t in range(num_frames):
        yield {name: np.roll(values, 2 * t, axis=1) for name, values in first.items()}


def main() -> None:
    here = Path(__file__).parent
    model, frames, milliseconds = Model(here, sys.argv[1:]), [], []
    has_example = all((here / f"{name}.bin").is_file() for name in model._inputs)
    example = {name: stored(here, name, about) for name, about in model._inputs.items() if has_example}
    video = (dict(zip(example, maps, strict=True)) for maps in zip(*example.values(), strict=True))
    for maps in video if has_example else moving_blocks(model.about, TIMED_FRAMES):
        start = perf_counter()
        rgb = model.frame(**maps, **model._looks)
        milliseconds.append(1000 * (perf_counter() - start))
        frames += [rgb] * has_example
        print(f"frame {len(milliseconds)}: {milliseconds[-1]:.0f} ms ", end="\r", file=sys.stderr)
    median, slow = np.percentile(milliseconds[1:] or milliseconds, (50, 99))
    print(f"first frame: {milliseconds[0]:.1f} ms; others: median {median:.1f} ms, 99th percentile {slow:.1f} ms")
    if has_example:
        np.save("example.npy", frames)
        print(f"example.npy has {len(frames)} frames")


if __name__ == "__main__":
    main()
