"""Builds the networks and optimizers of a training from its settings."""

from pathlib import Path
from typing import Any

import torch
from torch import nn
from torch.amp.grad_scaler import GradScaler
from torch.optim.swa_utils import AveragedModel, get_ema_multi_avg_fn

from models.blocks import initialize_as_reference
from models.discriminator import MultiScaleDiscriminator
from models.feature_discriminator import FrameDiscriminator, MotionDiscriminator
from models.frame_generator import FrameGenerator
from models.image_generator import FrameByFrame
from models.perceptual import PerceptualNetwork, mobilenet_v2, vgg19
from models.reference_generator import ReferenceGenerator
from models.refiner import RefinedGenerator, Refiner
from models.video_generator import VideoGenerator
from pipeline import params
from pipeline.errors import InputError, as_input_error
from pipeline.inference import provenance
from pipeline.inference.custom_generator import CustomGenerator
from pipeline.inference.generator import load_generator_weights, load_refiner_weights, save_generator
from pipeline.io.torch_files import load_weights
from pipeline.params.training import TORCHVISION_MOBILENET
from pipeline.preprocessing.conditions.extra import ExtraMapCondition
from pipeline.preprocessing.conditions.maps import MapKind
from pipeline.runtime import user_code
from pipeline.runtime.progress import notice
from pipeline.training import own_losses
from pipeline.training.devices import Devices
from pipeline.training.discriminator_scores import FACE, IMAGE, VIDEO
from pipeline.training.muon import Muon
from pipeline.training.objectives import FrameObjective, OwnObjective
from pipeline.training.own_optimizer import OwnScheduler, keep_initial_rates
from pipeline.training.trainer import Trainer
from pipeline.training.training_state import read_training_state
from pipeline.weights import path_of
from pipeline.weights.networks import imagenet

MAX_FIRST_STEP_SHARE = 0.02
"""Largest share of a moving average that may come from the first step, without a notice."""

OPTIMIZERS = {"adam": torch.optim.Adam, "muon": Muon}
BETAS = 0.5, 0.999

REFINER = "refiner/"
"""In a saved state, the names of the refiner's networks and optimizers begin with this."""

TRACKED_CHANNELS = 4
"""For labels and faces, the refiner estimates motion from this many first channels, which have the outlines."""

VIDEO_CHANNELS = 3 * 3 + 2 * 2
"""A video discriminator sees three frames and the optical flow between them."""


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
        return pix2pix_hd_trainer(p, image, maps, devices)
    return custom_trainer(p, maps, devices, size) if p.generator.file else vid2vid_trainer(p, maps, devices, network)


def vid2vid_trainer(
    p: params.Train, maps: MapKind, devices: Devices, network: type[FrameGenerator] = VideoGenerator
) -> Trainer:
    """Sets up the training of a video generator.

    `maps` describes the generator's input. `network` is VideoGenerator, or a baseline with the same arguments.
    """
    torch.manual_seed(p.seed)
    if p.generator.foreground and not maps.body_channels and not (maps.palette and maps.palette.foreground):
        raise InputError(
            f"train.generator.foreground needs labels with foreground classes, or only poses, but the maps are {maps}"
        )
    if p.generator.residual and not (isinstance(maps.only, ExtraMapCondition) and maps.channels in (1, 3)):
        raise InputError(f"train.generator.residual needs one extra map of 1 or 3 channels, but the maps are {maps}")
    arguments, network = generator_arguments(p, maps), _built_in_network(p, network)
    generator = network(**arguments, checkpointing=p.checkpointing)
    if network is VideoGenerator:  # other methods keep their own
        _initialize(generator, p)
    if p.generator.residual and isinstance(generator, VideoGenerator):
        generator.zero_output()
    if p.initial_weights and isinstance(generator, VideoGenerator):
        load_initial_weights(generator, p, maps)
    return _build_trainer(generator, arguments, p, maps, devices)


def _built_in_network(p: params.Train, network: type[FrameGenerator] = VideoGenerator) -> type[FrameGenerator]:
    return ReferenceGenerator if p.generator.reference else network


def custom_trainer(p: params.Train, maps: MapKind, devices: Devices, size: tuple[int, int]) -> Trainer:
    torch.manual_seed(p.seed)
    generator = custom_generator(p, maps)
    require_suitable_objective(generator, p)
    generator.place(devices.device)
    generator.initialize_lazy_layers(size, p.window_frames)
    devices.broadcast(generator)  # `build` may draw random numbers that we cannot seed
    objective = OwnObjective() if generator.has_objective else None
    return _build_trainer(generator, generator.arguments, p, maps, devices, objective)


