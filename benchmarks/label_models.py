"""Compares the segmentation models on CamVid: they learn from 8 labelled frames, and label the last 21."""

import time
from collections.abc import Iterator
from contextlib import chdir
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import cv2
import numpy as np

from benchmarks.deployments import vid2vid
from benchmarks.measure import print_table
from pipeline import paths
from pipeline.context import StageContext, TrainingContext
from pipeline.io import arrays, manifest
from pipeline.params.file import load
from pipeline.params.preprocessing import HUB_EFFICIENTNET, WITH_EFFICIENTNET
from pipeline.preprocessing import segmentation, segmentation_model
from pipeline.preprocessing.segmenter.scores import label_scores
from pipeline.project.recipes import OVERLAYS
from pipeline.runtime import determinism
from pipeline.vision import warping

NAME = "camvid"
CLASSES = ("pole", "sign", "car")
DEEPLAB = {"architecture": "deeplabv3_resnet50", "backbone_weights": "resnet50.a1_in1k", "enlarge": 1.0, "steps": 120}
MODELS: dict[str, dict[str, Any]] = {
    **{name: {"architecture": name, "backbone_weights": HUB_EFFICIENTNET} for name in WITH_EFFICIENTNET},
    "dinov2": {"architecture": "dinov2"},
    "deeplab_adamw": {**DEEPLAB, "optimizer": "adamw", "learning_rate": 0.001},
}


def compare(camvid: Path, models: list[str]) -> None:
    camvid = camvid.resolve()
    determinism.make_reproducible("cpu", 1)
    with TemporaryDirectory() as project, chdir(project):
        vid2vid("run", NAME, "--path", str(camvid), "--stage", "clips")
        columns = ["model", "votes", "mIoU", *CLASSES, "flicker", "training", "a frame"]
        print_table(columns, (row for name in models for row in rows(name)))


def rows(name: str) -> Iterator[list[str]]:
    """Trains a model, and yields its scores and CPU times without and with votes."""
    entry, clips = load(paths.PARAMS).entry(NAME), paths.stage(NAME, "clips")
    (clip,) = manifest.clips(clips, "test")
    model = Path(name)
    model.mkdir()
    start = time.process_time()
    segmentation_model.run(
        clips,
        None,
        entry.segmentation_model.model_copy(update=MODELS[name]),
        NAME,
        TrainingContext(model, work=model, watch=model),
    )
    training = time.process_time() - start
    for votes in (OVERLAYS["ground_truth"]["segmentation"]["votes"], 0):
        out = model / str(votes) / clip["clip"]
        out.mkdir(parents=True)
        p = entry.segmentation.model_copy(update={"backend": "trained", "votes": votes})
        start = time.process_time()
        segmentation.run_clip(clips / out.name, model, p, StageContext(out))
        per_frame = (time.process_time() - start) / clip["num_frames"]
        scores = label_scores(clips, out.parent)
        ious = [f"{scores['miou']:.3f}", *(f"{scores['iou'][class_]:.2f}" for class_ in CLASSES)]
        yield [
            name,
            str(votes),
            *ious,
            f"{flicker(clips / out.name, out):.1%}",
            f"{training:.0f} s",
            f"{per_frame:.2f} s",
        ]


def flicker(clip: Path, labels: Path) -> float:
    """Returns the share of pixels whose label changes along Farneback's optical flow, which the votes do not use."""
    grey = [cv2.cvtColor(rgb, cv2.COLOR_RGB2GRAY) for rgb in arrays.reading(clip / "frames.zip")["rgb"]]
    label = arrays.reading(labels / "segmentation.zip")["label"]
    changed = []
    for t in range(1, len(grey)):
        flow = np.zeros((*grey[t].shape, 2), np.float32)
        cv2.calcOpticalFlowFarneback(grey[t], grey[t - 1], flow, 0.5, 3, 15, 3, 5, 1.2, 0)
        changed.append(warping.warped(label[t - 1], flow, cv2.INTER_NEAREST) != label[t])
    return float(np.mean(changed))
