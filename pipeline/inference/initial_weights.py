"""Initializes a generator or a refiner with the weights of another model: `train.initial_weights`."""

import json
import re
from pathlib import Path

import torch
import torch.nn.functional as F
from einops import rearrange
from safetensors.torch import load_file
from torch import Tensor

from models.feature_encoder import FEATURES
from models.nvidia_checkpoint import RUNNING_STATISTICS
from models.refiner import Refiner
from models.slim import slim_weights
from models.video_generator import VideoGenerator
from pipeline.errors import InputError, as_input_error
from pipeline.inference import channel_matching
from pipeline.inference.generator import read_description, read_kind
from pipeline.maps.conditions.maps import MapKind
from pipeline.runtime.progress import notice

StateDict = dict[str, Tensor]

SETTING = "train.initial_weights"
MATCH_BY_NAME = "set train.initial_channels to by_name"
SLIM_LAYER, FLOW_BRANCH = ".narrow.", ".motion."
"""Parts of weight names that identify the slim architecture, and a generator that warps."""


def _read_weights(path: Path, network: torch.nn.Module) -> StateDict:
    device = next(network.parameters()).device
    file = path / "generator.safetensors" if path.is_dir() else path
    with as_input_error(f"{SETTING}: {file} is not a file with weights"):
        return {name: weight.to(device) for name, weight in load_file(file).items()}


def load_refiner_weights(refiner: Refiner, path: Path, *, has_coarse: bool) -> None:
    """Initializes `refiner` with that of the model in `path`. `has_coarse`: whether a generator makes its base frames.

    If it has, the generator gets its own initial weights, so the refiner may also start from random ones.
    """
    description, own = read_description(path), refiner.state_dict()
    saved = _read_weights(path, refiner)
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
        notice(f"{SETTING}: {path} {problem}, so the refiner starts from random weights")
    else:
        raise InputError(f"{SETTING}: {path} {problem}: choose a model with the same train.refiner, or set it to null")


def load_generator_weights(
    generator: VideoGenerator, path: Path, *, kind: MapKind | None = None, by_name: bool = False
) -> None:
    """Initializes `generator` with the trained weights in `path`, which is a file or the folder of a model.

    `kind`: the maps of `generator`. Their channels get the weights of the same position, or `by_name`.
    """
    file = path / "generator.safetensors" if path.is_dir() else path
    weights = _without_refiner(_read_weights(file, generator), file)
    _warn_of_other_residual(generator, file)
    weights = _convert_architecture(weights, generator.state_dict())
    if kind and (old_kind := read_kind(file)):
        _check_channels(old_kind, kind, file, by_name=by_name)
        if by_name and old_kind.channel_names() != kind.channel_names():
            weights |= _match_by_name(weights, generator, old_kind, kind)
    _load_whole_scales(generator, _fit_shapes(weights, generator, file), file)


def _without_refiner(saved: StateDict, file: Path) -> StateDict:
    weights = {name.removeprefix("coarse."): saved[name] for name in saved if not name.startswith("refiner.")}
    if not weights:
        raise InputError(f"{SETTING}: {file} has only a refiner: choose another model, or set it to null")
    return weights


def _convert_architecture(weights: StateDict, own: StateDict) -> StateDict:
    """Slims the weights if `own` is slim. Drops the flow branch and the running statistics if `own` has none."""
    if any(SLIM_LAYER in name for name in own) and not any(SLIM_LAYER in name for name in weights):
        weights = slim_weights(weights, own)
    if not any(FLOW_BRANCH in name for name in own):
        weights = {name: weight for name, weight in weights.items() if FLOW_BRANCH not in name}
    if not any(name.endswith(RUNNING_STATISTICS) for name in own):  # so `norm: paper` takes NVIDIA's weights
        weights = {name: weight for name, weight in weights.items() if not name.endswith(RUNNING_STATISTICS)}
    return weights


