"""Generates videos on CpuAsGpu, with and without CUDA graphs: see `gpu_path.frames`."""

import json
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest import mock

import numpy as np
import torch

from models.image_generator import FrameByFrame
from models.reference_generator import ReferenceGenerator
from models.refiner import RefinedGenerator, Refiner
from models.video_generator import VideoGenerator
from pipeline.__main__ import main
from pipeline.inference import frame_maker, segments
from pipeline.inference.folder import PREPROCESSING_FILE
from pipeline.inference.generator import save_generator
from pipeline.inference.loading import open_networks
from pipeline.inference.segments import InferenceState, MapStream, WorkFolder
from pipeline.io import video
from pipeline.io.recording import read_video
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.preprocessing import Preprocessing
from pipeline.preprocessing.backends.edges import canny
from pipeline.runtime import tuning
from pipeline.runtime.tuning import Tuning, TuningChoice
from tests import fake_gpu, fake_graphs
from tests.support.video_frames import pan

FRAMES = [rgb[:48, :64].copy() for rgb in pan(12)]
MAPS = [{"edge": canny.build()(rgb)} for rgb in FRAMES]
CUT = 6
SIZES = {"map_channels": 1, "width": 4, "downsamplings": 1, "blocks": 1}


def save_model(name: str) -> Path:
    torch.manual_seed(0)
    if name == "reference":
        arguments, refiner = SIZES, Refiner(map_channels=1, width=4, reference=True)
        network: Any = RefinedGenerator(ReferenceGenerator(**arguments), refiner, coarse_side=24)
    else:
        arguments = SIZES | {"fine_blocks": 1, "scales": 1, "past_frames": 2, "foreground": False, "warping": True}
        arguments |= {"architecture": "unet", "flow_from_maps": True}
        network = VideoGenerator(**arguments)
    for weight in network.parameters():
        weight.data += 0.05 * torch.randn_like(weight)  # some layers start at 0
    save_generator(Path(name), network, arguments, MapKind(EdgeCondition()))
    return Path(name)


@contextmanager
def replaying(found: dict[str, Any]) -> Iterator[None]:
    """Runs the check in this process, but uses graphs although they are no faster here. Adds the counts to `found`."""

    def choose(check: tuning.Check, _title: str, memory: Any) -> TuningChoice:
        memory()
        with mock.patch.object(tuning, "MIN_SPEEDUP", 1000):
            found["remarks"] = [*replace(check, repeats=1).choices()][-1].remarks
        fake_graphs.COUNTS.clear()
        return TuningChoice(replace(check.allowed, compiled=False))

    with mock.patch.multiple(tuning, choose=choose, MIN_REPEATS=1):
        yield
    found |= fake_graphs.COUNTS


def _in_segments(model: Any, *, resumes: bool) -> list[np.ndarray]:
    """With `resumes`, each segment starts from the saved state."""
    stream = MapStream(len(MAPS), lambda state: ((MAPS[t], t == CUT) for t in range(state.num_frames, len(MAPS))))
    frames, state, work = [], InferenceState(0), WorkFolder(Path())
    while len(frames) < len(MAPS):
        frames += next(model.generate_segments(stream, state))
        if resumes:
            work.save("state", state)
            state = work.load("state")
    return frames


@contextmanager
def _noting_waits(launched_meanwhile: list[int]) -> Iterator[None]:
    """For each wait, notes how many frames were launched after the one that it waits for."""
    events: list[fake_gpu.ClockEvent] = []
    with mock.patch.multiple(
        fake_gpu.ClockEvent,
        record=lambda event, _stream: events.append(event),
        synchronize=lambda event: launched_meanwhile.append(len(events) - 1 - events.index(event)),
    ):
        yield


def compare_videos() -> Iterator[dict[str, Any]]:
    for name in ("warping", "reference"):
        plain, tuned = (open_networks(save_model(name), "maps", "cuda") for _ in range(2))
        if name == "reference":
            plain, tuned = (
                model.with_reference({0: FRAMES[0], CUT: FRAMES[CUT], 9: 255 - FRAMES[9]}) for model in (plain, tuned)
            )
        found: dict[str, Any] = {"what": name, "launched_meanwhile": []}
        with mock.patch.object(segments, "SEGMENT_FRAMES", 4):
            expected = _in_segments(plain, resumes=False)
            with replaying(found), _noting_waits(found["launched_meanwhile"]):
                frames = _in_segments(tuned, resumes=True)
        yield found | {"are_equal": _are_equal(frames, expected)}


