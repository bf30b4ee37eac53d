"""Runs a generator's step on its device. A GPU compiles and replays it, if a check shows a gain."""

from collections import Counter
from collections.abc import Callable
from copy import deepcopy
from dataclasses import dataclass, replace
from functools import partial
from time import perf_counter
from typing import Any

import torch
from torch import Tensor, nn

from models.compilation import compiling
from models.frame_generator import AUTOCAST
from models.generator import MotionBranch
from models.video_generator import State
from pipeline.errors import one_line
from pipeline.inference.step import Given, Window, advance
from pipeline.maps.conditions.maps import MapKind
from pipeline.params.file import load_or_released
from pipeline.runtime import tuning
from pipeline.runtime.cuda_graphs import Graphs, map_tensors
from pipeline.runtime.progress import notice, slow_work
from pipeline.runtime.tuning import PLAIN, Check, Tuning, WorkResult

MIN_COMPILED_SECONDS = 240
"""Compiling a frame and checking it take about two minutes, and can save two thirds of the time."""
RECHECK_FACTOR = 10
"""The check is repeated for this many times as many frames, which may repay compiling."""
WARM_UP_FRAMES = 3
"""The first has no past, the second is compiled, and the third is captured."""
COMPARED_FRAMES = 5
SHIFT = 13
"""In pixels: how far the maps move from one compared frame to the next."""


@dataclass(frozen=True)
class Pace:
    """How the frames of a video are asked for."""

    num_frames: int = 0
    """How many are still to come; 0 if that is unknown."""
    compiles: bool = True
    """Whether they may wait for the compiler, if they are enough to repay it."""
    is_live: bool = False
    """Whether the next maps may depend on this frame. Nothing is then read ahead."""
    keeps_on_device: bool = False
    """Whether the frames are tensors, and not arrays."""


class FrameMaker:
    """Has no state of a video, so all videos and streams of a model share it, with its graphs."""

    def __init__(
        self, network: Any, kind: MapKind, device: str, reopen: Callable[[], FrameMaker] | None = None
    ) -> None:
        """`reopen` loads the same model in another process, for the check. Without it, nothing is tuned."""
        self.kind, self.device, self._reopen = kind, torch.device(device), reopen
        self._dtype = _autocast_type(network, self.device)
        self.network: Any = (
            _with_cast_weights(network, self._dtype) if self._dtype and network.is_replayable else network
        )
        self._tunings: dict[tuple[torch.Size, ...], Tuning] = {}
        self._checked: dict[tuple[torch.Size, ...], int] = {}
        """Both are by the shapes of the maps. The second has the frames for which compiling was considered."""
        self._graphs: Graphs | None = None
        self._num_made = Counter[tuple[torch.Size, ...]]()

    def prepare(self, given: Given, pace: Pace, was_compiled: bool | None = None) -> bool:
        """Tunes frames like this one, and returns whether they are compiled.

        Compiled frames are rounded differently. So a video that has begun stays as it `was_compiled`.
        """
        if not (self._reopen and self.device.type == "cuda" and self.network.is_replayable):
            return False
        self._choose(self._reopen, given, pace if was_compiled is None else replace(pace, compiles=False))
        chosen = self._tunings.get(_shapes(given), PLAIN)
        if was_compiled is not None and was_compiled != chosen.compiled:
            with slow_work():
                self.tune(given, replace(chosen, compiled=was_compiled), has_fallback=True)
        return self._tunings.get(_shapes(given), PLAIN).compiled

    def _choose(self, reopen: Callable[[], FrameMaker], given: Given, pace: Pace) -> None:
        """Runs the check once there are enough frames like this one. They may belong to several videos."""
        shapes, may_compile = _shapes(given), pace.compiles and pace.num_frames > 0
        if (repeats := self._num_made[shapes] + pace.num_frames) < tuning.MIN_REPEATS:
            return
        considered = repeats if may_compile else 1
        if considered < RECHECK_FACTOR * self._checked.get(shapes, 0) or self._tunings.get(shapes, PLAIN).compiled:
            return
        self._checked[shapes] = considered
        allowed = PLAIN if load_or_released().machine.tuning == "off" else Tuning(compiled=may_compile, replayed=True)
        work = partial(make_frames, reopen, {name: x.cpu() for name, x in given.items()})
        check = Check(work, repeats, PLAIN, allowed, self.device.index or 0, MIN_COMPILED_SECONDS)
        choice = tuning.choose(check, "tuning", partial(self._plain_memory, given))
        if choice.remarks:
            notice(f"frames are generated with {choice.tuning}: {'; '.join(choice.remarks)}")
        with slow_work():
            self.tune(given, choice.tuning, has_fallback=True)

    def _plain_memory(self, given: Given) -> int:
        """Returns the bytes that frames like this one need. The peak must not be reset: it is that of the stage."""
        tuning.release_memory()
        before = torch.cuda.memory_reserved(self.device)
        self.tune(given, PLAIN)
        return torch.cuda.memory_reserved(self.device) - before

    def tune(self, given: Given, chosen: Tuning, *, has_fallback: bool = False) -> tuple[Window | None, State]:
        """Compiles and captures now, so that no later frame waits for that. Returns the state after the warm-up."""
        self._tunings[_shapes(given)], window, state = chosen, None, State(None)
        try:
            for _ in range(WARM_UP_FRAMES):
                _, window, state = self(given, window, state)
        except Exception as error:
            if not has_fallback or chosen == PLAIN:
                raise
            notice(f"a frame has failed with {chosen} ({one_line(error)}), so tuning is turned off")
            self._tunings[_shapes(given)], self._graphs = PLAIN, None
        return window, state

    def __call__(self, given: Given, window: Window | None, state: State, *seeds: int) -> tuple[Tensor, Window, State]:
        """Returns what `advance` does. The first frame of a shot has other shapes, and is never tuned."""
        chosen = self._tunings.get(_shapes(given), PLAIN) if window else PLAIN
        self._num_made[_shapes(given)] += bool(window)

        def run(inputs: tuple[Given, Window | None, State]) -> tuple[Tensor, Window, State]:
            if chosen.compiled:  # other strides would be compiled again, in the middle of a video
                inputs = map_tensors(lambda x: x.clone(memory_format=torch.contiguous_format), inputs)
            autocast = torch.autocast(self.device.type, self._dtype, enabled=bool(self._dtype))
            with autocast, self.network.running(*seeds), compiling(enabled=chosen.compiled):
                return advance(self.network, self.kind, *inputs)

        with torch.cuda.device(self.device if self.device.type == "cuda" else -1):
            if not chosen.replayed:
                return run((given, window, state))
            self._graphs = self._graphs or Graphs()
            return self._graphs.run(run, (given, window, state), chosen)


