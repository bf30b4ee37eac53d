"""Tests whether the phases of a training fit into the GPU's memory, and which of them need gradient checkpointing."""

import gc
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass, field
from itertools import accumulate, pairwise
from math import inf
from typing import Any

import pandas as pd
import torch
from torch.nn.modules.module import register_module_forward_pre_hook

from pipeline import params
from pipeline.errors import InputError, exceeds_cuda_index, is_out_of_memory, with_unit
from pipeline.maps.conditions.maps import MapKind
from pipeline.runtime import gpu_checks
from pipeline.runtime.progress import slow_work, track
from pipeline.runtime.user_code import OwnCodeFailed
from pipeline.training.blank_steps import repeated_step
from pipeline.training.devices import Devices
from pipeline.training.windows import window_size

MAX_SHARE = 0.75
"""`checkpointing: auto` turns it off if tensors take less of the GPU's memory. CUDA and fragmentation need the rest."""
OVERHEAD_SHARE = 0.15
"""The allocator may take this much more than a probe's tensors, for fragmentation and cuDNN's workspaces."""
SPARE_BYTES = 500_000_000
"""Stays free in every probe, for what CUDA, cuDNN and NCCL allocate themselves."""

MeasureShare = Callable[[params.Train, int, float], float]
"""Takes late steps with these settings, of the phase with this number. Returns the share of memory that they need.
It may raise an out-of-memory error once they need more than the given share."""


def measure_on_gpu(clips: pd.DataFrame, kind: MapKind, devices: Devices, **options: Any) -> MeasureShare:
    """`options` are those of `repeated_step` that choose the network."""
    options |= {"max_frames": int(clips["num_frames"].median()), "processes": devices.world_size}

    def measure(p: params.Train, phase: int, max_share: float) -> float:
        size, total = window_size(p, clips), torch.cuda.get_device_properties(devices.device).total_memory

        def stop_at_limit(*_: object) -> None:
            if torch.cuda.memory_allocated() > max_share * total:
                raise torch.OutOfMemoryError

        p = p.model_copy(update={"compile": False})
        hook = register_module_forward_pre_hook(stop_at_limit) if max_share < inf else nullcontext()
        with hook, without_autotuning(), _allocator_limit(max_share + OVERHEAD_SHARE):
            take = repeated_step(p, kind, size, devices.device, phase=phase, with_diagnostics=True, **options)
            take()
            torch.cuda.reset_peak_memory_stats()
            take()  # with the state that the first step gave to the optimizers
        return torch.cuda.max_memory_allocated() / total

    return measure


def without_autotuning() -> AbstractContextManager[None]:
    """Saves the seconds that cuDNN takes to try its algorithms for each new shape.

    Its choices are cached by all flags except `benchmark`. So TF32 is off, too, or later steps would reuse them.
    """
    return torch.backends.cudnn.flags(enabled=True, benchmark=False, allow_tf32=False)


@contextmanager
def _allocator_limit(share: float) -> Iterator[None]:
    """Makes PyTorch's allocator fail above this share of the current GPU, and before the GPU is full."""
    before = torch.cuda.get_per_process_memory_fraction()
    free, total = torch.cuda.mem_get_info()
    usable = max(0, free + torch.cuda.memory_reserved() - SPARE_BYTES)
    torch.cuda.set_per_process_memory_fraction(min(before, share, usable / total))
    try:
        yield
    finally:
        torch.cuda.set_per_process_memory_fraction(before)