def compiled_segments(*, at_first: bool) -> list[bool]:
    """Each segment is resumed by a new model. Returns whether its last frame is compiled.

    The check of the first segment chooses `at_first`, and the later ones would choose the opposite.
    """
    stream = MapStream(len(MAPS), lambda state: ((MAPS[t], t == CUT) for t in range(state.num_frames, len(MAPS))))
    state, work, compiled = InferenceState(0), WorkFolder(Path()), []

    def choose(check: tuning.Check, *_: Any) -> TuningChoice:
        return TuningChoice(Tuning(compiled=check.allowed.compiled and at_first != bool(compiled)))

    with (
        mock.patch.multiple(tuning, choose=choose, MIN_REPEATS=1),
        mock.patch.object(segments, "SEGMENT_FRAMES", 4),
        mock.patch.object(frame_maker, "compiling") as compiling,
    ):
        compiling.return_value = nullcontext()
        while state.num_frames < len(MAPS):
            list(next(open_networks(save_model("warping"), "maps", "cuda").generate_segments(stream, state)))
            compiled.append(compiling.call_args.kwargs["enabled"])
            work.save("state", state)
            state = work.load("state")
    return compiled


def compare_stream() -> dict[str, Any]:
    """Gives tensors on the GPU to a stream."""
    plain, tuned = (open_networks(save_model("warping"), "maps", "cuda") for _ in range(2))
    for model in (plain, tuned):  # it makes the first two frames of each shot
        torch.manual_seed(0)
        network = FrameByFrame(**SIZES, local_blocks=0).to("cuda")
        model.image_generator = SimpleNamespace(network=network, kind=model.kind)
    expected = [*map(plain.stream(), MAPS[:CUT]), *map(plain.stream(), MAPS[CUT:])]
    stream, found, frames = tuned.stream(), {"what": "stream"}, []
    with replaying(found):
        frames.append(stream(torch.from_numpy(MAPS[0]["edge"]).cuda()))
        with mock.patch.object(fake_gpu, "_moved", wraps=fake_gpu._moved) as moved:
            for t in range(1, len(MAPS)):
                if t == CUT:
                    stream.reset()
                frames.append(stream(torch.from_numpy(MAPS[t]["edge"]).cuda()))
    found["downloads"] = sum(call.args[0] == "cpu" or "cpu" in map(str, call.args[2:]) for call in moved.call_args_list)
    found["devices"] = sorted({str(frame.device) for frame in frames})
    return found | {"are_equal": _are_equal([frame.cpu().numpy() for frame in frames], expected)}


def compare_command() -> dict[str, Any]:
    """Runs `synthesize --video` with extraction in a thread and graphs, and with neither."""
    stages = {"edges": {"backend": "canny", "options": {}, "carry": 2, "missing": "cut", "smooth": 1.0}}
    preprocessing = Preprocessing(width=64, height=48, face_crop=None, stages=stages)
    (save_model("warping") / PREPROCESSING_FILE).write_text(json.dumps(preprocessing.model_dump()))
    video.write_mp4(Path("in.mp4"), FRAMES, "25/1", 10)

    def run(name: str) -> list[np.ndarray]:
        with mock.patch.object(segments, "SEGMENT_FRAMES", 4):
            main(f"synthesize --model warping --video in.mp4 --out {name}.mp4 --lossless {name} --device cuda".split())
        return [*read_video(name)]

    with mock.patch.object(WorkFolder, "one_ahead", lambda _work, prepared, _device: prepared):
        expected = run("plain")
    with replaying(found := {"what": "command"}):
        frames = run("tuned")
    return found | {"are_equal": _are_equal(frames, expected)}


def _are_equal(frames: list[np.ndarray], expected: list[np.ndarray]) -> bool:
    assert len(expected) == len(MAPS) and np.std(expected) > 10
    return np.array_equal(frames, expected)
