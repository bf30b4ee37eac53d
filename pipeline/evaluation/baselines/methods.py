"""Trains one method of the paper's tables with one random seed, and generates the videos of the test clips."""

import filecmp
import json
import shutil
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import pandas as pd
import torch

from models.baselines.covst import Covst, Pix2pixHD
from models.baselines.map_predictor import MapPredictor
from models.baselines.mcnet import MCNet
from models.baselines.prednet import PredNet
from models.frame_generator import FrameGenerator
from models.video_generator import VideoGenerator
from pipeline import params, paths
from pipeline.context import TrainingContext
from pipeline.errors import InputError
from pipeline.inference import provenance, synthesize
from pipeline.io import outputs
from pipeline.io.split_table import read_index
from pipeline.maps.conditions.maps import Maps
from pipeline.params.metrics import CUSTOM_LABEL
from pipeline.params.model_types import ModelType
from pipeline.runtime import torchrun
from pipeline.runtime.costs import logging_part
from pipeline.runtime.progress import notice, slow_work, track, with_heartbeats
from pipeline.training import train
from pipeline.training.devices import Devices
from pipeline.training.phase_cache import link_folder

TRAINED_AGAIN = (
    "vid2vid is retrained for the tables, "
    "because other methods cannot use train.initial_weights, train.appearance, train.validation or a reference frame"
)
NO_ADDITIONS: dict[str, Any] = {"face_discriminator": None, "custom_discriminator": None, "losses": {}}
"""What published baselines do not take from the dataset's settings."""


@dataclass(frozen=True)
class Method:
    """A method is a change of the dataset's settings for training.

    All methods train on the same data for the same number of steps.
    """

    label: str
    change: Callable[[params.Train], params.Train]
    paper: str = ""
    """The paper's result: FID with I3D / ResNeXt, or how often people preferred the full model."""
    network: type[FrameGenerator] = VideoGenerator

    @property
    def predicts(self) -> bool:
        """Whether the method does not see the maps of the frames that it makes. prediction_scores.py scores it."""
        return self.network in (PredNet, MCNet, MapPredictor)


def _change_generator(**changes: Any) -> Callable[[params.Train], params.Train]:
    return lambda train: train.model_copy(update={"generator": train.generator.model_copy(update=changes)})


def _no_video_discriminator(train: params.Train) -> params.Train:
    return train.model_copy(
        update={"video_discriminator": train.video_discriminator.model_copy(update={"strides": []})}
    )


def _pix2pix_hd(train: params.Train, **weights: float) -> params.Train:
    """Returns the objective of pix2pixHD: PatchGANs in all phases, feature matching and the perceptual loss."""
    weights |= {"image_gan": 1.0, "image_feature_matching": 10.0, "image_real": 0.5, "image_fake": 0.5}
    norm = "instance" if train.generator.norm == "paper" else train.generator.norm
    generator = params.Generator(scales=train.generator.scales, norm=norm, warping=False, each_alone=True)
    changes: dict[str, Any] = {"generator": generator, "weights": _only(perceptual=10.0, **weights)}
    changes |= {"discriminators_see": "maps_and_frames", "gan": "lsgan", "optimizer": "adam", "ema_decay": 0.0}
    changes |= {"discriminator_learning_rate": None, "discriminators_ahead": None, **NO_ADDITIONS}
    return params.per_frame(train).with_phases(lambda _: {"discriminators": True}).model_copy(update=changes)


def _only(**weights: float) -> params.Weights:
    return params.Weights(**dict.fromkeys(params.Weights.model_fields, 0.0) | weights)


def _change_for_prediction(
    *, max_width: int = 1024, warping: bool = False, **weights: float
) -> Callable[[params.Train], params.Train]:
    """Returns the change of the settings for a method that predicts frames.

    Each sequence is one window, so gradients pass through all predicted frames.

    `max_width`: the width that was published.
    """

    def change(train: params.Train) -> params.Train:
        width = min(train.generator.width, max_width)
        generator = {"width": width, "past_frames": 4, "foreground": False, "warping": warping, "each_alone": False}
        changes: dict[str, Any] = {
            "generator": train.generator.model_copy(update=generator),
            "weights": _only(**weights),
            "start_from_nothing": 0.0,
            **NO_ADDITIONS,
        }
        one_window = _no_video_discriminator(train).with_phases(
            lambda phase: {"sequence_frames": phase.window_frames, "double_every": None, "discriminators": False}
        )
        return one_window.model_copy(update=changes)

    return change


METHODS = {
    "custom": Method(CUSTOM_LABEL, lambda train: train),
    "vid2vid": Method("vid2vid", lambda train: train, "FID 4.66 / 0.15"),
    "pix2pix_hd": Method("pix2pixHD", _pix2pix_hd, "FID 5.57 / 0.18", Pix2pixHD),
    "covst": Method("COVST", partial(_pix2pix_hd, temporal_warp=10.0), "FID 5.55 / 0.18", Covst),
    "each_alone": Method("without past frames", params.per_frame),
    "no_foreground": Method(
        "without foreground prior", _change_generator(foreground=False), "full model preferred: 80 %"
    ),
    "no_video_discriminator": Method(
        "without video discriminator", _no_video_discriminator, "full model preferred: 84 %"
    ),
    "no_warping": Method("without flow warping", _change_generator(warping=False), "full model preferred: 67 %"),
    "prednet": Method("PredNet", _change_for_prediction(max_width=48, reconstruction=1.0), "FID 11.18 / 0.59", PredNet),
    "mcnet": Method(
        "MCNet", _change_for_prediction(max_width=64, reconstruction=1.0, perceptual=0.5), "FID 10.00 / 0.43", MCNet
    ),
    "predicted_maps": Method(
        "vid2vid on predicted maps",
        _change_for_prediction(warping=True, reconstruction=20.0, optical_flow=1.0, flow_warp=1.0),
        "FID 3.44 / 0.18",
        MapPredictor,
    ),
}


