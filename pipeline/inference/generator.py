"""Saves and loads trained generators.

generator.safetensors has the weights. generator.json has the generator's class and arguments, and describes the maps
that it needs (MapKind). The files of the stage train_image_generator begin with `image_generator`.
"""

import json
import re
from pathlib import Path
from typing import Any, get_args

import torch
import torch.nn.functional as F
from einops import rearrange
from safetensors.torch import load_file, save_file
from torch import Tensor

from models.baselines import BASELINES
from models.blocks import Architecture
from models.feature_encoder import FEATURES
from models.frame_generator import FrameGenerator
from models.image_generator import FrameByFrame
from models.nvidia_checkpoint import RUNNING_STATISTICS
from models.reference_generator import ReferenceGenerator
from models.refiner import RefinedGenerator, Refiner
from models.slim import slim_weights
from models.video_generator import VideoGenerator
from pipeline import applications
from pipeline.errors import InputError, as_input_error
from pipeline.inference import channel_matching, provenance
from pipeline.inference.custom_generator import CustomGenerator
from pipeline.inference.custom_loading import load_custom
from pipeline.io import outputs
from pipeline.preprocessing.conditions.maps import ChannelName, MapKind
from pipeline.runtime.progress import notice

MATCH_BY_NAME = "set train.initial_channels to by_name"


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
    name = "image_generator" if isinstance(inner, FrameByFrame) else "generator"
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
        """`file`: the code of a custom generator. Only the user may name it, never the model's folder."""
        description = _read_description(folder)
        self.network, self.kind = _load(folder, "generator", device, file)
        self.mixtures: dict[str, Any] = description.get("mixtures", {})
        """By label id, the mixture of Gaussians of its instances' features. Empty without an encoder."""
        self.looks: list[list[list[float]]] = description.get("looks", [])
        """Each has a colour for every label id, and then for void. Empty without `train.appearance: colours`."""
        self.has_appearances = bool(self.mixtures or self.looks)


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
        if values["class"] == CustomGenerator.__name__:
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
    return _read_description(folder).get("class") == CustomGenerator.__name__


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


def with_more_channels(weight: Tensor, num_frames: int, added: int) -> Tensor:
    """Adds input channels to a first layer, after the maps of each frame that it sees.

    Their weights are 0, so they have no influence at first.
    """
    by_frame = rearrange(weight, "out (t c) h w -> out t c h w", t=num_frames)
    return F.pad(by_frame, (0, 0, 0, 0, 0, added)).flatten(1, 2)  # pads the axis c


def read_kind(path: Path) -> MapKind | None:
    """Returns the maps of a model, from its folder or its file of weights. None if it has no description."""
    description = _read_description(path)
    with as_input_error(f"the description of {path} is damaged"):
        return MapKind.from_attributes(description["maps"]) if description else None


def _read_description(path: Path) -> dict[str, Any]:
    file = path / "generator.json" if path.is_dir() else path.with_suffix(".json")
    with as_input_error(f"{file} is damaged"):
        return dict(json.loads(file.read_text())) if file.is_file() else {}


def _read_weights(path: Path, parameter: str, device: torch.device) -> dict[str, Tensor]:
    file = path / "generator.safetensors" if path.is_dir() else path
    with as_input_error(f"{parameter}: {file} is not a file with weights"):
        return {name: weight.to(device) for name, weight in load_file(file).items()}


def load_refiner_weights(refiner: Refiner, path: Path, parameter: str, *, has_coarse: bool) -> None:
    """Initializes `refiner` with that of the model in `path`. `has_coarse`: whether a generator makes its base frames.

    If it has, the generator gets its own initial weights, so the refiner may also start from random ones.
    """
    description, own = _read_description(path), refiner.state_dict()
    saved = _read_weights(path, parameter, next(refiner.parameters()).device)
    weights = {name: saved.get(f"refiner.{name}") for name in own}
    problem = ""
    if not description.get("refiner"):
        problem = "has no refiner"
    elif bool(description["coarse_side"]) != has_coarse:
        problem = f"has train.refiner.coarse_side {json.dumps(description['coarse_side'])}"
    elif any(weight is None or weight.shape != own[name].shape for name, weight in weights.items()):
        problem = "has a refiner with another width or other input channels"
    elif sum(name.startswith("refiner.") for name in saved) != len(own):
        problem = "has a refiner with more layers"
    if not problem:
        refiner.load_state_dict(weights)
    elif has_coarse:
        notice(f"{parameter}: {path} {problem}, so the refiner starts from random weights")
    else:
        raise InputError(
            f"{parameter}: {path} {problem}: choose a model with the same train.refiner, or set it to null"
        )


