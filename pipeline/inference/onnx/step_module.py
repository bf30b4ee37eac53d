"""One step of a trained generator as a network of its own: maps and state in, frame and new state out.

The maps have the form in which the stages store them, so that whoever runs the step needs no code of this project.
"""

from dataclasses import replace
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

from models.refiner import RefinedGenerator
from models.video_generator import State, VideoGenerator
from pipeline.errors import InputError
from pipeline.inference.generator import TrainedGenerator
from pipeline.inference.step import LOOKS, advance, forward_input, next_window


class StepModule(nn.Module):
    """The step as a module that can be exported."""

    def __init__(self, generator: TrainedGenerator, *, first: bool, opener: nn.Module | None = None) -> None:
        """`first`: for the first frame of a video, which has no state. `opener`: an image generator makes the frame."""
        super().__init__()
        self.network, self.opener = generator.network, opener
        is_refined = isinstance(self.network, RefinedGenerator)
        inner = self.network.coarse if is_refined else self.network
        if not isinstance(inner, VideoGenerator | None):
            raise InputError(f"only vid2vid's own generator can be played or exported, not {type(inner).__name__}")
        self.num_scales = 0 if inner is None or inner.each_alone else len(inner.scales)
        self.has_refiner = is_refined and self.network.refiner is not None
        self.kind, self.first = generator.kind, first
        self.maps = [condition.name for condition in generator.kind]
        self.has_appearances = generator.has_appearances

    def inputs(self) -> list[str]:
        names = list(self.maps)
        if self.has_appearances:
            names.append("looks")
        return names if self.first else names + self.state()

    def state(self) -> list[str]:
        """Returns the names of the tensors that one step hands to the next."""
        if self.network.each_alone:
            return []
        frames = [f"frames_{scale}" for scale in range(self.num_scales)] + ["refined"] * self.has_refiner
        return [f"past_{name}" for name in [*self.maps, *frames]]

    def forward(self, *inputs: Tensor) -> tuple[Tensor, ...]:
        """Returns the frame, as uint8 `h w 3`, and the next state."""
        given = dict(zip(self.inputs(), inputs, strict=True))
        past = None if self.first else {name: given[f"past_{name}"] for name in self.maps}
        frames = [] if self.first else [given[f"past_frames_{scale}"] for scale in range(self.num_scales)]
        state = State(tuple(frames) or None, given.get("past_refined"))
        now = {name: given[name] for name in self.maps}
        if self.opener:
            window, (rgb, state) = next_window(self.network, now, past), self._open(self.opener, now, state)
        else:
            looks = {LOOKS: given["looks"]} if self.has_appearances else {}
            rgb, window, state = advance(self.network, self.kind, now | looks, past, state)
        if self.network.each_alone:
            return (rgb,)
        kept = [*(state.past or ())][: self.num_scales] + ([] if state.refined is None else [state.refined])
        return rgb, *(maps[1:] for maps in window.values()), *kept

    def _open(self, opener: nn.Module, maps: dict[str, Tensor], state: State) -> tuple[Tensor, State]:
        """Generates a frame from its maps alone, and appends it to the state."""
        channels = forward_input(opener, self.kind, {name: values[None] for name, values in maps.items()})
        levels = ((opener(channels[None]).image + 1) * 127.5).round().clamp(0, 255)
        begun = self.network.start((levels / 127.5 - 1).repeat(1, self.network.past_frames, 1, 1, 1))
        if state.past:
            pairs = zip(state.past, begun.past, strict=True)
            begun = replace(begun, past=tuple(torch.cat([old[:, 1:], new[:, -1:]], dim=1) for old, new in pairs))
        return levels[0, 0].movedim(0, -1).to(torch.uint8), begun


class StepByStep:
    """Makes the same frames as an exported model (run_model.py), but with PyTorch: more slowly, and at once."""

    def __init__(self, generator: TrainedGenerator, about: dict[str, Any]) -> None:
        """Wraps the generator. `about` is the description of the model, model.json."""
        self.about = about
        self.steps = [StepModule(generator, first=first) for first in (True, False)]
        self.state: dict[str, np.ndarray] = {}

    def frame(self, **maps: np.ndarray) -> np.ndarray:
        module, given = self.steps[1 if self.state else 0], {**maps, **self.state}
        with torch.inference_mode():
            rgb, *state = module(*(torch.tensor(given[name]) for name in module.inputs()))
        self.state = {name: value.numpy() for name, value in zip(module.state(), state, strict=True)}
        frame: np.ndarray = rgb.numpy()
        return frame