def run(
    clips: Path,
    maps: Maps,
    optical_flow: Path,
    dataset: Path,
    method: str,
    seed: int,
    p: params.Train,
    videos: params.Synthesize,
    context: TrainingContext,
    models: dict[str, Path],
    model_type: ModelType = "maps",
    generator: params.Generator | None = None,
    image: params.TrainImageGenerator | None = None,
) -> None:
    """Writes the trained networks, and a folder with the video of each test clip unless the method predicts frames.

    `models`: the outputs of the trainings that it takes, by stage.
    `generator`: the settings of the method `custom`. `p` has the built-in generator.
    `image`: see `Entry.image_generator_for`.
    """
    chosen = METHODS[method]
    full = p.model_copy(update={"accumulate": 1})  # only a custom generator accumulates
    p = p.with_generator(generator) if generator and method == "custom" else chosen.change(full)
    if image:
        p = p.with_phases(lambda phase: {"learning_rate": min(phase.learning_rate, image.learning_rate)})
    has_none = not p.has_built_in_discriminators or (p.refiner and not any(one.discriminators for one in p.phases()))
    is_unused = method == "no_video_discriminator" and has_none
    if method not in ("vid2vid", "custom") and chosen.network is VideoGenerator and (p == full or is_unused):
        raise InputError(
            f"tables.methods: {method} is the same as vid2vid here, because `train` does not use this part: remove it"
        )
    p = p.for_comparison().model_copy(update={"seed": seed})
    is_main = torchrun.this_process().rank == 0
    if "train" not in models:
        trained_method = generator.kind.method if generator else "vid2vid"
        if (method, seed) == (trained_method, full.seed) and is_main:
            notice(TRAINED_AGAIN)
        of_method = replace(context, title=method, phases=None)
        train.run(clips, maps, optical_flow, dataset, p, context=of_method, image=image, network=chosen.network)
    elif is_main:
        _link_generator(models["train"], context.out)
    if chosen.predicts:
        return
    if not params.continues_frames(method):
        # Only a model that did not learn to begin a video gets real frames. COVST takes no past frames at all.
        videos = videos.model_copy(update={"first_frame": "itself" if p.start_from_nothing else "given"})

    def generate(clip: str, trained: Path, out: Path) -> None:
        synthesize.run_clip(
            clips / clip,
            maps.for_clip(clip),
            train=trained,
            train_image_generator=models.get("train_image_generator", trained),
            p=videos,
            context=replace(context, out=out),
            real_flow=optical_flow / clip if chosen.network.sees_real_flow else None,
            model_type=model_type,
            generator=p.generator,
        )

    _generate_together(generate, read_index(dataset, "test"), context)


def _generate_together(
    generate: Callable[[str, Path, Path], None], test: pd.DataFrame, context: TrainingContext
) -> None:
    """Shares the test clips among the processes. Their videos wait in the work folder, which outlasts an interruption.

    `generate` takes a clip, the folder that has the networks, and the folder for the video.
    """
    devices = Devices(context.device)
    torch.backends.cudnn.benchmark = False  # as in `synthesize`: each process would choose its own algorithms
    shared = context.work / f"videos-{context.made_by.get('key', '')[:8]}"  # another machine's videos have another key
    if devices.is_main:
        _share_networks(context.out, shared)
    devices.wait()
    with logging_part(context.trial if devices.is_main else None, "videos", "synthesize"):
        missing = [clip for clip in _own_clips(test, devices) if not (shared / "clips" / clip).is_dir()]
        for clip in track(missing, "generating test clips" if devices.is_main else "", len(missing)):
            with outputs.replacing(shared / "clips" / clip) as new:
                new.mkdir()
                generate(clip, shared, new)
        devices.wait()
    for clip in with_heartbeats(test["clip"]) if devices.is_main else ():
        link_folder(shared / "clips" / clip, context.out / clip)


@slow_work()
def _share_networks(out: Path, shared: Path) -> None:
    """Links the networks to where all processes can read them. Discards the videos of other weights."""
    new, old = (paths.networks(folder) / "generator.safetensors" for folder in (out, shared))
    if not (old.is_file() and filecmp.cmp(new, old, shallow=False)):
        shutil.rmtree(shared, ignore_errors=True)
        shared.mkdir()
        link_folder(paths.networks(out), paths.networks(shared))


def _own_clips(test: pd.DataFrame, devices: Devices) -> list[str]:
    """Gives each clip, the longest first, to the process with the fewest frames so far."""
    frames, own = [0] * devices.world_size, []
    for clip in test.sort_values("num_frames", ascending=False, kind="stable").to_dict("records"):
        rank = frames.index(min(frames))
        frames[rank] += clip["num_frames"]
        if rank == devices.rank:
            own.append(clip["clip"])
    return own


def _link_generator(trained: Path, out: Path) -> None:
    """Leaves out the refiner, and the real frames that some models hold, because other methods have neither."""
    for file in (paths.losses(trained), paths.networks(trained) / "generator.safetensors"):
        outputs.link_or_copy(file, out / file.relative_to(trained))
    description = json.loads((paths.networks(trained) / "generator.json").read_text())
    if "refiner" in description:
        description["refiner"] = None
    (paths.networks(out) / "generator.json").write_text(provenance.format_description(description))
