"""Generates one frame for each call, for simulators, games and cameras: what `Model.stream` returns."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from functools import cached_property
from typing import Any

import torch
from torch import Tensor

from pipeline.errors import MixedSizes
from pipeline.inference.frame_maker import Pace
from pipeline.inference.generate import FrameMaps, with_appearances
from pipeline.inference.generator import TrainedGenerator
from pipeline.inference.segments import InferenceState
from pipeline.io.palettes import VOID
from pipeline.maps.converter import MapConverter
from pipeline.maps.label_runs import MAX_OBJECT, PRIME

ENDLESS = 10**9
"""The number of frames that a live stream is expected to have."""
CAMERA = "rgb"
"""The name of a camera's frame, in place of maps."""


class Stream:
    def __init__(
        self,
        generate: Callable[..., Iterator[Any]],
        generator: TrainedGenerator,
        convert: MapConverter,
        open_camera: Callable[[], Callable[[Any], FrameMaps]],
        seed: int,
        pace: Pace,
    ) -> None:
        """`generate` is `MapModel.generate_frames`. `open_camera` returns a function that extracts a shot's maps."""
        self._generate, self._generator, self._convert, self._open_camera = generate, generator, convert, open_camera
        self._pace, self._state, self._follows_cut = replace(pace, is_live=True), InferenceState(seed), False
        self._camera: Callable[[Any], FrameMaps] | None = None
        self._shape: tuple[int, ...] = ()

    def __call__(self, maps: Any) -> Any:
        """Returns the next frame, as RGB uint8 `h w 3`.

        `maps` is a dictionary, the only map that is needed, or {"rgb": frame}.
        For arrays, it returns an array. For tensors, it returns a tensor on their device.
        """
        given = maps.values() if isinstance(maps, Mapping) else [maps]
        device = next((x.device for x in given if isinstance(x, Tensor)), None)
        state, converted = self._state, self._converted(maps)
        (converted,) = with_appearances(lambda: [converted], self._generator, state.seed, state.classes)
        is_scaled = len({*(self._convert.sizes or ())}) > 1
        pace = replace(self._pace, keeps_on_device=device is not None and not is_scaled)
        (frame,) = self._generate(iter([(converted, self._follows_cut)]), state, pace=pace)
        self._follows_cut, frame = False, self._convert.at_given_size(frame) if is_scaled else frame
        return frame if device is None else torch.as_tensor(frame).to(device, copy=True)

    def reset(self) -> None:
        """Begins a new shot with the next frame. Call it at a cut, or the last scene shows through."""
        self._follows_cut, self._camera, self._shape = self._state.num_frames > 0, None, ()
        self._convert.reset()

    def _converted(self, maps: Any) -> FrameMaps:
        names = [condition.name for condition in self._generator.kind]
        try:
            if isinstance(maps, Mapping) and [*maps] == [CAMERA] != names:
                self._camera = self._camera or self._open_camera()
                return self._same_size(self._camera(maps[CAMERA]))
            return self._same_size(self._ready_tensors(self._convert.by_name(maps)) or self._convert(maps))
        except MixedSizes as error:
            raise MixedSizes(f"{error}: reset a stream first") from None

    def _same_size(self, maps: FrameMaps) -> FrameMaps:
        shape = next(iter(maps.values())).shape[:2]
        self._shape = self._shape or shape
        if shape != self._shape:
            raise MixedSizes("the maps of this frame have another size than those before")
        return maps

    def _ready_tensors(self, maps: dict[str, Any]) -> FrameMaps | None:
        """Returns tensors that need no conversion, so that they stay on their device. Labels are checked there."""
        generator, labels, sizes = self._generator, self._convert.unconverted_ids(), self._convert.last_sizes
        if labels is None or not sizes or generator.has_appearances or generator.network.takes_reference:
            return None
        ready: FrameMaps = {}
        for name, blank in generator.kind.blank(1, 1).items():
            x, shape = maps.get(name), (*sizes[0][::-1], *blank.shape[2:])
            if not isinstance(x, Tensor) or shape not in (x.shape, (*x.shape, 1)):
                return None
            if name == "instance" and not x.is_floating_point():  # as `object_ids` does
                ids = x.long().clamp(min=0) * (ready["label"].reshape(x.shape) != VOID)
                x = torch.where(ids > MAX_OBJECT, ids % PRIME + 1, ids).short()
            elif str(x.dtype) != f"torch.{self._stored_types[name]}" or (name == "edge" and x.max() == 1):
                return None
            ready[name] = x.detach().reshape(shape)
        label = ready.get("label")
        if label is not None and not torch.isin(label, label.new_tensor(labels)).all():
            return None
        self._convert.sizes = sizes
        return ready

    @cached_property
    def _stored_types(self) -> dict[str, str]:
        return {one.name: getattr(one, "dtype", "uint8") for one in self._generator.kind}
