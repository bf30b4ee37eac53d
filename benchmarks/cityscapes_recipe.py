"""Runs the quick form of `cityscapes` on real pictures, through its three Prefect deployments and the tables.

CamVid is laid out as Cityscapes: overlapping snippets of 30 frames, of which only the 20th has labels.
The last 30 frames are in no training snippet. They are the snippet of `val`.

With --fast, it runs `cityscapes-fast` on the layout of the standard download, where those 30 frames are a demo video.
"""

import argparse
import os
import shutil
from contextlib import chdir
from pathlib import Path

import numpy as np
from jaxtyping import UInt8
from PIL import Image

from benchmarks.deployments import prefect_server, run_deployment, vid2vid
from benchmarks.measure import print_table
from pipeline import paths
from pipeline.preprocessing.clips.sources.cityscapes import ANNOTATED, DEMO, SNIPPET, TRAIN, VAL

NAME = "cityscapes"
SNIPPETS = 8
"""The number of training snippets, and so of labelled training frames."""

LABEL_IDS = np.array([23, 11, 17, 7, 8, 21, 20, 13, 26, 24, 25, 0], np.uint8)
"""Id in CamVid -> label id in Cityscapes."""


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.cityscapes_recipe", description=__doc__)
    parser.add_argument(
        "camvid", type=Path, help="folder with images/ and labels/: successive frames of CamVid, with the ids 0 to 11"
    )
    parser.add_argument("project", type=Path, help="new folder for the project")
    parser.add_argument("--fast", action="store_true", help="run the entry cityscapes-fast, without the tables")
    asked = parser.parse_args()
    name = "cityscapes-fast" if asked.fast else NAME
    camvid = asked.camvid.resolve()
    asked.project.mkdir(parents=True)
    with chdir(asked.project):
        lay_out(camvid, Path("raw"))
        if asked.fast:
            convert_to_standard_download(Path("raw"))
        vid2vid("new", "raw", "--like", name, "--quick")
        with prefect_server() as api_url:
            starts = [(start, flow) for start in ("first", "second") for flow in ("preprocess", "train", "evaluate")]
            rows = ([flow, start, *run_deployment(f"{flow}/{name}", api_url)] for start, flow in starts)
            print_table(["deployment", "start", "time", "result"], rows)
        if not asked.fast:
            vid2vid("run", name, "--stage", "tables")
        print(f"The report is {asked.project / paths.page(name, 'report') / 'index.html'}")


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


if __name__ == "__main__":
    main()
