"""Runs the networks of an entry on FakeGpu, at their true sizes and with random weights: see `gpu_path.large`.

Mask R-CNN, DensePose and OpenPose are left out: their shapes depend on values.
"""

from collections.abc import Callable, Iterator
from functools import partial
from types import SimpleNamespace
from typing import Any
from unittest import mock

import numpy as np
import timm
import torch

from benchmarks.gpu_recipes import kind_of
from benchmarks.training_step import training_step
from pipeline import params
from pipeline.evaluation import perceptual_distance, video_fid
from pipeline.evaluation.baselines.methods import METHODS
from pipeline.inference.first_frames import SingleFrames
from pipeline.inference.frame_maker import FrameMaker
from pipeline.inference.generate import generate
from pipeline.inference.references import GUIDANCE
from pipeline.io import palettes
from pipeline.maps.conditions.reference import without_reference
from pipeline.params.preprocessing import HUB_EFFICIENTNET
from pipeline.preprocessing.backends.optical_flow import ptlflow
from pipeline.preprocessing.backends.pose import detr_mediapipe
from pipeline.preprocessing.segmenter import gradient_training, outlines
from pipeline.preprocessing.segmenter.network import FineSegmenter, Segmenter
from pipeline.training import networks, setup
from pipeline.training.devices import Devices
from pipeline.training.trainer import Trainer
from tests.fake_gpu import FakeGpu

PAPER = "cityscapes", "cityscapes-fast", "apolloscape", "faceforensics", "dance"
WITHOUT_FILE = {"path_of": mock.DEFAULT, "load_weights": mock.DEFAULT, "load_once": lambda load, *rest: load(*rest)}
"""Patches for a module that loads weights."""


def parts(entry: params.Entry) -> Iterator[tuple[str, Callable[[], object]]]:
    """Yields the name of each part of a run but its `trainings`, and a function that runs it on `cuda`.

    A name begins with its stage.
    """
    if entry.segmentation.backend == "trained" and str(entry.segmentation_model.architecture).startswith("deeplab"):
        yield "segmentation_model", partial(_train_segmenter, entry)
        yield "segmentation", partial(_label, entry)
        on_cpu = FineSegmenter.untrained("fine_dinov2", palettes.load("cityscapes"), 2.0, "cpu", HUB_EFFICIENTNET)
        yield "segmentation fine_dinov2", partial(_label_finely, entry, on_cpu)
    if entry.optical_flow.backend == "ptlflow":
        ptlflow.import_ptlflow()  # not on FakeGpu, because its modules compute values
        yield "optical_flow", partial(_measure_flow, entry)
    if entry.pose.backend:
        yield "pose", partial(_find_people, entry)
    yield "synthesize", partial(_synthesize, entry)
    yield "evaluate", partial(_score, entry)


def trainings(entry: params.Entry) -> Iterator[tuple[str, params.Train, dict[str, Any]]]:
    """Yields the name of each training of a run, its settings, and its further arguments of `train.run`."""
    yield "train", entry.train, {}
    if (image := entry.train_image_generator).enabled:
        yield "train_image_generator", image.apply_to(entry.train), {"image": image}
    for name in entry.tables.methods:
        if name != "vid2vid":
            p = METHODS[name].change(entry.train).for_comparison()
            yield f"methods {name}", p, {"network": METHODS[name].network, "image": entry.image_generator_for(name)}


def take_step(entry: params.Entry, p: params.Train) -> None:
    """Takes a step of the last phase twice, the second time with the state of the optimizers."""
    take = training_step(p, kind_of(entry), p.augmentation.crop or (entry.clips.width, entry.clips.height), "cuda")
    with mock.patch.object(Trainer, "step", FakeGpu.counting_uploads(Trainer.step)):
        take()
        take()


def _frames(entry: params.Entry, count: int) -> np.ndarray:
    return np.zeros((count, entry.clips.height, entry.clips.width, 3), np.uint8)


def _segmenter(p: params.SegmentationModel) -> Segmenter:
    return Segmenter.untrained(p.architecture, palettes.load("cityscapes"), p.enlarge, "cuda")


