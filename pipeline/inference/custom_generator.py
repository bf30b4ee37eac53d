"""Wraps a generator that is a file of the user's project as a FrameGenerator.

docs/guide/custom-code.md states the contract that this module checks.
"""

import re
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path
from typing import Any

import torch
import torch.nn.functional as F
from jaxtyping import Float
from torch import Tensor
from torch.nn.parameter import is_lazy

from models.frame_generator import FrameGenerator
from models.generator import GeneratedFrame
from models.reference_generator import GUIDANCE_CHANNELS
from models.video_generator import Generated, State
from pipeline.errors import InputError, format_names
from pipeline.inference import extra_state
from pipeline.inference.custom_modules import build_module, describe, evaluating, own_optimizer, seeded
from pipeline.runtime import user_code


class CustomGenerator(FrameGenerator):
    """Wraps the module that `build` of a file returns.

    Training calls it with gradients. Without them, the module runs in `eval()`, and changes no random state.
    """

    has_static_graph = False

    def __init__(
        self,
        file: Path,
        map_channels: int,
        options: dict[str, Any],
        *,
        multiple: int = 1,
        seed: int = 0,
        precision: str = "float32",
        reference: bool = False,
    ) -> None:
        """Builds the module. The same `seed` gives the same one, with any random tensors that its `state_dict` lacks.

        With `reference`, the module's maps end with the channels of the guidance. Its methods may then also declare the
        argument `reference`.
        """
        super().__init__()
        self.file, self.multiple, self.takes_reference = file, multiple, reference
        self.arguments: dict[str, Any] = {"map_channels": map_channels, "options": options}
        """They are saved with the weights."""
        self.arguments |= {"multiple": multiple, "seed": seed, "precision": precision, "reference": reference}
        self.module: Any = build_module(
            file, map_channels + reference * GUIDANCE_CHANNELS, options, seed, "train.generator"
        )
        self.has_objective = hasattr(self.module, "loss")
        self._with_reference = {name for name in ("forward", "loss") if _declares_reference(self, name)}
        self.takes_unwarped = bool(self._with_reference)
        self._call_loss: Callable[..., Any] = _call_loss
        self.register_state_dict_post_hook(extra_state.encode)  # type: ignore[no-untyped-call]
        self.register_load_state_dict_pre_hook(extra_state.decode)  # type: ignore[no-untyped-call]

    @property
    def min_side(self) -> int:
        return 1

    def place(self, device: str | torch.device) -> None:
        """Keeps the memory layout, on which `view` depends."""
        self.to(device)

    def gpu_precision(self) -> str:
        return str(self.arguments["precision"])

    @contextmanager
    def running(self, *seeds: int) -> Iterator[None]:
        with seeded(next(self.parameters()).device, *seeds), user_code.naming_the_line(self.file):
            yield

    def forward(
        self,
        maps: Float[Tensor, "b t c h w"],
        foreground: None,
        past: State | None,
        *,
        guidance: Tensor | None = None,
        reference: Tensor | None = None,
        **unused: object,
    ) -> Generated:
        """Generates a video. Gradients pass through all of its frames."""
        frames, state = [], past or State(None)
        with self._mode():
            for now in self._with_guidance(maps, guidance).unbind(dim=1):
                frame, state = self._next(now, state, reference)
                frames.append(frame)
        self._require_gradient([frame.image for frame in frames], "forward")
        return Generated.from_frames(frames, state)

    def step(
        self,
        maps: Float[Tensor, "b 1 c h w"],
        foreground: None,
        state: State,
        *,
        guidance: Tensor | None = None,
        reference: Tensor | None = None,
    ) -> tuple[GeneratedFrame, State]:
        """Generates only the next frame. The caller chooses the random numbers: see `running`."""
        return self._next(self._with_guidance(maps[:, -1], guidance), state, reference)

    def loss(
        self,
        maps: Float[Tensor, "b t c h w"],
        real: Float[Tensor, "b t 3 h w"],
        guidance: Tensor | None = None,
        reference: Tensor | None = None,
    ) -> dict[str, Tensor]:
        """Returns the terms of the module's own objective, by their columns in losses.csv."""
        videos = self._padded(self._with_guidance(maps, guidance)), self._padded(real)
        with self._mode(), user_code.naming_the_line(self.file):
            terms = self._call_loss(self.module, *videos, **self._keywords("loss", reference, maps))
        if not (isinstance(terms, dict) and terms):
            raise InputError(f'{self.file}: loss must return named terms, as in {{"l1": x}}, not {describe(terms)}')
        for name, term in terms.items():
            if not re.fullmatch(r"[A-Za-z]\w*", str(name)):
                raise InputError(f"{self.file}: loss returns the term {name!r}: name it with letters, digits and _")
            if not isinstance(term, Tensor) or term.ndim:
                raise InputError(f"{self.file}: the term {name} is {describe(term)}: reduce it, as with `x.mean()`")
        self._require_gradient(list(terms.values()), "loss")
        return {f"{name}_loss": term.float().to(real.device) for name, term in terms.items()}

    def own_optimizer(self) -> tuple[torch.optim.Optimizer, Any] | None:
        return own_optimizer(self.module, self.file, self.arguments["seed"])

    def compile(self, *arguments: Any, **keywords: Any) -> None:
        """Compiles the module and its loss, but not the loop over frames."""
        self.module.compile(*arguments, **keywords)
        self._call_loss = torch.compile(_call_loss, *arguments, **keywords)

    @torch.no_grad()
    def initialize_lazy_layers(self, size: tuple[int, int], num_frames: int) -> None:
        """Runs the module on windows of this width, height and length, if some of its weights have no shape yet."""
        if not self._lazy_weights():
            return
        device, (width, height) = next(self.parameters()).device, size
        with self.running(self.arguments["seed"]):
            maps = torch.rand(2, max(2, num_frames), self.arguments["map_channels"], height, width, device=device)
            self(maps[:, :2], None, None)
            if self.has_objective:
                self.loss(maps[:, :num_frames], torch.rand(2, num_frames, 3, height, width, device=device))
        if names := self._lazy_weights():
            raise InputError(
                f"{self.file}: the first frames do not use {format_names(names)}: replace these lazy layers"
            )

    def _lazy_weights(self) -> list[str]:
        return [name for name, weight in self.module.named_parameters() if is_lazy(weight)]

    def _with_guidance(self, maps: Float[Tensor, "*b c h w"], guidance: Tensor | None) -> Float[Tensor, "*b _ h w"]:
        """Appends the guidance. Probes with random maps have none, and get noise."""
        if self.takes_reference and guidance is None:
            guidance = torch.rand(*maps.shape[:-3], GUIDANCE_CHANNELS, *maps.shape[-2:], device=maps.device)
        return maps if guidance is None else torch.cat([maps, guidance], dim=-3)

    def _keywords(self, method: str, reference: Tensor | None, maps: Tensor) -> dict[str, tuple[Tensor, Tensor]]:
        """Returns the reference's image and maps, if the method declares them. Probes with random maps get noise."""
        if method not in self._with_reference:
            return {}
        if reference is None:
            reference = torch.rand(len(maps), 3 + self.arguments["map_channels"], *maps.shape[-2:], device=maps.device)
        padded = self._padded(reference[:, None])[:, 0]
        return {"reference": (padded[:, :3].contiguous(), padded[:, 3:].contiguous())}

    def _padded(self, video: Float[Tensor, "b t c h w"]) -> Float[Tensor, "b t c _ _"]:
        """Repeats the last row and column, up to the next multiple."""
        height, width = video.shape[-2:]
        padding = 0, -width % self.multiple, 0, -height % self.multiple, 0, 0
        return (F.pad(video, padding, mode="replicate") if any(padding) else video).contiguous()

    def _next(
        self, maps: Float[Tensor, "b c h w"], state: State, reference: Tensor | None
    ) -> tuple[GeneratedFrame, State]:
        padded = self._padded(maps[:, None])[:, 0]
        with user_code.naming_the_line(self.file):
            result = self.module(padded, state.past, **self._keywords("forward", reference, maps))
        if not (isinstance(result, tuple) and len(result) == 2):
            raise InputError(f"{self.file}: forward must return (frame, state), not {describe(result)}")
        frame, past = result
        shape = len(maps), 3, *padded.shape[-2:]
        if not (isinstance(frame, Tensor) and frame.shape == shape):
            raise InputError(
                f"{self.file}: for maps of the shape {tuple(padded.shape)}, "
                f"forward must return a frame of the shape {shape}, not {describe(frame)}"
            )
        height, width = maps.shape[-2:]
        return GeneratedFrame.without_warping(frame[..., :height, :width].float()), self._checked_state(past, len(maps))

    def _checked_state(self, past: object, batch_size: int) -> State:
        if not isinstance(past, tuple | None):
            raise InputError(f"{self.file}: the state must be a tuple of tensors, as in (x,), not {describe(past)}")
        for number, part in enumerate(past or ()):
            if not (isinstance(part, Tensor) and part.shape[:1] == (batch_size,)):
                raise InputError(
                    f"{self.file}: state[{number}] must be a tensor with the batch first, "
                    f"which is {batch_size} here, not {describe(part)}"
                )
        return State(tuple(past) if past else None)

    def _require_gradient(self, results: list[Tensor], method: str) -> None:
        if torch.is_grad_enabled() and not any(result.requires_grad for result in results):
            raise InputError(f"{self.file}: the result of {method} has no gradient: remove no_grad() or detach()")

    def _mode(self) -> AbstractContextManager[None]:
        return nullcontext() if torch.is_grad_enabled() else self._evaluating()

    @contextmanager
    def _evaluating(self) -> Iterator[None]:
        with evaluating(self), seeded(next(self.parameters()).device, 0):
            yield


def _declares_reference(generator: CustomGenerator, method: str) -> bool:
    """Returns whether a method gets the argument `reference`. Raises InputError if it is required but missing."""
    try:
        parameter = user_code.signature_of(getattr(generator.module, method)).parameters["reference"]
    except AttributeError, KeyError, ValueError:  # a TorchScript module has no signature
        return False
    if not generator.takes_reference and parameter.default is parameter.empty:
        raise InputError(
            f"{generator.file}: {method} takes `reference`, but the dataset has none: "
            "create it with `vid2vid new --reference`, or give the argument a default"
        )
    return generator.takes_reference


def _call_loss(module: Any, maps: Tensor, real: Tensor, **keywords: object) -> Any:
    """A compiled method would stay bound to its module, also in the copy with the averaged weights."""
    return module.loss(maps, real, **keywords)
