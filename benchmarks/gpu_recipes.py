"""The settings that `vid2vid new --gpus` writes, and their networks with random weights, for work without data."""

import shutil
import sys
from collections.abc import Iterator
from contextlib import chdir, contextmanager, redirect_stdout
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest import mock

import cv2
import numpy as np
import torchvision

from benchmarks.measure import PARAMS
from pipeline import params, paths
from pipeline.io import palettes, video
from pipeline.maps.conditions.edges import EdgeCondition
from pipeline.maps.conditions.extra import ExtraMapCondition
from pipeline.maps.conditions.face import FaceCondition
from pipeline.maps.conditions.instances import InstanceCondition
from pipeline.maps.conditions.labels import LabelCondition
from pipeline.maps.conditions.maps import MapKind
from pipeline.maps.conditions.pose import PoseCondition
from pipeline.params.extra_maps import INPUT
from pipeline.params.file import load
from pipeline.project import add_dataset
from pipeline.project.choices import Choices
from pipeline.tasks import Task
from pipeline.training import networks
from pipeline.weights.networks import imagenet


@contextmanager
def random_weights() -> Iterator[None]:
    """Builds the perceptual networks without their files."""
    with (
        mock.patch.multiple(networks, path_of=str, load_weights=lambda *_: None),
        mock.patch.object(imagenet, "mobilenet_v2", lambda _: torchvision.models.mobilenet_v2().features.eval()),
    ):
        yield


def new_entry(task: Task, choices: Choices) -> params.Entry:
    """Returns the entry for footage of 1920x1080, or for a `street` of 2048x1024."""
    width, height = (2048, 1024) if task.learns_from_labels else (1920, 1080)
    scene = cv2.resize(np.random.default_rng(0).integers(0, 255, (27, 49, 3), np.uint8), (width + 40, height))
    with TemporaryDirectory() as project, chdir(project), redirect_stdout(sys.stderr):
        shutil.copy(PARAMS, paths.PARAMS)
        images = {"A": 255 - scene, "B": scene} if task.learns_from_pairs else {"": scene}
        for folder, image in images.items():
            Path("raw", folder).mkdir(parents=True)
            frames = (image[:, t : t + width].copy() for t in range(20))
            video.write_mp4(Path("raw", folder, "a.mp4"), frames, "25/1", 30)
        add_dataset.from_footage("a", Path("raw"), task, replace(choices, estimate_depth=task.estimates_depth))
        return load(paths.PARAMS).entry("a")


def kind_of(entry: params.Entry) -> MapKind:
    """The maps that the stages of this entry would make."""
    faces = str(entry.edges.backend).startswith("face_sketch")
    return MapKind(
        LabelCondition(palettes.load("cityscapes")) if entry.segmentation.backend else None,
        InstanceCondition() if entry.segmentation.backend and entry.instances.backend else None,
        (FaceCondition(irises="iris_weights" in entry.edges.options) if faces else EdgeCondition())
        if entry.edges.backend
        else None,
        PoseCondition(layers=2 if "densepose" in entry.pose.backend else 1) if entry.pose.backend else None,
        *(ExtraMapCondition(name, 3 if name == INPUT else 1) for name in entry.extra_inputs),
    )
