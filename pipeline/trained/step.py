"""One step of a trained generator as a network of its own: maps and state in, frame and new state out.

The maps have the form in which the stages store them, so that whoever runs the step needs no code of this project.
"""

from typing import Any

import numpy as np
import torch
from jaxtyping import UInt8
from torch import Tensor, nn

from models.maps import instance_edges
from models.video_generator import State, VideoGenerator
from pipeline.conditions.maps import MapKind
from pipeline.conditions.tensors import foreground_of, network_input
from pipeline.errors import InputError
from pipeline.trained.generator import TrainedGenerator
from pipeline.trained.looks import VARIANTS


class Step(nn.Module):
    """`first`: for the first frame of a video, which has no state."""

    def __init__(self, generator: TrainedGenerator, *, first: bool) -> None:
        super().__init__()
        if not isinstance(generator.network, VideoGenerator):
            raise InputError(f"only vid2vid's own generator can be played, not {type(generator.network).__name__}")
        self.network = generator.network
        self.kind, self.first = generator.kind, first
        self.maps, self.has_looks = map_names(generator.kind), self.network.encoder is not None

    def inputs(self) -> list[str]:
        return [*self.maps, *(["looks"] if self.has_looks else []), *([] if self.first else self.state())]

    def state(self) -> list[str]:
        """The names of the tensors that one step hands to the next."""
        if self.network.each_alone:
            return []
        return [f"past_{name}" for name in [*self.maps, *(f"frames_{scale}" for scale in range(len(self.network.scales)))]]

    def forward(self, *inputs: Tensor) -> tuple[UInt8[Tensor, "h w 3"], *tuple[Tensor, ...]]:
        given, past = dict(zip(self.inputs(), inputs, strict=True)), self.network.past_frames
        window = {
            # The first frame has no previous maps, so its own are repeated.
            name: given[name][None].repeat(past + 1, *[1] * given[name].ndim)
            if self.first
            else torch.cat([given[f"past_{name}"], given[name][None]])
            for name in self.maps
        }
        channels = network_input(_tensors(self.kind, window, given.get("looks")), self.kind)
        foreground = foreground_of(channels[-1:], self.kind) if self.network.foreground else None
        frames = None if self.first else tuple(given[name] for name in self.state()[len(self.maps) :])
        frame, state = self.network.step(channels[None], foreground, State(frames))
        rgb = ((frame.image[0] + 1) * 127.5).round().clamp(0, 255).to(torch.uint8).movedim(0, -1)
        return rgb, *([] if self.network.each_alone else [*(maps[1:] for maps in window.values()), *(state.past or ())])


class StepByStep:
    """Makes the same frames as an exported model (run_model.py), but with PyTorch: more slowly, and at once."""

    def __init__(self, generator: TrainedGenerator, about: dict[str, Any]) -> None:
        """`about` is the description of the model, model.json."""
        self.about = about
        self.steps = [Step(generator, first=first) for first in (True, False)]
        self.state: dict[str, np.ndarray] = {}

    def frame(self, **maps: np.ndarray) -> np.ndarray:
        step, given = self.steps[1 if self.state else 0], {**maps, **self.state}
        with torch.inference_mode():
            rgb, *state = step(*(torch.tensor(given[name]) for name in step.inputs()))
        self.state = {name: value.numpy() for name, value in zip(step.state(), state, strict=True)}
        found: np.ndarray = rgb.numpy()
        return found


def map_names(kind: MapKind) -> list[str]:
    return [
        name for name, there in (("label", kind.palette), ("instance", kind.instances), ("edge", kind.edges), ("pose", kind.pose)) if there
    ]


def _tensors(kind: MapKind, window: dict[str, Tensor], looks: Tensor | None) -> dict[str, Tensor]:
    """Does what `maps_as_tensors` and `Looks.of` do, with tensors."""
    found = {"label": window["label"]} if "label" in window else {}
    found |= {name: window[name].movedim(-1, 1) for name in ("edge", "pose") if name in window}
    if "instance" in window:
        found["instance_edge"] = instance_edges(window["instance"]).to(torch.uint8)
    if looks is not None:
        ids = window["label"].long().clamp(max=kind.num_labels) * VARIANTS + window["instance"] % VARIANTS
        found["appearance"] = looks[ids].movedim(-1, 1)
    return found
