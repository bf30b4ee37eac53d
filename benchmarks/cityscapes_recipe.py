"""Runs the entry `cityscapes` on real pictures, through its three Prefect deployments and the tables.
Scores the DeepLabV3 that it trains.

CamVid is laid out as Cityscapes: overlapping snippets of 30 frames, of which only the 20th has labels.
The last 30 frames are in no training snippet. They are the snippet of `val`, and all 30 are scored.

With --fast, it runs `cityscapes-fast` on the layout of the standard download, where those 30 frames are a demo video.
"""

import argparse
import os
import shutil
from contextlib import chdir
from pathlib import Path
from typing import Any

import cv2
import numpy as np
from jaxtyping import UInt8
from PIL import Image
from ruamel.yaml import YAML

from benchmarks.deployments import prefect_server, run_deployment, vid2vid
from benchmarks.measure import print_table
from pipeline import paths
from pipeline.io import arrays, manifest, palettes
from pipeline.preprocessing.clips.sources.cityscapes import ANNOTATED, DEMO, SNIPPET, TRAIN, VAL
from pipeline.preprocessing.segmenter.iou import confusion, iou, mean_iou
from pipeline.preprocessing.segmenter.labelled_frames import labelled_frames

NAME = "cityscapes"
WIDTH, HEIGHT = 320, 240
SNIPPETS = 8
"""The number of training snippets, and so of labelled training frames."""

LABEL_IDS = np.array([23, 11, 17, 7, 8, 21, 20, 13, 26, 24, 25, 0], np.uint8)
"""Id in CamVid -> label id in Cityscapes."""

STEP_SHARE = 0.00001
FEWER_CHANNELS = 16
"""The widths of the catalog are divided by it."""


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.cityscapes_recipe", description=__doc__)
    parser.add_argument(
        "camvid", type=Path, help="folder with images/ and labels/: successive frames of CamVid, with the ids 0 to 11"
    )
    parser.add_argument("project", type=Path, help="new folder for the project")
    parser.add_argument(
        "--raft", default="princeton-raft_small-things", help="name or absolute path of the weights of RAFT-small"
    )
    parser.add_argument(
        "--steps", type=int, default=440, help="of DeepLabV3; the default takes half an hour on 2 cores"
    )
    parser.add_argument("--fast", action="store_true", help="run the entry cityscapes-fast, without the tables")
    asked = parser.parse_args()
    name = "cityscapes-fast" if asked.fast else NAME
    camvid = asked.camvid.resolve()
    asked.project.mkdir(parents=True)
    with chdir(asked.project):
        lay_out(camvid, Path("raw"))
        if asked.fast:
            convert_to_standard_download(Path("raw"))
        vid2vid("new", "raw", "--like", name, "--name", name)
        make_small(name, asked.raft, asked.steps)
        with prefect_server() as api_url:
            starts = [(start, flow) for start in ("first", "second") for flow in ("preprocess", "train", "evaluate")]
            rows = ([flow, start, *run_deployment(f"{flow}/{name}", api_url)] for start, flow in starts)
            print_table(["deployment", "start", "time", "result"], rows)
        if not asked.fast:
            vid2vid("run", name, "--stage", "tables")
        print_scores(name, camvid)
        print(f"The report is {asked.project / paths.stage(name, 'report') / 'index.html'}")


def lay_out(camvid: Path, raw: Path) -> None:
    """Writes the folders of Cityscapes. Each snippet is a sequence of its own, because they overlap."""
    images = sorted((camvid / "images").glob("*.png"))
    held_out = len(images) - SNIPPET
    starts = [(TRAIN, start) for start in np.linspace(0, held_out - SNIPPET, SNIPPETS, dtype=int)] + [(VAL, held_out)]
    for number, (part, start) in enumerate(starts):
        frames, labels = raw / part / "cambridge", raw / "gtFine" / Path(part).name / "cambridge"
        frames.mkdir(parents=True, exist_ok=True)
        labels.mkdir(parents=True, exist_ok=True)
        for t, image in enumerate(images[start : start + SNIPPET]):
            shutil.copyfile(image, frames / f"cambridge_{number:06d}_{t:06d}_leftImg8bit.png")
        label = read_label(camvid / "labels" / images[start + ANNOTATED].name)
        Image.fromarray(label).save(labels / f"cambridge_{number:06d}_{ANNOTATED:06d}_gtFine_labelIds.png")