@torch.inference_mode()
def make_frames(reopen: Callable[[], FrameMaker], first: Given, chosen: Tuning, is_perturbed: bool) -> WorkResult:
    """Generates a few frames for the tuning check, in which the maps move sideways."""
    with torch.inference_mode(False):
        maker = reopen()
    if is_perturbed:
        tuning.perturb(maker.network.parameters(), maker._dtype)
    first = {name: x.to(maker.device) for name, x in first.items()}
    video = [{name: x.roll(SHIFT * t, dims=1) for name, x in first.items()} for t in range(1, COMPARED_FRAMES + 1)]
    window, state = maker.tune(first, chosen)
    torch.cuda.synchronize(maker.device)
    start, frames = perf_counter(), []
    for given in video:
        rgb, window, state = maker(given, window, state)
        frames.append(rgb)
    torch.cuda.synchronize(maker.device)
    seconds = (perf_counter() - start) / len(frames)
    values = torch.stack(frames).float().cpu()
    # Beside the brightness of a frame, the error of a stale map would be small.
    return WorkResult({"frames": values, "motion": values.diff(dim=0)}, seconds, torch.cuda.max_memory_reserved())


def _shapes(given: Given) -> tuple[torch.Size, ...]:
    return tuple(x.shape for x in given.values())


def _autocast_type(network: Any, device: torch.device) -> torch.dtype | None:
    """Returns None for float32, which is faster on a CPU, and on a GPU that only emulates bfloat16."""
    dtype = AUTOCAST[network.gpu_precision()] if device.type == "cuda" else None
    if dtype != torch.bfloat16:
        return dtype
    with torch.cuda.device(device):
        return dtype if torch.cuda.is_bf16_supported(including_emulation=False) else None


@torch.inference_mode(False)
def _with_cast_weights(network: nn.Module, dtype: torch.dtype) -> nn.Module:
    """Returns a copy whose convolutions have the weights that autocast would make again for each frame."""
    copy = deepcopy(network)
    in_float32 = {layer for one in copy.modules() if isinstance(one, MotionBranch) for layer in one.flow_head.modules()}
    for layer in copy.modules():
        if isinstance(layer, nn.Conv2d | nn.ConvTranspose2d) and layer not in in_float32:
            layer.to(dtype)
    return copy
