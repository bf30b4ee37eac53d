"""Builds generators, refiners, discriminators and the perceptual network from the settings."""

from pathlib import Path
from typing import Any

import torch
from torch import nn

from models.blocks import initialize_as_reference
from models.frame_generator import FrameGenerator
from models.perceptual import PerceptualNetwork, mobilenet_v2, vgg19
from models.refiner import RefinedGenerator, Refiner
from models.video_generator import VideoGenerator
from pipeline import params
from pipeline.errors import InputError
from pipeline.inference import provenance
from pipeline.inference.custom_generator import CustomGenerator
from pipeline.inference.generator import CLASSES, save_generator
from pipeline.inference.initial_weights import load_generator_weights, load_refiner_weights
from pipeline.io.torch_files import load_weights
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.params.generator_kinds import BUILT_IN
from pipeline.params.training import TORCHVISION_MOBILENET
from pipeline.runtime import user_code
from pipeline.training.discriminators import FACE, IMAGE, VIDEO, FrameAdversary, MotionAdversary, PatchAdversary
from pipeline.training.training_state import read_training_state
from pipeline.weights import path_of
from pipeline.weights.networks import imagenet

REFINER = "refiner/"
"""In a saved state, the names of the refiner's networks and optimizers begin with this."""

TRACKED_CHANNELS = 4
"""For labels and faces, the refiner estimates motion from this many first channels, which have the outlines."""

VIDEO_CHANNELS = 3 * 3 + 2 * 2
"""A video discriminator sees three frames and the optical flow between them."""


def built_in_generator(p: params.Train, maps: MapKind, network: type[FrameGenerator]) -> FrameGenerator:
    """Builds the generator with its initial weights. `network` is VideoGenerator, or a baseline that replaces it."""
    if p.generator.foreground and not maps.body_channels and not (maps.palette and maps.palette.foreground):
        raise InputError(
            f"train.generator.foreground needs labels with foreground classes, or only poses, but the maps are {maps}"
        )
    if p.generator.residual and not (isinstance(maps.only, ExtraMapCondition) and maps.channels in (1, 3)):
        raise InputError(f"train.generator.residual needs one extra map of 1 or 3 channels, but the maps are {maps}")
    if p.generator.kind is not BUILT_IN:  # baselines replace only that kind
        network = CLASSES[p.generator.kind.network]
    generator = network(**generator_arguments(p, maps), checkpointing=bool(p.checkpointing))
    if network is VideoGenerator:  # other methods keep their own
        initialize(generator, p)
    if p.generator.residual and isinstance(generator, VideoGenerator):
        generator.zero_output()
    if p.initial_weights and isinstance(generator, VideoGenerator):
        load_initial_weights(generator, p, maps)
    return generator


def custom_generator(p: params.Train, maps: MapKind) -> CustomGenerator:
    """Builds the generator. Its `arguments` also identify its code."""
    file, files = p.generator.path, p.generator.own_files()
    assert file
    user_code.require_unedited(files)
    code = {provenance.copy_name(one, file): user_code.sha256(one) for one in files.values() if one != file}
    identity = {"file": file.name, "sha256": user_code.sha256(file), "code": code}
    generator = CustomGenerator(
        file,
        maps.channels,
        p.generator.options,
        multiple=p.generator.multiple,
        seed=p.seed,
        precision=p.precision,
        reference=p.generator.kind.takes_reference,
    )
    generator.arguments |= identity
    return generator


def generator_arguments(p: params.Train, maps: MapKind) -> dict[str, Any]:
    arguments = {
        **p.generator.arguments(),
        "map_channels": maps.channels,
        "skips_empty_past": True,
        "pose_channels": maps.body_channels,
    }
    if p.encoder:
        arguments["appearance"] = p.encoder.model_dump()
    elif p.appearance:
        arguments["class_colours"] = True
    return arguments


def load_initial_weights(generator: VideoGenerator, p: params.Train, maps: MapKind) -> None:
    assert p.initial_weights
    by_name = p.initial_channels == "by_name"
    load_generator_weights(generator, path_of(p.initial_weights), kind=maps, by_name=by_name)


def initial_refiner(p: params.Train, maps: MapKind) -> Refiner:
    """Builds the refiner, with its `train.initial_weights` if there are any."""
    assert p.refiner
    has_coarse = bool(p.refiner.coarse_side)
    if not (has_coarse or maps.channels in (1, 3)):
        raise InputError(f"train.refiner.coarse_side is null, which needs an input of 1 or 3 channels, not {maps}")
    refiner = _new_refiner(p, maps)
    if p.initial_weights:
        load_refiner_weights(refiner, path_of(p.initial_weights), has_coarse=has_coarse)
    return refiner


