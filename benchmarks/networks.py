"""`make check-networks`: tests each installed network against a known answer, with its published weights.

The frames are from the video of `make demo-person`. The exit status is 1 if a check fails, or if none has run.
"""

import argparse
import sys
from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from typing import Any

import numpy as np

from pipeline import params, weights
from pipeline.context import StageContext
from pipeline.errors import InputError
from pipeline.io import arrays, palettes
from pipeline.io.recording import read_video
from pipeline.params.file import load_or_released
from pipeline.preprocessing import backends, instances
from pipeline.preprocessing.known_answers import verdicts
from pipeline.preprocessing.known_answers.verdicts import Verdict
from pipeline.vision.fitting import fit_picture

HEIGHT = 480
FIRST_FRAME = 40
MASKS = {"score": 0.5, "margin": 0, "rest": "none"}
DETECTRON2_CONFIGS = {
    "detectron2-mask_rcnn_R_50_FPN_3x-coco": "COCO-InstanceSegmentation/mask_rcnn_R_50_FPN_3x.yaml",
    "detectron2-mask_rcnn_R_50_FPN-cityscapes": "Cityscapes/mask_rcnn_R_50_FPN.yaml",
}


def networks(openpose: str) -> Iterator[tuple[str, params.Backend]]:
    """Yields the weights and the settings of each network. Weights are named LIBRARY-MODEL-DATA."""
    defaults = load_or_released()

    def section(cls: Any, backend: str, **options: Any) -> params.Backend:
        return defaults.default_section(cls).model_copy(update={"backend": backend, "options": options})

    for name in weights.table():
        library, model, *_ = f"{name}-".split("-")
        if library == "ptlflow" or (library == "princeton" and model.startswith("raft")):
            yield name, section(params.OpticalFlow, "ptlflow", model=model, weights=name)
        if library != "ptlflow" and model.startswith("raft"):
            yield name, section(params.OpticalFlow, "torchvision_raft", model=model, weights=name)
        elif model.startswith("maskrcnn"):
            options = {"architecture": model, "shortest_side": 800, "longest_side": 1333, **MASKS}
            yield name, section(params.Instances, "torchvision_maskrcnn", weights=name, **options)
        elif library == "detectron2":
            config = DETECTRON2_CONFIGS[name]
            yield name, section(params.Instances, "detectron2_maskrcnn", config=config, weights=name, **MASKS)
        elif model.startswith("keypointrcnn"):
            yield name, section(params.Pose, "torchvision_keypoints", weights=name)
        elif library == "densepose":
            yield name, section(params.Pose, "densepose", weights=name)
    yield openpose, section(params.Pose, "openpose", folder_weights=openpose)


def write_clip(video: Path, folder: Path) -> None:
    """Writes two frames, and labels that allow a person everywhere, so that only the detector decides."""
    recording = read_video(video)
    width = round(HEIGHT * recording.width / recording.height)
    frames = [fit_picture(rgb, width, HEIGHT) for rgb in islice(recording, FIRST_FRAME, FIRST_FRAME + 20, 10)]
    arrays.write(folder / "frames.zip", {}, rgb=frames)
    palette = palettes.load("cityscapes")
    person = next(class_.id for class_ in palette.classes if class_.name == "person")
    about = {"palette": palette.as_attributes(), "labelled_frames": [0, 1]}
    arrays.write(folder / "segmentation.zip", about, label=np.full((2, HEIGHT, width), person, np.uint8))
    arrays.write(folder / "optical_flow.zip", {}, optical_flow_1=np.zeros((2, HEIGHT, width, 2), np.float16))


def check(p: params.Backend, clip: Path, device: str) -> list[Verdict]:
    with arrays.temporary_folder() as out:
        context = StageContext(out, device=device)
        try:
            if isinstance(p, params.Instances):
                instances.run_clip(clip, clip, clip, p, context)
            verdicts.write(p, context, clips=clip, segmentation=clip, output=out)
        except InputError as error:
            return [Verdict("failed", str(error))]
        finally:
            weights.drop_networks()
        return verdicts.read(out)


def why_skipped(name: str, p: params.Backend) -> str:
    if missing := backends.missing_libraries(p):
        return f"not installed: {missing[0]}"
    if name not in weights.table():
        return "" if Path(name).exists() else "no such folder: see --openpose"
    return "" if weights.named(name).file.is_file() else f"not downloaded: vid2vid weights fetch {name}"


def main(arguments: list[str] | None = None) -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.networks", description=__doc__)
    parser.add_argument("--device", choices=["cpu", "cuda"], default=load_or_released().machine.device)
    parser.add_argument("--openpose", default="openpose/models", metavar="FOLDER", help="OpenPose's folder `models`")
    parser.add_argument("--strict", action="store_true", help='also fail if a network that has run is "not checked"')
    args = parser.parse_args(arguments)
    statuses: list[str] = []
    with arrays.temporary_folder() as clip:
        for name, p in networks(args.openpose):
            if reason := why_skipped(name, p):
                print(f"{'skipped':12}{name} ({p.backend}): {reason}")
                continue
            if not statuses:
                write_clip(weights.path_of("demo-person"), clip)
            for verdict in check(p, clip, args.device):
                statuses.append(verdict.status)
                print(f"{verdict.status:12}{name} ({p.backend}): {verdict.details}", flush=True)
    if "failed" in statuses or (args.strict and "not checked" in statuses):
        sys.exit("error: not all networks have passed")
    if "passed" not in statuses:
        sys.exit("error: no network was checked: fetch some of the weights above")


if __name__ == "__main__":
    main()