def _train_segmenter(entry: params.Entry, steps: int = 2) -> None:
    """Runs the stage's loop up to its first save. The second step has the momentum and the gradients of the first."""
    p, segmenter = entry.segmentation_model, _segmenter(entry.segmentation_model)
    width, height = p.crop or (entry.clips.width, entry.clips.height)
    rgb = np.zeros((p.batch_size, height, width, 3), np.uint8)
    with (
        mock.patch.object(gradient_training, "batch", return_value=(rgb, rgb[..., 0])),
        mock.patch.object(gradient_training, "_checked_mean", return_value=0.0) as check,
        mock.patch.object(FakeGpu, "counts_blocking_copies", new=True),
    ):
        gradient_training.train(segmenter, [], p.model_copy(update={"steps": steps}), None)
    assert check.call_count == 1


def _label(entry: params.Entry) -> None:
    segmenter = _segmenter(entry.segmentation_model)
    segmenter.network.eval()
    segmenter.predict(_frames(entry, entry.segmentation.batch_size))


def _label_finely(entry: params.Entry, segmenter: FineSegmenter) -> None:
    on_gpu = {
        name: torch.empty(x.shape, dtype=x.dtype, device="cuda") for name, x in segmenter.network.state_dict().items()
    }
    segmenter.network.eval().load_state_dict(on_gpu, assign=True)
    segmenter.predict(_frames(entry, 4))


def _measure_flow(entry: params.Entry) -> None:
    """Measures both directions, which `round_trip` would."""
    # ptlflow's networks have metrics, which copy tensors in a way that needs values
    with mock.patch.multiple(ptlflow, **WITHOUT_FILE), mock.patch("torchmetrics.metric.deepcopy", lambda value: value):
        measure = ptlflow.build(device="cuda", **entry.optical_flow.options)
    measure(_frames(entry, 2), _frames(entry, 2))


def _find_people(entry: params.Entry) -> None:
    """Runs the detector of `detr_mediapipe`, whatever the backend of the entry is."""
    with mock.patch.object(
        outlines, "from_transformers", lambda network, config, _, device: network(config).to(device).eval()
    ):
        detr = outlines.load_detr("cuda")
    with mock.patch.object(detr_mediapipe, "_detr", lambda device: detr):
        detr_mediapipe.person_boxes(_frames(entry, 1)[0], "cuda")


def _synthesize(entry: params.Entry) -> None:
    """Generates the first frames as the entry says, and two more."""
    kind, image, devices = kind_of(entry), entry.train_image_generator, Devices("cuda")
    maps, past = kind.blank(entry.clips.height, entry.clips.width), entry.train.generator.past_frames
    if entry.train.generator.reference:
        maps[GUIDANCE] = without_reference(entry.clips.height, entry.clips.width)
    first_frames = None
    with mock.patch.multiple(networks, path_of=mock.DEFAULT, load_weights=mock.DEFAULT):
        p = entry.train
        refiner = setup.refiner_trainer(p.refiner_settings(), kind, devices).generator if p.refiner else None
        maker = FrameMaker(
            networks.whole_model(p, setup.vid2vid_trainer(p, kind, devices).generator, refiner), kind, "cuda"
        )
        if entry.synthesize.first_frame == "image_generator":
            network = setup.pix2pix_hd_trainer(image.apply_to(entry.train), image.generator, kind, devices).generator
            first_frames = SingleFrames(SimpleNamespace(network=network, kind=kind))([maps] * past)
    list(generate(maker, [maps] * (past + 2), first_frames))


def _score(entry: params.Entry) -> None:
    """Computes the features of ResNet-50, and those of the video FID."""
    untrained = timm.create_model("resnet50", features_only=True).eval()
    with mock.patch.object(perceptual_distance, "resnet50", untrained.to):
        perceptual_distance.FrameFeatures("cuda").window_features(_frames(entry, 2))
    if p := entry.evaluate.video_network:
        with mock.patch.multiple(video_fid, **WITHOUT_FILE):
            video_fid.KineticsNetwork(p, "cuda").window_features(_frames(entry, p.window_frames))