def _new_refiner(p: params.Train, maps: MapKind) -> Refiner:
    assert p.refiner
    return Refiner(
        map_channels=maps.channels,
        width=p.refiner.width,
        downsamplings=p.refiner.downsamplings,
        classes=maps.num_labels,
        distances=maps.without_labels().distance_channels,
        tracked_channels=None if maps.is_averaged else maps.body_channels or TRACKED_CHANNELS,
        static_background=bool(maps.body_channels),
        grey=p.generator.grey,
        each_alone=p.phases()[-1].sequence_frames == 1,
        reference=p.generator.kind.takes_reference,
    )


def whole_model(p: params.Train, generator: FrameGenerator | None, refiner: FrameGenerator | None) -> Any:
    """Returns the network that is saved: the generator, or with `train.refiner` both networks together."""
    if not p.refiner:
        assert generator is not None
        return generator
    assert refiner is None or isinstance(refiner, Refiner)
    return RefinedGenerator(generator, refiner, coarse_side=p.refiner.coarse_side, input_scale=p.refiner.input_scale)


def write_generator_of_state(state: Path, p: params.Train, maps: MapKind, folder: Path) -> int:
    """Saves the generator that a training would give if it ended at this state. Returns the step."""
    saved = read_training_state(state, lazily=True)
    kind = p.generator.kind
    arguments = generator_arguments(p, maps) if p.generator_steps and not kind.runs_user_code else {}
    with torch.device("meta"):
        generator = CLASSES[kind.network](**arguments) if arguments else None
        refiner = _new_refiner(p, maps) if saved["step"] > p.generator_steps else None
    if kind.runs_user_code:
        generator = custom_generator(p, maps)
        arguments = generator.arguments
    for prefix, network in {"": generator, REFINER: refiner}.items():
        if network is not None:
            weights = saved["parts"][f"{prefix}generator"]
            if average := saved["parts"].get(f"{prefix}average"):
                weights = {name: average[f"module.{name}"] for name in weights}
            network.load_state_dict(weights, assign=True)
    save_generator(folder, whole_model(p, generator, refiner), arguments, maps)
    return int(saved["step"])


def initialize(network: nn.Module, p: params.Train) -> None:
    if p.initialization == "paper":
        initialize_as_reference(network)


def build_discriminators(p: params.Train, maps: MapKind, perceptual: PerceptualNetwork | None) -> nn.ModuleDict:
    shared: dict[str, Any] = {"norm": p.generator.norm, "checkpointing": bool(p.checkpointing)}
    image = p.image_discriminator.model_dump()
    video = p.video_discriminator.model_dump(exclude={"strides"})
    networks: dict[str, nn.Module] = {}
    if p.discriminators_see == "features":
        assert perceptual is not None
        if p.video_discriminator.strides:
            networks[VIDEO] = MotionAdversary(perceptual.channels())
        networks[IMAGE] = FrameAdversary(perceptual.channels())
    else:
        for name in (f"{VIDEO}/{stride}" for stride in p.group_strides):
            networks[name] = PatchAdversary(name, channels=VIDEO_CHANNELS, **shared, **video)
        networks[IMAGE] = PatchAdversary(IMAGE, channels=maps.channels + 3, **shared, **image)
    if p.face_discriminator:
        face = p.face_discriminator.model_dump(include=set(params.Discriminator.model_fields))
        networks[FACE] = PatchAdversary(FACE, channels=maps.channels + 3, **shared, **face)
    for network in networks.values():
        if isinstance(network, PatchAdversary):
            initialize(network, p)
    return nn.ModuleDict(networks)


def load_perceptual(p: params.Train) -> PerceptualNetwork | None:
    """Loads the pretrained network whose features the perceptual loss compares, and the discriminators may see."""
    if not p.has_perceptual_network:
        return None
    if p.vgg_weights is None:
        features = imagenet.mobilenet_v2(p.mobilenet_weights or TORCHVISION_MOBILENET)
        return mobilenet_v2(features, checkpointing=bool(p.checkpointing))
    import torchvision  # slow to import

    network = torchvision.models.vgg19(weights=None)
    load_weights(network, path_of(p.vgg_weights))
    return vgg19(network.features, imagenet_norm=p.vgg_imagenet_norm, checkpointing=bool(p.checkpointing))