def convert_to_standard_download(raw: Path) -> None:
    """Keeps only the labelled frame of each snippet. The snippet of `val` also becomes a demo video."""
    shutil.copytree(raw / VAL, raw / DEMO)
    for part in (TRAIN, VAL):
        for image in list((raw / part).glob(f"*/*_{ANNOTATED:06d}_leftImg8bit.png")):
            os.renames(image, raw / "leftImg8bit" / Path(part).name / image.parent.name / image.name)
    shutil.rmtree((raw / TRAIN).parent)


def read_label(path: Path) -> UInt8[np.ndarray, "h w"]:
    return LABEL_IDS[np.asarray(Image.open(path))]


def make_small(name: str, raft: str, steps: int) -> None:
    """Changes the entry in params.yaml: smaller sizes, and the replacements of docs/guide/paper.md."""
    yaml = YAML()
    settings = yaml.load(paths.PARAMS)
    entry: dict[str, Any] = settings["datasets"][name]
    entry["clips"].update(width=WIDTH, height=HEIGHT)
    entry["segmentation_model"].update(
        architecture="deeplabv3_resnet50",
        backbone_weights="resnet50.a1_in1k",
        crop=[193, 193],
        steps=steps,
        save_every=50,
    )
    entry["evaluate"] = {}
    train = entry["train"]
    train.update(vgg_weights=None, precision="float32", log_every=10, preview_every=50)
    if name == NAME:
        train["step_share"] = STEP_SHARE
        entry["instances"] = {"backend": "components"}
        entry["optical_flow"]["options"] = {"model": "raft_small", "weights": raft}
        others = [
            train["image_discriminator"],
            train["video_discriminator"],
            entry["train_image_generator"]["generator"],
        ]
    else:
        train["step_share"] = 20 * STEP_SHARE
        train["refiner"].update(coarse_side=HEIGHT // 4, crop=64)
        others = [train["refiner"]]
    for network in (train["generator"], *others):
        network["width"] //= FEWER_CHANNELS
    yaml.dump(settings, paths.PARAMS)


def print_scores(dataset: str, camvid: Path) -> None:
    """Compares the labels of the held-out frames with the true ones."""
    palette, clips = palettes.load(NAME), paths.stage(dataset, "clips")
    held_out = manifest.clips(clips, "test")[0]["clip"]
    labels = [read_label(path) for path in sorted((camvid / "labels").glob("*.png"))[-SNIPPET:]]
    truth = palette.learned_labels(
        np.stack([cv2.resize(one, (WIDTH, HEIGHT), interpolation=cv2.INTER_NEAREST_EXACT) for one in labels])
    )
    predicted = {
        "DeepLabV3": arrays.reading(paths.stage(dataset, "segmentation") / held_out / "segmentation.zip")["label"][:],
        "copy of the nearest label": np.broadcast_to(labelled_frames(clips, "train")[-1].label(), truth.shape),
    }
    classes = [id_ for id_ in palette.learned if (truth == id_).any()]
    counts = {name: confusion(truth, found, palette.num_labels) for name, found in predicted.items()}
    rows = (
        [name, f"{mean_iou(one):.3f}", *(f"{value:.2f}" for value in iou(one)[classes])] for name, one in counts.items()
    )
    print_table(["labels", "mIoU", *(palette.names()[id_] for id_ in classes)], rows)


if __name__ == "__main__":
    main()
