"""Sets up a Trainer: the networks of networks.py on their device, with their objective and optimizers."""

from typing import Any

import numpy as np
import torch
from torch import nn
from torch.amp.grad_scaler import GradScaler

from models.frame_generator import FrameGenerator
from models.image_generator import FrameByFrame
from models.video_generator import VideoGenerator
from pipeline import params
from pipeline.errors import InputError
from pipeline.maps.conditions.maps import MapKind
from pipeline.runtime.tuning import Tuning
from pipeline.training import networks, own_losses
from pipeline.training.custom_discriminator import CustomAdversary
from pipeline.training.devices import Devices
from pipeline.training.discriminators import CUSTOM
from pipeline.training.moving_average import MovingAverage
from pipeline.training.muon import Muon
from pipeline.training.objectives import FrameObjective, OwnObjective
from pipeline.training.own_optimizer import OwnScheduler, keep_initial_rates
from pipeline.training.trainer import Trainer

OPTIMIZERS = {"adam": torch.optim.Adam, "muon": Muon}
BETAS = 0.5, 0.999


def generator_trainer(
    p: params.Train,
    maps: MapKind,
    devices: Devices,
    *,
    size: tuple[int, int],
    image: params.ImageGenerator | None = None,
    network: type[FrameGenerator] = VideoGenerator,
) -> Trainer:
    """Sets up the training of pix2pixHD if `image` is given, or else that of the custom generator or of `network`.

    `size`: the width and height of the windows.
    """
    if image:
        return pix2pix_hd_trainer(
            p, image, maps, devices, network if issubclass(network, FrameByFrame) else FrameByFrame
        )
    if p.generator.kind.runs_user_code:
        return custom_trainer(p, maps, devices, size)
    return vid2vid_trainer(p, maps, devices, network)


def vid2vid_trainer(
    p: params.Train, maps: MapKind, devices: Devices, network: type[FrameGenerator] = VideoGenerator
) -> Trainer:
    torch.manual_seed(p.seed)
    generator, arguments = networks.built_in_generator(p, maps, network), networks.generator_arguments(p, maps)
    return _build_trainer(generator, arguments, p, maps, devices)


def custom_trainer(p: params.Train, maps: MapKind, devices: Devices, size: tuple[int, int]) -> Trainer:
    torch.manual_seed(p.seed)
    generator = networks.custom_generator(p, maps)
    require_suitable_objective(generator, p)
    generator.place(devices.device)
    generator.initialize_lazy_layers(size, p.window_frames)
    devices.broadcast(generator)  # `build` may draw random numbers that we cannot seed
    objective = OwnObjective() if generator.has_objective else None
    return _build_trainer(generator, generator.arguments, p, maps, devices, objective)


def require_suitable_objective(generator: Any, p: params.Train) -> None:
    if generator.has_objective and p.has_custom_objective:
        replaced = "train.losses" if p.own_terms() else "train.custom_discriminator"
        raise InputError(f"{generator.file} has its own loss, which replaces {replaced}: move those terms there")
    if p.accumulate > 1 and not generator.has_objective:
        raise InputError(f"train.accumulate needs a method `loss` in {generator.file}: raise train.batch_size instead")


def refiner_trainer(p: params.Train, maps: MapKind, devices: Devices) -> Trainer:
    """Sets up the training of the refiner. `p` must come from `Train.refiner_settings`."""
    torch.manual_seed(p.seed)
    return _build_trainer(networks.initial_refiner(p, maps), {}, p, maps, devices)


def pix2pix_hd_trainer(
    p: params.Train,
    generator: params.ImageGenerator,
    maps: MapKind,
    devices: Devices,
    cls: type[FrameByFrame] = FrameByFrame,
) -> Trainer:
    """Sets up the training of an image generator, or of a baseline that is built on it."""
    torch.manual_seed(p.seed)
    arguments = {**generator.model_dump(), "map_channels": maps.channels, "norm": p.generator.norm}
    if p.generator.scales > 1:
        arguments["scales"] = p.generator.scales
    network = cls(**arguments, checkpointing=bool(p.checkpointing))
    networks.initialize(network, p)
    return _build_trainer(network, arguments, p, maps, devices)


def _build_trainer(
    generator: FrameGenerator,
    arguments: dict[str, Any],
    p: params.Train,
    maps: MapKind,
    devices: Devices,
    objective: OwnObjective | None = None,
) -> Trainer:
    """Adds the discriminators, the perceptual network and the optimizers to a generator.

    `arguments` are those that `generator` was built with. They are saved with its weights.
    `objective` replaces our losses and discriminators.
    """
    # The discriminators' random weights must not depend on this network. Its file is loaded to the CPU, so its other
    # tensors must be there, too, whatever the default device is.
    with torch.random.fork_rng(devices=[]), torch.device("cpu"):
        perceptual = networks.load_perceptual(p)
    has_built_in = p.has_built_in_discriminators and not objective
    discriminators = networks.build_discriminators(p, maps, perceptual) if has_built_in else nn.ModuleDict()
    generator.place(devices.device)
    for network in (discriminators, perceptual):
        if network is not None:  # see FrameGenerator.place
            network.to(devices.device, memory_format=torch.channels_last)  # type: ignore[call-overload]
    if generator.has_static_graph:
        devices.average_gradients(generator.parameters())
    devices.average_gradients(discriminators.parameters())
    if p.compile is True and not generator.is_replayable:  # replayable generators are compiled in parts
        generator.compile()
    average = MovingAverage(generator, p.ema_decay) if p.ema_decay else None
    chosen = {"generator": _choose_optimizer(generator, OPTIMIZERS[p.optimizer])}
    if discriminators:
        chosen["discriminator"] = torch.optim.Adam(discriminators.parameters(), betas=BETAS, fused=True), None
    if p.custom_discriminator:  # it keeps its memory layout, and its gradients are averaged after the backward pass
        discriminators[CUSTOM] = custom = CustomAdversary(p, maps.channels, devices)
        chosen[CUSTOM] = _choose_optimizer(custom, torch.optim.Adam)
    return Trainer(
        generator=generator,
        arguments=arguments,
        discriminators=discriminators,
        perceptual=perceptual,
        objective=objective or FrameObjective(discriminators, perceptual, own_losses.build_terms(p, devices.device)),
        optimizers={name: optimizer for name, (optimizer, _) in chosen.items()},
        schedulers={name: scheduler for name, (_, scheduler) in chosen.items() if scheduler},
        scaler=GradScaler(devices.device.type, enabled=p.precision == "float16"),
        average=average,
        kind=maps,
        tuning=Tuning(compiled=p.compile is True),
    )


def reseed_custom_losses(p: params.Train, devices: Devices) -> None:
    """Gives each process its own random numbers. Call it after all networks are built, which must start alike."""
    if p.own_terms() and not devices.is_main:
        torch.manual_seed(np.random.SeedSequence([p.seed, devices.rank]).generate_state(1).item())


def _choose_optimizer(
    network: FrameGenerator | CustomAdversary, default: Any
) -> tuple[torch.optim.Optimizer, OwnScheduler | None]:
    """Returns the network's own optimizer and scheduler, or else an optimizer of the class `default`."""
    if not (own := network.own_optimizer()):
        return default(network.parameters(), betas=BETAS, fused=True), None
    optimizer, scheduler = own
    if scheduler is None:
        keep_initial_rates(optimizer)
        return optimizer, None
    return optimizer, OwnScheduler(scheduler, optimizer)