def require_suitable_objective(generator: Any, p: params.Train) -> None:
    if generator.has_objective and p.own_terms():
        raise InputError(f"{generator.file} has its own loss, which replaces train.losses: move those terms there")
    if p.accumulate > 1 and not generator.has_objective:
        raise InputError(f"train.accumulate needs a method `loss` in {generator.file}: raise train.batch_size instead")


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
        reference=p.generator.reference,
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
    load_generator_weights(generator, path_of(p.initial_weights), "train.initial_weights", kind=maps, by_name=by_name)


def refiner_trainer(p: params.Train, maps: MapKind, devices: Devices) -> Trainer:
    """Sets up the training of the refiner. `p` must come from `Train.refiner_settings`."""
    torch.manual_seed(p.seed)
    return _build_trainer(initial_refiner(p, maps), {}, p, maps, devices)


def initial_refiner(p: params.Train, maps: MapKind) -> Refiner:
    """Builds the refiner, with its `train.initial_weights` if there are any."""
    assert p.refiner
    has_coarse = bool(p.refiner.coarse_side)
    if not (has_coarse or maps.channels in (1, 3)):
        raise InputError(f"train.refiner.coarse_side is null, which needs an input of 1 or 3 channels, not {maps}")
    refiner = _new_refiner(p, maps)
    if p.initial_weights:
        load_refiner_weights(refiner, path_of(p.initial_weights), "train.initial_weights", has_coarse=has_coarse)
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
        reference=p.generator.reference,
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
    arguments = generator_arguments(p, maps) if p.generator_steps and not p.generator.file else {}
    with torch.device("meta"):
        generator: FrameGenerator | None = _built_in_network(p)(**arguments) if arguments else None
        refiner = _new_refiner(p, maps) if saved["step"] > p.generator_steps else None
    if p.generator.file:
        custom = custom_generator(p, maps)
        generator, arguments = custom, custom.arguments
    for prefix, network in {"": generator, REFINER: refiner}.items():
        if network is not None:
            weights = saved["parts"][f"{prefix}generator"]
            if average := saved["parts"].get(f"{prefix}average"):
                weights = {name: average[f"module.{name}"] for name in weights}
            network.load_state_dict(weights, assign=True)
    save_generator(folder, whole_model(p, generator, refiner), arguments, maps)
    return int(saved["step"])


def pix2pix_hd_trainer(p: params.Train, generator: params.ImageGenerator, maps: MapKind, devices: Devices) -> Trainer:
    """Sets up the training of an image generator. `p` must come from `TrainImageGenerator.of`."""
    torch.manual_seed(p.seed)
    arguments = {**generator.model_dump(), "map_channels": maps.channels, "norm": p.generator.norm}
    if p.generator.scales > 1:
        arguments["scales"] = p.generator.scales
    network = FrameByFrame(**arguments, checkpointing=p.checkpointing)
    _initialize(network, p)
    return _build_trainer(network, arguments, p, maps, devices)


def _initialize(network: nn.Module, p: params.Train) -> None:
    if p.initialization == "paper":
        initialize_as_reference(network)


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
    with torch.random.fork_rng(devices=[]):  # the discriminators' random weights must not depend on this network
        perceptual = _perceptual(p)
    discriminators = nn.ModuleDict() if objective else _build_discriminators(p, maps, perceptual)
    generator.place(devices.device)
    for network in (discriminators, perceptual):
        if network is not None:  # see FrameGenerator.place
            network.to(devices.device, memory_format=torch.channels_last)  # type: ignore[call-overload]
    if generator.has_static_graph:
        devices.average_gradients(generator.parameters())
    devices.average_gradients(discriminators.parameters())
    if p.compile:
        _compile(generator, discriminators, perceptual)
    average = _moving_average(generator, p.ema_decay) if p.ema_decay else None
    optimizer, scheduler = _generator_optimizer(generator, p)
    optimizers = {"generator": optimizer}
    if discriminators:
        optimizers["discriminator"] = torch.optim.Adam(discriminators.parameters(), betas=BETAS, fused=True)
    return Trainer(
        generator=generator,
        arguments=arguments,
        discriminators=discriminators,
        perceptual=perceptual,
        objective=objective or FrameObjective(discriminators, perceptual, own_losses.build_terms(p, devices.device)),
        optimizers=optimizers,
        schedulers={"generator": scheduler} if scheduler else {},
        scaler=GradScaler(devices.device.type, enabled=p.precision == "float16"),
        average=average,
        kind=maps,
    )


