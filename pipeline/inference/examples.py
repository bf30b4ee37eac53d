"""Example maps, with which `vid2vid play` and an exported model begin, in place of an empty canvas."""

from dataclasses import dataclass, field, replace
from fractions import Fraction
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
from jaxtyping import UInt8

from pipeline import paths, sample_world
from pipeline.errors import as_input_error
from pipeline.io import arrays
from pipeline.io.exclusions import included_names
from pipeline.maps.conditions import objects
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.maps import MapKind, Maps
from pipeline.params.extra_maps import INPUT
from pipeline.params.file import load

CITY = 2
"""The city of the sample world on which the included model was trained."""
SEED = 9001
"""The seed of a street of that city which the model has not seen."""
FRAMES = 45
"""Maximum length of an example."""
MAX_PIXELS = 20_000_000
"""Of all frames of an example together, for a model with a refiner."""
OBJECTS_EVERY = 9
"""After this many frames, the street shows other cars."""
SIZE = 256, 128
FILE = "example.npz"
"""The name of an example beside the weights of a shared model."""
OBJECTS = "things_"
"""The names of their maps begin with this, here and in exported models."""


@dataclass(frozen=True)
class ExampleMaps:
    maps: dict[str, np.ndarray]
    """The maps of a short video, `t h w` or `t h w channel`, as the stages store them."""
    still: UInt8[np.ndarray, "h w 3"] | None = None
    """A real frame of the training."""
    frames_per_second: float = 15.0
    objects: dict[str, np.ndarray] = field(default_factory=dict)
    """Maps with one object in each frame, which somebody can add: see maps/conditions/objects.py."""

    @property
    def size(self) -> tuple[int, int]:
        """Width and height."""
        height, width = next(iter(self.maps.values())).shape[1:3]
        return int(width), int(height)

    def save(self, folder: Path) -> None:
        still = {} if self.still is None else {"still": self.still}
        objects = {f"{OBJECTS}{name}": values for name, values in self.objects.items()}
        values: dict[str, Any] = {"frames_per_second": self.frames_per_second, **still, **self.maps, **objects}
        np.savez_compressed(folder / FILE, **values)

    @classmethod
    def load(cls, folder: Path) -> ExampleMaps:
        with as_input_error(f"{folder / FILE} is damaged"), np.load(folder / FILE) as file:
            arrays = dict(file)
        objects = {name.removeprefix(OBJECTS): arrays.pop(name) for name in list(arrays) if name.startswith(OBJECTS)}
        return cls(
            still=arrays.pop("still", None),
            frames_per_second=float(arrays.pop("frames_per_second")),
            maps=arrays,
            objects=objects,
        )


def from_dataset(dataset: str, kind: MapKind, split: str = "test") -> ExampleMaps:
    """Returns the maps of the first clip of a split, with a frame of the first training clip."""
    clips, names = paths.stage(dataset, "clips"), included_names(dataset, "train")
    shown = (included_names(dataset, split) or names)[0]
    maps, real = Maps.of_clip(dataset, shown), arrays.reading(clips / shown / "frames.zip")
    still = arrays.reading(clips / names[0] / "frames.zip")["rgb"][0]
    p = load(paths.PARAMS).entry(dataset).train
    length = min(FRAMES, MAX_PIXELS // still[..., 0].size) if p.refiner else FRAMES
    read = maps.read(maps.usable_frames(len(maps))[:length] or range(1))
    added = {}
    if kind.palette and kind.has(InstanceCondition):  # a model is best at the objects that its training has added
        added = objects.find_in_clips(clips, names, partial(Maps.of_clip, dataset), kind.palette)
    added.pop("rgb", None)
    return ExampleMaps(
        {condition.name: read[condition.name] for condition in kind},
        still,
        float(Fraction(real.attributes["frames_per_second"])),
        added,
    )


def for_export(dataset: str, kind: MapKind) -> ExampleMaps:
    """Returns an example without real frames, and without anybody who is held out. Maps that are footage are blank."""
    example, footage = from_dataset(dataset, kind, "train"), footage_maps(dataset, kind)
    maps = {name: np.zeros_like(values) if name in footage else values for name, values in example.maps.items()}
    return replace(example, maps=maps, still=None, objects={} if footage else example.objects)


def footage_maps(dataset: str, kind: MapKind) -> set[str]:
    """Returns the names of the maps that may be filmed, such as the input frames of pairs.

    Given maps without a `meaning` count as pictures, unless they are distances.
    """
    settings = load(paths.PARAMS).entry(dataset).extra_maps

    def is_filmed(one: ExtraMapCondition) -> bool:
        if one.name == INPUT or not (p := settings.get(one.name)):
            return one.name == INPUT
        return p.meaning == "picture" or (p.meaning is None and p.backend == "given" and not one.inverse)

    return {one.name for one in kind if isinstance(one, ExtraMapCondition) and is_filmed(one)}


def without_dataset(kind: MapKind, width: int, height: int) -> ExampleMaps:
    """Renders a street if the model was trained on one. Other models begin with empty maps."""
    if kind.palette and kind.palette.name == "sample_street" and len(kind.names()) == 1:
        frames = list(sample_world.render(city=CITY, seed=SEED, num_frames=FRAMES, width=width, height=height))
        maps = {condition.name: np.stack([getattr(frame, condition.name) for frame in frames]) for condition in kind}
        excerpts = [{name: values[t : t + 1] for name, values in maps.items()} for t in range(0, FRAMES, OBJECTS_EVERY)]
        return ExampleMaps(maps, frames[0].rgb, objects=objects.choose(excerpts, kind.palette, each=len(excerpts)))
    return ExampleMaps({name: blank[None] for name, blank in kind.blank(height, width).items()})