def load_generator_weights(
    generator: VideoGenerator, path: Path, parameter: str, *, kind: MapKind | None = None, by_name: bool = False
) -> None:
    """Initializes `generator` with the trained weights in `path`, which is a file or the folder of a model.

    `parameter` is the setting with this path, for error messages.
    The weights may lack finer scales, which then keep their random weights.
    They may also include the branch that predicts optical flow, even if `generator` has none.
    `kind`: the maps of `generator`. Their channels get the weights of the same position, or `by_name`.
    """
    own = generator.state_dict()
    num_frames = generator.past_frames + 1
    path = path / "generator.safetensors" if path.is_dir() else path
    saved = _read_weights(path, parameter, next(generator.parameters()).device)
    weights = {name.removeprefix("coarse."): saved[name] for name in saved if not name.startswith("refiner.")}
    if not weights:
        raise InputError(f"{parameter}: {path} has only a refiner: choose another model, or set it to null")
    _warn_of_other_residual(generator, path, parameter)
    is_slim = any(".narrow." in name for name in own)
    predicts_flow = any(".motion." in name for name in own)
    if is_slim and not any(".narrow." in name for name in weights):
        weights = slim_weights(weights, own)
    if not predicts_flow:
        weights = {name: weight for name, weight in weights.items() if ".motion." not in name}
    if not any(name.endswith(RUNNING_STATISTICS) for name in own):  # so `norm: paper` takes NVIDIA's weights
        weights = {name: weight for name, weight in weights.items() if not name.endswith(RUNNING_STATISTICS)}
    if kind and (old_kind := read_kind(path)):
        old_names, names = old_kind.channel_names(), kind.channel_names()
        if kind.palette != old_kind.palette and any(re.fullmatch(r"part \d+", name) for name, _ in names):
            notice(
                f"warning: {parameter}: its classes `part N` may be other things here: name them with `vid2vid label`"
            )
        if by_name and old_names != names:
            weights |= _matched_by_name(weights, own, old_names, names, num_frames=num_frames)
            if differences := channel_matching.describe_matching(old_names, names):
                notice(f"{parameter}: {differences}")
        elif len(old_names) != len(names):
            raise InputError(
                f"{parameter}: {path} does not fit the maps of this dataset: "
                f"it has {len(old_names)} channels, not {len(names)}, so {MATCH_BY_NAME}"
            )
        elif differences := channel_matching.describe_positions(old_names, names):
            notice(f"warning: {parameter}: {differences}: {MATCH_BY_NAME}")
    for name, weight in weights.items():
        expected = own[name].shape if name in own else weight.shape
        lacks_encoder_channels = len(expected) == 4 and expected[1] == weight.shape[1] + num_frames * FEATURES
        if (generator.encoder is not None or generator.scales[0].class_colours) and lacks_encoder_channels:
            weights[name] = with_more_channels(weight, num_frames, FEATURES)
        elif weight.shape != expected:
            shapes = f"{name} has the shape {tuple(weight.shape)} instead of {tuple(expected)}"
            raise InputError(
                f"{parameter}: {path} does not fit train.generator, or the maps of this dataset ({shapes})"
            )
    missing, unexpected = generator.load_state_dict(weights, strict=False)
    # Names begin with `scales.NUMBER`. Whole scales may be missing, but not all, and not a part of one.
    loaded_scales = {name.split(".")[1] for name in own if name not in missing}
    wrongly_missing = [name for name in missing if name.split(".")[1] in loaded_scales or not loaded_scales]
    if unexpected or wrongly_missing:
        difference = f"it also has {unexpected[0]}" if unexpected else f"it lacks {wrongly_missing[0]}"
        raise InputError(f"{parameter}: {path} does not fit train.generator ({difference})")


def _warn_of_other_residual(generator: VideoGenerator, path: Path, parameter: str) -> None:
    description = _read_description(path)
    theirs = description.get("generator", {}).get("residual", False)
    if description and theirs != generator.scales[0].residual:
        learned = "only the difference to its input" if theirs else "whole frames, not the difference to its input"
        setting = f"train.generator.residual: {json.dumps(theirs)}"
        notice(f"warning: {parameter}: {path} has learned {learned}, so it starts with wrong colours: set {setting}")


def _matched_by_name(
    weights: dict[str, Tensor],
    own: dict[str, Tensor],
    old_names: list[ChannelName],
    names: list[ChannelName],
    *,
    num_frames: int,
) -> dict[str, Tensor]:
    """Returns the first layers with the channels of `own`. Those that differ in more than that are left out."""
    features = [("appearance", number) for number in range(FEATURES)]  # they follow the maps, if there is an encoder
    old_counts = [len(old_names), len(old_names) + FEATURES]
    matched = {}
    for name in channel_matching.first_layers(own):
        old, fresh = weights.get(name), own[name]
        if old is None or (len(old), *old.shape[2:]) != (len(fresh), *fresh.shape[2:]):
            continue
        sees_body = ".foreground." in name and old.shape[1] % num_frames == 0
        if sees_body or old.shape[1] / num_frames in old_counts:
            matched[name] = channel_matching.matched_layer(
                old, fresh, old_names=old_names + features, names=names + features, num_frames=num_frames
            )
    return matched