def _check_channels(old_kind: MapKind, kind: MapKind, file: Path, *, by_name: bool) -> None:
    """Reports how the saved model's input channels differ. Raises InputError if they cannot be matched."""
    old_names, names = old_kind.channel_names(), kind.channel_names()
    if kind.palette != old_kind.palette and any(re.fullmatch(r"part \d+", name) for name, _ in names):
        notice(f"warning: {SETTING}: its classes `part N` may be other things here: name them with `vid2vid label`")
    if by_name:
        if differences := channel_matching.describe_matching(old_names, channel_matching.names_in(old_kind, kind)):
            notice(f"{SETTING}: {differences}")
    elif len(old_names) != len(names):
        counts = f"it has {len(old_names)} channels, not {len(names)}"
        raise InputError(f"{SETTING}: {file} does not fit the maps of this dataset: {counts}, so {MATCH_BY_NAME}")
    elif differences := channel_matching.describe_positions(old_names, names):
        notice(f"warning: {SETTING}: {differences}: {MATCH_BY_NAME}")


def _match_by_name(weights: StateDict, generator: VideoGenerator, old_kind: MapKind, kind: MapKind) -> StateDict:
    """Returns the first layers with the channels of `kind`. Layers that differ in more than that are left out."""
    own, num_frames = generator.state_dict(), generator.past_frames + 1
    old_names, names = old_kind.channel_names(), channel_matching.names_in(old_kind, kind)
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


def _fit_shapes(weights: StateDict, generator: VideoGenerator, file: Path) -> StateDict:
    """Adds the input channels for appearances where they are missing. Raises InputError for any other shape."""
    own, num_frames = generator.state_dict(), generator.past_frames + 1
    takes_appearance = generator.encoder is not None or generator.scales[0].class_colours
    widened = {}
    for name, weight in weights.items():
        expected = own.get(name, weight).shape
        if takes_appearance and len(expected) == 4 and expected[1] == weight.shape[1] + num_frames * FEATURES:
            widened[name] = with_more_channels(weight, num_frames, FEATURES)
        elif weight.shape != expected:
            shapes = f"{name} has the shape {tuple(weight.shape)} instead of {tuple(expected)}"
            raise InputError(f"{SETTING}: {file} does not fit train.generator, or the maps of this dataset ({shapes})")
    return weights | widened


def with_more_channels(weight: Tensor, num_frames: int, added: int) -> Tensor:
    """Adds input channels to a first layer, after the maps of each frame that it sees.

    Their weights are 0, so they have no influence at first.
    """
    by_frame = rearrange(weight, "out (t c) h w -> out t c h w", t=num_frames)
    return F.pad(by_frame, (0, 0, 0, 0, 0, added)).flatten(1, 2)  # pads the axis c


def _load_whole_scales(generator: VideoGenerator, weights: StateDict, file: Path) -> None:
    """Loads the weights. Whole scales may be missing, and then stay random, but not all, and not a part of one."""
    missing, unexpected = generator.load_state_dict(weights, strict=False)
    loaded_scales = {name.split(".")[1] for name in generator.state_dict() if name not in missing}  # scales.NUMBER
    wrongly_missing = [name for name in missing if name.split(".")[1] in loaded_scales or not loaded_scales]
    if unexpected or wrongly_missing:
        difference = f"it also has {unexpected[0]}" if unexpected else f"it lacks {wrongly_missing[0]}"
        raise InputError(f"{SETTING}: {file} does not fit train.generator ({difference})")


def _warn_of_other_residual(generator: VideoGenerator, path: Path) -> None:
    description = read_description(path)
    theirs = description.get("generator", {}).get("residual", False)
    if description and theirs != generator.scales[0].residual:
        learned = "only the difference to its input" if theirs else "whole frames, not the difference to its input"
        setting = f"train.generator.residual: {json.dumps(theirs)}"
        notice(f"warning: {SETTING}: {path} has learned {learned}, so it starts with wrong colours: set {setting}")
