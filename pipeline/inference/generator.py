"""Saves and loads trained generators.

generator.safetensors has the weights. generator.json has the generator's class and arguments, and describes the maps
that it needs (MapKind). The files of the stage train_image_generator begin with `image_generator`.
"""

import json
from functools import cached_property, partial
from pathlib import Path
from typing import Any, get_args

import torch
from safetensors.torch import load_file, save_file

from models.baselines import BASELINES
from models.blocks import Architecture
from models.frame_generator import FrameGenerator
from models.image_generator import FrameByFrame
from models.reference_generator import ReferenceGenerator
from models.refiner import RefinedGenerator, Refiner
from models.video_generator import VideoGenerator
from pipeline import applications
from pipeline.errors import InputError, as_input_error
from pipeline.inference import provenance
from pipeline.inference.custom_loading import load_custom
from pipeline.inference.frame_maker import FrameMaker
from pipeline.io import outputs
from pipeline.maps.conditions.maps import MapKind
from pipeline.params.generator_kinds import CUSTOM

CLASSES: dict[str, type[FrameGenerator]] = {
    cls.__name__: cls for cls in (VideoGenerator, FrameByFrame, ReferenceGenerator, *BASELINES)
}
"""Those that a model's description may name. It must never name a file to run."""


def save_generator(folder: Path, generator: FrameGenerator, arguments: dict[str, Any], kind: MapKind) -> None:
    """Writes the weights and the description.

    `arguments` are those that `generator` was built with, or for a RefinedGenerator those of its coarse generator.
    """
    folder.mkdir(parents=True, exist_ok=True)
    inner = generator.coarse if isinstance(generator, RefinedGenerator) else generator
    name = "image_generator" if type(inner) is FrameByFrame else "generator"
    # safetensors refuses tensors that share memory, as tied weights do
    weights = {key: x.clone(memory_format=torch.contiguous_format) for key, x in generator.state_dict().items()}
    save_file(weights, folder / f"{name}.safetensors")
    description: dict[str, Any] = {
        "class": type(generator).__name__,
        "generator": arguments,
        "maps": kind.as_attributes(),
    }
    if isinstance(generator, RefinedGenerator):
        description |= {
            "coarse_class": None if inner is None else type(inner).__name__,
            "coarse_side": generator.coarse_side,
            "input_scale": generator.input_scale,
            "refiner": None if generator.refiner is None else generator.refiner.arguments,
        }
    (folder / f"{name}.json").write_text(provenance.format_description(description))


def update_description(folder: Path, **values: Any) -> None:
    """Sets these values in the description of a saved generator."""
    file = folder / "generator.json"
    with outputs.replacing(file) as new:
        new.write_text(provenance.format_description(json.loads(file.read_text()) | values))


class TrainedGenerator:
    """A generator in `network`, and in `kind` the maps that it needs."""

    def __init__(self, folder: Path, device: str, file: Path | None = None) -> None:
        """Loads the generator. `file` is a custom generator's code: only the user may name it, never the folder."""
        description = read_description(folder)
        self.network, self.kind = _load(folder, "generator", device, file)
        self.mixtures: dict[str, Any] = description.get("mixtures", {})
        """By label id, the mixture of Gaussians of its instances' features. Empty without an encoder."""
        self.looks: list[list[list[float]]] = description.get("looks", [])
        """Each has a colour for every label id, and then for void. Empty without `train.appearance: colours`."""
        self.has_appearances = bool(self.mixtures or self.looks)
        self.device, self._folder = device, folder

    @cached_property
    def maker(self) -> FrameMaker:
        return FrameMaker(self.network, self.kind, self.device, partial(open_maker, self._folder, self.device))


def open_maker(folder: Path, device: str) -> FrameMaker:
    return TrainedGenerator(folder, device).maker


class TrainedImageGenerator:
    """Like TrainedGenerator, for the stage train_image_generator."""

    def __init__(self, folder: Path, device: str) -> None:
        self.network, self.kind = _load(folder, "image_generator", device)


def _load(folder: Path, name: str, device: str, code: Path | None = None) -> tuple[Any, MapKind]:
    description, readable_name = folder / f"{name}.json", name.replace("_", " ")
    if not description.is_file():
        how = "`vid2vid run NAME` trains the networks of a dataset"
        raise InputError(f"{folder}: no trained {readable_name} there ({description.name} is missing); {how}")
    with as_input_error(f"{folder}: the trained {readable_name} is damaged, retrain it"):
        values = json.loads(description.read_text())
        if values["class"] == CUSTOM.network:
            network: FrameGenerator = load_custom(folder, values, code)
        else:
            network = _load_built_in(values, folder / f"{name}.safetensors")
        kind = MapKind.from_attributes(values["maps"])
    network.place(device)
    return network.requires_grad_(False), kind


def _load_built_in(description: dict[str, Any], file: Path) -> FrameGenerator:
    """Does not call `eval()`: batch norms use the statistics of each frame, as in NVIDIA's published models."""
    _require_known(description, file.parent)
    network: FrameGenerator = _build(description)
    if not description.get("untrained"):
        weights = load_file(file)
        # The file may also have finer scales that are not trained yet, or a refiner that the tables do not use.
        if description["generator"].get("halvings") or isinstance(network, RefinedGenerator):
            weights = {key: weights[key] for key in network.state_dict()}
        network.load_state_dict(weights)
    return network


def is_custom(folder: Path) -> bool:
    return read_description(folder).get("class") == CUSTOM.network


def animates_photograph(folder: Path) -> bool:
    """Returns whether the model has learned from poses or face sketches, with a reference."""
    description = read_description(folder)
    is_built_in = description.get("class") == ReferenceGenerator.__name__
    kind = read_kind(folder) if is_built_in or description.get("generator", {}).get("reference") else None
    return bool(kind and kind.shows_person)


def _build(description: dict[str, Any]) -> Any:
    """Returns the network of a description, with random weights."""
    name, arguments = description["class"], description["generator"]
    if name == RefinedGenerator.__name__:
        coarse = CLASSES[description["coarse_class"]](**arguments) if description["coarse_class"] else None
        refiner = Refiner(**description["refiner"]) if description["refiner"] else None
        sizes = {key: description[key] for key in ("coarse_side", "input_scale")}
        return RefinedGenerator(coarse, refiner, **sizes)
    own_class = applications.load_hook(applications.OF_NETWORK.get(name), "network")
    return (own_class or CLASSES[name])(**arguments)


def _require_known(description: dict[str, Any], folder: Path) -> None:
    name, architecture = description["class"], description["generator"].get("architecture", "paper")
    is_known_class = name in (*CLASSES, *applications.OF_NETWORK, RefinedGenerator.__name__)
    if not (is_known_class and architecture in get_args(Architecture)):
        raise InputError(
            f"{folder}: this vid2vid has no generator {architecture if is_known_class else name}: "
            "install the release or the edited code that trained it, which made_by.json names"
        )


def read_kind(path: Path) -> MapKind | None:
    """Returns the maps of a model, from its folder or its file of weights. None if it has no description."""
    description = read_description(path)
    with as_input_error(f"the description of {path} is damaged"):
        return MapKind.from_attributes(description["maps"]) if description else None


def read_description(path: Path) -> dict[str, Any]:
    file = path / "generator.json" if path.is_dir() else path.with_suffix(".json")
    with as_input_error(f"{file} is damaged"):
        return dict(json.loads(file.read_text())) if file.is_file() else {}