@dataclass(frozen=True)
class MemoryProbe:
    """All processes must call the same methods, and get the same answers."""

    measure: MeasureShare
    devices: Devices
    done: int = 0
    """The number of finished steps. Only phases with later ones are probed."""
    section: str = "train"
    """The section of params.yaml that has the batch size."""
    shares: dict[int, float] = field(default_factory=dict)
    """By phase, the share of the GPU's memory that its last probe has needed."""

    def phases_without_checkpointing(self, p: params.Train) -> list[int]:
        """Returns the phases in which `checkpointing: auto` turns it off, counted from 0."""
        if p.checkpointing != "auto":
            return []
        plain = p.model_copy(update={"checkpointing": False})
        phases = self._remaining(p, "choosing the phases that need checkpointing")
        return [phase for phase in phases if self._share(plain, phase, MAX_SHARE) < MAX_SHARE]

    def refuse_too_large(self, p: params.Train, fitting: Iterable[int] = ()) -> None:
        """Raises InputError if a phase runs out of memory. The message names settings that fit, if any do.

        `fitting`: phases that need no probe.
        """
        p, skipped = p.model_copy(update={"checkpointing": bool(p.checkpointing)}), set(fitting)
        too_large = self._first_too_large(p, skipped)
        if too_large is None:
            return
        problem = f"phase {too_large + 1} of {len(p.phases())} needs more memory than the GPU has"
        changes: dict[str, Any] = {}
        for name, value in self._remedies(p).items():
            if _change_settings(p, {name: value}) == p:
                continue
            changes[name] = value
            if self._first_too_large(_change_settings(p, changes), skipped) is None:
                raise InputError(f"{problem}; it fits with {self._describe(changes, p)}")
        frames = "train.refiner.crop, crops or coarse_side" if p.refiner else "clips"
        windows = ", or a smaller train.window_frames" if self.section == "train" else ""
        raise InputError(f"{problem}: try smaller {frames}{windows}")

    def _remedies(self, p: params.Train) -> dict[str, Any]:
        """Returns settings that need less memory, the cheapest first."""
        precision = gpu_checks.half_precision() if self.devices.device.type == "cuda" else "bfloat16"
        can_checkpoint = p.generator.norm != "batch"
        return {"checkpointing": can_checkpoint, "precision": precision, "batch_size": self.devices.world_size}

    def _describe(self, changes: dict[str, Any], p: params.Train) -> str:
        text = ", ".join(
            f"{self.section if name == 'batch_size' else 'train'}.{name} {str(value).lower()}"
            for name, value in changes.items()
        )
        if "batch_size" in changes and p.earlier_phases and self.section == "train":
            text += " (also in train.earlier_phases)"
        if self.done and not changes.keys() <= p.not_in_key:
            text += f". That discards the {with_unit(self.done, 'saved step')}: more or larger GPUs keep them"
        return text

    def _first_too_large(self, p: params.Train, skipped: set[int]) -> int | None:
        phases = self._remaining(p, "probing the GPU memory of each phase")
        return next((phase for phase in phases if phase not in skipped and self._share(p, phase) == inf), None)

    def _remaining(self, p: params.Train, title: str) -> Iterable[int]:
        bounds = enumerate(pairwise(accumulate((phase.steps for phase in p.phases()), initial=0)))
        phases = [number for number, (before, end) in bounds if max(before, self.done) < min(end, p.last_step)]
        return track(phases, title if self.devices.is_main else "", len(phases))

    def _share(self, p: params.Train, phase: int, max_share: float = inf) -> float:
        """Returns the largest share of memory that the phase needs on any GPU, or infinity if it does not fit."""
        self.shares[phase] = self.devices.max(_measured_or_infinite(self.measure, p, phase, max_share))
        return self.shares[phase]


def _change_settings(p: params.Train, changes: dict[str, Any]) -> params.Train:
    """Changes the settings of all phases."""
    phase_changes = {name: value for name, value in changes.items() if name in params.PhaseSettings.model_fields}
    return p.with_phases(lambda _: phase_changes).model_copy(update=changes)


@slow_work()
def _measured_or_infinite(measure: MeasureShare, p: params.Train, phase: int, max_share: float) -> float:
    try:
        return measure(p, phase, max_share)
    except OwnCodeFailed as error:
        raise InputError(
            f"{error} (in the memory probe, whose frames and maps are blank: the code must accept them)"
        ) from None
    except Exception as error:
        if not (is_out_of_memory(error) or exceeds_cuda_index(error)):
            raise
        return inf
    finally:
        gc.collect()  # some networks refer to themselves
        torch.cuda.empty_cache()  # does nothing without a GPU