def _moving_average(generator: FrameGenerator, decay: float) -> AveragedModel:
    for layer in generator.modules():  # weight_norm keeps a computed weight, which deepcopy refuses
        computed = {name: x for name, x in vars(layer).items() if isinstance(x, torch.Tensor) and not x.is_leaf}
        vars(layer).update({name: x.detach() for name, x in computed.items()})
    with as_input_error("train.ema_decay needs a generator that deepcopy can copy: set it to 0"):
        return AveragedModel(generator, multi_avg_fn=get_ema_multi_avg_fn(decay))  # type: ignore[no-untyped-call]


def _generator_optimizer(
    generator: FrameGenerator, p: params.Train
) -> tuple[torch.optim.Optimizer, OwnScheduler | None]:
    if not (own := generator.own_optimizer()):
        return OPTIMIZERS[p.optimizer](generator.parameters(), betas=BETAS, fused=True), None
    optimizer, scheduler = own
    if scheduler is None:
        keep_initial_rates(optimizer)
        return optimizer, None
    return optimizer, OwnScheduler(scheduler, optimizer)


def warn_of_slow_average(p: params.Train) -> None:
    """Warns if the moving average of the generator or the refiner would keep much of its first step."""
    for steps in (min(p.generator_steps, p.last_step), p.last_step - p.generator_steps):
        if steps > 0 and (share := p.ema_decay**steps) > MAX_FIRST_STEP_SHARE:
            notice(
                f"train.ema_decay is {p.ema_decay}, too high for {steps} steps: "
                f"{share:.0%} of the result will be the weights of the first step"
            )


def _build_discriminators(p: params.Train, maps: MapKind, perceptual: PerceptualNetwork | None) -> nn.ModuleDict:
    shared: dict[str, Any] = {"norm": p.generator.norm, "checkpointing": p.checkpointing}
    image = p.image_discriminator.model_dump()
    video = p.video_discriminator.model_dump(exclude={"strides"})
    networks: dict[str, nn.Module] = {}
    if p.discriminators_see == "features":
        assert perceptual is not None
        if p.video_discriminator.strides:
            networks[VIDEO] = MotionDiscriminator(perceptual.channels())
        networks[IMAGE] = FrameDiscriminator(perceptual.channels())
    else:
        networks |= {
            f"video/{stride}": MultiScaleDiscriminator(channels=VIDEO_CHANNELS, **shared, **video)
            for stride in p.group_strides
        }
        networks[IMAGE] = MultiScaleDiscriminator(channels=maps.channels + 3, **shared, **image)
    if p.face_discriminator:
        face = p.face_discriminator.model_dump(include=set(params.Discriminator.model_fields))
        networks[FACE] = MultiScaleDiscriminator(channels=maps.channels + 3, **shared, **face)
    for network in networks.values():
        if isinstance(network, MultiScaleDiscriminator):
            _initialize(network, p)
    return nn.ModuleDict(networks)


def _perceptual(p: params.Train) -> PerceptualNetwork | None:
    """Loads the pretrained network whose features the perceptual loss compares, and the discriminators may see."""
    if not p.has_perceptual_network:
        return None
    if p.vgg_weights is None:
        features = imagenet.mobilenet_v2(p.mobilenet_weights or TORCHVISION_MOBILENET)
        return mobilenet_v2(features, checkpointing=p.checkpointing)
    import torchvision  # slow to import

    network = torchvision.models.vgg19(weights=None)
    load_weights(network, path_of(p.vgg_weights))
    return vgg19(network.features, imagenet_norm=p.vgg_imagenet_norm, checkpointing=p.checkpointing)


def _compile(generator: nn.Module, discriminators: nn.ModuleDict, perceptual: nn.Module | None) -> None:
    from torch._dynamo import config as dynamo  # slow to import
    from torch._functorch import config as functorch

    functorch.donated_buffer = False  # discriminators have two backward passes, one for each loss
    dynamo.recompile_limit = 64  # all scales of all discriminators share one function
    generator.compile()
    for name, discriminator in discriminators.items():
        # the number of faces varies: it would be compiled again and again
        if isinstance(discriminator, MultiScaleDiscriminator) and name != FACE:
            discriminator.compile()
    if perceptual is not None:
        perceptual.compile()
